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
        let Some((_, at, child)) = node.0.iter().find(|(key, ..)| key == part) else { break };
        (location, node) = (Some(*at), child);
    }
    yaml::position(source, location)
}

/// The children of a YAML value, by key or index.
#[derive(Default)]
struct Node(Vec<(String, Location, Node)>);

impl Node {
    fn list(items: Vec<Spanned<Self>>) -> Self {
        let items = items.into_iter().enumerate();
        Self(items.map(|(index, item)| (index.to_string(), item.referenced, item.value)).collect())
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self::default())
    }
}

macro_rules! scalars {
    ($($method:ident($($value:ty)?)),*) => {$(
        fn $method<E>(self $(, _: $value)?) -> Result<Self, E> {
            Ok(self)
        }
    )*};
}

impl<'de> Visitor<'de> for Node {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars!(visit_unit(), visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64), visit_str(&str));

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose()).collect::<Result<_, _>>().map(Self::list)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut entries: A) -> Result<Self, A::Error> {
        while let Some((key, value)) = entries.next_entry::<Spanned<String>, Self>()? {
            self.0.push((key.value, key.referenced, value));
        }
        Ok(self)
    }
}
