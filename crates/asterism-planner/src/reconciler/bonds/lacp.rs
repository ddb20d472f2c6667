//! Keeps guests' LACP frames away from open bonds.
//!
//! Bridges forward link-local frames, so that guests can run spanning tree. An open bond runs passive LACP:
//! it would take a guest for its partner, and stop all traffic. So the hosts above stop forwarding such
//! frames before a bond opens, and resume when it has closed. Spanning tree tolerates a gap of some seconds.
//!
//! Each step waits for the switch, not only for its database. A switch without a live tunnel may be stopped,
//! and is not waited for.

use std::collections::BTreeMap;

use asterism_model::{BridgeOwner, HostId, HostTarget};

use crate::{
    Picture,
    evidence::View,
    loop_guard::Peers,
    reconciler::hosts::{Lanes, Stale},
    scope::Scope,
};

/// By host: the uplinks of its bonds that are open or should be, while the leader can close them.
#[derive(Default)]
pub struct OpenBonds(BTreeMap<HostId, Peers>);

impl OpenBonds {
    pub fn forget(&mut self, host: HostId) {
        self.0.remove(&host);
    }

    /// Changes a host's target for the open bonds at and below it. Adds the peers that cause a change to
    /// `steered`.
    pub fn protect(
        &mut self,
        lanes: &mut Lanes,
        picture: &Picture,
        scope: &Scope,
        target: &mut HostTarget,
        steered: &mut Peers,
    ) {
        let open_uplinks = |host, network| self.0.get(&host).and_then(|open| open.get(&network));
        let (host, mut open) = (target.host, Peers::new());
        for bridge in target.bridges.values_mut() {
            let network = bridge.network;
            let its = View { picture, network };
            let is_open_below =
                |peer: &HostId| open_uplinks(*peer, network).is_some_and(|uplinks| uplinks.contains(&host));
            let mut waits_for: Vec<HostId> =
                its.peers().filter(|it| bridge.forwards_bpdus && is_open_below(it)).collect();
            bridge.forwards_bpdus &= waits_for.is_empty();

            let (runs_lacp, was_open) = (its.runs_lacp(), open_uplinks(host, network).is_some());
            let is_closing = picture.lags && was_open && its.peers().any(|peer| its.lives(peer));
            let bond = bridge.ports.values_mut().find(|port| port.tunnels.len() > 1);
            if let Some(bond) = bond.filter(|bond| bond.is_open || runs_lacp || is_closing) {
                let uplinks = bond.tunnels.iter().map(|tunnel| tunnel.peer);
                let forwards = |peer: &HostId| {
                    let above = lanes.view(network, *peer).filter(|above| above.link(host).is_some());
                    let lags = above.is_some_and(|above| above.picture.lags) && its.lives(*peer);
                    let bridge = above.and_then(View::bridge).filter(|it| it.owner != BridgeOwner::Adopted);
                    bridge.is_some_and(|it| lags || it.settings.forwards_bpdus == Some(true))
                        && lanes.accepts_changes(*peer)
                };
                let forwarding: Vec<HostId> =
                    uplinks.clone().filter(|it| !runs_lacp && forwards(it)).collect();
                open.insert(network, uplinks.collect());
                // A bond that is closing waits for its own switch.
                waits_for.extend((!bond.is_open && !runs_lacp).then_some(host));
                bond.is_open &= forwarding.is_empty();
                waits_for.extend(forwarding);
            }
            if !waits_for.is_empty() {
                steered.entry(network).or_default().extend(waits_for);
            }
        }
        self.record(lanes, host, scope, open);
    }

    /// Schedules the hosts above the bonds that open or have closed.
    fn record(&mut self, lanes: &mut Lanes, host: HostId, scope: &Scope, open: Peers) {
        let known = self.0.entry(host).or_default();
        let before: Peers = known.extract_if(.., |network, _| scope.contains(*network)).collect();
        for (network, uplinks) in before.iter().chain(&open).filter(|(id, _)| before.get(id) != open.get(id))
        {
            uplinks.iter().for_each(|uplink| lanes.invalidate(Stale::Networks(*uplink, Scope::of(*network))));
        }
        known.extend(open);
    }
}
