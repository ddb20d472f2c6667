//! A network's subnet as an operator writes it. Files, the HTTP API and the log have the same form.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    ops::RangeInclusive,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{AddressRange, Interfaces};
use crate::state::{
    networks::firewall::{Firewall, Mac, Prefix, Selector},
    requests::{arguments::double_option, refusal::Listing},
};

/// The MAC address from which DHCP answers, in all networks. It is a locally administered one.
pub const SERVER_MAC: Mac = Mac([0x02, b'a', b's', b't', 0, 1]);
/// The most DNS servers. The resolver of Linux reads no more.
pub const MAX_DNS_SERVERS: usize = 3;
/// The most pins of a subnet. With the longest names, they still fit into one entry of the log.
pub const MAX_PINS: usize = 2048;
/// The most static routes. With the longest names, an answer still has the 576 bytes that all clients take.
pub const MAX_ROUTES: usize = 8;
const MAX_DOMAIN_BYTES: usize = 64;
/// The room in a DHCP message, without the final zero.
const MAX_BOOT_FILE_BYTES: usize = 127;
/// The most reserved addresses. Each assignment of addresses lists them.
const MAX_RESERVED: usize = 4096;
/// A /30 would have room for only one VM beside the server. The largest private block is a /8.
const LENGTHS: RangeInclusive<u8> = 8..=29;

/// What DHCP tells the VMs of a network, beside its MTU.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SubnetConfig")]
pub struct Subnet {
    /// An IPv4 prefix of 8 to 29 bits, such as 192.168.7.0/24.
    #[schemars(with = "String")]
    pub prefix: Prefix,
    /// The addresses for VMs without a pin, as FIRST-LAST. If omitted, the whole prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub range: Option<AddressRange>,
    /// The default route of the VMs. Only a pin gives this address to a VM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub router: Option<Ipv4Addr>,
    /// The DNS servers of the VMs. Only a pin gives one of these addresses to a VM.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = MAX_DNS_SERVERS))]
    pub dns: Vec<Ipv4Addr>,
    /// Chosen addresses, by vm:NAME or mac:ADDRESS. They may be outside of the range.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pins: BTreeMap<Selector, Ipv4Addr>,
    /// The DNS domain of the VMs. With one, each VM that has a name also gets that as its host name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// Static routes: the router in the subnet for each IPv4 prefix.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub routes: BTreeMap<Prefix, Ipv4Addr>,
    /// The interfaces that get no default route, by vm:NAME, tag:TAG or mac:ADDRESS.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unrouted: BTreeSet<Selector>,
    /// Addresses and prefixes that only a pin gives to a VM, such as virtual addresses.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub reserved: BTreeSet<Prefix>,
    /// The file or URL that VMs load when they boot from the network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot_file: Option<String>,
    /// The TFTP server that has the boot file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot_server: Option<Ipv4Addr>,
}

/// A new subnet, or a change of one; absent fields keep their values. The log has the change rather than its
/// result, so concurrent ones all take effect.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SubnetChange {
    /// A network without a subnet needs one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prefix: Option<Prefix>,
    /// `Some(None)` removes the range.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub range: Option<Option<AddressRange>>,
    /// `Some(None)` removes the router.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub router: Option<Option<Ipv4Addr>>,
    /// Replaces all DNS servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns: Option<Vec<Ipv4Addr>>,
    /// `None` removes a pin.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pins: BTreeMap<Selector, Option<Ipv4Addr>>,
    /// `Some(None)` removes the domain.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub domain: Option<Option<String>>,
    /// Replaces all static routes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routes: Option<BTreeMap<Prefix, Ipv4Addr>>,
    /// Replaces the whole list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unrouted: Option<BTreeSet<Selector>>,
    /// Replaces the whole list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved: Option<BTreeSet<Prefix>>,
    /// `Some(None)` removes the boot file.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub boot_file: Option<Option<String>>,
    /// `Some(None)` removes the boot server.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub boot_server: Option<Option<Ipv4Addr>>,
}

