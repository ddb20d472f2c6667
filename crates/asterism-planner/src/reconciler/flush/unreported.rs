//! Makes a switch report the BFD state of a tunnel whose row has none.
//!
//! A tunnel that moves to another port gets a new row, but keeps its BFD session if the switch applies both
//! changes at once. A switch writes the state of a session when it changes, and that of all sessions after a
//! reconfiguration. It skips the latter if an earlier report is still unanswered. The row then stays without
//! a state, and planned moves would wait for it for ever. A flush is a harmless reconfiguration.

use asterism_model::{BfdState, HostId, NetworkId, target::is_carrier_network};

use super::schedule;
use crate::{Tick, evidence::View, reconciler::hosts::Lanes, timing};

/// Notes a host's tunnels without a state. A switch that reports no tunnel has no connection to its database.
pub fn observe(lanes: &mut Lanes, host: HostId, now: Tick) {
    let Some(lane) = lanes.get_mut(host) else { return };
    let Some(picture) = lane.picture().map(AsRef::as_ref).filter(|picture| !picture.lags) else { return };
    let is_unreported = |(network, peer): &(NetworkId, HostId)| {
        !is_carrier_network(*network)
            && View { picture, network: *network }.link(*peer) == Some(BfdState::Unreported)
    };
    let is_recalled = lane.recall().deadline().is_some();
    let is_reporting = !is_recalled && picture.tunnels().any(|(_, _, state)| state != BfdState::Unreported);
    let tunnels: Vec<_> =
        lane.coming().keys().copied().filter(|tunnel| is_reporting && is_unreported(tunnel)).collect();
    lane.flushes_mut().unreported.set(tunnels.into_iter(), now + timing::BFD_REPORT);
}

pub fn follow(lanes: &mut Lanes, now: Tick) {
    let mut due = Vec::new();
    for (host, lane) in lanes.iter_mut() {
        due.extend(lane.flushes_mut().unreported.expire(now).map(|tunnel| (*host, tunnel)));
    }
    for (host, (network, peer)) in due {
        schedule(lanes, network, [(host, peer)].into_iter());
    }
}

pub fn deadline(lanes: &Lanes) -> Option<(Tick, &'static str)> {
    let at = lanes.values().filter_map(|lane| lane.flushes().unreported.deadline()).min()?;
    Some((at, "the BFD state of a tunnel"))
}
