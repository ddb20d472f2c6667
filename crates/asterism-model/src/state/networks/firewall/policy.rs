//! A firewall's policy as an operator writes it, and the limits of its size. Files, the HTTP API and the log
//! have the same form.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{End, Limits, Mac, Prefix, Selector, Service, selector::OUTSIDE};
use crate::{
    base::name::Name,
    state::{
        cluster::level::FeatureLevel,
        networks::network::is_default,
        requests::{refusal::Listing, scalars},
    },
};

/// The most rules in a policy. Rules become flows on the network's hosts, so a higher limit would allow
/// larger flow tables.
pub const MAX_RULES: usize = 2000;
/// The most groups, plus different selectors in rules. Each takes one bit of a register in the switch.
pub const MAX_ENDS: usize = 128;
/// The most entries of all groups, routers and addresses together. A higher limit would allow larger policies
/// in the state, and larger flow tables.
pub const MAX_ENTRIES: usize = 4096;
/// The most entries of `macs`. Each entry takes flows for each port that may use it.
pub const MAX_FURTHER_MACS: usize = 256;
/// The most ports of all rules together. A switch matches a port by value and mask, so a range counts as its
/// [`super::PortRange::blocks`]. A higher limit would allow larger flow tables.
pub const MAX_PORT_BLOCKS: usize = 10_000;
/// The largest size of a policy as JSON. A policy must fit into one entry of the log.
pub const MAX_BYTES: usize = 512 << 10;

macro_rules! choice {
    ($(#[$doc:meta])* $name:ident, $schema:literal, $expected:literal, $($(#[$meta:meta])* $variant:ident,)*) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        #[derive(Serialize, Deserialize, JsonSchema, strum::Display)]
        #[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
        #[serde(rename_all = "snake_case")]
        #[schemars(rename = $schema)]
        #[strum(serialize_all = "snake_case")]
        pub enum $name {
            $($(#[$meta])* $variant,)*
        }

        impl FromStr for $name {
            type Err = String;

            fn from_str(text: &str) -> Result<Self, String> {
                let found = [$(Self::$variant),*].into_iter().find(|it| it.to_string() == text);
                found.ok_or_else(|| format!("`{text}` is not valid: expected {}", $expected))
            }
        }
    };
}

choice! {
    /// What the hosts do with the rules.
    FirewallMode, "FirewallMode", "off, audit or enforce",
    /// The rules are kept, but no host has them.
    Off,
    /// Hosts record what the rules would refuse, and let it pass.
    #[default]
    Audit,
    /// Hosts drop what the rules refuse.
    Enforce,
}

choice! {
    /// What happens to a connection.
    Action, "FirewallAction", "allow or deny",
    Allow,
    #[default]
    Deny,
}

choice! {
    /// What a restarted switch does until a leader has given it the rules again.
    FailMode, "FirewallFailMode", "open or closed",
    /// The switch forwards without rules.
    Open,
    /// The switch cuts its VMs off.
    #[default]
    Closed,
}

/// Which connections a network allows.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "FirewallPolicy")]
pub struct Policy {
    pub mode: FirewallMode,
    /// For connections that no rule matches.
    pub default: Action,
    #[serde(default)]
    pub fail: FailMode,
    /// `none` removes them. If omitted, a firewall keeps its limits, and a new one has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<super::LimitsConfig>")]
    pub limits: Option<Limits>,
    /// VMs that may use any address, serve DHCP and advertise routes.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub routers: BTreeSet<Selector>,
    /// The only IP addresses that these VMs may use.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub addresses: BTreeMap<Selector, BTreeSet<Prefix>>,
    /// Holds each VM to its address in the network's subnet, as if that were listed in `addresses`.
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "scalars::required")]
    pub assigned_addresses: bool,
    /// Further MAC addresses that these VMs may use.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub macs: BTreeMap<Selector, BTreeSet<Mac>>,
    /// Named sets of VMs and prefixes, for use in rules.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<Name, BTreeSet<Selector>>,
    /// The first match decides. Replies need no rule.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<Rule>,
}

/// Allows or denies connections.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "FirewallRule")]
pub struct Rule {
    /// Unique in the network.
    pub name: Name,
    pub action: Action,
    /// Who opens the connection.
    pub from: End,
    pub to: End,
    /// At least one; `any` matches all traffic.
    pub ports: Vec<Service>,
}

impl fmt::Display for Rule {
    /// Writes the rule without its name.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from {} to {}", self.action, self.from, self.to)?;
        self.ports.iter().try_for_each(|service| write!(f, " {service}"))
    }
}

