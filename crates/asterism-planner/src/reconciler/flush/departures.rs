//! A VM may leave its host just as the bond there switches. The bond then announces the VM at its old place,
//! or switches learn that from its last packets. No path leads to the new place, so the whole network is
//! flushed.

use std::collections::BTreeMap;

use asterism_model::{HostId, NetworkId, NetworkState};

use super::{paths::Paths, triggers::has_lost_vm};
use crate::{Picture, Tick, evidence::View, picture::unshared_bridges, reconciler::hosts::Seen, timing};

/// When a VM last left each host, by the network that has its tunnels.
#[derive(Default)]
pub struct Departures(BTreeMap<(HostId, NetworkId), Tick>);

impl Departures {
    /// Returns the networks in which a VM has left the host shortly before or after a change of its uplink.
    pub fn observe(&mut self, state: &NetworkState, paths: &Paths, seen: Seen<'_>) -> Vec<NetworkId> {
        let Seen { host, before: Some(before), picture, now, .. } = seen else { return Vec::new() };
        let is_recent = |at: Tick| now < at + timing::SECOND_FLUSH;
        self.0.retain(|_, at| is_recent(*at));
        let mut found = Vec::new();
        // A bridge that is gone knows no address.
        for (earlier, bridge) in unshared_bridges(before, picture).filter(|(_, bridge)| bridge.is_some()) {
            let Some(id) = earlier.network.filter(|_| has_lost_vm(earlier, bridge)) else { continue };
            let network = state.owner_id(id);
            self.0.insert((host, network), now);
            if paths.uplink(network, host).is_some_and(|last| last.before.is_some() && is_recent(last.since))
            {
                found.push(network);
            }
        }
        let recent = self.0.keys().filter(|(of, _)| *of == host).map(|(_, network)| *network);
        found.extend(recent.filter(|network| has_bond_changed(*network, [before, picture])));
        found
    }
}

/// A bond announces when it selects a member or disables one.
fn has_bond_changed(network: NetworkId, pictures: [&Picture; 2]) -> bool {
    let [then, now] = pictures.map(|picture| {
        let view = View { picture, network };
        let (_, bond) = view.uplink().filter(|(_, port)| port.members() > 1)?;
        Some((view.active(), Vec::from_iter(view.members(bond).map(|peer| (peer, view.link(peer))))))
    });
    then != now
}
