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
    printed: String,
    is_terminal: bool,
    quiet_until: Instant,
}

impl ProgressLine {
    pub fn new() -> Self {
        Self {
            printed: String::new(),
            is_terminal: io::stderr().is_terminal(),
            quiet_until: Instant::now() + QUIET,
        }
    }

    /// Prints the text if it has changed and the quiet time is over.
    pub fn show(&mut self, line: &str) {
        if Instant::now() < self.quiet_until || line == self.printed {
            return;
        }
        line.clone_into(&mut self.printed);
        if self.is_terminal {
            replace_line(line);
        } else {
            output::notice(line);
            self.quiet_until = Instant::now() + BETWEEN_LINES;
        }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        if self.is_terminal && !self.printed.is_empty() {
            replace_line("");
        }
    }
}

fn replace_line(line: &str) {
    let _ = write!(io::stderr(), "\r\x1b[2K{}", output::table::one_line(line));
}
