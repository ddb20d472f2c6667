//! Reads numbers and booleans that may be in quotes, as templates of Ansible or Helm write them.

use std::fmt;

use serde::{
    Deserialize as _, Deserializer,
    de::{Error, Unexpected, Visitor},
};

use crate::state::networks::network::Vni;

/// A number or a boolean that can be read from text.
pub(crate) trait Scalar: Sized {
    /// The valid values, for error messages.
    const EXPECTED: &str;

    fn read(text: &str) -> Option<Self>;
}

impl Scalar for u16 {
    const EXPECTED: &str = "a whole number up to 65535, without unit, separators or leading zeros";

    fn read(text: &str) -> Option<Self> {
        u32::read(text)?.try_into().ok()
    }
}

impl Scalar for u32 {
    const EXPECTED: &str = "a whole number up to 4294967295, without unit, separators or leading zeros";

    /// Refuses leading zeros, since some versions of YAML read `0100` as an octal number.
    fn read(text: &str) -> Option<Self> {
        text.parse().ok().filter(|number: &Self| number.to_string() == text)
    }
}

impl Scalar for Vni {
    const EXPECTED: &str = "a whole number from 1 to 16777215, without separators or leading zeros";

    fn read(text: &str) -> Option<Self> {
        Self::new(u32::read(text)?)
    }
}

impl Scalar for bool {
    const EXPECTED: &str = "true or false";

    fn read(text: &str) -> Option<Self> {
        match text.to_ascii_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Some(true),
            "false" | "no" | "n" | "off" => Some(false),
            _ => None,
        }
    }
}

/// Reads a scalar, and null as `None`.
pub(crate) fn optional<'de, D: Deserializer<'de>, T: Scalar>(deserializer: D) -> Result<Option<T>, D::Error> {
    let Some(text) = deserializer.deserialize_any(ScalarTextVisitor(T::EXPECTED))? else { return Ok(None) };
    let invalid = || Error::custom(format_args!("`{text}` is not valid; expected {}", T::EXPECTED));
    T::read(&text).map(Some).ok_or_else(invalid)
}

/// Reads a scalar, and refuses null.
pub(crate) fn required<'de, D: Deserializer<'de>, T: Scalar>(deserializer: D) -> Result<T, D::Error> {
    optional(deserializer)?.ok_or_else(|| Error::invalid_type(Unexpected::Other("null"), &T::EXPECTED))
}

/// Reads a field that may be omitted, but not null: an unset variable in a template must not select a
/// dangerous default.
pub(crate) fn present<'de, D: Deserializer<'de>, T: Scalar>(deserializer: D) -> Result<Option<T>, D::Error> {
    required(deserializer).map(Some)
}

/// Reads null as the empty text. Drops the line break with which YAML's `>` and `|` end a text.
pub(crate) fn text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    Ok(Option::<String>::deserialize(deserializer)?.unwrap_or_default().trim_end_matches('\n').into())
}

/// Reads any scalar as its text, and null as `None`. The field describes the valid values.
struct ScalarTextVisitor(&'static str);

impl Visitor<'_> for ScalarTextVisitor {
    type Value = Option<String>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Some(text.to_owned()))
    }

    fn visit_bool<E>(self, value: bool) -> Result<Self::Value, E> {
        Ok(Some(value.to_string()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Self::Value, E> {
        Ok(Some(number.to_string()))
    }

    /// Refuses a floating-point number. YAML reads `0120` as one, and the original text is lost.
    fn visit_f64<E: Error>(self, _: f64) -> Result<Self::Value, E> {
        Err(E::custom(format_args!("the number has a leading zero or a point; expected {}", self.0)))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Self::Value, E> {
        Ok(Some(number.to_string()))
    }
}
