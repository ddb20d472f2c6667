//! Clears learned addresses after a bond has changed its uplink although the old path works: in a planned
//! move, or because BFD failed briefly on a busy switch.
//!
//! All switches between the two uplinks receive the new path of the host's VMs. Then their revalidators count
//! the packets that arrived over the old path before the change, and learn that path once more. If a path is
//! really down, nothing has arrived over it since BFD last received a packet, and everything is counted long
//! before the bond changes.

use std::cell::LazyCell;

use asterism_model::{BfdState, HostId, NetworkId, NetworkState};

use super::{COUNTED, Lanes, NOTICE, has_tunnel, schedule};
use crate::{Tick, target::Targets};

/// The tunnel that a bond uses.
#[derive(Debug, Clone, Copy)]
pub(super) struct ActiveUplink {
    pub by: HostId,
    pub since: Tick,
    /// The one that it used before, if this leader saw it.
    pub before: Option<HostId>,
}

/// A bond that changed its uplink.
#[derive(Debug, Clone, Copy)]
pub(super) struct Switchover {
    /// When to check whether the old path works.
    look_at: Tick,
    /// After this time, the change does not count as a false alarm.
    until: Tick,
    /// The old tunnel was alive when the bond left it, as in a planned move. It may be removed by now.
    was_alive: bool,
}

impl Switchover {
    pub fn new(was_alive: bool, now: Tick) -> Self {
        Self { look_at: now + COUNTED, until: now + NOTICE, was_alive }
    }
}

/// What is known about the path that a bond has left.
enum OldPath {
    /// It works, or at least its upper end is alive.
    Alive,
    /// It was down, and has been removed or drained since.
    Settled,
    /// The hosts at its ends report different states, or one does not answer and may be dead.
    Unclear,
}

/// Examines the paths that bonds have left.
pub fn follow(lanes: &mut Lanes, state: &NetworkState, now: Tick) {
    let switchovers = lanes.iter().flat_map(|(below, lane)| {
        lane.flushes.switchovers.iter().map(move |(network, switchover)| (*below, *network, *switchover))
    });
    let due: Vec<_> = switchovers.filter(|(_, _, switchover)| switchover.look_at <= now).collect();
    let targets = LazyCell::new(|| Targets::of(state));
    for (below, network, switchover) in due {
        let path = if switchover.was_alive { OldPath::Alive } else { old_path(lanes, network, below) };
        let Some(lane) = lanes.get_mut(below) else { continue };
        if matches!(path, OldPath::Unclear) && now < switchover.until {
            // Or as soon as one of the two hosts shows something.
            lane.flushes.switchovers.insert(network, Switchover { look_at: switchover.until, ..switchover });
            continue;
        }
        lane.flushes.switchovers.remove(&network);
        if matches!(path, OldPath::Alive) {
            let ports = outdated_ports(lanes, &targets, network, below);
            schedule(lanes, network, ports.into_iter());
        }
    }
}

/// A host has a new picture, which may clarify the state of the paths at its end.
pub fn observe(lanes: &mut Lanes, host: HostId, now: Tick) {
    for (below, lane) in lanes.iter_mut() {
        let flushes = &mut lane.flushes;
        for (network, switchover) in &mut flushes.switchovers {
            let before = flushes.uplinks.get(network).and_then(|uplink| uplink.before);
            if switchover.look_at == switchover.until && (*below == host || before == Some(host)) {
                switchover.look_at = now;
            }
        }
    }
}

pub fn deadline(lanes: &Lanes) -> Option<(Tick, &'static str)> {
    let switchovers = lanes.values().flat_map(|lane| lane.flushes.switchovers.values());
    switchovers.map(|switchover| (switchover.look_at, "a bond that switched")).min()
}

fn old_path(lanes: &Lanes, network: NetworkId, below: HostId) -> OldPath {
    let uplink = lanes.get(below).and_then(|lane| lane.flushes.uplinks.get(&network));
    let Some(above) = uplink.and_then(|uplink| uplink.before) else { return OldPath::Settled };
    let Some((lower, upper)) = lanes.view(network, below).zip(lanes.view(network, above)) else {
        return OldPath::Unclear;
    };
    match lower.link(above) {
        None | Some(BfdState::Drained) => OldPath::Settled,
        Some(_) if !has_tunnel(upper, below) => OldPath::Settled,
        // The last picture of a dead host still shows its tunnels as up.
        Some(_) if lower.lives(above) == upper.lives(below) => OldPath::Alive,
        Some(_) => OldPath::Unclear,
    }
}

/// The ports over which the VMs below a host were reached before its bond changed, on the switches that
/// now know another path; each with its peer. These are the switches between the two uplinks: from the
/// old one up to where the two paths meet, and down to the new one.
pub(super) fn outdated_ports(
    lanes: &Lanes,
    targets: &Targets<'_>,
    network: NetworkId,
    below: HostId,
) -> Vec<(HostId, HostId)> {
    let uplink = lanes.get(below).and_then(|lane| lane.flushes.uplinks.get(&network));
    let Some((old, new)) = uplink.and_then(|uplink| Some((uplink.before?, uplink.by))) else {
        return Vec::new();
    };
    if !targets.uplinks(below, network).contains(&new) {
        // The bond is about to change again.
        return Vec::new();
    }
    let to_root = |from| {
        // Each uplink has a lower rank, so this ends.
        std::iter::successors(Some(from), |host| sends_to(lanes, targets, network, *host))
            .collect::<Vec<HostId>>()
    };
    let (old_path, new_path) = (to_root(old), to_root(new));
    let meets = |host: &HostId| new_path.contains(host);
    let met = old_path.iter().position(meets).unwrap_or_default();
    let up =
        old_path.iter().take(met + 1).scan(below, |from, host| Some((*host, std::mem::replace(from, *host))));
    let down =
        new_path.windows(2).take_while(|pair| !old_path.contains(&pair[0])).map(|pair| (pair[0], pair[1]));
    up.chain(down).collect()
}

/// The uplink over which a host sends.
fn sends_to(lanes: &Lanes, targets: &Targets<'_>, network: NetworkId, host: HostId) -> Option<HostId> {
    let uplinks = targets.uplinks(host, network);
    let view = lanes.view(network, host);
    let in_use = uplinks.iter().find(|uplink| view.is_some_and(|view| view.sends_by(**uplink)));
    in_use.or(uplinks.first()).copied()
}
