//! Clears learned addresses again if a network keeps its temporary VNI, because a dead host delays the end of
//! a conversion.
//!
//! A switch clears its ports when it changes the shape, but can learn an old path again from the packets of
//! that moment. Normally the return to the network's VNI clears them a second time.

use std::time::Duration;

use asterism_model::{HostId, NetworkState, Vni};

use super::{Lanes, schedule};
use crate::{Tick, evidence::View};

/// Longer than an undisturbed conversion keeps the temporary VNI.
const DELAY: Duration = Duration::from_secs(1);

/// The second flush of a host's ports in one network.
#[derive(Debug, Clone, Copy)]
pub(super) struct SecondFlush {
    temporary_vni: Vni,
    /// `None` once it is scheduled.
    at: Option<Tick>,
}

/// Notes the temporary VNIs that a host's switch uses. A new leader repeats the flush, because it can't know
/// whether the previous one got that far.
pub fn observe(lanes: &mut Lanes, state: &NetworkState, host: HostId, now: Tick) {
    let Some(lane) = lanes.get_mut(host) else { return };
    let Some(picture) = lane.picture.as_deref().filter(|picture| !picture.lags) else { return };
    let converted = state.topologies().iter().filter_map(|(network, topology)| {
        let view = View { picture, network: *network };
        let temporary_vni = topology.temporary_vni.filter(|vni| view.has_only(*vni))?;
        let known = lane.flushes.converted.get(network).filter(|it| it.temporary_vni == temporary_vni);
        Some((*network, known.copied().unwrap_or(SecondFlush { temporary_vni, at: Some(now + DELAY) })))
    });
    lane.flushes.converted = converted.collect();
}

pub fn follow(lanes: &mut Lanes, now: Tick) {
    let mut due = Vec::new();
    for (host, lane) in lanes.iter_mut() {
        for (network, flush) in &mut lane.flushes.converted {
            due.extend(flush.at.take_if(|at| *at <= now).map(|_| (*network, *host)));
        }
    }
    for (network, host) in due {
        let Some(picture) = lanes.picture(host) else { continue };
        let ports = Vec::from_iter(picture.tunnels_of(network).map(|(peer, _)| (host, peer)));
        schedule(lanes, network, ports.into_iter());
    }
}

pub fn deadline(lanes: &Lanes) -> Option<(Tick, &'static str)> {
    let flushes = lanes.values().flat_map(|lane| lane.flushes.converted.values());
    flushes.filter_map(|flush| Some((flush.at?, "the second flush of a conversion"))).min()
}