impl Policy {
    /// The policy from which the first edit of a network starts.
    pub(crate) fn initial(level: FeatureLevel) -> Self {
        let fail = if level >= FeatureLevel::SAFE_FIREWALLS { FailMode::Closed } else { FailMode::Open };
        Self { fail, ..Self::default() }
    }

    /// Whether a rule matches each packet with an address in the prefixes of this end. An `allow` does not,
    /// since a VM chooses its own address.
    pub fn matches_any_address(&self, rule: &Rule, end: &End) -> bool {
        let is_bare = |it: &Selector| matches!(it, Selector::Prefix(prefix) if !prefix.is_multicast());
        rule.action == Action::Deny && self.selectors_of(end).any(is_bare)
    }

    /// The bits of a register that the rules need. An end that [`Self::matches_any_address`] in some rules
    /// and not in others has two.
    pub fn bits(&self) -> usize {
        let mut uses = BTreeMap::new();
        for rule in &self.rules {
            for end in [&rule.from, &rule.to].into_iter().filter(|end| **end != End::Any) {
                uses.entry((end, rule.action)).or_insert_with(|| self.matches_any_address(rule, end));
            }
        }
        BTreeSet::from_iter(uses.into_iter().map(|((end, _), by_address)| (end, by_address))).len()
    }

    /// Whether a switch without flows must drop all frames. An audit never cuts VMs off.
    pub fn fails_closed(&self) -> bool {
        self.mode == FirewallMode::Enforce && self.fail == FailMode::Closed
    }

    /// The different groups and selectors that rules name: at most [`MAX_ENDS`].
    pub fn ends(&self) -> BTreeSet<&End> {
        // Collecting would sort thousands of equal ends first.
        let mut ends = BTreeSet::new();
        ends.extend(
            self.rules.iter().flat_map(|rule| [&rule.from, &rule.to]).filter(|end| **end != End::Any),
        );
        ends
    }

    /// The selectors that a rule's `from` or `to` stands for: a group's entries, one selector, or none for
    /// `any`.
    pub fn selectors_of<'a>(&'a self, end: &'a End) -> impl Iterator<Item = &'a Selector> {
        let (group, single) = match end {
            End::Any => (None, None),
            End::Group(_) if self.is_outside(end) => (None, Some(&Selector::Outside)),
            End::Group(name) => (self.groups.get(name), None),
            End::Selector(selector) => (None, Some(selector)),
        };
        group.into_iter().flatten().chain(single)
    }

    /// Whether a rule's `from` or `to` is the selector `outside`, and not a group of that name.
    fn is_outside(&self, end: &End) -> bool {
        matches!(end, End::Group(name) if name.as_str() == OUTSIDE && !self.groups.contains_key(name))
    }

    /// All selectors, wherever they are written.
    pub fn selectors(&self) -> BTreeSet<&Selector> {
        let in_rules = self.ends().into_iter().flat_map(|end| self.selectors_of(end));
        in_rules.chain(self.listed_selectors()).collect()
    }

    /// The selectors outside of rules.
    pub(super) fn listed_selectors(&self) -> impl Iterator<Item = &Selector> {
        (self.groups.values().flatten())
            .chain(&self.routers)
            .chain(self.addresses.keys())
            .chain(self.macs.keys())
            .chain(self.exempt())
    }

    /// Checks the whole policy.
    ///
    /// # Errors
    /// Names the first part that is invalid or exceeds a limit.
    pub fn check(&self) -> Result<(), String> {
        self.check_for(FeatureLevel::HIGHEST)
    }

