//! Reads a file as a plain tree, with the line and column of each field. So the configuration types need not
//! carry positions, and a list that is too long is refused before the rest of it is read.

use std::fmt;

use anyhow::Result;
use asterism_api::{Class, Failure};
use asterism_model::{
    apply::{MAX_HOSTS, MAX_NETWORKS, MAX_POOLS},
    firewall::{MAX_PORT_BLOCKS, MAX_RULES},
};
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, Error, MapAccess, SeqAccess, Visitor},
};
use serde_saphyr::{Location, Spanned};

use super::{read::Source, yaml};

/// Begins the message about a list that is too long.
const TOO_MANY: &str = "too many entries";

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
///
/// # Errors
/// A list is too long. The reader of the configuration has better words for all other errors.
pub fn empty_keys(source: &Source) -> Result<Vec<(Vec<String>, String)>> {
    let lines = Vec::from_iter(source.text.lines());
    let says_null = |at: &Location| {
        let line = lines.get((at.line() as usize).saturating_sub(1)).unwrap_or(&"");
        let rest = line.chars().skip(at.column() as usize).skip_while(|it| *it != ':');
        matches!(rest.skip(1).find(|it| !it.is_whitespace()), Some('n' | 'N' | '~'))
    };
    let documents: Vec<Node> = match yaml::parse(source) {
        Err(error) if error.to_string().contains(TOO_MANY) => {
            return Err(Failure::local(Class::Refused, error.to_string()).into());
        }
        parsed => parsed.unwrap_or_default(),
    };
    let (mut found, mut open) = (Vec::new(), Vec::from_iter(documents.iter().map(|it| (Vec::new(), it))));
    while let Some((path, node)) = open.pop() {
        for (key, at, child) in &node.children {
            let path = || Vec::from_iter(path.iter().chain([key]).cloned());
            if child.is_null && !says_null(at) {
                found.push((path(), yaml::position(source, Some(*at))));
            } else if !child.children.is_empty() {
                open.push((path(), child));
            }
        }
    }
    Ok(found)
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
        ValueOf("").deserialize(deserializer)
    }
}

/// Reads the value of this key.
struct ValueOf<'a>(&'a str);

impl<'de> DeserializeSeed<'de> for ValueOf<'_> {
    type Value = Node;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Node, D::Error> {
        deserializer.deserialize_any(self)
    }
}

macro_rules! scalars {
    ($($method:ident($value:ty)),*) => {$(
        fn $method<E>(self, _: $value) -> Result<Node, E> {
            Ok(Node::default())
        }
    )*};
}

impl<'de> Visitor<'de> for ValueOf<'_> {
    type Value = Node;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars!(visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_str(&str));

    fn visit_unit<E>(self) -> Result<Node, E> {
        Ok(Node { is_null: true, ..Node::default() })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Node, A::Error> {
        let limit = match self.0 {
            "pools" => MAX_POOLS,
            "hosts" => MAX_HOSTS,
            "networks" => MAX_NETWORKS,
            "rules" => MAX_RULES,
            // No other list may be longer than that of a rule's ports.
            _ => MAX_PORT_BLOCKS,
        };
        let items = std::iter::from_fn(|| items.next_element().transpose());
        let items: Vec<_> = items.take(limit + 1).collect::<Result<_, _>>()?;
        if items.len() > limit {
            return Err(A::Error::custom(format_args!("{TOO_MANY} in `{}`; the limit is {limit}", self.0)));
        }
        Ok(Node::list(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Node, A::Error> {
        let mut node = Node::default();
        while let Some(key) = entries.next_key::<Spanned<String>>()? {
            let value = entries.next_value_seed(ValueOf(&key.value))?;
            node.children.push((key.value, key.referenced, value));
        }
        Ok(node)
    }
}
