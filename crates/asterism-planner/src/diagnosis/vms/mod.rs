//! The VM inventory: the ports on networks' bridges, with names and addresses from XCP-ng pools.
//!
//! Queries read the pictures that the leader has anyway. No plan depends on the inventory.

mod conflicts;
mod event;
mod interface;
mod members;
mod stranded;
mod tracked_port;
mod tracker;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use asterism_model::{
    HostId, NetworkId, NetworkState, ObjectRef, ObservedBridge, ObservedGuest, ObservedPool,
    ObservedPoolNetwork, ObservedVm, PoolId, PoolNetworkKey, XapiUuid, firewall::Mac, history::LastVm,
    is_local_id,
};

use crate::reconciler::LaneStatus;

pub use crate::reconciler::Waiting;
pub use conflicts::{admit_firewalls, firewall_conflicts};
pub(crate) use event::cuts_port_of;
pub use event::{DuplicateMac, VmChange, VmEvent};
pub use members::MemberTracker;
pub use stranded::{Removal, Stranded, stranded};
pub use tracker::VmTracker;

/// The pictures of the XCP-ng pools that answer.
pub type PoolPictures<'a> = BTreeMap<PoolId, &'a ObservedPool>;

/// A pool's XAPI networks that stand for one of our networks: one, unless something is wrong.
fn pool_networks<'a>(
    state: &NetworkState,
    network: NetworkId,
    picture: &'a ObservedPool,
) -> Vec<(&'a ObjectRef, &'a ObservedPoolNetwork)> {
    let key = state.cluster().map(|cluster| PoolNetworkKey { cluster: cluster.id, network }.to_string());
    picture.networks.iter().filter(|(_, it)| Some(&it.key) == key.as_ref()).collect()
}

/// An interface of a VM on a network.
#[derive(Debug, Clone, Copy)]
pub struct VmPort<'a> {
    pub network: NetworkId,
    pub host: HostId,
    pub port: &'a str,
    pub guest: &'a ObservedGuest,
    /// Whether the port is one of [`LaneStatus::waiting_ports`]: no VM runs on it.
    pub is_waiting: bool,
}

impl<'a> VmPort<'a> {
    /// Identifies the port's VM on its host. A port without a VM id counts as a VM of its own.
    pub fn owner(&self) -> (HostId, &'a str) {
        (self.host, if self.guest.vm.is_empty() { self.port } else { &self.guest.vm })
    }

    /// Whether the port's network device exists. A port without one is left from a VM that no longer runs
    /// there.
    pub fn has_device(&self) -> bool {
        self.guest.error.is_none()
    }
}

/// The ports of the VMs that are on a host, or on their way to or from it; none if it does not answer.
pub fn ports(lane: &LaneStatus) -> impl Iterator<Item = VmPort<'_>> {
    last_ports(lane, &[]).filter(|port| lane.evidence.answers() && port.has_device())
}

/// The [`ports`] of a host on which a VM runs, without the waiting ones.
pub fn running_ports(lane: &LaneStatus) -> impl Iterator<Item = VmPort<'_>> {
    ports(lane).filter(|port| !port.is_waiting)
}

/// The VMs that a host has, or had when any leader last saw it; `None` if nobody knows all of them.
pub fn known_vms<'a>(
    state: &'a NetworkState,
    lane: &'a LaneStatus,
) -> Option<impl Iterator<Item = VmPort<'a>>> {
    let record = lane.picture.is_none().then(|| state.host_record(lane.host));
    // A host that no leader has reached has no tunnels, so only its pool can have put a VM on a network.
    let is_known = record.is_none_or(|it| match it.last_vms() {
        Some(vms) => vms.last().is_none_or(|vm| !vm.is_last_that_fits),
        None => it.is_new && !lane.pool_runs_vms,
    });
    is_known.then(|| {
        last_ports(lane, record.and_then(|it| it.last_vms()).unwrap_or_default()).filter(VmPort::has_device)
    })
}

