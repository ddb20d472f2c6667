//! Decodes the text of files and environment variables.
//!
//! A byte-order mark is dropped, and a single CR ends a line. Encodings other than UTF-8 are refused, never
//! guessed. Errors quote no content, since it may be a secret.

use std::borrow::Cow;

/// Why bytes are not valid text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    #[error("line 1 is in UTF-16; save it as UTF-8")]
    Utf16,
    #[error("line {line} is not in UTF-8; save it as UTF-8")]
    Encoding { line: usize },
}

/// The text of a file or a variable, without its byte-order mark and with `\n` or `\r\n` at the ends of
/// lines.
///
/// # Errors
/// The bytes are not UTF-8.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, TextError> {
    // UTF-8 text has no NUL, while UTF-16 without a byte-order mark has one in every other byte.
    if bytes.starts_with(&[0xff, 0xfe]) || bytes.starts_with(&[0xfe, 0xff]) || bytes.contains(&0) {
        return Err(TextError::Utf16);
    }
    let text = std::str::from_utf8(bytes).map_err(|error| {
        let before = &bytes[..error.valid_up_to()];
        TextError::Encoding { line: lines_before(before) + 1 }
    })?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let is_old_mac = text.contains('\r') && !text.contains('\n');
    Ok(if is_old_mac { Cow::Owned(text.replace('\r', "\n")) } else { Cow::Borrowed(text) })
}

/// The secret in a file or variable: the first line, including spaces. `None` if that line is empty.
pub fn first_line(text: &str) -> Option<&str> {
    text.lines().next().filter(|line| !line.is_empty())
}

/// Rewords a parser's message for users: a Rust type after `expected`, such as `u16`, becomes plain words.
pub fn without_type_names(message: &str) -> String {
    let Some((found, rest)) = message.rsplit_once(", expected ") else { return message.to_owned() };
    let (expected, rest) = rest.split_at(rest.find(['\n', ';']).unwrap_or(rest.len()));
    let expected = match expected {
        "u8" => "a whole number up to 255",
        "u16" => "a whole number up to 65535",
        "u32" => "a whole number up to 4294967295",
        "u64" | "usize" => "a whole number, 0 or greater",
        "f32" | "f64" => "a number",
        "a sequence" => "a list",
        _ if expected == "a map" || expected.starts_with("struct ") => "keys with values",
        _ => expected,
    };
    format!("{found}, expected {expected}{rest}")
}

fn lines_before(bytes: &[u8]) -> usize {
    let count = |end: u8| bytes.iter().filter(|byte| **byte == end).count();
    match count(b'\n') {
        0 => count(b'\r'),
        lines => lines,
    }
}
