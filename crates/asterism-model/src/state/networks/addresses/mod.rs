//! The IP addresses that a network hands out: the [`Subnet`] that an operator wrote, and the address that
//! each interface of a VM has in it (ADR 64).
//!
//! Addresses are assigned when the leader records the network's [members](crate::firewall::Member). No packet
//! of a guest assigns anything.
//!
//! | file | job |
//! |---|---|
//! | `subnet.rs`, `interfaces.rs` | what an operator writes |
//! | `allocation.rs` | which address an interface should have |
//! | `lease.rs` | what DHCP gives to it now, and what its guest may still have |

mod allocation;
mod assignments;
mod host_name;
pub(crate) mod interfaces;
mod lease;
mod range;
mod subnet;

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use self::allocation::Demands;
pub use self::{
    allocation::{UNDO_MS, Usage},
    assignments::{Assignment, Assignments, RECLAIM_AFTER_MS},
    host_name::host_name,
    interfaces::{Interface, InterfaceChange, InterfaceChanges, InterfaceConfig, Interfaces, MAX_INTERFACES},
    lease::Lease,
    range::AddressRange,
    subnet::{MAX_DNS_SERVERS, MAX_PINS, MAX_ROUTES, SERVER_MAC, Subnet, SubnetChange},
};
use crate::{
    base::shared::Shared,
    state::{
        Timestamp,
        cluster::level::FeatureLevel,
        networks::{
            firewall::{Firewall, FirewallMode, Mac, Policy, Selector},
            network::{PrivateNetwork, is_default},
        },
        requests::refusal::Refusal,
    },
};

/// The most addresses that the state lists as used without an assignment.
pub const MAX_IN_USE: usize = 1024;

/// A network's subnet and its assigned addresses. Copies of the state share the large parts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Addresses {
    #[serde(default, skip_serializing_if = "is_default")]
    pub subnet: Option<Shared<Subnet>>,
    /// They outlast the subnet, since running VMs keep their addresses too. So a removal can be undone.
    #[serde(default, skip_serializing_if = "is_default")]
    pub assignments: Shared<Assignments>,
    /// Holds the members while the network has a subnet and no firewall. Its mode is `off`, and it has no
    /// rules.
    #[serde(default, skip_serializing_if = "is_default")]
    members: Option<Firewall>,
    /// The address from which DHCP answers. `None` below feature level 8.
    #[serde(default, skip_serializing_if = "is_default")]
    server: Option<Ipv4Addr>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub interfaces: Shared<Interfaces>,
    /// See [`GuestReport::in_use`].
    #[serde(default, skip_serializing_if = "is_default")]
    in_use: Shared<BTreeSet<Ipv4Addr>>,
}

/// What the leader has seen of the guests in one subnet.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct GuestReport {
    /// The interfaces that have none of their earlier leases, each with the lease that was offered then.
    #[serde(default, skip_serializing_if = "is_default")]
    pub settled: BTreeMap<Mac, Option<Lease>>,
    /// The addresses of the range that machines use without an assignment. New assignments avoid them. They
    /// only accompany other news, so that no guest can write to the log.
    #[serde(default, skip_serializing_if = "is_default")]
    pub in_use: BTreeSet<Ipv4Addr>,
}

/// What the state contributes to an assignment of addresses.
#[derive(Clone, Copy)]
pub(crate) struct Moment {
    pub now: Timestamp,
    pub level: FeatureLevel,
}

impl Addresses {
    /// A subnet in which nothing is assigned yet.
    pub(crate) fn new(subnet: Option<Subnet>) -> Self {
        Self { subnet: subnet.map(Shared::from), ..Self::default() }
    }

    /// Whether the assignments have leases, as they do from feature level 8 on.
    pub fn has_leases(&self) -> bool {
        self.server.is_some()
    }

    /// The address from which DHCP answers.
    pub fn server(&self) -> Option<Ipv4Addr> {
        self.subnet.as_ref().map(|subnet| self.server.unwrap_or_else(|| subnet.last_address()))
    }

    /// That address, and the earlier ones at which guests may still renew.
    pub fn servers(&self) -> BTreeSet<Ipv4Addr> {
        self.subnet.iter().flat_map(|subnet| self.assignments.servers(subnet)).chain(self.server()).collect()
    }

    /// The subnet with a pin for each declared interface that has an address.
    pub fn pinned_subnet(&self) -> Option<Cow<'_, Subnet>> {
        let mut subnet = Cow::Borrowed(&**self.subnet.as_ref()?);
        for (mac, address) in self.interfaces.iter().filter_map(|(mac, it)| Some((*mac, it.address?))) {
            subnet.to_mut().pins.insert(Selector::Mac(mac), address);
        }
        Some(subnet)
    }

    pub fn usage(&self, now: Timestamp) -> Option<Usage> {
        Some(self.assignments.usage(&*self.pinned_subnet()?, self.server()?, now))
    }

    /// The present address of the server if it may stay, since guests renew there. Otherwise the last one
    /// that no VM needs. Behind a gateway, only the range is ours.
    fn choose_server(&self, subnet: &Subnet, has_gateway: bool) -> Ipv4Addr {
        let range = if has_gateway { subnet.dynamic_range() } else { subnet.usable() };
        let named = BTreeSet::from_iter(subnet.named_addresses());
        let is_allowed = |address: &Ipv4Addr| range.contains(*address) && !named.contains(address);
        self.server.filter(is_allowed).unwrap_or_else(|| {
            let (owners, allowed) =
                (self.assignments.owners(), (range.first..=range.last).rev().filter(is_allowed));
            allowed
                .clone()
                .find(|it| !owners.contains_key(it))
                .or(allowed.clone().next())
                .unwrap_or(range.last)
        })
    }

    pub(crate) fn take_report(&mut self, report: &GuestReport) {
        for (mac, lease) in &report.settled {
            let assignment = self.assignments.0.get_mut(mac).filter(|it| it.offered == *lease);
            assignment.into_iter().for_each(Assignment::settle);
        }
        self.in_use = report.in_use.iter().copied().take(MAX_IN_USE).collect();
    }

    /// See [`crate::Operation::ReleaseAddresses`].
    pub(crate) fn release(&mut self, address: Ipv4Addr) -> bool {
        self.assignments.release(address)
    }
}

