//! The interfaces that an operator has declared, often before their VMs exist.
//!
//! A declaration belongs to a MAC address. Whichever VM runs with that address gets the name, the tags and
//! the IP address, so a rebuilt VM has all that the old one had.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::digest;
use crate::{
    base::{id::XapiUuid, name::Name},
    state::{
        networks::{
            firewall::{MAX_TAGS, Mac, Selector},
            network::is_default,
        },
        requests::{arguments::double_option, refusal::Listing},
    },
};

/// The most declared interfaces of a network. With a few tags each, they fit into one entry of the log.
pub const MAX_INTERFACES: usize = 2048;
/// The most tags of all declared interfaces of a network, in bytes.
const MAX_TAG_BYTES: usize = 128 << 10;

/// The declared interfaces of a network, by MAC address.
pub type Interfaces = BTreeMap<Mac, Interface>;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interface {
    pub name: Name,
    #[serde(default, skip_serializing_if = "is_default")]
    pub tags: BTreeSet<String>,
    /// `None` leaves the choice to the subnet.
    #[serde(default, skip_serializing_if = "is_default")]
    pub address: Option<Ipv4Addr>,
}

/// An interface of a VM. `vm:NAME` and `tag:TAG` match it on each platform.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InterfaceConfig {
    /// If omitted, an interface keeps its MAC address, and a new one gets a random one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mac: Option<Mac>,
    /// An address in the subnet, also outside of its range. If omitted, it gets one of the range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<Ipv4Addr>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(length(max = MAX_TAGS))]
    pub tags: BTreeSet<String>,
}

/// A new interface, or a change of one; absent fields keep their values.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct InterfaceChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mac: Option<Mac>,
    /// `Some(None)` leaves the choice to the subnet again.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub address: Option<Option<Ipv4Addr>>,
    /// Replaces all tags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tags: Option<BTreeSet<String>>,
}

/// The changes of a network's interfaces, by name. `None` removes one.
pub type InterfaceChanges = BTreeMap<Name, Option<InterfaceChange>>;

impl From<InterfaceConfig> for InterfaceChange {
    fn from(InterfaceConfig { mac, address, tags }: InterfaceConfig) -> Self {
        Self { mac, address: Some(address), tags: Some(tags) }
    }
}

/// The interfaces as a file has them.
pub fn configs(interfaces: &Interfaces) -> BTreeMap<Name, InterfaceConfig> {
    let config = |(mac, Interface { name, tags, address }): (&Mac, &Interface)| {
        (name.clone(), InterfaceConfig { mac: Some(*mac), address: *address, tags: tags.clone() })
    };
    interfaces.iter().map(config).collect()
}

/// The changes that lead from one file to another.
pub fn changes_between(
    old: &BTreeMap<Name, InterfaceConfig>,
    new: &BTreeMap<Name, InterfaceConfig>,
) -> InterfaceChanges {
    let is_same = |name: &Name, new: &InterfaceConfig| {
        old.get(name).is_some_and(|old| *old == InterfaceConfig { mac: new.mac.or(old.mac), ..new.clone() })
    };
    let set = new.iter().filter(|(name, it)| !is_same(name, it));
    let removed = old.keys().filter(|name| !new.contains_key(name)).map(|name| (name.clone(), None));
    removed.chain(set.map(|(name, it)| (name.clone(), Some(it.clone().into())))).collect()
}

/// The interfaces after these changes. `seed` differs between networks and clusters, so that the chosen MAC
/// addresses do too.
pub(crate) fn changed(
    old: &Interfaces,
    changes: &InterfaceChanges,
    seed: &str,
) -> Result<Interfaces, String> {
    let mut all = configs(old);
    for (name, change) in changes {
        let Some(InterfaceChange { mac, address, tags }) = change.clone() else {
            if all.remove(name).is_none() {
                let known = Listing::from_iter(all.keys());
                let only = if known.is_empty() { "" } else { ", only " };
                return Err(format!("there is no interface `{name}`{only}{known}"));
            }
            continue;
        };
        let config = all.entry(name.clone()).or_default();
        config.mac = mac.or(config.mac);
        config.address = address.unwrap_or(config.address);
        config.tags = tags.unwrap_or_else(|| config.tags.clone());
        check(name, config).map_err(|problem| format!("interface `{name}`: {problem}"))?;
    }
    check_limits(&all)?;
    let mut interfaces = Interfaces::new();
    for (name, InterfaceConfig { mac, address, tags }) in all {
        let mac = mac.unwrap_or_else(|| chosen_mac(seed, &name));
        if let Some(other) = interfaces.insert(mac, Interface { name: name.clone(), tags, address }) {
            let other = other.name;
            return Err(format!("`{other}` and `{name}` both have {mac}; expected different MAC addresses"));
        }
    }
    Ok(interfaces)
}

pub(crate) fn check_limits(all: &BTreeMap<Name, InterfaceConfig>) -> Result<(), String> {
    let tag_bytes = all.values().flat_map(|it| &it.tags).map(String::len).sum();
    for (count, limit, what) in
        [(all.len(), MAX_INTERFACES, "interfaces"), (tag_bytes, MAX_TAG_BYTES, "bytes of tags")]
    {
        if count > limit {
            return Err(format!("it would have {count} {what}; the limit is {limit}"));
        }
    }
    Ok(())
}

fn check(name: &Name, config: &InterfaceConfig) -> Result<(), String> {
    if name.as_str().parse::<XapiUuid>().is_ok() {
        return Err("rules would take this name for a VM's id; expected one that is no uuid".into());
    }
    if config.mac == Some(super::SERVER_MAC) {
        return Err(format!("mac: DHCP answers from {}; expected another address", super::SERVER_MAC));
    }
    if config.tags.len() > MAX_TAGS {
        return Err(format!("tags: there are {}; the limit is {MAX_TAGS}", config.tags.len()));
    }
    let is_selector = |tag: &String| format!("tag:{tag}").parse::<Selector>().map(drop);
    config.tags.iter().try_for_each(is_selector).map_err(|problem| format!("tags: {problem}"))
}

/// A locally administered address with 40 bits of a digest.
fn chosen_mac(seed: &str, name: &Name) -> Mac {
    Mac::from_bits((0x06 << 40) | (digest(format!("{seed} {name}").as_bytes()) >> 24))
}
