//! The causes of flushes, and how a host's pictures show them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::{BfdState, HostId, NetworkId, NetworkState};

use super::{
    jobs::may_be_frozen,
    moved_vms::{VmMove, VmMovements, VmPorts},
    new_paths::with_gateway,
};
use crate::{
    base::{tick::Tick, timing},
    evidence::View,
    reconciler::{
        base::Wait,
        hosts::{Lanes, PictureUpdate},
    },
};

/// An event after which switches may have learned a MAC address on the wrong port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ForwardingChange {
    /// Some host has a [new path](super::new_paths). All hosts flush all tunnels and links. The site's
    /// switches can't be flushed, so hosts behind a gateway also announce their VMs.
    NewPath,
    /// A VM has moved, and no picture shows the ports between its two places. The jobs are those of a new
    /// path. The rounds are separate, so that moving VMs don't postpone the beacons that follow a new path.
    UntracedMove,
    /// A VM has left a member's bridge. The trunk's bridge would keep the VM's address, and announce it.
    VmUnplugged(HostId),
    /// A VM has come to a member's bridge, which may have learned the VM on its link to the trunk.
    VmArrived(HostId),
    /// A VM that the host reached through its port to this peer is now [elsewhere](super::moved_vms).
    VmLeft { host: HostId, peer: HostId },
}

/// The changes in each network, with the delay of their first flush.
pub type ForwardingChanges = BTreeMap<(NetworkId, ForwardingChange), Duration>;

/// Why hosts get a [job](super::jobs::FlushJob).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FlushCause {
    /// One of the flushes that follow a change.
    Change(ForwardingChange, FlushRound),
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

/// One of up to four flushes for a series of equal changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FlushRound {
    /// An additional flush, [`timing::RELEARNING_AFTER_DRAIN`] after a bond has left a working tunnel. It may
    /// be too early, so the other rounds keep their times.
    AfterDrain,
    /// The flush for the first change of the series. Further changes can't postpone it.
    AfterFirstChange,
    /// A further flush, if the first one comes so soon after the last change that switches can learn the old
    /// port again.
    AfterLastChange,
    /// A last flush, [`timing::SECOND_FLUSH`] after the others. Slow switches may have missed an
    /// announcement, or learned from late frames.
    Repetition,
}

/// A cause in one network. Equal triggers are merged while they wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Trigger {
    pub network: NetworkId,
    pub cause: FlushCause,
}

/// When a trigger becomes jobs. `Fired` sorts after every time, so it is never due.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TriggerState {
    DueAt(Tick),
    /// The trigger has become jobs. It stays while its condition lasts, so that this causes no second flush.
    Fired,
}

impl ForwardingChange {
    pub fn flushes_all_hosts(self) -> bool {
        matches!(self, Self::NewPath | Self::UntracedMove)
    }
}

impl FlushCause {
    /// The one host that must act. `None` if the cause concerns the whole network.
    pub fn host(self) -> Option<HostId> {
        match self {
            Self::Change(
                ForwardingChange::VmLeft { host, .. }
                | ForwardingChange::VmUnplugged(host)
                | ForwardingChange::VmArrived(host),
                _,
            )
            | Self::Unreported { host, .. }
            | Self::BeaconRuns(host) => Some(host),
            Self::Change(ForwardingChange::NewPath | ForwardingChange::UntracedMove, _) | Self::IdleVms => {
                None
            }
        }
    }

    pub fn flushes_all_hosts(self) -> bool {
        matches!(self, Self::Change(change, _) if change.flushes_all_hosts())
    }

    /// Whether the cause is a lasting state of a host rather than an event; see [`conditions`].
    pub fn is_condition(self) -> bool {
        matches!(self, Self::Unreported { .. } | Self::BeaconRuns(_))
    }

    /// Whether the delay starts again when the cause recurs. All other causes keep their earliest time, so
    /// frequent changes can't postpone them.
    pub fn restarts(self) -> bool {
        matches!(self, Self::Change(_, FlushRound::AfterLastChange | FlushRound::Repetition))
    }

    /// The triggers to set once the jobs of this cause are queued.
    pub fn next(self, has_gateway: bool, now: Tick) -> Vec<(Self, TriggerState)> {
        let after = |delay| TriggerState::DueAt(now + delay);
        let beacons =
            |delay| (has_gateway && self.flushes_all_hosts()).then(|| (Self::IdleVms, after(delay)));
        match self {
            Self::Change(change, FlushRound::AfterFirstChange | FlushRound::AfterLastChange) => {
                let repetition = (Self::Change(change, FlushRound::Repetition), after(timing::SECOND_FLUSH));
                beacons(timing::BEACONS_LATEST).into_iter().chain([repetition]).collect()
            }
            Self::Change(_, FlushRound::Repetition) => Vec::from_iter(beacons(timing::RELEARNING)),
            Self::Unreported { .. } => vec![(self, TriggerState::Fired)],
            Self::Change(_, FlushRound::AfterDrain) | Self::IdleVms | Self::BeaconRuns(_) => Vec::new(),
        }
    }

