//! A progress line on stderr. A terminal gets updates in place; other outputs get a new line now and then.

use std::{
    io::{self, IsTerminal, Write},
    time::Duration,
};

use tokio::time::Instant;

use crate::output;

/// No progress is shown during this initial time.
const QUIET: Duration = Duration::from_secs(1);
/// The minimum interval between lines if stderr is not a terminal, to keep logs short.
const BETWEEN_LINES: Duration = Duration::from_secs(2);

pub struct ProgressLine {
    /// The latest text.
    current: Option<String>,
    /// The text that was printed last.
    told: Option<String>,
    told_at: Option<Instant>,
    is_terminal: bool,
    quiet_until: Instant,
}

impl Default for ProgressLine {
    fn default() -> Self {
        let is_terminal = io::stderr().is_terminal();
        Self { current: None, told: None, told_at: None, is_terminal, quiet_until: Instant::now() + QUIET }
    }
}

impl ProgressLine {
    /// When to call [`print`](Self::print) even without an update.
    pub fn quiet_until(&self) -> Instant {
        let after_last = self.told_at.filter(|_| !self.is_terminal).map(|told_at| told_at + BETWEEN_LINES);
        after_last.map_or(self.quiet_until, |after_last| after_last.max(self.quiet_until))
    }

    /// Sets the text, and prints it if the quiet time is over.
    pub fn show(&mut self, line: String) {
        self.current = Some(line);
        if Instant::now() >= self.quiet_until() {
            self.speak();
        }
    }

    /// Prints the text if it has changed.
    pub fn speak(&mut self) {
        // The first call ends the initial quiet time.
        self.quiet_until = self.quiet_until.min(Instant::now());
        let Some(line) = self.current.as_ref().filter(|line| self.told.as_ref() != Some(*line)) else {
            return;
        };
        if self.is_terminal {
            let mut err = io::stderr().lock();
            let _ = write!(err, "\r\x1b[2K{line}").and_then(|()| err.flush());
        } else {
            output::notice(line);
        }
        self.told = Some(line.clone());
        self.told_at = Some(Instant::now());
    }

    /// Erases the line on a terminal.
    pub fn end(&mut self) {
        if self.told.take().is_some() && self.is_terminal {
            let mut err = io::stderr().lock();
            let _ = write!(err, "\r\x1b[2K").and_then(|()| err.flush());
        }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        self.end();
    }
}