impl Subnet {
    /// A subnet with only a prefix.
    pub fn of(prefix: Prefix) -> Self {
        let (range, router, dns, pins) = Default::default();
        let (domain, routes, unrouted, reserved, boot_file, boot_server) = Default::default();
        Self { prefix, range, router, dns, pins, domain, routes, unrouted, reserved, boot_file, boot_server }
    }

    /// Where DHCP answers below feature level 8: the last address that is neither the router nor a DNS
    /// server.
    pub(crate) fn last_address(&self) -> Ipv4Addr {
        let usable = self.usable();
        (usable.first..=usable.last).rev().find(|it| !self.is_infrastructure(*it)).unwrap_or(usable.last)
    }

    /// The routes of an interface with this address; the default route is the last. A router gets none that
    /// leads to itself.
    pub fn routes_for(&self, record: &Firewall, mac: Mac, own: Ipv4Addr) -> Vec<(Prefix, Ipv4Addr)> {
        let is_unrouted = !self.unrouted.is_empty()
            && record.selectors_for(mac).iter().any(|it| self.unrouted.contains(it));
        let default = Prefix::new(Ipv4Addr::UNSPECIFIED.into(), 0).zip(self.router).filter(|_| !is_unrouted);
        let routes = self.routes.iter().map(|(prefix, router)| (*prefix, *router));
        routes.chain(default).filter(|(_, router)| *router != own).collect()
    }

    /// The range that the operator wrote, or else the whole subnet.
    pub fn dynamic_range(&self) -> AddressRange {
        self.range.unwrap_or_else(|| self.usable())
    }

    /// The addresses that a VM gets only by a pin, or never.
    pub(super) fn reserved(&self, server: Ipv4Addr) -> impl Iterator<Item = Ipv4Addr> {
        self.named_addresses().chain([server])
    }

    /// The addresses to which the operator has given a purpose.
    pub fn named_addresses(&self) -> impl Iterator<Item = Ipv4Addr> {
        let reserved =
            self.reserved.iter().filter_map(|it| it.ipv4()).flat_map(|it| it.addr()..=it.broadcast());
        self.pins.values().copied().chain(self.infrastructure()).chain(reserved)
    }

    /// Whether the subnet has a setting that needs feature level 8.
    pub(crate) fn has_newer_settings(&self) -> bool {
        SubnetChange::between(None, self).has_newer_settings()
    }

