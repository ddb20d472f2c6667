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
    printed: Option<String>,
    printed_at: Option<Instant>,
    is_terminal: bool,
    quiet_until: Instant,
}

impl Default for ProgressLine {
    fn default() -> Self {
        let is_terminal = io::stderr().is_terminal();
        Self {
            current: None,
            printed: None,
            printed_at: None,
            is_terminal,
            quiet_until: Instant::now() + QUIET,
        }
    }
}

impl ProgressLine {
    /// When to call [`print`](Self::print) even without an update.
    pub fn quiet_until(&self) -> Instant {
        let after_last =
            self.printed_at.filter(|_| !self.is_terminal).map(|printed_at| printed_at + BETWEEN_LINES);
        after_last.map_or(self.quiet_until, |after_last| after_last.max(self.quiet_until))
    }

    /// Sets the text, and prints it if the quiet time is over.
    pub fn show(&mut self, line: String) {
        self.current = Some(line);
        if Instant::now() >= self.quiet_until() {
            self.print();
        }
    }

    /// Prints the text if it has changed.
    pub fn print(&mut self) {
        // The first call ends the initial quiet time.
        self.quiet_until = self.quiet_until.min(Instant::now());
        let Some(line) = self.current.as_ref().filter(|line| self.printed.as_ref() != Some(*line)) else {
            return;
        };
        if self.is_terminal {
            let mut err = io::stderr().lock();
            let _ = write!(err, "\r\x1b[2K{line}").and_then(|()| err.flush());
        } else {
            output::notice(line);
        }
        self.printed = Some(line.clone());
        self.printed_at = Some(Instant::now());
    }

    /// Erases the line on a terminal.
    pub fn end(&mut self) {
        if self.printed.take().is_some() && self.is_terminal {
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
