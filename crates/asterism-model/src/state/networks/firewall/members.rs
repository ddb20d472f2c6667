//! The *members* of a firewall: the VMs of its network, and which selectors match them.
//!
//! Members are replicated, so that a leader that can't reach a host or pool still knows its VMs. Hosts
//! recognise a VM by its MAC address. An address therefore belongs to one VM: the first that runs with it.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
};

use serde::{Deserialize, Serialize};

use super::{Firewall, Mac, Prefix, Selector};
use crate::{
    base::id::{HostId, NetworkId, PoolId, XapiUuid},
    state::networks::{addresses::Assignments, guest::ObservedGuest, network::is_default},
};

/// The most interfaces of VMs that one firewall records. Further ones stay [`Admission::Unknown`]. A higher
/// limit would allow larger snapshots, since members are replicated.
pub const MAX_MEMBERS: usize = 8192;
/// The most tags that are recorded for one member, beside those that the policy names. Tags are replicated,
/// so more of them would enlarge the state.
pub const MAX_TAGS: usize = 32;

/// The VM that has a MAC address.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Member {
    /// The VM's id; see [`Self::id_of`].
    pub vm: String,
    /// The VM's name. Only XCP-ng pools report names and tags.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub tags: BTreeSet<String>,
    /// The XCP-ng pool that lists the VM.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pool: Option<PoolId>,
    /// The host on which the VM last ran, if no pool lists it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub host: Option<HostId>,
}

impl Member {
    /// The id of the VM on a port. If the hypervisor wrote none, the port's name serves as the id.
    pub fn id_of<'a>(port: &'a str, guest: &'a ObservedGuest) -> &'a str {
        if guest.vm.is_empty() { port } else { &guest.vm }
    }

    /// Whether a port with this VM id belongs to the member. XCP-ng receives a migrating VM under a uuid with
    /// another last group, and the port may keep that uuid.
    pub fn is(&self, id: &str) -> bool {
        let start =
            id.strip_suffix("-000000000001").filter(|_| self.pool.is_some() && id.len() == self.vm.len());
        self.vm == id || start.is_some_and(|start| self.vm.starts_with(start))
    }

    /// The VM's name for messages, or its id if it has no name.
    pub fn label(&self) -> &str {
        if self.name.is_empty() { &self.vm } else { &self.name }
    }
}

/// The changes of firewalls' members that the leader has seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    pub epoch: u64,
    /// The changed members, by network and MAC address. `None` removes a member.
    pub networks: BTreeMap<NetworkId, BTreeMap<Mac, Option<Member>>>,
    /// The networks whose members are complete with this report.
    pub ready: BTreeSet<NetworkId>,
}

/// Whether a port may use its MAC address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// The address belongs to the port's VM.
    Member(Mac),
    /// The port's VM is not recorded yet, so its groups are not known.
    Unknown(Mac),
    /// The address belongs to another VM. The port must neither send nor receive, because it would get that
    /// VM's groups.
    Taken(Mac),
    /// The hypervisor has not written a valid address.
    NoAddress,
}

impl Firewall {
    /// Whether the VM on this port may use its MAC address.
    pub fn admission(&self, port: &str, guest: &ObservedGuest) -> Admission {
        let Ok(mac) = guest.mac.parse() else { return Admission::NoAddress };
        match self.members.get(&mac) {
            None => Admission::Unknown(mac),
            Some(member) if member.is(Member::id_of(port, guest)) => Admission::Member(mac),
            Some(_) => Admission::Taken(mac),
        }
    }

    /// All selectors that name the VM with this address.
    pub fn selectors_for(&self, mac: Mac) -> Vec<Selector> {
        let mut selectors = vec![Selector::Mac(mac)];
        if let Some(Member { vm, name, tags, .. }) = self.members.get(&mac) {
            // A name that looks like a uuid is ignored. Otherwise, anyone who may rename a VM could give it
            // the groups of another VM.
            let name = Some(name).filter(|name| name.parse::<XapiUuid>().is_err());
            selectors.extend(name.into_iter().chain([vm]).cloned().map(Selector::Vm));
            selectors.extend(tags.iter().cloned().map(Selector::Tag));
        }
        selectors
    }

    pub fn is_router(&self, mac: Mac) -> bool {
        self.selectors_for(mac).iter().any(|selector| self.policy.routers.contains(selector))
    }

    /// The further MAC addresses that the policy gives to an interface.
    pub fn further_macs_of(&self, mac: Mac) -> BTreeSet<Mac> {
        let declared = self.selectors_for(mac).into_iter().filter_map(|it| self.policy.macs.get(&it));
        declared.flatten().copied().filter(|further| *further != mac).collect()
    }

    /// The addresses that the policy declares for a VM, or holds it to; empty if it may use any.
    pub fn addresses_of(&self, mac: Mac) -> BTreeSet<Prefix> {
        self.selectors_for(mac)
            .iter()
            .filter_map(|it| self.policy.addresses.get(it))
            .flatten()
            .copied()
            .chain(self.assigned.get(&mac).map(|it| IpAddr::from(*it).into()))
            .collect()
    }

    /// The policy's `addresses`, with an entry `mac:ADDRESS` for each member that is held to its assigned
    /// address.
    pub fn declared_addresses(&self) -> Cow<'_, BTreeMap<Selector, BTreeSet<Prefix>>> {
        let mut all = Cow::Borrowed(&self.policy.addresses);
        for (mac, address) in self.assigned.iter() {
            all.to_mut().entry(Selector::Mac(*mac)).or_default().insert(IpAddr::from(*address).into());
        }
        all
    }

    /// Updates [`Self::assigned`]. `assignments` is `None` in a network without a subnet.
    pub(crate) fn hold_to(&mut self, assignments: Option<&Assignments>) {
        let assigned = assignments.filter(|_| self.policy.assigned_addresses).into_iter().flat_map(|all| {
            self.members.keys().map(|mac| (*mac, all.address_of(*mac).unwrap_or(Ipv4Addr::UNSPECIFIED)))
        });
        let assigned = BTreeMap::from_iter(assigned);
        if assigned != *self.assigned {
            self.assigned = assigned.into();
        }
    }
}
