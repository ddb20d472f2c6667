//! The causes of flushes, and how a host's pictures show them.

use std::collections::BTreeMap;

use asterism_model::{BfdState, HostId, NetworkId, NetworkState, ObservedBridge, Topology};

use super::new_paths::with_gateway;
use crate::{
    Tick,
    evidence::View,
    picture::unshared_bridges,
    reconciler::{base::Wait, hosts::Seen},
    timing,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Some host has a [new path](super::new_paths). All hosts flush all tunnels and links. The site's
    /// switches can't be flushed, so hosts behind a gateway also announce their VMs.
    NewPath(Round),
    /// A VM has left a bridge with a link. The other bridge would keep its address, and announce it.
    VmUnplugged(HostId),
    /// A VM has left this host of a mesh, which forwards nothing. All others flush their port to it, since
    /// the hypervisor's announcement may be missing. If the host has failed, any VM that starts may be from
    /// there.
    VmLeft(HostId),
    /// Switches learn the old host again when they count the VM's last packets.
    VmLeftAgain(HostId),
    /// The tunnel has moved to another port and kept its BFD session, and a busy switch did not write the
    /// state into the new row. Planned moves would wait for ever. Any change makes it report, and a flush is
    /// harmless.
    Unreported { host: HostId, peer: HostId },
    /// A switch announces only what it has learned, and may have forgotten idle VMs. So the root sends one
    /// [beacon](asterism_model::ObservedPort::has_beacon) for each VM of the inventory.
    IdleVms,
    /// The host has a beacon, perhaps from an earlier leader, which must stop.
    BeaconRuns(HostId),
}

