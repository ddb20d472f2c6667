//! The firewall of a network: the [`Policy`] that an operator wrote, and the VMs that it applies to.

mod edit;
mod limits;
mod members;
mod policy;
mod selector;
mod service;
mod stricter;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use serde::{Deserialize, Serialize};

pub use self::{
    edit::{Edit, FirewallChange},
    limits::{Limits, LimitsChange, LimitsConfig},
    members::{Admission, MAX_MEMBERS, MAX_TAGS, Member, MemberReport},
    policy::{
        Action, FailMode, FirewallMode, MAX_BYTES, MAX_ENDS, MAX_ENTRIES, MAX_FURTHER_MACS, MAX_PORT_BLOCKS,
        MAX_RULES, Policy, Rule,
    },
    selector::{End, MAX_LABEL, Mac, Prefix, Selector},
    service::{PortRange, Service},
};
use crate::{
    base::shared::Shared,
    state::networks::{
        addresses::Interfaces,
        network::{PrivateNetwork, is_default},
    },
};

/// Stores a type as its text, so that every interface reads it with `FromStr`.
macro_rules! text_form {
    ($topic:literal, $type:ty, $description:literal) => {
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                <String as serde::Deserialize>::deserialize(deserializer)?
                    .parse()
                    .map_err(serde::de::Error::custom)
            }
        }

        impl schemars::JsonSchema for $type {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                concat!($topic, stringify!($type)).into()
            }

            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!({ "type": "string", "description": $description })
            }
        }

        impl std::fmt::Debug for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                std::fmt::Display::fmt(self, f)
            }
        }
    };
}
pub(super) use text_form;

/// The number under which switches count a rule's hits: 1 to [`MAX_RULE_ID`]. A rule keeps it when it moves
/// in the list, and gets a new one when it changes.
pub type RuleId = u32;

/// The highest id of a rule. Switches keep the id in a 32-bit register, which also needs room for reserved
/// ids and a flag.
pub const MAX_RULE_ID: RuleId = 0x00ff_ffff;

/// A network's policy and the VMs that it applies to. Copies of the state share the large parts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Firewall {
    policy: Shared<Policy>,
    /// The id of each rule, in the order of the rules.
    rule_ids: Shared<Vec<RuleId>>,
    /// The id that was allocated last.
    last_rule: RuleId,
    /// The one VM that may use each MAC address.
    pub members: Shared<BTreeMap<Mac, Member>>,
    /// Whether a leader has recorded the members. Until then, rules that name VMs would match none.
    pub is_ready: bool,
    /// Whether the flows of [feature level 8](crate::FeatureLevel::SAFE_FIREWALLS) apply. A `deny` of a
    /// prefix then matches VMs too, guests can't claim each other's addresses, and new connections have a
    /// limit.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_hardened: bool,
    /// With [`Policy::assigned_addresses`] and a subnet, an address of each member; 0.0.0.0 if it has none.
    /// Otherwise this is empty.
    #[serde(default, skip_serializing_if = "is_default")]
    pub assigned: Shared<BTreeMap<Mac, Ipv4Addr>>,
    /// The further addresses of those members that may still have an earlier lease.
    #[serde(default, skip_serializing_if = "is_default")]
    pub also_assigned: Shared<BTreeSet<(Mac, Ipv4Addr)>>,
    /// A copy of the network's declared interfaces.
    #[serde(default, skip_serializing_if = "is_default")]
    pub declared: Shared<Interfaces>,
}

impl Firewall {
    /// A firewall whose members are complete. The policy is not checked.
    pub fn new(policy: Policy, members: BTreeMap<Mac, Member>) -> Self {
        Self { members: members.into(), is_ready: true, is_hardened: true, ..Self::default() }
            .with_policy(policy)
    }

    pub fn policy(&self) -> &Shared<Policy> {
        &self.policy
    }

    /// The rules in their order, each with its id.
    pub fn rules(&self) -> impl Iterator<Item = (RuleId, &Rule)> {
        self.rule_ids.iter().copied().zip(&self.policy.rules)
    }

    /// A copy of the firewall with another policy. The members stay, and unchanged rules keep their ids.
    #[must_use]
    pub fn with_policy(&self, policy: Policy) -> Self {
        let same = common_start([&self.policy.rules, &policy.rules]);
        let known: BTreeMap<&Rule, RuleId> = self.rules().skip(same).map(|(id, rule)| (rule, id)).collect();
        let mut last_rule = self.last_rule;
        let mut next_id = || loop {
            last_rule = last_rule % MAX_RULE_ID + 1;
            if !self.rule_ids.contains(&last_rule) {
                break last_rule;
            }
        };
        let others =
            policy.rules[same..].iter().map(|rule| known.get(rule).copied().unwrap_or_else(&mut next_id));
        let rule_ids = self.rule_ids.iter().copied().take(same).chain(others).collect();
        Self { policy: policy.into(), rule_ids, last_rule, ..self.clone() }
    }
}

/// How many rules are equal at the start of two lists. Most changes leave nearly all rules alone, and these
/// then need no index.
pub(crate) fn common_start([old, new]: [&[Rule]; 2]) -> usize {
    old.iter().zip(new).take_while(|(old, new)| old == new).count()
}

impl PrivateNetwork {
    /// The policy of the network's firewall, in any mode.
    pub fn policy(&self) -> Option<&Shared<Policy>> {
        self.firewall.as_ref().map(Firewall::policy)
    }

    /// The firewall that hosts get: one in mode `audit` or `enforce`.
    pub fn active_firewall(&self) -> Option<&Firewall> {
        self.firewall.as_ref().filter(|firewall| firewall.policy.mode != FirewallMode::Off)
    }
}
