//! Reads and writes a network's firewall in a configuration. It tells an omitted key from an empty one.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{
        DeserializeSeed, Error, IntoDeserializer as _, MapAccess, Unexpected, Visitor,
        value::MapAccessDeserializer,
    },
};

use crate::{
    base::shared::Shared,
    state::networks::firewall::{LimitsConfig, Policy, Prefix, Rule, Selector},
};

/// A policy, or the word `none`. Neither a missing key nor an empty value may remove a firewall.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirewallConfig {
    pub(super) policy: Option<Shared<Policy>>,
    pub(super) keys: ExplicitKeys,
}

/// The keys that were written although a [`Policy`] would omit them. Only these lift a protection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct ExplicitKeys {
    /// `none`, or limits that omit a number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits: Option<LimitsConfig>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub addresses: Option<BTreeMap<Selector, BTreeSet<Prefix>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub assigned_addresses: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rules: Option<Vec<Rule>>,
}

const NONE: &str = "none";

impl ExplicitKeys {
    const NONE: Self = Self { limits: None, addresses: None, assigned_addresses: None, rules: None };

    /// Those of the written keys that the policy leaves out.
    fn of(policy: &Policy, is_written: impl Fn(&str) -> bool) -> Self {
        Self {
            limits: (policy.limits.is_none() && is_written("limits")).then_some(LimitsConfig::None),
            addresses: (policy.addresses.is_empty() && is_written("addresses")).then(BTreeMap::new),
            assigned_addresses: (!policy.assigned_addresses && is_written("assigned_addresses"))
                .then_some(false),
            rules: (policy.rules.is_empty() && is_written("rules")).then(Vec::new),
        }
    }
}

impl FirewallConfig {
    /// Removes a firewall.
    pub const NONE: Self = Self { policy: None, keys: ExplicitKeys::NONE };

    /// A policy without its empty keys.
    pub fn of(policy: Shared<Policy>) -> Self {
        Self { policy: Some(policy), keys: ExplicitKeys::NONE }
    }

    /// The policy without what it takes from the network's present one.
    pub fn written(&self) -> Option<&Policy> {
        self.policy.as_deref()
    }

    /// Adds the empty keys, so that the network gets exactly this policy.
    pub fn make_explicit(&mut self) {
        if let Some(policy) = &self.policy {
            let limits = self.keys.limits.take();
            self.keys = ExplicitKeys::of(policy, |_| true);
            self.keys.limits = limits.or(self.keys.limits.take());
        }
    }
}

impl Serialize for FirewallConfig {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Both<'a> {
            #[serde(flatten)]
            policy: &'a Policy,
            #[serde(flatten)]
            keys: &'a ExplicitKeys,
        }
        match &self.policy {
            Some(policy) => Both { policy, keys: &self.keys }.serialize(serializer),
            None => serializer.serialize_str(NONE),
        }
    }
}

impl<'de> Deserialize<'de> for FirewallConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PolicyOrNone)
    }
}

struct PolicyOrNone;

impl<'de> Visitor<'de> for PolicyOrNone {
    type Value = FirewallConfig;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the keys `mode` and `default`, or `none` to remove the firewall")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        if text == NONE {
            Ok(FirewallConfig::NONE)
        } else {
            Err(E::invalid_value(Unexpected::Str(text), &self))
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        let mut map = NotedKeys { map, keys: BTreeSet::new(), limits: None };
        let mut policy = Policy::deserialize(MapAccessDeserializer::new(&mut map))?;
        let mut keys = ExplicitKeys::of(&policy, |key| map.keys.contains(key));
        policy.limits = map.limits.as_ref().and_then(LimitsConfig::complete);
        keys.limits = map.limits.filter(|_| policy.limits.is_none());
        Ok(FirewallConfig { policy: Some(policy.into()), keys })
    }
}

/// Passes the keys of a map on, and notes them. It takes `limits` out, which has forms that no policy has.
struct NotedKeys<A> {
    map: A,
    keys: BTreeSet<String>,
    limits: Option<LimitsConfig>,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for NotedKeys<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, A::Error> {
        let mut seed = Some(seed);
        loop {
            match self.map.next_key_seed(NotedKey { seed: &mut seed, keys: &mut self.keys })? {
                Some(None) => self.limits = self.map.next_value()?,
                other => return Ok(other.flatten()),
            }
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}

/// Reads a key within the reader of the text, which adds the position to an error. `limits` gives `None`.
struct NotedKey<'a, K> {
    seed: &'a mut Option<K>,
    keys: &'a mut BTreeSet<String>,
}

impl<'de, K: DeserializeSeed<'de>> DeserializeSeed<'de> for NotedKey<'_, K> {
    type Value = Option<K::Value>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        let key = String::deserialize(deserializer)?;
        let seed = self.seed.take_if(|_| key != "limits");
        let field = seed.map(|seed| seed.deserialize(key.as_str().into_deserializer())).transpose();
        self.keys.insert(key);
        field
    }
}

impl JsonSchema for FirewallConfig {
    fn schema_name() -> Cow<'static, str> {
        "FirewallConfig".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({"anyOf": [generator.subschema_for::<Policy>(), {"type": "string", "enum": [NONE]}]})
    }
}