/// All VM ports in a host's last picture. Without a picture, those that an earlier leader has `recorded`.
pub fn last_ports<'a>(lane: &'a LaneStatus, recorded: &'a [LastVm]) -> impl Iterator<Item = VmPort<'a>> {
    let bridges = lane.picture.iter().flat_map(|picture| picture.bridges.values());
    let recorded = recorded.iter().filter(|_| lane.picture.is_none());
    let recorded = recorded.map(|vm| VmPort {
        network: vm.network,
        host: lane.host,
        port: &vm.port,
        guest: &vm.guest,
        is_waiting: false,
    });
    let shown = bridges.flat_map(|bridge| bridge_ports(lane.host, bridge));
    shown.map(|it| VmPort { is_waiting: lane.waiting_ports.contains_key(it.port), ..it }).chain(recorded)
}

/// The VM ports of a bridge, one for each interface.
///
/// XCP-ng plugs two devices for one interface: `vif1.0`, and the emulated `tap1.0` until the VM has loaded
/// its drivers. The `vif` is returned, unless only the `tap` has a link.
fn bridge_ports(host: HostId, bridge: &ObservedBridge) -> impl Iterator<Item = VmPort<'_>> {
    bridge.guests.iter().filter_map(move |(port, guest)| {
        let sibling = |own: &str, other: &str| {
            let sibling = bridge.guests.get(&[other, port.strip_prefix(own)?].concat())?;
            (!guest.interface.is_empty() && sibling.interface == guest.interface).then_some(sibling)
        };
        let uses_tap = |vif: &ObservedGuest, tap: &ObservedGuest| {
            vif.is_link_up == Some(false) && tap.is_link_up == Some(true)
        };
        let is_unused = sibling("vif", "tap").is_some_and(|tap| uses_tap(guest, tap))
            || sibling("tap", "vif").is_some_and(|vif| !uses_tap(vif, guest));
        (!is_unused && !bridge.is_capture(port)).then_some(VmPort {
            network: bridge.network?,
            host,
            port,
            guest,
            is_waiting: false,
        })
    })
}

/// The names and addresses of VMs in XCP-ng pools.
#[derive(Debug, Default)]
pub struct Directory<'a> {
    /// A VM has one record for each of its networks.
    vms: BTreeMap<XapiUuid, Vec<&'a ObservedVm>>,
}

impl<'a> Directory<'a> {
    pub fn of(pools: impl IntoIterator<Item = &'a ObservedPool>) -> Self {
        let mut directory = Self::default();
        let networks = pools.into_iter().flat_map(|pool| pool.networks.values());
        for vm in networks.flat_map(|network| network.vms.values()) {
            if let Some(uuid) = vm.uuid {
                directory.vms.entry(uuid).or_default().push(vm);
            }
        }
        directory
    }

