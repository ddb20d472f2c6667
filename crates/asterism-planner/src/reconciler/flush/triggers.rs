//! The causes of flushes, and how a host's pictures show them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{BfdState, HostId, NetworkId, NetworkState};

use super::{
    moved_vms::{Movements, VmPorts},
    new_paths::with_gateway,
};
use crate::{
    base::{tick::Tick, timing},
    evidence::View,
    reconciler::{
        base::Wait,
        hosts::{Lanes, Seen},
    },
};

/// What makes learned addresses wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Change {
    /// Some host has a [new path](super::new_paths). All hosts flush all tunnels and links. The site's
    /// switches can't be flushed, so hosts behind a gateway also announce their VMs.
    NewPath,
    /// A VM has left a bridge with a link. The other bridge would keep its address, and announce it.
    VmUnplugged(HostId),
    /// A VM has come to a bridge with a link. That bridge may have learned it on the link.
    VmArrived(HostId),
    /// A VM that the host reached through its port to this peer is now [elsewhere](super::moved_vms).
    VmLeft { host: HostId, peer: HostId },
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
            Self::Change(
                Change::VmLeft { host, .. } | Change::VmUnplugged(host) | Change::VmArrived(host),
                _,
            )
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
            Self::Change(Change::VmLeft { .. } | Change::VmUnplugged(_) | Change::VmArrived(_), _) => {
                "a flush of MAC addresses, since a VM has moved"
            }
            Self::Unreported { .. } => "its switch to report the state of a tunnel",
            Self::IdleVms | Self::BeaconRuns(_) => "the announcement of idle VMs to the VLAN",
        };
        Wait::new(what, until)
    }
}

/// The repairs that nobody may have made.
///
/// Before a new session, the leader saw neither the host's paths nor its VMs. An earlier leader may also have
/// left flushes undone. One late round is enough: the change is over, and the switches are busy with the new
/// leader.
pub fn missed_repairs(state: &NetworkState, ports: &VmPorts, seen: Seen<'_>) -> BTreeSet<Trigger> {
    let gateways = with_gateway(state, seen.picture);
    let Some(before) = seen.before.filter(|_| !seen.is_new_session) else {
        let networks = seen.picture.bridges.values().filter_map(|bridge| bridge.network);
        let owners = networks.filter(|id| ports.is_used(*id)).map(|id| state.owner_id(id));
        let cause = Cause::Change(Change::NewPath, Round::Repetition);
        return owners.chain(gateways).map(|network| Trigger { network, cause }).collect();
    };
    // VMs get no beacons while a host ends their way as a standby.
    let has_become_root = |&network: &NetworkId| {
        let is_root =
            |picture| View { picture, network }.patch_port().is_some_and(|port| port.interfaces.is_empty());
        is_root(seen.picture) && !is_root(before)
    };
    gateways.filter(has_become_root).map(|network| Trigger { network, cause: Cause::IdleVms }).collect()
}

/// The changes that follow from VMs that have stopped or moved.
///
/// After a move, the first flush comes at once. It makes each switch count the VM's last packets, whatever
/// its `max-revalidator`. The next flush removes what the switch has learned from them.
pub fn of_movements(state: &NetworkState, lanes: &Lanes, seen: Seen<'_>, found: Movements) -> Changes {
    let has_link =
        |host, network| lanes.picture(host).is_some_and(|it| it.trunk_links.contains_key(&network));
    let mut changes = Changes::new();
    for network in found.unplugged.into_iter().filter(|network| has_link(seen.host, *network)) {
        changes.insert((network, Change::VmUnplugged(seen.host)), timing::RELEARNING);
    }
    // A new path does not flush the links of bridges without VMs.
    for network in found.first_plugged.into_iter().filter(|network| has_link(seen.host, *network)) {
        changes.insert((network, Change::VmArrived(seen.host)), timing::RELEARNING);
    }
    for moved in found.moves {
        let owner = state.owner_id(moved.network);
        let mut add = |network, change| changes.insert((network, change), Duration::ZERO);
        let Some(ports) = moved.outdated_ports(state, lanes) else {
            add(owner, Change::NewPath);
            continue;
        };
        for (host, peer) in ports {
            add(owner, Change::VmLeft { host, peer });
        }
        if has_link(moved.to, moved.network) {
            add(moved.network, Change::VmArrived(moved.to));
        }
    }
    changes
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
