use asterism_model::pasted::*;

#[test]
fn the_character_is_named_with_its_line_and_its_replacement() {
    for (text, explained) in [
        (
            "a = 1\r\nb\u{a0}= 2\r\n",
            "line 2 contains a no-break space (U+00A0): replace it with an ordinary space",
        ),
        (
            "# a \u{2013} b\nc = \u{201c}d\u{201d}",
            "line 2 contains a typographic quote (U+201C): replace it with `\"`",
        ),
        ("\u{2013}pool", "it contains a typographic dash (U+2013): replace it with `-` or `--`"),
        ("blue\u{200b}\n", "it contains a zero-width character (U+200B): remove it"),
        ("ca.pem\r", "it contains a carriage return (U+000D): remove it"),
    ] {
        assert_eq!(Pasted::find(text).unwrap().to_string(), explained);
    }
    assert_eq!(Pasted::find("name = \"Z\u{fc}rich\"\t # it\u{2019}s fine\r\nb = 2"), None);
}
