//! A compact map of texts, for the columns `options` and `bfd` of an interface.

use std::{
    collections::BTreeMap,
    fmt::{self, Display, Write as _},
    net::{IpAddr, Ipv6Addr},
};

use serde::{Deserialize, Serialize};

use crate::base::name::Name;

/// Ends each key and each value. OVSDB does not allow this character in texts.
const TERMINATOR: char = '\0';

/// A few pairs of texts in one allocation, ordered by key. A leader holds two such maps for each tunnel of
/// each host; with trees of strings, comparing a host mostly waits for memory.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[serde(from = "BTreeMap<String, String>", into = "BTreeMap<String, String>")]
pub struct TextMap(Box<str>);

/// A key, and a value that is not a text yet.
pub(crate) type Pair<'a> = (&'static str, &'a dyn ColumnValue);

impl TextMap {
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut rest = &*self.0;
        std::iter::from_fn(move || Some((take_text(&mut rest)?, take_text(&mut rest)?)))
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.iter().find(|(other, _)| *other == key).map(|(_, value)| value)
    }

    pub fn contains_key(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn insert(&mut self, key: &str, value: &str) {
        *self = self.iter().chain([(key, value)]).collect();
    }

    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Whether the map has exactly these pairs, which are ordered by key. Allocates nothing.
    pub(crate) fn consists_of<'a>(&self, mut pairs: impl Iterator<Item = Pair<'a>>) -> bool {
        let rest = pairs.try_fold(&*self.0, |rest, (key, value)| {
            let mut rest = rest.strip_prefix(key)?.strip_prefix(TERMINATOR)?;
            value.is_written_as(take_text(&mut rest)?).then_some(rest)
        });
        rest.is_some_and(str::is_empty)
    }
}

/// Takes the next key or value off the front of `rest`. This is faster than `split_once` for such short
/// texts.
fn take_text<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let (text, after) = rest.split_at(rest.bytes().position(|byte| char::from(byte) == TERMINATOR)?);
    *rest = after.strip_prefix(TERMINATOR)?;
    Some(text)
}

/// The last value of a key counts.
impl<K: Display + Ord, V: Display> FromIterator<(K, V)> for TextMap {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Self {
        let mut all = String::with_capacity(128);
        for text in
            BTreeMap::from_iter(pairs).iter().flat_map(|(key, value)| [key.to_string(), value.to_string()])
        {
            all.push_str(&if text.contains(TERMINATOR) {
                text.replace(TERMINATOR, "\u{fffd}")
            } else {
                text
            });
            all.push(TERMINATOR);
        }
        Self(all.as_str().into())
    }
}

impl From<BTreeMap<String, String>> for TextMap {
    fn from(map: BTreeMap<String, String>) -> Self {
        map.into_iter().collect()
    }
}

impl From<TextMap> for BTreeMap<String, String> {
    fn from(map: TextMap) -> Self {
        map.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }
}

impl fmt::Debug for TextMap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// A value in `Interface.options` or `Interface.bfd`.
pub(crate) trait ColumnValue: Display {
    /// Equal to `self.to_string() == text`, and faster.
    fn is_written_as(&self, text: &str) -> bool {
        let mut matcher = PrefixMatcher(text);
        write!(matcher, "{self}").is_ok() && matcher.0.is_empty()
    }
}

impl ColumnValue for bool {}
impl ColumnValue for Name {}
impl ColumnValue for Ipv6Addr {}

impl ColumnValue for &str {
    fn is_written_as(&self, text: &str) -> bool {
        *self == text
    }
}

impl ColumnValue for u32 {
    fn is_written_as(&self, text: &str) -> bool {
        (text == "0" || !text.starts_with(['0', '+'])) && text.parse() == Ok(*self)
    }
}

impl ColumnValue for IpAddr {
    fn is_written_as(&self, text: &str) -> bool {
        match self {
            // The parser accepts one spelling of each address.
            Self::V4(address) => text.parse() == Ok(*address),
            Self::V6(address) => address.is_written_as(text),
        }
    }
}

/// A writer that strips what is written from the front of a text, and fails on a mismatch.
struct PrefixMatcher<'a>(&'a str);

impl fmt::Write for PrefixMatcher<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0 = self.0.strip_prefix(text).ok_or(fmt::Error)?;
        Ok(())
    }
}
