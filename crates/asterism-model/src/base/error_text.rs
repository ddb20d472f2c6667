//! Formats an error as one line, for logs, answers and evidence.
//!
//! The crates that do I/O depend on the model and not on one another, so the model has this function. The
//! laboratory formats its errors separately.

use std::error::Error;

/// Joins an error and its causes into one line. A cause is skipped if the line already contains its text,
/// because some errors print their cause themselves.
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
