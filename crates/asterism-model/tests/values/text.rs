use asterism_model::text::*;

#[test]
fn an_expected_type_is_described_in_plain_words() {
    for (message, plain) in [
        ("string \"u64\", expected u64\n", "string \"u64\", expected a whole number, 0 or greater\n"),
        ("integer `1`, expected struct RawTls", "integer `1`, expected keys with values"),
        ("unknown field `a`, expected `u16`", "unknown field `a`, expected `u16`"),
    ] {
        assert_eq!(without_type_names(message), plain);
    }
}

#[test]
fn marks_and_line_ends_are_no_part_of_a_text() {
    for (bytes, text) in
        [("a\nb\n", "a\nb\n"), ("\u{feff}a\r\nb", "a\r\nb"), ("a\rb\r", "a\nb\n"), ("", ""), ("\u{feff}", "")]
    {
        assert_eq!(decode(bytes.as_bytes()).unwrap(), text);
    }
}

#[test]
fn another_encoding_is_named_with_its_line() {
    let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    assert_eq!(decode(&utf16("\u{feff}a = 1\n")), Err(TextError::Utf16));
    assert_eq!(decode(&utf16("a = 1\n")), Err(TextError::Utf16));
    let latin1 = b"a = 1\r\n# caf\xe9\r\n";
    assert_eq!(decode(latin1), Err(TextError::Encoding { line: 2 }));
    assert_eq!(decode(b"a = 1\r\r# caf\xe9\r"), Err(TextError::Encoding { line: 3 }));
    let message = decode(latin1).unwrap_err().to_string();
    assert!(message.contains("line 2") && message.contains("save it as UTF-8"), "{message}");
}

#[test]
fn a_secret_is_the_first_line_with_its_blanks() {
    for (text, secret) in [
        ("hunter2", Some("hunter2")),
        ("hunter2\r\n", Some("hunter2")),
        (" a b \nx", Some(" a b ")),
        ("", None),
        ("\nhunter2", None),
    ] {
        assert_eq!(first_line(text), secret);
    }
}
