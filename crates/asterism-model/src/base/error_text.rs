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
    without_error_numbers(&text)
}

/// Removes each ` (os error 111)`. The words before it say the same.
pub fn without_error_numbers(text: &str) -> String {
    const START: &str = " (os error ";
    let mut parts = text.split(START);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|char: char| char.is_ascii_digit()).strip_prefix(')') {
            Some(rest) => plain += rest,
            None => plain.extend([START, part]),
        }
    }
    plain
}
