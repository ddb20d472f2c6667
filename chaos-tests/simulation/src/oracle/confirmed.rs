//! Checks that a network is joined only to the VLAN that its operator confirmed, and to no other network.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{NetworkId, NetworkState, gateway::Gateway};
use asterism_testkit::host::vlan_ports;

use crate::sim::{Time, ethernet::Switch, world::World};

/// For a pool's report, an entry of the log, and a write.
const CLOSES_WITHIN: Duration = Duration::from_secs(2);

/// Since when a leader could have removed each outdated VLAN port, by machine and network.
pub type Outdated = BTreeMap<(usize, NetworkId), Time>;

impl World {
    /// # Errors
    /// A VLAN port has a tag that nobody confirmed. Or it outlasts a change of its VLAN, although the leader
    /// can see that.
    pub fn vlans_are_confirmed(&mut self) -> Result<(), String> {
        let (state, before) = (self.consensus.state(), std::mem::take(&mut self.oracles.outdated));
        for (number, machine) in self.machines.iter().enumerate() {
            for (network, port) in vlan_ports(&machine.db.rows) {
                let (label, tag) = (&machine.label, port.place.tag);
                let is_to_it =
                    |it: &&Gateway| it.vlan.or(it.confirmed.as_ref().and_then(|it| it.tag)) == Some(tag);
                let mut history = self.consensus.states.iter().rev().filter_map(|it| gateway(it, network));
                if !history.any(|it| is_to_it(&it)) {
                    return Err(format!("{label} joins {network} to VLAN {tag}, which nobody confirmed"));
                }
                if state.networks().values().filter_map(|it| it.gateway.as_ref()).filter(is_to_it).count() > 1
                {
                    return Err(format!("two networks have a gateway to VLAN {tag}"));
                }
                let is_outdated =
                    gateway(state, network).is_some_and(|it| !is_to_it(&it) || self.has_changed(it));
                if !is_outdated || !self.is_watched(number) {
                    continue;
                }
                let since = before.get(&(number, network)).copied().unwrap_or(self.now);
                if self.now.since(since) > CLOSES_WITHIN {
                    return Err(format!("{label} still joins {network} to VLAN {tag}, which has changed"));
                }
                self.oracles.outdated.insert((number, network), since);
            }
        }
        Ok(())
    }

    /// Whether a leader gets prompt answers from a machine, its pool and the log.
    fn is_watched(&self, machine: usize) -> bool {
        let Some(leader) = self.consensus.leader else { return false };
        let is_read = |side: usize| {
            self.sides[side].answers()
                && self
                    .pool_sessions
                    .values()
                    .any(|it| it.side == side && it.controller == leader && it.is_up)
        };
        self.machines[machine].switches()
            && !self.is_out_of_reach(Switch::Host(machine))
            && self.has_majority(leader)
            && self.controllers[leader].slowed.is_empty()
            && self
                .sides
                .iter()
                .position(|it| it.name == self.machines[machine].label.pool)
                .is_none_or(is_read)
    }
}

fn gateway(state: &NetworkState, network: NetworkId) -> Option<&Gateway> {
    state.networks().get(&network)?.gateway.as_ref()
}
