//! Names the invisible and typographic characters that web pages and word processors put into text.
//!
//! Every reader of files, variables and arguments adds this explanation to its errors. The explanation quotes
//! no other content, since the text may be a secret.

use std::{ffi::OsString, fmt};

/// The first invisible or typographic character in a text. `Display` says where it is and how to correct it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pasted {
    character: char,
    /// A description of the character, such as `a no-break space`.
    name: &'static str,
    /// The plain text that was probably meant; `None` if the character has no width.
    plain: Option<&'static str>,
    /// The line's number, counted from 1. `None` in a text of one line.
    line: Option<usize>,
}

impl Pasted {
    /// Finds the first invisible or typographic character. Ignores comments that begin with ` # ` or fill a
    /// line.
    pub fn find(text: &str) -> Option<Self> {
        let has_lines = text.trim_end_matches('\n').contains('\n');
        text.lines().zip(1..).find_map(|(line, number)| {
            let is_comment = has_lines && line.trim_start_matches([' ', '\t']).starts_with('#');
            let content = line.split(" # ").next().filter(|_| !is_comment)?;
            content.chars().find_map(|character| {
                let (name, plain) = classify(character)?;
                Some(Self { character, name, plain, line: has_lines.then_some(number) })
            })
        })
    }

    /// Whether a reader can't see the character, or takes it for a space.
    pub fn is_invisible(&self) -> bool {
        self.plain.is_none_or(|plain| plain == SPACE)
    }

    /// Appends an explanation to an error message if `text` contains an invisible or typographic character.
    pub fn explain(message: impl fmt::Display, text: &str) -> String {
        let message = message.to_string();
        match Self::find(text) {
            Some(pasted) => format!("{}; {pasted}", message.trim_end()),
            None => message,
        }
    }
}

/// Explains each argument of a program, and each `ASTERISM_` variable, that contains an invisible or
/// typographic character.
pub fn notes(
    arguments: impl Iterator<Item = OsString>,
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Vec<String> {
    let arguments = arguments.enumerate().skip(1).map(|(place, value)| (format!("argument {place}"), value));
    let variables = variables.map(|(name, value)| (name.to_string_lossy().into_owned(), value));
    // Passwords are explained where they are read.
    let variables = variables.filter(|(name, _)| name.starts_with("ASTERISM_") && !name.contains("PASSWORD"));
    let note = |(name, value): (String, OsString)| {
        Some(format!("{name}: {}", Pasted::find(&value.to_string_lossy())?))
    };
    arguments.chain(variables).filter_map(note).collect()
}

const SPACE: &str = "an ordinary space";

/// A description of a suspicious character, and its plain replacement. `None` for an ordinary character.
fn classify(character: char) -> Option<(&'static str, Option<&'static str>)> {
    Some(match character {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => ("a no-break space", Some(SPACE)),
        '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{205f}' | '\u{3000}' => {
            ("a typographic space", Some(SPACE))
        }
        '\u{85}' | '\u{2028}' | '\u{2029}' => ("a line separator", Some("an ordinary line break")),
        '\u{ad}' => ("a soft hyphen", None),
        '\u{feff}' => ("a byte-order mark", None),
        '\u{200b}'..='\u{200d}' | '\u{2060}'..='\u{2064}' | '\u{180e}' | '\u{fe00}'..='\u{fe0f}' => {
            ("a zero-width character", None)
        }
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            ("a mark of text direction", None)
        }
        '\r' => ("a carriage return", None),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => ("a typographic dash", Some("`-` or `--`")),
        '\u{2018}'..='\u{201b}' | '\u{2032}' | '\u{b4}' => ("a typographic quote", Some("`'`")),
        '\u{201c}'..='\u{201f}' | '\u{2033}' | '\u{ab}' | '\u{bb}' => ("a typographic quote", Some("`\"`")),
        '\u{2026}' => ("an ellipsis", Some("the text that it stands for")),
        '\u{ff01}'..='\u{ff5e}' => ("a full-width character", Some("the ASCII character")),
        _ if character.is_control() && character != '\t' => ("a control character", None),
        _ => return None,
    })
}

impl fmt::Display for Pasted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "line {line}")?,
            None => f.write_str("it")?,
        }
        write!(f, " contains {} (U+{:04X}): ", self.name, u32::from(self.character))?;
        match self.plain {
            Some(plain) => write!(f, "replace it with {plain}"),
            None => f.write_str("remove it"),
        }
    }
}
