//! Finds VMs that have moved to another host, and the ports on which switches may still expect them.
//!
//! A hypervisor adds a VM's new port long before the VM moves, and may never announce it. The only sign that
//! all of them give is that the old port goes. A VM has therefore moved when one host has lost its port and
//! another host has one, in either order. An aborted migration looks the same, and its flush does no harm.
//! If the old host has failed, no picture shows that, so the new port is enough.
//!
//! Example: `web` moves from leaf `a` below the center `c1` to leaf `b` below the center `c2`.
//!
//! ```text
//!   a --- c1 --- root --- c2 --- b
//!        <-     <-       <-     <-      the ports on which these hosts have learned `web`
//! ```
//!
//! These four ports are flushed, with all their addresses and VLANs. Any other host reaches `a` and `b`
//! through the same port, so its entry stays right. In a mesh, each host has a port of its own to `a`.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{CompactString, HostId, NetworkId, NetworkState, ObservedGuest, ObservedHost, Topology};

use super::jobs::{MAX_HOSTS_TO_ROOT, next_hop};
use crate::{
    base::{tick::Tick, timing},
    evidence::picture::unshared_bridges,
    reconciler::hosts::{Lanes, PictureUpdate},
};

/// The VMs' ports in the last pictures, and those that have gone recently.
#[derive(Default)]
pub struct VmPorts {
    present: BTreeSet<VmPort>,
    /// The ports that have gone, each with the time by which all switches have forgotten its addresses.
    gone: BTreeMap<VmPort, Tick>,
    /// The networks that a new session did not flush, since they had no VM. One may have stopped just before,
    /// so each has the time at which all switches have forgotten its addresses.
    unflushed: BTreeMap<NetworkId, Tick>,
}

/// A port of a VM. One with a MAC address and a VM id is listed under both: Proxmox VE's new port gets its
/// address late, and a migration to another pool can change the id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct VmPort {
    network: NetworkId,
    identity: VmIdentity,
    host: HostId,
    name: CompactString,
}

/// Ports with the same identity may belong to one VM. Taking two VMs for one only causes a needless flush.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum VmIdentity {
    Mac(CompactString),
    Vm(CompactString),
    Unknown,
}

/// How the ports of VMs have changed with one host's picture.
#[derive(Default)]
pub struct VmMovements {
    /// The networks in which the host has lost a VM's port.
    pub unplugged: BTreeSet<NetworkId>,
    /// The networks in which the host has got its first VM's port.
    pub first_plugged: BTreeSet<NetworkId>,
    /// The networks with a new port whose VM may have stopped on any host while no leader saw that.
    pub unknown_origin: BTreeSet<NetworkId>,
    pub moves: BTreeSet<VmMove>,
    /// The VMs that have got a port here while another host still shows one. A migration begins like this.
    /// If that host has failed, the VM was restarted, and no picture will show that its old port has gone.
    pub second_ports: BTreeSet<VmMove>,
}

/// A VM that may have moved from one host to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct VmMove {
    pub network: NetworkId,
    pub from: HostId,
    pub to: HostId,
}

impl VmPorts {
    pub fn observe(
        &mut self,
        PictureUpdate { host, before, picture, now, is_new_session, .. }: PictureUpdate<'_>,
    ) -> VmMovements {
        let before = before.map(|before| &**before.shown());
        let old = before.map(|before| changed_ports(host, before, Some(picture))).unwrap_or_default();
        let new = changed_ports(host, picture, before);
        let (gone, added) = (Vec::from_iter(old.difference(&new)), new.difference(&old));
        let mut found = VmMovements::default();
        if !gone.is_empty() {
            self.gone.retain(|_, forgotten| now < *forgotten);
        }
        // These VMs are known to be on another host, so a later port is not theirs.
        let mut found_again = BTreeSet::new();
        for port in gone {
            self.present.remove(port);
            found.unplugged.insert(port.network);
            for other in self.present_like(port.first()) {
                found.moves.insert(VmMove { network: port.network, from: host, to: other.host });
                if matches!(port.identity, VmIdentity::Mac(_)) && other.host != host {
                    found_again.insert(&port.name);
                }
            }
            // A port's MAC address is sorted before its VM id.
            if !found_again.contains(&port.name) {
                self.gone.insert(port.clone(), now + timing::MAC_AGEING);
            }
        }
        let was_used = BTreeSet::from_iter(old.iter().map(|port| port.network));
        for port in added {
            if before.is_some() && !was_used.contains(&port.network) {
                found.first_plugged.insert(port.network);
            }
            if self.unflushed.remove(&port.network).is_some_and(|forgotten| now < forgotten)
                && !is_new_session
            {
                found.unknown_origin.insert(port.network);
            }
            let earlier = self.gone.range(port.first()..).take_while(|(other, _)| port.may_be_same_vm(other));
            for (other, _) in earlier.filter(|(_, forgotten)| now < **forgotten) {
                found.moves.insert(VmMove { network: port.network, from: other.host, to: host });
            }
            // A new session flushes the whole network anyway.
            if !is_new_session {
                let from = |other: &VmPort| VmMove { network: port.network, from: other.host, to: host };
                found.second_ports.extend(self.present_like(port.first()).map(from));
            }
            self.present.insert(port.clone());
        }
        if is_new_session {
            for network in picture.bridges.values().filter_map(|bridge| bridge.network) {
                if !self.is_used(network) {
                    self.unflushed.insert(network, now + timing::MAC_AGEING);
                }
            }
        }
        found.moves.retain(|it| it.from != it.to);
        found
    }

