//! The causes of flushes, and how a host's pictures show them.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{BfdState, HostId, NetworkId, NetworkState, ObservedBridge, Topology};

use super::new_paths::with_gateway;
use crate::{
    Tick,
    evidence::View,
    picture::unshared_bridges,
    reconciler::{base::Wait, hosts::Seen},
    timing,
};

/// What makes learned addresses wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// Some host has a [new path](super::new_paths). All hosts flush all tunnels and links. The site's
    /// switches can't be flushed, so hosts behind a gateway also announce their VMs.
    NewPath,
    /// A VM has left a bridge with a link. The other bridge would keep its address, and announce it.
    VmUnplugged(HostId),
    /// A bridge with a link to a mesh has a new VM, whose address it may have learned on the link.
    VmPlugged(HostId),
    /// A VM has left this host of a mesh, which forwards nothing. All others flush their port to it, since
    /// the hypervisor's announcement may be missing. If the host has failed, any VM that starts may be from
    /// there.
    VmLeft(HostId),
}

/// The changes in each network, with the delay of their first flush.
pub type Changes = BTreeMap<(NetworkId, Change), Duration>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    Change(Change, Round),
    /// The tunnel has moved to another port and kept its BFD session, and a busy switch did not write the
    /// state into the new row. Planned moves would wait for ever. Any change makes it report, and a flush is
    /// harmless.
    Unreported {
        host: HostId,
        peer: HostId,
    },
    /// A switch announces only what it has learned, and may have forgotten idle VMs. So the root sends one
    /// [beacon](asterism_model::ObservedPort::has_beacon) for each VM of the inventory.
    IdleVms,
    /// The host has a beacon, perhaps from an earlier leader, which must stop.
    BeaconRuns(HostId),
}

/// The flushes for a series of equal changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Round {
    /// Further changes can't postpone it.
    AfterFirstChange,
    /// It follows if the first was so early that switches could learn the old port again.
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
            Self::Change(Change::VmLeft(host) | Change::VmUnplugged(host) | Change::VmPlugged(host), _)
            | Self::Unreported { host, .. }
            | Self::BeaconRuns(host) => Some(host),
            Self::Change(Change::NewPath, _) | Self::IdleVms => None,
        }
    }

    pub fn is_new_path(self) -> bool {
        matches!(self, Self::Change(Change::NewPath, _))
    }

    /// Whether it is one of the [`conditions`].
    pub fn is_condition(self) -> bool {
        matches!(self, Self::Unreported { .. } | Self::BeaconRuns(_))
    }

    /// Whether its delay starts again when it recurs. Frequent changes can't postpone the others.
    pub fn restarts(self) -> bool {
        matches!(self, Self::Change(_, Round::AfterLastChange | Round::Repetition))
    }

    /// What follows when its jobs are queued.
    pub fn next(self, has_gateway: bool, now: Tick) -> Vec<(Self, Due)> {
        let after = |delay| Due::At(now + delay);
        let beacons = |delay| (has_gateway && self.is_new_path()).then(|| (Self::IdleVms, after(delay)));
        match self {
            Self::Change(change, Round::AfterFirstChange | Round::AfterLastChange) => {
                let repetition = (Self::Change(change, Round::Repetition), after(timing::SECOND_FLUSH));
                beacons(timing::BEACONS_LATEST).into_iter().chain([repetition]).collect()
            }
            Self::Change(_, Round::Repetition) => Vec::from_iter(beacons(timing::RELEARNING)),
            Self::Unreported { .. } => vec![(self, Due::Done)],
            Self::IdleVms | Self::BeaconRuns(_) => Vec::new(),
        }
    }

    pub fn wait(self, until: Option<Tick>) -> Wait {
        let what = match self {
            Self::Change(Change::NewPath, Round::AfterFirstChange) => {
                "a flush of MAC addresses, since a path has changed"
            }
            Self::Change(Change::NewPath, Round::AfterLastChange | Round::Repetition) => {
                "a further flush of MAC addresses"
            }
            Self::Change(Change::VmLeft(_) | Change::VmUnplugged(_) | Change::VmPlugged(_), _) => {
                "a flush of MAC addresses, since a VM has moved"
            }
            Self::Unreported { .. } => "its switch to report the state of a tunnel",
            Self::IdleVms | Self::BeaconRuns(_) => "the announcement of idle VMs to the VLAN",
        };
        Wait::new(what, until)
    }
}

/// The announcements that the VLAN of a gateway may have missed.
pub fn missed_announcements(state: &NetworkState, seen @ Seen { picture, .. }: Seen<'_>) -> Vec<Trigger> {
    let cause = |network| {
        // An earlier leader may have left some undone. One late round is enough: the change is over, and the
        // switches are busy with the new leader.
        let Some(before) = seen.before else {
            return Some(Cause::Change(Change::NewPath, Round::Repetition));
        };
        let is_root =
            |picture| View { picture, network }.patch_port().is_some_and(|port| port.interfaces.is_empty());
        // VMs get no beacons while a host on their way does not answer, or ends it as a standby.
        (seen.is_new_session || is_root(picture) && !is_root(before)).then_some(Cause::IdleVms)
    };
    with_gateway(state, picture)
        .filter_map(|network| Some(Trigger { network, cause: cause(network)? }))
        .collect()
}

/// The changes that concern single VMs, in the difference between two pictures.
pub fn moved_vms(state: &NetworkState, Seen { host, before, picture, .. }: Seen<'_>) -> Changes {
    let mut found = Changes::new();
    let Some(before) = before else { return found };
    // The bridge is gone if the host has rebooted.
    for (earlier, bridge) in unshared_bridges(before, picture) {
        let Some(id) = earlier.network else { continue };
        let network = state.owner_id(id);
        let has_link = network != id || picture.tunnel_bridge(id).is_some();
        let is_mesh = state.topologies().get(&network).is_some_and(Topology::is_mesh);
        if has_other_vm(earlier, bridge) {
            if has_link {
                found.insert((id, Change::VmUnplugged(host)), timing::RELEARNING);
            }
            if is_mesh {
                found.insert((network, Change::VmLeft(host)), Duration::ZERO);
            }
        }
        if is_mesh && bridge.is_some_and(|bridge| has_other_vm(bridge, Some(earlier))) {
            if has_link {
                found.insert((id, Change::VmPlugged(host)), timing::RELEARNING);
            }
            for tunnel in (View { picture, network }).tunnels().filter(|tunnel| tunnel.is_down()) {
                found.insert((network, Change::VmLeft(tunnel.peer)), Duration::ZERO);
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

/// Whether `bridge` has a VM that `other` lacks.
fn has_other_vm(bridge: &ObservedBridge, other: Option<&ObservedBridge>) -> bool {
    bridge.guests.keys().any(|name| other.is_none_or(|other| !other.guests.contains_key(name)))
}