    /// Names the first field that is invalid or exceeds a limit. No pin may have the address `fixed_server`.
    pub(crate) fn check(&self, fixed_server: Option<Ipv4Addr>, declared: &Interfaces) -> Result<(), String> {
        self.check_limits()?;
        let prefix = self.prefix;
        let is_unicast = prefix.ipv4().is_some_and(|it| is_unicast(it.addr()));
        if !is_unicast || !LENGTHS.contains(&prefix.length()) {
            return Err(format!(
                "prefix: {prefix} can't be handed out; expected a unicast IPv4 prefix of {} to {} bits, such \
                 as 192.168.7.0/24",
                LENGTHS.start(),
                LENGTHS.end()
            ));
        }
        let usable = self.usable();
        let inside = |field: &str, address: Ipv4Addr| {
            let problem = || format!("{field}: {address} is no host in {prefix}; expected one of {usable}");
            usable.contains(address).then_some(()).ok_or_else(problem)
        };
        self.range.iter().flat_map(|it| [it.first, it.last]).try_for_each(|it| inside("range", it))?;
        self.router.iter().try_for_each(|it| inside("router", *it))?;
        if let Some(address) = self.dns.iter().find(|it| !self::is_unicast(**it)) {
            return Err(format!("dns: {address} can't be a server; expected a unicast address"));
        }
        for (prefix, router) in &self.routes {
            if prefix.ipv4().is_none() || prefix.length() == 0 || self.prefix.contains(*prefix) {
                return Err(format!(
                    "routes: {prefix} can't have a route; expected an IPv4 prefix outside of the subnet, or \
                     `router` for the default route"
                ));
            }
            inside(&format!("route to {prefix}"), *router)?;
        }
        if let Some(outside) = self.reserved.iter().find(|it| !prefix.contains(**it)) {
            return Err(format!("reserved: {outside} is not in {prefix}; expected a part of it"));
        }
        if let Some(other) = self.unrouted.iter().find(|it| !it.names_vms()) {
            return Err(format!("unrouted: `{other}` names no VM; expected vm:NAME, tag:TAG or mac:ADDRESS"));
        }
        self.check_names()?;
        let mut pinned = BTreeMap::new();
        let label = |vm: &Selector| {
            let interface = if let Selector::Mac(mac) = vm { declared.get(mac) } else { None };
            interface.map_or_else(|| format!("`{vm}`"), |it| format!("interface `{}`", it.name))
        };
        for (vm, &address) in &self.pins {
            if !matches!(vm, Selector::Vm(_) | Selector::Mac(_)) {
                return Err(format!("pins: `{vm}` does not name one VM; expected vm:NAME or mac:ADDRESS"));
            }
            inside(&format!("pin of {}", label(vm)), address)?;
            if Some(address) == fixed_server {
                return Err(format!("pin of `{vm}`: DHCP answers from {address}; expected another address"));
            }
            if let Some(other) = pinned.insert(address, vm) {
                let [one, other] = [other, vm].map(label);
                return Err(format!("pins: {one} and {other} both have {address}; expected one VM for it"));
            }
        }
        Ok(())
    }

    fn check_names(&self) -> Result<(), String> {
        let is_label = |label: &str| {
            let is_plain = label.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'));
            is_plain && !label.is_empty() && label.trim_matches('-') == label
        };
        let is_domain = |text: &&String| text.len() <= MAX_DOMAIN_BYTES && text.split('.').all(is_label);
        if let Some(domain) = self.domain.as_ref().filter(|it| !is_domain(it)) {
            return Err(format!(
                "domain: `{:.80}` is not valid; expected up to {MAX_DOMAIN_BYTES} lower-case letters, digits, \
                 dots and hyphens, such as blue.internal",
                domain.escape_debug().to_string()
            ));
        }
        let is_file = |text: &String| {
            (1..=MAX_BOOT_FILE_BYTES).contains(&text.len()) && text.bytes().all(|it| it.is_ascii_graphic())
        };
        if self.boot_file.as_ref().is_some_and(|it| !is_file(it)) {
            return Err(format!(
                "boot_file: expected 1 to {MAX_BOOT_FILE_BYTES} ASCII characters without spaces"
            ));
        }
        if self.boot_server.is_some_and(|it| !is_unicast(it) || self.boot_file.is_none()) {
            return Err("boot_server: expected a unicast address, and a `boot_file` to load there".into());
        }
        Ok(())
    }

    pub(crate) fn check_limits(&self) -> Result<(), String> {
        let sizes =
            self.reserved.iter().filter_map(|it| it.ipv4()).map(|it| it.hostmask().to_bits() as usize);
        for (field, count, limit) in [
            ("dns", self.dns.len(), MAX_DNS_SERVERS),
            ("pins", self.pins.len(), MAX_PINS),
            ("routes", self.routes.len(), MAX_ROUTES),
            ("unrouted", self.unrouted.len(), MAX_PINS),
            ("reserved", sizes.fold(self.reserved.len(), usize::saturating_add), MAX_RESERVED),
        ] {
            if count > limit {
                return Err(format!("{field}: there are {count}; the limit is {limit}"));
            }
        }
        Ok(())
    }

    /// All addresses that a machine can have.
    pub fn usable(&self) -> AddressRange {
        // Only a subnet that `check` refuses has no IPv4 prefix.
        let network = self.prefix.ipv4().unwrap_or_default();
        AddressRange::of_hosts(network.addr(), network.prefix_len())
    }