    pub fn wait(self, until: Option<Tick>) -> Wait {
        let what = match self {
            Self::Change(
                ForwardingChange::NewPath,
                FlushRound::AfterDrain | FlushRound::AfterFirstChange,
            ) => "a flush of MAC addresses, since a path has changed",
            Self::Change(ForwardingChange::NewPath, FlushRound::AfterLastChange | FlushRound::Repetition) => {
                "a further flush of MAC addresses"
            }
            Self::Change(
                ForwardingChange::UntracedMove
                | ForwardingChange::VmLeft { .. }
                | ForwardingChange::VmUnplugged(_)
                | ForwardingChange::VmArrived(_),
                _,
            ) => "a flush of MAC addresses, since a VM has moved",
            Self::Unreported { .. } => "its switch to report the state of a tunnel",
            Self::IdleVms | Self::BeaconRuns(_) => "the announcement of idle VMs to the VLAN",
        };
        Wait::new(what, until)
    }
}

/// The triggers for flushes and beacons that may have been missed.
///
/// Before a new session, the leader saw neither the host's paths nor its VMs. An earlier leader may also have
/// left flushes undone. One late round is enough: the change is over, and the switches are busy with the new
/// leader.
pub fn missed_repairs(state: &NetworkState, ports: &VmPorts, update: PictureUpdate<'_>) -> BTreeSet<Trigger> {
    let gateways = with_gateway(state, update.picture);
    let Some(before) = update.before.filter(|_| !update.is_new_session) else {
        let networks = update.picture.bridges.values().filter_map(|bridge| bridge.network);
        let owners = networks.filter(|id| ports.is_used(*id)).map(|id| state.owner_id(id));
        let cause = FlushCause::Change(ForwardingChange::NewPath, FlushRound::Repetition);
        return owners.chain(gateways).map(|network| Trigger { network, cause }).collect();
    };
    // VMs get no beacons while a host ends their way as a standby.
    let has_become_root = |&network: &NetworkId| {
        let is_root =
            |picture| View { picture, network }.patch_port().is_some_and(|port| port.interfaces.is_empty());
        is_root(update.picture) && !is_root(before)
    };
    gateways.filter(has_become_root).map(|network| Trigger { network, cause: FlushCause::IdleVms }).collect()
}

/// The changes that follow from VMs that have stopped or moved.
///
/// After a move, the first flush comes at once. It makes each switch count the VM's last packets, whatever
/// its `max-revalidator`. The next flush removes what the switch has learned from them.
pub fn of_movements(
    state: &NetworkState,
    lanes: &Lanes,
    update: PictureUpdate<'_>,
    found: VmMovements,
) -> ForwardingChanges {
    let has_link =
        |host, network| lanes.picture(host).is_some_and(|it| it.trunk_links.contains_key(&network));
    let mut changes = ForwardingChanges::new();
    for network in found.unplugged.into_iter().filter(|network| has_link(update.host, *network)) {
        changes.insert((network, ForwardingChange::VmUnplugged(update.host)), timing::RELEARNING);
    }
    // A new path does not flush the links of bridges without VMs.
    for network in found.first_plugged.into_iter().filter(|network| has_link(update.host, *network)) {
        changes.insert((network, ForwardingChange::VmArrived(update.host)), timing::RELEARNING);
    }
    let has_failed =
        |it: &&VmMove| !lanes.answers(it.from) || may_be_frozen(lanes, state.owner_id(it.network), it.from);
    let restarted = found.second_ports.iter().filter(has_failed).map(|it| it.network);
    for network in found.unknown_origin.into_iter().chain(restarted) {
        changes.insert((state.owner_id(network), ForwardingChange::UntracedMove), Duration::ZERO);
    }
    for moved in found.moves {
        let owner = state.owner_id(moved.network);
        let mut add = |network, change| changes.insert((network, change), Duration::ZERO);
        let Some(ports) = moved.outdated_ports(state, lanes) else {
            add(owner, ForwardingChange::UntracedMove);
            continue;
        };
        for (host, peer) in ports {
            add(owner, ForwardingChange::VmLeft { host, peer });
        }
        if has_link(moved.to, moved.network) {
            add(moved.network, ForwardingChange::VmArrived(moved.to));
        }
    }
    changes
}

/// The causes that are lasting states of a host. They count only if each picture shows them until they are
/// due. The switch must have applied the rows of the picture.
pub fn conditions(
    state: &NetworkState,
    PictureUpdate { host, picture, now, .. }: PictureUpdate<'_>,
) -> BTreeMap<Trigger, TriggerState> {
    let mut found = BTreeMap::new();
    let mut add =
        |network, cause, delay| found.insert(Trigger { network, cause }, TriggerState::DueAt(now + delay));
    if picture.tunnels().is_reporting() {
        for tunnel in picture.tunnels().all().iter().filter(|tunnel| tunnel.state == BfdState::Unreported) {
            add(tunnel.network, FlushCause::Unreported { host, peer: tunnel.peer }, timing::BFD_REPORT);
        }
    }
    for network in with_gateway(state, picture) {
        if (View { picture, network }).has_beacon() {
            add(network, FlushCause::BeaconRuns(host), timing::BEACON);
        }
    }
    found
}
