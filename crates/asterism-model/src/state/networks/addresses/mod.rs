//! The IP addresses that a network hands out: the [`Subnet`] that an operator wrote, and the address that
//! each interface of a VM has in it (ADR 64).
//!
//! Addresses are assigned when the leader records the network's [members](crate::firewall::Member). No packet
//! of a guest changes anything here.

mod assignments;
mod subnet;

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

pub use self::{
    assignments::{Assignment, Assignments, RECLAIM_AFTER_MS, Usage},
    subnet::{AddressRange, MAX_DNS_SERVERS, MAX_PINS, SERVER_MAC, Subnet, SubnetChange},
};
use crate::{
    base::shared::Shared,
    state::{
        Timestamp,
        cluster::level::FeatureLevel,
        networks::{
            firewall::{Firewall, FirewallMode, Mac, Policy},
            network::{PrivateNetwork, is_default},
        },
        requests::refusal::Refusal,
    },
};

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
}

impl Addresses {
    /// A subnet in which nothing is assigned yet.
    pub(crate) fn new(subnet: Option<Subnet>) -> Self {
        Self { subnet: subnet.map(Shared::from), ..Self::default() }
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
    pub(crate) fn set_policy(&mut self, policy: Option<Policy>, now: Timestamp) {
        let record = self.firewall.take().or(self.addresses.members.take()).unwrap_or_default();
        match policy {
            Some(policy) => self.firewall = Some(record.with_policy(policy)),
            None => self.addresses.members = Some(without_rules(&record)),
        }
        self.assign_addresses(now);
    }

    /// Updates all that follows from the subnet, the members and the policy. Each change of these ends here.
    pub(crate) fn assign_addresses(&mut self, now: Timestamp) {
        let Addresses { subnet, assignments, members } = &mut self.addresses;
        if subnet.is_none() || self.firewall.is_some() {
            *members = None;
        } else if members.is_none() {
            *members = Some(without_rules(&Firewall::default()));
        }
        let Some(record) = self.firewall.as_mut().or(members.as_mut()) else { return };
        if let Some(subnet) = subnet {
            let updated = assignments.updated(subnet, record, now);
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
        now: Timestamp,
    ) {
        if self.addresses.assignments.is_empty() && present.is_empty() {
            return;
        }
        self.addresses.assignments = present.completed_by(&self.addresses.assignments).into();
        if let Some((record, present)) = self.member_record_mut().zip(members) {
            (record.members, record.is_ready) = (present.members.clone(), present.is_ready);
        }
        self.assign_addresses(now);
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