    /// Whether any host has a port in this network, or had one recently.
    pub fn is_used(&self, network: NetworkId) -> bool {
        let first = VmPort::first_of(network, VmIdentity::Mac("".into()));
        let (present, gone) = (self.present.range(&first..).next(), self.gone.range(&first..).next());
        present.into_iter().chain(gone.map(|(port, _)| port)).any(|port| port.network == network)
    }

    /// The hosts that have a port with this MAC address.
    pub fn hosts_with(&self, network: NetworkId, mac: &str) -> impl Iterator<Item = HostId> {
        self.present_like(VmPort::first_of(network, VmIdentity::Mac(mac.into()))).map(|port| port.host)
    }

    /// The present ports that may belong to the same VM as this one.
    fn present_like(&self, port: VmPort) -> impl Iterator<Item = &VmPort> {
        self.present.range(port.first()..).take_while(move |other| port.may_be_same_vm(other))
    }

    /// Counts the ports of removed hosts as gone, since their VMs may start on other hosts. Forgets the
    /// networks that no longer exist.
    pub fn follow_state(&mut self, state: &NetworkState, now: Tick) {
        let removed = self.present.extract_if(.., |port| !state.hosts().contains_key(&port.host));
        self.gone.extend(removed.map(|port| (port, now + timing::MAC_AGEING)));
        self.unflushed.retain(|network, _| state.networks().contains_key(network));
    }
}

impl VmPort {
    /// The lower bound of the ports with this identity.
    fn first_of(network: NetworkId, identity: VmIdentity) -> Self {
        Self { network, identity, host: HostId(0), name: "".into() }
    }

    /// The lower bound of the ports that [may be](Self::may_be_same_vm) this VM's.
    fn first(&self) -> Self {
        Self::first_of(self.network, self.identity.clone())
    }

    fn may_be_same_vm(&self, other: &Self) -> bool {
        (self.network, &self.identity) == (other.network, &other.identity)
    }
}

impl VmMove {
    /// Each host that reaches the new place through another port than the old one, with the peer at that old
    /// port. `None` if the pictures show no path between the two places.
    pub fn outdated_ports(self, state: &NetworkState, lanes: &Lanes) -> Option<Vec<(HostId, HostId)>> {
        let owner = state.owner_id(self.network);
        if state.topologies().get(&owner).is_some_and(Topology::is_mesh) {
            let hosts = state.participants_of(state.network_or_trunk(owner)?).map(|host| host.id);
            return Some(hosts.filter(|host| *host != self.from).map(|host| (host, self.from)).collect());
        }
        let [old, new] = [self.from, self.to].map(|host| {
            let way_up = std::iter::successors(Some(host), |host| next_hop(lanes.view(owner, *host)?));
            Vec::from_iter(way_up.take(MAX_HOSTS_TO_ROOT))
        });
        let fork = old.iter().find(|host| new.contains(host))?;
        let below_fork = |hop: &&[HostId]| hop[0] != *fork;
        let downlinks = old.windows(2).take_while(below_fork).map(|hop| (hop[1], hop[0]));
        let uplinks = new.windows(2).take_while(below_fork).map(|hop| (hop[0], hop[1]));
        Some(downlinks.chain(uplinks).collect())
    }
}

/// The ports on those bridges of `picture` whose guests differ in `other`. A port without its device is left
/// from a VM that no longer runs there.
fn changed_ports(host: HostId, picture: &ObservedHost, other: Option<&ObservedHost>) -> BTreeSet<VmPort> {
    let bridges = match other {
        Some(other) => Vec::from_iter(unshared_bridges(picture, other)),
        None => picture.bridges.values().map(|bridge| (&**bridge, None)).collect(),
    };
    let mut ports = BTreeSet::new();
    for (bridge, other) in bridges {
        let is_same = other.is_some_and(|it| (it.network, &it.guests) == (bridge.network, &bridge.guests));
        let Some(network) = bridge.network.filter(|_| !is_same) else { continue };
        for (name, guest) in bridge.guests.iter().filter(|(_, guest)| guest.error.is_none()) {
            ports.extend(identities(guest).map(|identity| VmPort {
                network,
                identity,
                host,
                name: name.into(),
            }));
        }
    }
    ports
}

fn identities(ObservedGuest { mac, vm, .. }: &ObservedGuest) -> impl Iterator<Item = VmIdentity> {
    let by_mac = (!mac.is_empty()).then(|| VmIdentity::Mac(mac.into()));
    let by_vm = (!vm.is_empty()).then(|| VmIdentity::Vm(vm.into()));
    let unknown = (mac.is_empty() && vm.is_empty()).then_some(VmIdentity::Unknown);
    [by_mac, by_vm, unknown].into_iter().flatten()
}
