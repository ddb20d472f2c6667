//! Finds the line and column of a field, for errors that the cluster reports. It parses the file again, so
//! the configuration types need not carry positions.

use std::fmt;

use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, SeqAccess, Visitor},
};
use serde_saphyr::{Location, Spanned};

use super::{read::Source, yaml};

/// `FILE:LINE:COLUMN` of the longest existing prefix of a path such as `0.networks.2.mtu`.
pub fn find(source: &Source, path: &str) -> String {
    let mut node = &Node::list(yaml::parse(source).unwrap_or_default());
    let mut location = None;
    for part in path.split('.') {
        let Some((_, at, child)) = node.children.iter().find(|(key, ..)| key == part) else { break };
        (location, node) = (Some(*at), child);
    }
    yaml::position(source, location)
}

/// The keys that have no value, not even `null`, by their paths below the document, with their positions.
pub fn empty_keys(source: &Source) -> Vec<(Vec<String>, String)> {
    let lines = Vec::from_iter(source.text.lines());
    let says_null = |at: &Location| {
        let line = lines.get((at.line() as usize).saturating_sub(1)).unwrap_or(&"");
        let rest = line.chars().skip(at.column() as usize).skip_while(|it| *it != ':');
        matches!(rest.skip(1).find(|it| !it.is_whitespace()), Some('n' | 'N' | '~'))
    };
    let documents: Vec<Node> = yaml::parse(source).unwrap_or_default();
    let (mut found, mut open) = (Vec::new(), Vec::from_iter(documents.iter().map(|it| (Vec::new(), it))));
    while let Some((path, node)) = open.pop() {
        for (key, at, child) in &node.children {
            let path = Vec::from_iter(path.iter().chain([key]).cloned());
            if child.is_null && !says_null(at) {
                found.push((path, yaml::position(source, Some(*at))));
            } else {
                open.push((path, child));
            }
        }
    }
    found
}

/// A YAML value.
#[derive(Default)]
struct Node {
    /// By key or index.
    children: Vec<(String, Location, Node)>,
    is_null: bool,
}

impl Node {
    fn list(items: Vec<Spanned<Self>>) -> Self {
        let items = items.into_iter().enumerate();
        let children = items.map(|(index, item)| (index.to_string(), item.referenced, item.value)).collect();
        Self { children, is_null: false }
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self::default())
    }
}

macro_rules! scalars {
    ($($method:ident($value:ty)),*) => {$(
        fn $method<E>(self, _: $value) -> Result<Self, E> {
            Ok(self)
        }
    )*};
}

impl<'de> Visitor<'de> for Node {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars!(visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_str(&str));

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(Self { is_null: true, ..self })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose()).collect::<Result<_, _>>().map(Self::list)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut entries: A) -> Result<Self, A::Error> {
        while let Some((key, value)) = entries.next_entry::<Spanned<String>, Self>()? {
            self.children.push((key.value, key.referenced, value));
        }
        Ok(self)
    }
}