    /// Checks it as all versions with this level do.
    pub(super) fn check_for(&self, level: FeatureLevel) -> Result<(), String> {
        let knows_outside = level >= FeatureLevel::OUTSIDE;
        self.check_limits(knows_outside)?;
        if level >= FeatureLevel::SAFE_FIREWALLS && self.bits() > MAX_ENDS {
            return Err(format!(
                "it would have {} groups and different selectors in rules; the limit is {MAX_ENDS}, and one with a \
                 prefix counts twice if both allow and deny use it",
                self.bits()
            ));
        }
        self.limits.iter().try_for_each(Limits::check)?;
        let is_group = |name: &Name| matches!(name.as_str().parse(), Ok(End::Group(_)));
        if let Some(name) = self.groups.keys().find(|name| !is_group(name)) {
            return Err(format!(
                "group `{name}`: expected a name that begins with a letter and is not `any`"
            ));
        }
        let routers = self.routers.iter().map(|it| ("routers", it));
        let macs = self.macs.keys().map(|it| ("macs", it));
        let mut vms = routers
            .chain(macs)
            .chain(self.exempt().map(|it| ("limits.exempt", it)))
            .chain(self.addresses.keys().map(|it| ("addresses", it)));
        if let Some((field, prefix)) = vms.find(|(_, it)| !it.names_vms()) {
            return Err(format!("{field}: `{prefix}` names no VM; expected vm:NAME, tag:TAG or mac:ADDRESS"));
        }
        for (vm, addresses) in &self.addresses {
            if addresses.is_empty() {
                return Err(format!("addresses of `{vm}`: expected at least one address or prefix"));
            }
            if self.routers.contains(vm) {
                return Err(format!(
                    "`{vm}` is in both routers and addresses, but a router may use any address"
                ));
            }
        }
        if let Some((vm, _)) = self.macs.iter().find(|(_, macs)| macs.is_empty()) {
            return Err(format!("macs of `{vm}`: expected at least one MAC address"));
        }
        let mut names = BTreeSet::new();
        for rule in &self.rules {
            if !names.insert(&rule.name) {
                return Err(format!("two rules are named `{}`; expected different names", rule.name));
            }
            self.check_rule(rule, knows_outside)
                .map_err(|problem| format!("rule `{}`: {problem}", rule.name))?;
        }
        Ok(())
    }

    fn exempt(&self) -> impl Iterator<Item = &Selector> {
        self.limits.iter().flat_map(|limits| &limits.exempt)
    }

    fn check_rule(&self, rule: &Rule, knows_outside: bool) -> Result<(), String> {
        if rule.name.as_str() == "default" {
            return Err("this name stands for the default action; expected another one".into());
        }
        if rule.ports.is_empty() {
            return Err("ports: expected at least one, such as tcp/22, icmp or any".into());
        }
        for (field, end) in [("from", &rule.from), ("to", &rule.to)] {
            let lacks_group = matches!(end, End::Group(name) if !self.groups.contains_key(name));
            if lacks_group && !(knows_outside && self.is_outside(end)) {
                let unknown = unknown("group", end, self.groups.keys());
                return Err(format!("{field}: {unknown}; for a VM, write vm:{end}"));
            }
        }
        Ok(())
    }

    pub(crate) fn check_limits(&self, knows_outside: bool) -> Result<(), String> {
        let is_selector =
            |end: &&End| matches!(end, End::Selector(_)) || knows_outside && self.is_outside(end);
        let selectors = self.ends().into_iter().filter(is_selector).count();
        let entries =
            self.groups.values().map(BTreeSet::len).chain(self.addresses.values().map(BTreeSet::len));
        let blocks = self.rules.iter().flat_map(|rule| &rule.ports).map(|service| match service {
            Service::Tcp(ports) | Service::Udp(ports) => ports.blocks().count(),
            Service::Any | Service::Icmp | Service::Protocol(_) => 1,
        });
        for (count, limit, what) in [
            (self.rules.len(), MAX_RULES, "rules"),
            (self.groups.len() + selectors, MAX_ENDS, "groups and different selectors in rules"),
            (
                entries.sum::<usize>() + self.routers.len(),
                MAX_ENTRIES,
                "entries in groups, routers and addresses",
            ),
            (self.macs.values().map(BTreeSet::len).sum(), MAX_FURTHER_MACS, "further MAC addresses"),
            (blocks.sum(), MAX_PORT_BLOCKS, "ports in rules (a range counts as up to 30)"),
            (serde_json::to_vec(self).map_or(0, |json| json.len()), MAX_BYTES, "bytes as JSON"),
        ] {
            if count > limit {
                return Err(format!("it would have {count} {what}; the limit is {limit}"));
            }
        }
        Ok(())
    }
}

/// Words the error for an unknown name, and lists the names that exist.
pub(super) fn unknown<T: fmt::Display>(
    kind: &str,
    name: &dyn fmt::Display,
    known: impl Iterator<Item = T>,
) -> String {
    let known: Listing<T> = known.collect();
    format!("there is no {kind} `{name}`{}{known}", if known.is_empty() { "" } else { ", only " })
}