impl PrivateNetwork {
    pub fn subnet(&self) -> Option<&Subnet> {
        self.addresses.subnet.as_deref()
    }

    /// The address that DHCP gives to the interface with this MAC address.
    pub fn assigned_address(&self, mac: Mac) -> Option<Ipv4Addr> {
        self.subnet().and(self.addresses.assignments.address_of(mac))
    }

    /// The record with the network's members. A network that has only a subnet keeps them in a firewall in
    /// mode `off`, which operators do not see. Other networks have no members.
    pub fn member_record(&self) -> Option<&Firewall> {
        self.firewall.as_ref().or(self.addresses.members.as_ref())
    }

    pub(crate) fn member_record_mut(&mut self) -> Option<&mut Firewall> {
        self.firewall.as_mut().or(self.addresses.members.as_mut())
    }

    /// Whether the network's bridges have flows from the leader, and so need the rows of ADR 57.
    pub fn has_flows(&self) -> bool {
        self.active_firewall().is_some() || self.subnet().is_some()
    }

    /// What the flows are for, as a word for messages.
    pub fn purpose_of_flows(&self) -> &'static str {
        if self.active_firewall().is_none() && self.subnet().is_some() { "subnet" } else { "firewall" }
    }

    /// Refuses what the flows are for.
    pub fn refusal_of_flows(&self, problem: String) -> Refusal {
        let network = self.name.clone();
        match self.active_firewall() {
            Some(_) => Refusal::Firewall { network, problem },
            None => Refusal::Subnet { network, problem },
        }
    }

    /// When an interface that has no address can get that of an absent one. `None` if none waits for that.
    pub fn next_reclaim(&self) -> Option<Timestamp> {
        self.addresses.assignments.next_reclaim(&self.subnet().and(self.member_record())?.members)
    }

    /// Gives the network another firewall, or none. The members stay while a subnet needs them.
    pub(crate) fn set_policy(&mut self, policy: Option<Policy>, moment: Moment) {
        let record = self.firewall.take().or(self.addresses.members.take()).unwrap_or_default();
        match policy {
            Some(policy) => self.firewall = Some(record.with_policy(policy)),
            None => self.addresses.members = Some(without_rules(&record)),
        }
        self.assign_addresses(moment);
    }

    /// Updates all that follows from the subnet, the members and the policy. Each change of these ends here.
    pub(crate) fn assign_addresses(&mut self, Moment { now, level }: Moment) {
        let follows_guests = level >= FeatureLevel::LEASES;
        let subnet = self.addresses.pinned_subnet().map(Cow::into_owned);
        if let Some(subnet) = subnet.as_ref().filter(|_| follows_guests) {
            self.addresses.server = Some(self.addresses.choose_server(subnet, self.gateway.is_some()));
        }
        let server = self.addresses.server();
        let Addresses { assignments, members, interfaces, in_use, .. } = &mut self.addresses;
        if subnet.is_none() || self.firewall.is_some() {
            *members = None;
        } else if members.is_none() {
            *members = Some(without_rules(&Firewall::default()));
        }
        let Some(record) = self.firewall.as_mut().or(members.as_mut()) else { return };
        record.declared = interfaces.clone();
        if let Some((subnet, server)) = subnet.as_ref().zip(server) {
            let updated =
                assignments.updated(&Demands { subnet, record, server, in_use, now, follows_guests });
            if updated != **assignments {
                *assignments = updated.into();
            }
        }
        record.hold_to(subnet.as_ref().map(|_| &**assignments));
    }

    /// Takes over the addresses and members of the network as it is now, after a backup has replaced it.
    /// Running VMs keep their addresses, so the backup's older ones count only where they are still free.
    pub(crate) fn keep_addresses(
        &mut self,
        present: &Assignments,
        members: Option<&Firewall>,
        moment: Moment,
    ) {
        if self.addresses.assignments.is_empty() && present.is_empty() {
            return;
        }
        self.addresses.assignments = present.completed_by(&self.addresses.assignments).into();
        if let Some((record, present)) = self.member_record_mut().zip(members) {
            (record.members, record.is_ready) = (present.members.clone(), present.is_ready);
        }
        self.assign_addresses(moment);
    }
}

/// A firewall in mode `off` with the members of another.
fn without_rules(other: &Firewall) -> Firewall {
    // Its stored form is the same at all levels.
    let policy = Policy { mode: FirewallMode::Off, ..Policy::initial(FeatureLevel::FIRST) };
    let mut record = Firewall::default().with_policy(policy);
    (record.members, record.is_ready) = (other.members.clone(), other.is_ready);
    record.is_hardened = other.is_hardened;
    record
}

/// The first 64 bits of SHA-256. Controllers of all versions must compute the same.
fn digest(bytes: &[u8]) -> u64 {
    Sha256::digest(bytes).iter().take(8).fold(0, |all, byte| (all << 8) | u64::from(*byte))
}