    pub(super) fn is_infrastructure(&self, address: Ipv4Addr) -> bool {
        self.infrastructure().any(|it| it == address)
    }

    /// The routers and servers that answers name.
    fn infrastructure(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.router.iter().chain(&self.dns).chain(self.routes.values()).chain(&self.boot_server).copied()
    }
}

impl SubnetChange {
    /// The change that turns one subnet, or none, into another.
    pub fn between(old: Option<&Subnet>, new: &Subnet) -> Self {
        /// Older versions know none of the fields that are set in this way.
        fn if_changed<T: Clone + PartialEq>(old: &T, new: &T) -> Option<T> {
            (old != new).then(|| new.clone())
        }
        let plain = Subnet::of(new.prefix);
        let old = old.unwrap_or(&plain);
        let removed = old.pins.keys().filter(|vm| !new.pins.contains_key(vm)).map(|vm| (vm.clone(), None));
        let set = new.pins.iter().map(|(vm, address)| (vm.clone(), Some(*address)));
        Self {
            prefix: Some(new.prefix),
            range: Some(new.range),
            router: Some(new.router),
            dns: Some(new.dns.clone()),
            pins: removed.chain(set).collect(),
            domain: if_changed(&old.domain, &new.domain),
            routes: if_changed(&old.routes, &new.routes),
            unrouted: if_changed(&old.unrouted, &new.unrouted),
            reserved: if_changed(&old.reserved, &new.reserved),
            boot_file: if_changed(&old.boot_file, &new.boot_file),
            boot_server: if_changed(&old.boot_server, &new.boot_server),
        }
    }

    /// Whether the change has a field that needs feature level 8.
    pub(crate) fn has_newer_settings(&self) -> bool {
        let Self { prefix, range, router, dns, pins, .. } = self.clone();
        *self != Self { prefix, range, router, dns, pins, ..Self::default() }
    }

    /// The subnet after this change. It is not checked yet.
    ///
    /// # Errors
    /// There is no prefix, or a pin to remove does not exist.
    pub fn applied_to(&self, old: Option<&Subnet>) -> Result<Subnet, String> {
        let mut subnet = old
            .cloned()
            .or(self.prefix.map(Subnet::of))
            .ok_or("prefix: the network has no subnet; expected one like `--subnet 192.168.7.0/24`")?;
        subnet.prefix = self.prefix.unwrap_or(subnet.prefix);
        subnet.range = self.range.unwrap_or(subnet.range);
        subnet.router = self.router.unwrap_or(subnet.router);
        subnet.dns = self.dns.clone().unwrap_or(subnet.dns);
        subnet.domain = self.domain.clone().unwrap_or(subnet.domain);
        subnet.routes = self.routes.clone().unwrap_or(subnet.routes);
        subnet.unrouted = self.unrouted.clone().unwrap_or(subnet.unrouted);
        subnet.reserved = self.reserved.clone().unwrap_or(subnet.reserved);
        subnet.boot_file = self.boot_file.clone().unwrap_or(subnet.boot_file);
        subnet.boot_server = self.boot_server.unwrap_or(subnet.boot_server);
        for (vm, address) in &self.pins {
            if let Some(address) = address {
                subnet.pins.insert(vm.clone(), *address);
            } else if subnet.pins.remove(vm).is_none() {
                let known = Listing::from_iter(subnet.pins.keys());
                let only = if known.is_empty() { "" } else { ", only " };
                return Err(format!("pins: there is none for `{vm}`{only}{known}"));
            }
        }
        Ok(subnet)
    }
}

/// Whether a machine can have this address: it is in none of 0/8, loopback, multicast and 240/4.
fn is_unicast(address: Ipv4Addr) -> bool {
    matches!(address.octets()[0], 1..=126 | 128..=223)
}