/// The flushes for a series of new paths. A single one needs no `AfterLastChange`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Round {
    /// Further changes can't postpone it.
    AfterFirstChange,
    AfterLastChange,
    /// Slow switches may have missed an announcement, or learned from late frames.
    Repetition,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Trigger {
    pub network: NetworkId,
    pub cause: Cause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Due {
    At(Tick),
    /// A condition that lasts causes no second flush.
    Done,
}

impl Cause {
    /// `None` if it concerns the whole network.
    pub fn host(self) -> Option<HostId> {
        match self {
            Self::VmLeft(host)
            | Self::VmUnplugged(host)
            | Self::VmLeftAgain(host)
            | Self::Unreported { host, .. }
            | Self::BeaconRuns(host) => Some(host),
            Self::NewPath(_) | Self::IdleVms => None,
        }
    }

    /// Whether it is one of the [`conditions`].
    pub fn is_condition(self) -> bool {
        matches!(self, Self::Unreported { .. } | Self::BeaconRuns(_))
    }

    /// Whether its delay starts again when it recurs. Frequent changes can't postpone the others.
    pub fn restarts(self) -> bool {
        matches!(
            self,
            Self::NewPath(Round::AfterLastChange | Round::Repetition)
                | Self::VmLeftAgain(_)
                | Self::VmUnplugged(_)
        )
    }

    /// What follows when its jobs are queued.
    pub fn next(self, has_gateway: bool, now: Tick) -> Vec<(Self, Due)> {
        let after = |delay| Due::At(now + delay);
        let beacons = |delay| has_gateway.then(|| (Self::IdleVms, after(delay)));
        match self {
            Self::NewPath(Round::AfterFirstChange | Round::AfterLastChange) => {
                let repetition = (Self::NewPath(Round::Repetition), after(timing::SECOND_FLUSH));
                beacons(timing::BEACONS_LATEST).into_iter().chain([repetition]).collect()
            }
            Self::NewPath(Round::Repetition) => Vec::from_iter(beacons(timing::RELEARNING)),
            Self::VmLeft(host) => vec![(Self::VmLeftAgain(host), after(timing::RELEARNING))],
            Self::Unreported { .. } => vec![(self, Due::Done)],
            Self::VmLeftAgain(_) | Self::IdleVms | Self::VmUnplugged(_) | Self::BeaconRuns(_) => Vec::new(),
        }
    }

    pub fn wait(self, until: Option<Tick>) -> Wait {
        let what = match self {
            Self::NewPath(Round::AfterFirstChange) => "a flush of MAC addresses, since a path has changed",
            Self::NewPath(Round::AfterLastChange | Round::Repetition) => "a further flush of MAC addresses",
            Self::VmLeft(_) | Self::VmLeftAgain(_) | Self::VmUnplugged(_) => {
                "a flush of MAC addresses, since a VM has moved"
            }
            Self::Unreported { .. } => "its switch to report the state of a tunnel",
            Self::IdleVms | Self::BeaconRuns(_) => "the announcement of idle VMs to the VLAN",
        };
        Wait::new(what, until)
    }
}

/// The causes that concern single VMs, in the difference between two pictures.
pub fn events(state: &NetworkState, seen @ Seen { host, picture, now, .. }: Seen<'_>) -> Vec<(Trigger, Due)> {
    let Some(before) = seen.before else { return Vec::new() };
    let mut found = Vec::new();
    let mut add = |network, cause, due| found.push((Trigger { network, cause }, due));
    for network in with_gateway(state, picture) {
        let is_root =
            |picture| View { picture, network }.patch_port().is_some_and(|port| port.interfaces.is_empty());
        // VMs get no beacons while a host on their way does not answer, or ends it as a standby.
        if seen.is_new_session || is_root(picture) && !is_root(before) {
            add(network, Cause::IdleVms, Due::At(now + timing::SECOND_FLUSH));
        }
    }
    // The bridge is gone if the host has rebooted.
    for (earlier, bridge) in unshared_bridges(before, picture) {
        let Some(id) = earlier.network else { continue };
        let network = state.owner_id(id);
        let has_link = network != id || picture.tunnel_bridge(id).is_some();
        if has_link && has_lost_vm(earlier, bridge) {
            add(id, Cause::VmUnplugged(host), Due::At(now + timing::RELEARNING));
        }
        if state.topologies().get(&network).is_some_and(Topology::is_mesh) {
            for left in left_by_vms(host, earlier, bridge, View { picture, network }) {
                add(network, Cause::VmLeft(left), Due::At(now));
            }
        }
    }
    found
}

/// The causes in one picture whose rows the switch has applied. They count only if they last until they are
/// due.
pub fn conditions(state: &NetworkState, Seen { host, picture, now, .. }: Seen<'_>) -> BTreeMap<Trigger, Due> {
    let mut found = BTreeMap::new();
    let mut add = |network, cause, delay| found.insert(Trigger { network, cause }, Due::At(now + delay));
    if picture.tunnels().is_reporting() {
        for tunnel in picture.tunnels().all().iter().filter(|tunnel| tunnel.state == BfdState::Unreported) {
            add(tunnel.network, Cause::Unreported { host, peer: tunnel.peer }, timing::BFD_REPORT);
        }
    }
    for network in with_gateway(state, picture) {
        if (View { picture, network }).has_beacon() {
            add(network, Cause::BeaconRuns(host), timing::BEACON);
        }
    }
    found
}

fn has_lost_vm(earlier: &ObservedBridge, bridge: Option<&ObservedBridge>) -> bool {
    earlier.guests.keys().any(|name| bridge.is_none_or(|bridge| !bridge.guests.contains_key(name)))
}

/// The hosts of a mesh that a VM may have left.
fn left_by_vms(
    host: HostId,
    earlier: &ObservedBridge,
    bridge: Option<&ObservedBridge>,
    after: View<'_>,
) -> Vec<HostId> {
    let mut left = Vec::new();
    if has_lost_vm(earlier, bridge) {
        left.push(host);
    }
    if bridge.is_some_and(|bridge| bridge.guests.keys().any(|name| !earlier.guests.contains_key(name))) {
        left.extend(after.tunnels().filter(|tunnel| tunnel.is_down()).map(|tunnel| tunnel.peer));
    }
    left
}
