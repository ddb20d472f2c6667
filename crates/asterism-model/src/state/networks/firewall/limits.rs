//! The limits that protect other VMs from a guest's flood.

use std::{borrow::Cow, collections::BTreeSet, fmt};

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, MapAccess, Unexpected, Visitor, value::MapAccessDeserializer},
};

use super::Selector;
use crate::state::requests::scalars;

/// What each VM's port may send.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "FirewallLimits")]
pub struct Limits {
    /// Broadcasts and multicasts in a second. The excess is dropped.
    #[serde(deserialize_with = "scalars::required")]
    pub max_broadcasts: u32,
    /// Unknown source addresses within 10 s. One more blocks the port for 10 s.
    #[serde(deserialize_with = "scalars::required")]
    pub max_macs: u32,
    /// VMs without limits.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub exempt: BTreeSet<Selector>,
}

/// A change of the limits. An absent field keeps its value, or gets its default if the limits were off.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsChange {
    #[serde(deserialize_with = "scalars::optional")]
    pub max_broadcasts: Option<u32>,
    #[serde(deserialize_with = "scalars::optional")]
    pub max_macs: Option<u32>,
    pub exempt: Option<BTreeSet<Selector>>,
}

/// The limits in a configuration: the word `none`, or some of their keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LimitsConfig {
    None,
    Given(LimitsChange),
}

const NONE: &str = "none";

impl LimitsConfig {
    /// The limits, if they have both numbers.
    pub(crate) fn complete(&self) -> Option<Limits> {
        let Self::Given(given) = self else { return None };
        given.max_broadcasts.and(given.max_macs).map(|_| Limits::default().changed(given.clone()))
    }
}

impl Serialize for LimitsConfig {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::None => serializer.serialize_str(NONE),
            Self::Given(given) => given.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for LimitsConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(LimitsOrNone)
    }
}

struct LimitsOrNone;

impl<'de> Visitor<'de> for LimitsOrNone {
    type Value = LimitsConfig;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the keys `max_broadcasts`, `max_macs` and `exempt`, or `none` to remove the limits")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        if text == NONE {
            Ok(LimitsConfig::None)
        } else {
            Err(E::invalid_value(Unexpected::Str(text), &self))
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        LimitsChange::deserialize(MapAccessDeserializer::new(map)).map(LimitsConfig::Given)
    }
}

impl JsonSchema for LimitsConfig {
    fn schema_name() -> Cow<'static, str> {
        "FirewallLimitsConfig".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({"anyOf": [generator.subschema_for::<Limits>(), {"type": "string", "enum": [NONE]}]})
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self { max_broadcasts: 200, max_macs: 32, exempt: BTreeSet::new() }
    }
}

impl Limits {
    /// The default numbers, or those of `present` where they are lower. No VM is exempt.
    pub(crate) fn strictest_default(present: Option<&Self>) -> Self {
        let default = Self::default();
        let present = present.unwrap_or(&default);
        Self {
            max_broadcasts: default.max_broadcasts.min(present.max_broadcasts),
            max_macs: default.max_macs.min(present.max_macs),
            exempt: BTreeSet::new(),
        }
    }

    pub(crate) fn changed(self, change: LimitsChange) -> Self {
        Self {
            max_broadcasts: change.max_broadcasts.unwrap_or(self.max_broadcasts),
            max_macs: change.max_macs.unwrap_or(self.max_macs),
            exempt: change.exempt.unwrap_or(self.exempt),
        }
    }

    pub(super) fn check(&self) -> Result<(), String> {
        for (field, value, most) in
            [("max_broadcasts", self.max_broadcasts, 1_000_000), ("max_macs", self.max_macs, 4096)]
        {
            if !(1..=most).contains(&value) {
                return Err(format!("limits.{field}: {value} is not valid; expected 1 to {most}"));
            }
        }
        Ok(())
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} broadcasts a second, {} MAC addresses", self.max_broadcasts, self.max_macs)
    }
}
