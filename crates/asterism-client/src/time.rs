//! Times and durations as text. Times are milliseconds since the Unix epoch, and are written in UTC.

use std::time::Duration;

use jiff::{SignedDuration, Span, SpanRelativeTo, SpanRound, Timestamp, Unit, civil::date};

/// Parses a duration such as `1h 30m`. Months and years count from the start of a common year.
///
/// # Errors
/// The text is not a duration; the message gives examples.
pub fn duration(text: &str) -> Result<Duration, String> {
    // Zero needs no unit.
    if text == "0" {
        return Ok(Duration::ZERO);
    }
    text.trim()
        .parse::<Span>()
        .and_then(|span| Duration::try_from(span.to_duration(date(2001, 1, 1))?))
        .map_err(|_| format!("`{text}` is not a duration: expected for example 500ms, 30s or 1h30m"))
}

/// A duration in the form that [`duration`] reads, such as `2d 1h 30m`.
pub fn duration_text(duration: Duration) -> String {
    let in_days = SpanRound::new().largest(Unit::Day).relative(SpanRelativeTo::days_are_24_hours());
    let exact = SignedDuration::try_from(duration).unwrap_or(SignedDuration::MAX);
    Span::try_from(exact)
        .and_then(|span| span.round(in_days))
        .map_or_else(|_| format!("{exact:#}"), |span| format!("{span:#}"))
}

/// Parses a time in RFC 3339.
///
/// # Errors
/// The text is not a time since 1970; the message gives an example.
pub fn time_ms(text: &str) -> Result<u64, String> {
    let ms = text.parse::<Timestamp>().ok().and_then(|time| u64::try_from(time.as_millisecond()).ok());
    ms.ok_or_else(|| format!("`{text}` is not a time; expected for example 2026-01-31T08:00:00Z"))
}

/// RFC 3339 with milliseconds.
pub fn millisecond_text(ms: u64) -> String {
    let time = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    format!("{:.3}", time.unwrap_or(Timestamp::MAX))
}

/// RFC 3339 without a fraction, for seconds since the Unix epoch.
pub fn second_text(seconds: i64) -> String {
    format!("{:.0}", Timestamp::from_second(seconds.max(0)).unwrap_or(Timestamp::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_people_write_them() {
        let day = 86_400_000;
        for (text, ms) in [
            ("0", 0),
            ("500ms", 500),
            ("1.5s", 1500),
            ("1h30m", 5_400_000),
            ("1h 30min", 5_400_000),
            ("2d", 2 * day),
            ("2 weeks", 14 * day),
            ("1year", 365 * day),
        ] {
            assert_eq!(duration(text), Ok(Duration::from_millis(ms)), "{text}");
        }
        for text in ["", "5", "-1s", "1s ago", "soon", "99999999999999999999s"] {
            assert!(duration(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_written_duration_is_read_again() {
        for (seconds, text) in [(0, "0s"), (61, "1m 1s"), (3600, "1h"), (176_400, "2d 1h")] {
            assert_eq!(duration_text(Duration::from_secs(seconds)), text);
            assert_eq!(duration(text), Ok(Duration::from_secs(seconds)));
        }
        assert!(duration_text(Duration::MAX).ends_with("ns"));
    }

    #[test]
    fn times_are_rfc_3339() {
        assert_eq!(millisecond_text(1_000_000_000_020), "2001-09-09T01:46:40.020Z");
        assert_eq!(time_ms("2001-09-09T03:46:40.020+02:00"), Ok(1_000_000_000_020));
        assert_eq!(second_text(1_000_000_000), "2001-09-09T01:46:40Z");
        assert!(millisecond_text(u64::MAX).starts_with("9999-"));
        assert!(time_ms("1969-01-01T00:00:00Z").is_err());
    }
}
