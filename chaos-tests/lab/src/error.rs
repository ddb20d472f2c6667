//! The laboratory's error type.
//!
//! Errors get separate variants if callers handle them differently or they need different messages.

use std::{io, time::Duration};

use crate::{probe::NOT_MEASURED, sandbox::SandboxError};

/// An error of a laboratory operation.
#[derive(Debug, thiserror::Error)]
pub enum LabError {
    /// A XAPI operation failed.
    #[error("{what}")]
    Xapi {
        what: String,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The process is not inside the sandbox, so nothing was touched.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),

    /// A helper program ended with a failure.
    #[error("{doing}: `{command}` ended with {status}: {stderr}")]
    Command { doing: String, command: String, status: String, stderr: String },

    /// A helper program did not end in time, and was killed.
    #[error("{doing}: `{command}` timed out after {deadline:?}")]
    CommandDeadline { doing: String, command: String, deadline: Duration },

    /// A wait timed out.
    #[error("{what}: timed out after {deadline:?}; last seen: {last}")]
    Deadline { what: String, deadline: Duration, last: String },

    /// Probes were lost or late, or the leader reacted as it does to lost BFD packets.
    #[error("{what}")]
    Loss { what: String },

    /// The control pair was late during a loss, so it proves nothing.
    #[error("{NOT_MEASURED}; the control pair lost {lost} probes ({what})")]
    Busy { what: String, lost: u64 },

    /// A name that the laboratory does not know.
    #[error("no {kind} named {name}; there are: {known}")]
    Unknown { kind: &'static str, name: String, known: String },

    /// A name or size outside the address plan.
    #[error("{what}")]
    Invalid { what: String },

    /// The operation is invalid in the current state.
    #[error("{what} is {state}: {hint}")]
    WrongState { what: String, state: String, hint: &'static str },

    /// A system call or file operation failed.
    #[error("{doing}")]
    Io {
        doing: String,
        #[source]
        source: io::Error,
    },

    /// Certificates could not be made.
    #[error("{doing}")]
    Certificate {
        doing: String,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },

    /// A program's output could not be parsed.
    #[error("{what}: {problem}")]
    Unreadable { what: String, problem: String },
}

/// Result of laboratory operations.
pub type Result<T, E = LabError> = std::result::Result<T, E>;

/// Lets `?` make an error the reason to keep polling in [`crate::wait::until`].
impl From<LabError> for String {
    fn from(error: LabError) -> Self {
        error.chain()
    }
}

impl LabError {
    /// An I/O failure, with what was being done.
    pub fn io(doing: impl Into<String>, source: impl Into<io::Error>) -> Self {
        Self::Io { doing: doing.into(), source: source.into() }
    }

    /// Formats the error and all its causes on one line.
    pub fn chain(&self) -> String {
        let mut text = self.to_string();
        let mut cause = std::error::Error::source(self);
        while let Some(next) = cause {
            text.push_str(": ");
            text.push_str(&next.to_string());
            cause = next.source();
        }
        text
    }
}
