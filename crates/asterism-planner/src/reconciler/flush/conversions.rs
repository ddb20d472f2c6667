//! Clears learned addresses again if a network keeps its temporary VNI, because a dead host delays the end of
//! a conversion.
//!
//! A switch clears its ports when it changes the shape, but can learn an old path again from the packets of
//! that moment. Normally the return to the network's VNI clears them a second time.

use asterism_model::{HostId, NetworkState};

use super::schedule;
use crate::{Tick, evidence::View, reconciler::hosts::Lanes, timing};

/// Notes the temporary VNIs that a host's switch uses. A new leader repeats the flush, because it can't know
/// whether the previous one got that far.
pub fn observe(lanes: &mut Lanes, state: &NetworkState, host: HostId, now: Tick) {
    let Some(lane) = lanes.get_mut(host) else { return };
    let Some(picture) = lane.picture().map(AsRef::as_ref).filter(|picture| !picture.lags) else { return };
    let converted = state.topologies().iter().filter_map(|(network, topology)| {
        let view = View { picture, network: *network };
        Some((*network, topology.temporary_vni.filter(|vni| view.has_only(&[*vni]))?))
    });
    let converted: Vec<_> = converted.collect();
    lane.flushes_mut().converted.set(converted.into_iter(), now + timing::SECOND_FLUSH);
}

pub fn follow(lanes: &mut Lanes, now: Tick) {
    let mut due = Vec::new();
    for (host, lane) in lanes.iter_mut() {
        due.extend(lane.flushes_mut().converted.expire(now).map(|(network, _)| (network, *host)));
    }
    for (network, host) in due {
        let Some(picture) = lanes.picture(host) else { continue };
        let ports = Vec::from_iter(picture.tunnels_of(network).map(|(peer, _)| (host, peer)));
        schedule(lanes, network, ports.into_iter());
    }
}

pub fn deadline(lanes: &Lanes) -> Option<(Tick, &'static str)> {
    let at = lanes.values().filter_map(|lane| lane.flushes().converted.deadline()).min()?;
    Some((at, "the second flush of a conversion"))
}