    /// The name of the VM with this id.
    pub fn name(&self, vm: &str) -> Option<&'a str> {
        self.records(vm).iter().map(|vm| vm.label.as_str()).find(|name| !name.is_empty())
    }

    /// The name of a port: the declared one of its interface, or else that of its VM. The state knows a VM's
    /// name also while its pool does not answer.
    pub fn name_of<'s>(&self, state: &'s NetworkState, port: &VmPort<'_>) -> Option<&'s str>
    where
        'a: 's,
    {
        let known = state.networks().get(&port.network).zip(port.guest.mac.parse::<Mac>().ok());
        let declared = known.and_then(|(network, mac)| network.addresses.interfaces.get(&mac));
        let member = known.and_then(|(network, mac)| network.member_record()?.members.get(&mac));
        let recorded = member.filter(|it| it.is(&port.guest.vm) && !it.name.is_empty()).map(|it| &*it.name);
        declared.map(|it| it.name.as_str()).or(self.name(&port.guest.vm)).or(recorded)
    }

    /// The addresses that the guest tools report for an interface.
    pub fn addresses(&self, guest: &ObservedGuest) -> Option<&'a BTreeSet<IpAddr>> {
        self.records(&guest.vm).iter().find_map(|vm| vm.addresses.get(&guest.mac))
    }

    /// A filter for the ports that have `text` as name, id, MAC address, IP address or port name.
    pub fn search<'s>(&'s self, text: &'s str) -> impl Fn(&VmPort<'_>) -> bool + 's {
        let (mac, address) = (text.replace('-', ":").to_ascii_lowercase(), text.parse::<IpAddr>().ok());
        move |VmPort { port, guest, .. }| {
            let has_address = |address| self.addresses(guest).is_some_and(|all| all.contains(&address));
            !text.is_empty()
                && (*port == text
                    || guest.mac == mac
                    || guest.vm.eq_ignore_ascii_case(text)
                    || (!is_local_id(text) && guest.interface.eq_ignore_ascii_case(text))
                    || address.is_some_and(has_address)
                    || self.name(&guest.vm) == Some(text))
        }
    }

    /// A filter for when [`Self::search`] finds nothing. It ignores case, and accepts the start of a MAC
    /// address, the last word of an anonymous port, and a tap device behind Proxmox VE's firewall.
    pub fn search_loosely<'s>(&'s self, text: &str) -> impl Fn(&VmPort<'_>) -> bool + use<'s, 'a> {
        let text = text.to_lowercase();
        move |VmPort { port, guest, .. }| {
            let word = port.rsplit_once('-').filter(|_| guest.vm.is_empty()).map(|(_, word)| word);
            let tap = is_local_id(&guest.vm).then(|| format!("tap{}i{}", guest.vm, guest.interface));
            let names = [Some(*port), word, tap.as_deref(), self.name(&guest.vm)];
            names.into_iter().flatten().any(|name| !name.is_empty() && name.to_lowercase() == text)
                || (text.contains(':') && guest.mac.starts_with(&text))
        }
    }

    fn records(&self, vm: &str) -> &[&'a ObservedVm] {
        vm.parse().ok().and_then(|uuid: XapiUuid| self.vms.get(&uuid)).map_or(&[], Vec::as_slice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_found_by_each_of_its_identifiers() {
        let (uuid, mac) = ("00000000-0000-0000-0000-00000000005c", "0a:00:00:00:00:01");
        let addresses = [(mac, "fd00::1"), ("0a:00:00:00:00:02", "10.0.0.2")];
        let addresses =
            addresses.map(|(mac, address)| (mac.into(), [address.parse().unwrap()].into())).into();
        let vm = ObservedVm { label: "web".into(), addresses, ..ObservedVm::default() };
        let directory = Directory { vms: [(uuid.parse().unwrap(), vec![&vm])].into() };
        let guest = ObservedGuest { mac: mac.into(), vm: uuid.into(), ..ObservedGuest::default() };
        let port = VmPort {
            network: NetworkId(1),
            host: HostId(1),
            port: "vif1.0",
            guest: &guest,
            is_waiting: false,
        };
        for text in ["vif1.0", "0A-00-00-00-00-01", mac, &uuid.to_uppercase(), "web", "FD00:0::1"] {
            assert!(directory.search(text)(&port), "{text}");
        }
        for text in ["we", "Web", "", "10.0.0.2"] {
            assert!(!directory.search(text)(&port), "{text}");
        }
    }

    #[test]
    fn a_search_accepts_other_spellings_but_not_the_number_of_an_interface() {
        let directory = Directory::default();
        let proxmox = ObservedGuest { vm: "100".into(), interface: "0".into(), ..ObservedGuest::default() };
        let anonymous = ObservedGuest { mac: "02:56:4d:00:00:01".into(), ..ObservedGuest::default() };
        let ports = [("fwln100o0", &proxmox), ("vm-v1", &anonymous)].map(|(port, guest)| VmPort {
            network: NetworkId(1),
            host: HostId(1),
            port,
            guest,
            is_waiting: false,
        });
        for (text, expected) in [
            ("100", Some(0)),
            ("tap100i0", Some(0)),
            ("V1", Some(1)),
            ("02:56:4D", Some(1)),
            ("0", None),
            ("", None),
        ] {
            let found =
                ports.iter().position(|it| directory.search(text)(it) || directory.search_loosely(text)(it));
            assert_eq!(found, expected, "{text}");
        }
    }
}
