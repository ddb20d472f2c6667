//! Removes released networks from the state once no host and no pool has our key on them.

use std::collections::BTreeMap;

use asterism_model::{NetworkId, NetworkState, Operation, PoolNetworkKey, PrivateNetwork};

use crate::{
    Tick,
    reconciler::{
        base::{Action, Context, Outbox},
        hosts::Lanes,
        pools::Pools,
    },
};

#[derive(Default)]
pub struct Releases {
    /// Networks whose removal was proposed, and the deadline of the proposal.
    proposed: BTreeMap<NetworkId, Tick>,
}

impl Releases {
    /// Reports networks without any row of ours to the log.
    pub fn step(&mut self, context: &Context, outbox: &mut Outbox, lanes: &Lanes, pools: &Pools, now: Tick) {
        let state = &context.state;
        self.proposed.retain(|network, until| {
            *until > now && state.networks().get(network).is_some_and(PrivateNetwork::is_releasing)
        });
        let releasing = state.networks().values().filter(|network| network.is_releasing());
        let done: Vec<NetworkId> = releasing
            .filter(|network| {
                !self.proposed.contains_key(&network.id) && is_released(state, lanes, pools, network)
            })
            .map(|network| network.id)
            .collect();
        for network in done {
            self.proposed.insert(network, now + context.settings.answer);
            let epoch = context.leadership.epoch;
            outbox.push(Action::Propose(Operation::ForgetNetwork { network, epoch }));
        }
    }

    pub fn deadlines(&self) -> impl Iterator<Item = (Tick, &'static str)> {
        self.proposed.values().map(|until| (*until, "answer to a network's release"))
    }
}

/// No answer proves nothing: the content of a silent host or pool is unknown.
fn is_released(state: &NetworkState, lanes: &Lanes, pools: &Pools, network: &PrivateNetwork) -> bool {
    let hosts = state.hosts().values().filter(|host| network.pools.contains_key(&host.pool));
    let mut pictures = hosts.map(|host| lanes.picture(host.id));
    let is_off_hosts = pictures.all(|picture| {
        picture.is_some_and(|picture| {
            !picture.bridges.values().any(|bridge| {
                let mut ports = bridge.ports.values();
                bridge.network == Some(network.id) || ports.any(|port| port.network == Some(network.id))
            })
        })
    });
    let is_key = |key: &str| key.parse().is_ok_and(|key: PoolNetworkKey| key.network == network.id);
    is_off_hosts
        && network.pools.keys().all(|pool| {
            let picture = pools.get(*pool).and_then(|lane| lane.picture.as_ref());
            picture.is_some_and(|picture| !picture.networks.values().any(|it| is_key(&it.key)))
        })
}
