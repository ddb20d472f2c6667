//! The parser for all options that take a duration.

use std::time::Duration;

/// Parses a duration such as `1h 30m`.
///
/// # Errors
/// The text is not a duration; the message gives examples.
pub fn duration(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text)
        .map_err(|_| format!("`{text}` is not a duration: expected for example 500ms, 30s or 1h30m"))
}
