//! Formats an error as one line, for logs, answers and evidence.
//!
//! It is in the model because the edge crates depend on the model and not on one another. (The laboratory's
//! errors are separate.)

use std::error::Error;

/// An error and its causes in one line. A cause whose text the line has already is left out: some errors
/// print theirs.
pub fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let next = error.to_string();
        if !text.contains(&next) {
            text = format!("{text}: {next}");
        }
        cause = error.source();
    }
    text
}
