//! The output of a plugin for Nagios, Icinga and their relatives.

use super::table::one_line;
use crate::health::Severity;

/// The state of a service. Its number is the plugin's exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Ok = 0,
    Warning = 1,
    Critical = 2,
    Unknown = 3,
}

impl State {
    pub fn of(worst: Option<Severity>) -> Self {
        match worst {
            None | Some(Severity::Note) => Self::Ok,
            Some(Severity::Warning) => Self::Warning,
            Some(Severity::Critical) => Self::Critical,
            Some(Severity::Unknown) => Self::Unknown,
        }
    }

    /// The first line, which Nagios shows in its lists and notifications.
    pub fn headline(self, finding: &str) -> String {
        let state = match self {
            Self::Ok => "OK",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
            Self::Unknown => "UNKNOWN",
        };
        line(&format!("ASTERISM {state} - {finding}"))
    }
}

/// Nagios reads all after a `|` as performance data, in any line, and has no escape for it.
pub fn line(text: &str) -> String {
    one_line(text).replace('|', "\u{a6}") + "\n"
}
