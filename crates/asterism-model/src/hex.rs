//! Converts between bytes and hexadecimal text.

/// Two lower-case digits for each byte.
pub fn encode(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Accepts both cases; `None` unless the text consists of pairs of hexadecimal digits.
pub fn decode(text: &str) -> Option<Vec<u8>> {
    let is_hex = text.len().is_multiple_of(2) && text.bytes().all(|digit| digit.is_ascii_hexdigit());
    if !is_hex {
        return None;
    }
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pairs_of_digits_are_decoded() {
        assert_eq!(encode(&[0, 0xab]), "00ab");
        assert_eq!(decode("00aB"), Some(vec![0, 0xab]));
        for bad in ["0", "+1", "0g", "aéa"] {
            assert_eq!(decode(bad), None, "{bad}");
        }
    }
}
