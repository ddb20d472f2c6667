//! While a network is split, both parts keep outdated addresses, and the leader may miss changes. A bond
//! that joins the parts again announces these addresses to every switch. No path tells which ports are wrong
//! then, so the whole network is flushed.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkId, NetworkState};

use crate::{
    Tick,
    evidence::{TunnelEvidence, View},
    reconciler::hosts::Seen,
    timing,
};

#[derive(Default)]
pub struct Partitions {
    /// The hosts that forward for others, have lost a tunnel, and have no working uplink.
    cut_off: BTreeSet<(NetworkId, HostId)>,
    healed_at: BTreeMap<NetworkId, Tick>,
}

impl Partitions {
    /// Returns the networks in which the host may have announced outdated addresses. It has just taken
    /// another uplink in those that are `switched`.
    pub fn observe(
        &mut self,
        seen @ Seen { host, picture, now, .. }: Seen<'_>,
        switched: impl Iterator<Item = NetworkId>,
    ) -> BTreeSet<NetworkId> {
        let mut found = BTreeSet::new();
        let watched = self.cut_off.iter().filter(|(_, other)| *other == host).map(|(network, _)| *network);
        let down = picture.tunnels().all().iter().filter(|_| seen.is_new_session);
        let down = down.chain(seen.changed.iter().map(|[_, after]| after)).filter(|it| it.is_down());
        for network in BTreeSet::from_iter(watched.chain(down.map(|tunnel| tunnel.network))) {
            let view = View { picture, network };
            let uplink = view.uplink().map(|(_, port)| port);
            let is_cut_off = match uplink {
                Some(port) => !view.members(port).any(|peer| view.lives(peer)),
                None => view.tunnels().any(TunnelEvidence::is_down),
            };
            if is_cut_off && has_downlinks(view) {
                self.cut_off.insert((network, host));
            } else if self.cut_off.remove(&(network, host))
                && has_downlinks(view)
                && uplink.is_some_and(|port| port.members() > 1)
            {
                self.healed_at.insert(network, now);
                found.insert(network);
            }
        }
        // Further bonds may switch before their flush.
        let is_healing =
            |network| self.healed_at.get(&network).is_some_and(|at| now < *at + timing::SECOND_FLUSH);
        found.extend(
            switched.filter(|&network| is_healing(network) && has_downlinks(View { picture, network })),
        );
        found
    }

    pub fn follow_state(&mut self, state: &NetworkState) {
        let (hosts, networks) = (state.hosts(), state.topologies());
        self.cut_off.retain(|(network, host)| networks.contains_key(network) && hosts.contains_key(host));
        self.healed_at.retain(|network, _| networks.contains_key(network));
    }
}

fn has_downlinks(View { picture, network }: View<'_>) -> bool {
    picture.ports_of(network).any(|(_, port)| port.is_protected == Some(false))
}
