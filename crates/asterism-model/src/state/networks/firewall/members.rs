//! The VMs of a network with a firewall, and which selectors match them.
//!
//! Members are replicated, so that a leader that can't reach a host or pool still knows its VMs. Hosts
//! recognise a VM by its MAC address. An address therefore belongs to one VM: the first that runs with it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Firewall, Mac, Prefix, Selector};
use crate::{
    base::id::{HostId, NetworkId, PoolId, XapiUuid},
    state::networks::{guest::ObservedGuest, network::is_default},
};

/// Interfaces of VMs in one network. Further ones stay [`Admission::Unknown`].
pub const MAX_MEMBERS: usize = 8192;
/// Tags of one member, beside those that the policy names.
pub const MAX_TAGS: usize = 32;

/// The VM that has a MAC address.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Member {
    /// See [`Self::id_of`].
    pub vm: String,
    /// Only XCP-ng pools report names and tags.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: String,
    #[serde(default, skip_serializing_if = "is_default")]
    pub tags: BTreeSet<String>,
    /// The XCP-ng pool that lists the VM.
    #[serde(default, skip_serializing_if = "is_default")]
    pub pool: Option<PoolId>,
    /// Where it last ran, if no pool lists it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub host: Option<HostId>,
}

impl Member {
    /// The id of the VM on a port. A port without one counts as a VM of the port's name.
    pub fn id_of<'a>(port: &'a str, guest: &'a ObservedGuest) -> &'a str {
        if guest.vm.is_empty() { port } else { &guest.vm }
    }

    /// Whether a port with this id is the member's. XCP-ng receives a migrating VM under a uuid with another
    /// last group, which the port may keep.
    pub fn is(&self, id: &str) -> bool {
        let start =
            id.strip_suffix("-000000000001").filter(|_| self.pool.is_some() && id.len() == self.vm.len());
        self.vm == id || start.is_some_and(|start| self.vm.starts_with(start))
    }

    /// What to call it in messages.
    pub fn label(&self) -> &str {
        if self.name.is_empty() { &self.vm } else { &self.name }
    }
}

/// The members that the leader saw change. `None` removes one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberReport {
    pub epoch: u64,
    pub networks: BTreeMap<NetworkId, BTreeMap<Mac, Option<Member>>>,
    /// Those of the networks whose members are complete with this report.
    pub ready: BTreeSet<NetworkId>,
}

/// Whether a port may use its MAC address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    Member(Mac),
    /// Its VM is not recorded yet, so its groups are not known.
    Unknown(Mac),
    /// The address is another VM's. The port must neither send nor receive, or it had that VM's groups.
    Taken(Mac),
    /// The hypervisor has not written a valid address.
    NoAddress,
}

impl Firewall {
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
            // Who may rename a VM must not get the groups of another VM's uuid.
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

    /// The addresses that the policy declares for a VM; empty if it may use any.
    pub fn addresses_of(&self, mac: Mac) -> BTreeSet<Prefix> {
        self.selectors_for(mac)
            .iter()
            .filter_map(|it| self.policy.addresses.get(it))
            .flatten()
            .copied()
            .collect()
    }
}
