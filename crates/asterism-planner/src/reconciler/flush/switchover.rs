//! Clears learned addresses after a bond has changed its uplink.
//!
//! The host announces its VMs on the new path once, in one burst. Of several hundred addresses, some are
//! lost. And if the old path still works, the revalidators of the switches between the two uplinks count the
//! packets that arrived over it before the change, and learn that path once more. The host itself can learn
//! its own VMs on the new uplink, over which their last broadcasts came back.

use std::cell::LazyCell;

use asterism_model::{HostId, NetworkId, NetworkState};

use super::schedule;
use crate::{Targets, Tick, reconciler::hosts::Lanes};

/// The tunnel that a bond uses.
#[derive(Debug, Clone, Copy)]
pub struct ActiveUplink {
    pub by: HostId,
    pub since: Tick,
    /// The one that it used before, if this leader saw it.
    pub before: Option<HostId>,
}

/// Schedules the flushes that are due.
pub fn follow(lanes: &mut Lanes, state: &NetworkState, now: Tick) {
    let mut due = Vec::new();
    for (below, lane) in lanes.iter_mut() {
        let ended = lane.flushes_mut().switchovers.extract_if(.., |_, at| *at <= now);
        due.extend(ended.map(|(network, _)| (network, *below)));
    }
    let targets = LazyCell::new(|| Targets::of(state));
    for (network, below) in due {
        let ports = outdated_ports(lanes, &targets, network, below);
        schedule(lanes, network, ports.into_iter());
    }
}

pub fn deadline(lanes: &Lanes) -> Option<(Tick, &'static str)> {
    let switchovers = lanes.values().flat_map(|lane| lane.flushes().switchovers.values());
    switchovers.map(|at| (*at, "a bond that switched")).min()
}

/// The ports on which switches may wrongly expect the VMs below a host after its bond changed; each with its
/// peer. These are the old path up to where it meets the new one, and the uplinks of the whole new path: an
/// election may already have changed where the two paths meet.
pub fn outdated_ports(
    lanes: &Lanes,
    targets: &Targets<'_>,
    network: NetworkId,
    below: HostId,
) -> Vec<(HostId, HostId)> {
    let uplink = lanes.get(below).and_then(|lane| lane.flushes().uplinks.get(&network));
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
    let hops = |path: &[HostId]| -> Vec<(HostId, HostId)> {
        std::iter::once(&below).chain(path).copied().zip(path.iter().copied()).collect()
    };
    hops(&old_path[..=met]).into_iter().map(|(lower, upper)| (upper, lower)).chain(hops(&new_path)).collect()
}

/// The uplink over which a host sends.
fn sends_to(lanes: &Lanes, targets: &Targets<'_>, network: NetworkId, host: HostId) -> Option<HostId> {
    let uplinks = targets.uplinks(host, network);
    let view = lanes.view(network, host);
    let in_use = uplinks.iter().find(|uplink| view.is_some_and(|view| view.sends_by(**uplink)));
    in_use.or(uplinks.first()).copied()
}
