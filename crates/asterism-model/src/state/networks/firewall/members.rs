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
    state::networks::{
        addresses::{Assignments, GuestReport},
        guest::ObservedGuest,
        network::is_default,
    },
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
    /// Whether the VM is known not to run. Only networks whose subnet has leases record that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_halted: bool,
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

    /// Whether both records are equal, apart from whether the VM runs.
    pub fn is_same_vm_as(&self, other: &Self) -> bool {
        let Self { vm, name, tags, pool, host, is_halted: _ } = self;
        (vm, name, tags, pool, host) == (&other.vm, &other.name, &other.tags, &other.pool, &other.host)
    }

    /// The VM's name for messages, or its id if it has no name.
    pub fn label(&self) -> &str {
        if self.name.is_empty() { &self.vm } else { &self.name }
    }
}

/// The changes of firewalls' members that the leader has seen.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MemberReport {
    pub epoch: u64,
    /// The changed members, by network and MAC address. `None` removes a member.
    pub networks: BTreeMap<NetworkId, BTreeMap<Mac, Option<Member>>>,
    /// The networks whose members are complete with this report.
    pub ready: BTreeSet<NetworkId>,
    /// What the leader has seen of the guests in some of `networks`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub guests: BTreeMap<NetworkId, GuestReport>,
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
        if let Some(declared) = self.declared.get(&mac) {
            let tags = declared.tags.iter().cloned().map(Selector::Tag);
            // A pin for the declared name goes before one for the VM.
            selectors.splice(1..1, [Selector::Vm(declared.name.to_string())].into_iter().chain(tags));
        }
        selectors
    }

    /// The MAC addresses of the members and of the declared interfaces.
    pub fn interfaces(&self) -> impl Iterator<Item = Mac> {
        let unborn = self.declared.keys().filter(|mac| !self.members.contains_key(mac));
        unborn.chain(self.members.keys()).copied()
    }

    /// Those of these selectors that should match a VM, and match no interface. None, until the members
    /// are recorded.
    pub fn unmatched<'a>(&self, selectors: impl IntoIterator<Item = &'a Selector>) -> BTreeSet<&'a Selector> {
        let mut unmatched =
            BTreeSet::from_iter(selectors.into_iter().filter(|it| self.is_ready && it.names_vms()));
        for mac in self.interfaces().chain(self.policy.macs.values().flatten().copied()) {
            if unmatched.is_empty() {
                break;
            }
            self.selectors_for(mac).iter().for_each(|selector| _ = unmatched.remove(selector));
        }
        unmatched
    }

    /// Whether an interface is a member whose VM may run.
    pub fn runs(&self, mac: Mac) -> bool {
        self.members.get(&mac).is_some_and(|member| !member.is_halted)
    }

    /// The name of an interface for messages: the declared one, that of its VM, or else its address.
    pub fn label(&self, mac: Mac) -> String {
        let declared = self.declared.get(&mac).map(|it| it.name.as_str());
        declared.or(self.members.get(&mac).map(Member::label)).map_or_else(|| mac.to_string(), str::to_owned)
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
            .chain(self.assigned_to(mac))
            .collect()
    }

    /// The policy's `addresses`, with an entry `mac:ADDRESS` for each member that is held to its assigned
    /// address.
    pub fn declared_addresses(&self) -> Cow<'_, BTreeMap<Selector, BTreeSet<Prefix>>> {
        let mut all = Cow::Borrowed(&self.policy.addresses);
        for &mac in self.assigned.keys() {
            all.to_mut().entry(Selector::Mac(mac)).or_default().extend(self.assigned_to(mac));
        }
        all
    }

    fn assigned_to(&self, mac: Mac) -> impl Iterator<Item = Prefix> {
        let further = self.also_assigned.range((mac, Ipv4Addr::UNSPECIFIED)..=(mac, Ipv4Addr::BROADCAST));
        let all = self.assigned.get(&mac).into_iter().chain(further.map(|(_, address)| address));
        all.map(|address| IpAddr::from(*address).into())
    }

    /// Updates the assigned addresses. `assignments` is `None` in a network without a subnet.
    pub(crate) fn hold_to(&mut self, assignments: Option<&Assignments>) {
        let (mut assigned, mut further) = (BTreeMap::new(), BTreeSet::new());
        if let Some(assignments) = assignments.filter(|_| self.policy.assigned_addresses) {
            let mut owned = assignments.by_owner();
            for &mac in self.members.keys() {
                let mut own = owned.remove(&mac).unwrap_or_default();
                assigned.insert(mac, own.pop_first().unwrap_or(Ipv4Addr::UNSPECIFIED));
                further.extend(own.into_iter().map(|address| (mac, address)));
            }
        }
        if (&assigned, &further) != (&*self.assigned, &*self.also_assigned) {
            (self.assigned, self.also_assigned) = (assigned.into(), further.into());
        }
    }

    /// Whether selectors and rules see the same interfaces with the same addresses in both.
    pub fn has_same_addresses(&self, other: &Self) -> bool {
        (&self.assigned, &self.also_assigned, &self.declared)
            == (&other.assigned, &other.also_assigned, &other.declared)
    }
}
