//! Checks convergence after all repairs: one leader, equal controllers, every OVSDB at its target, all pairs
//! connected through the elected centers, no leftovers and no further activity.

use std::collections::BTreeMap;

use asterism_model::{
    Host, HostId, Topology,
    clocks::{Gap, runs_ahead},
    trunk::{MAC_TABLE_SIZE, is_trunk},
};
use asterism_planner::{
    Targets, check, diff,
    pools::{difference, pool_target},
};
use asterism_testkit::broadcast::flood;

use crate::sim::{firewalls::callback, leader_state::LeaderState, machine::Machine, world::World};

/// Counts of log entries and of row changes on hosts and pools.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extent {
    entries: usize,
    hosts: u64,
    pools: u64,
}

impl World {
    /// Returns the first unmet condition. `sound` is the extent at the last success; rows are compared again
    /// only after a change.
    pub fn what_differs(&self, sound: Option<Extent>) -> Result<(), String> {
        self.operators_are_done()?;
        self.controllers_are_equal()?;
        self.nothing_is_under_way()?;
        self.one_leads_and_rests()?;
        self.the_clock_is_right()?;
        if sound != Some(self.extent()) {
            let found = check(self.consensus.state());
            if !found.is_empty() {
                return Err(format!("the topology is invalid: {found:?}"));
            }
            self.hosts_have_their_targets()?;
            self.pools_have_their_targets()?;
            self.gateways_work()?;
            self.members_have_their_links()?;
            self.firewalls_call_the_leader()?;
        }
        self.all_pairs_reach_one_another()?;
        self.no_host_takes_a_detour()
    }

    pub fn extent(&self) -> Extent {
        Extent {
            entries: self.consensus.entries.len(),
            hosts: self.machines.iter().map(|machine| machine.db.rows.picture).sum(),
            pools: self.sides.iter().map(|side| side.fake.shows.picture).sum(),
        }
    }

    fn operators_are_done(&self) -> Result<(), String> {
        match self.operators.iter().find(|operator| !operator.is_idle()) {
            Some(operator) => Err(format!("operator {} still waits for an answer", operator.number)),
            None if !self.consensus.is_idle() => Err("proposals are under way".into()),
            None => Ok(()),
        }
    }

    /// A fast clock may have advanced the replicated clock. That must have been corrected.
    fn the_clock_is_right(&self) -> Result<(), String> {
        let (replicated, present) = (self.consensus.state().clock(), self.present());
        if runs_ahead(replicated, present) {
            let ahead = Gap(replicated.0.saturating_sub(present.0));
            return Err(format!("the replicated clock is {ahead} ahead"));
        }
        Ok(())
    }

    fn controllers_are_equal(&self) -> Result<(), String> {
        let end = self.consensus.entries.len();
        match self.controllers.iter().find(|controller| controller.applied != end) {
            Some(controller) => {
                Err(format!("{} has applied {} of {end} entries", controller.node, controller.applied))
            }
            None => Ok(()),
        }
    }

    /// A slow host may still apply a request that timed out, and a pending BFD change may give the leader
    /// more work.
    fn nothing_is_under_way(&self) -> Result<(), String> {
        if let Some(order) = self.orders.values().next() {
            return Err(format!("{} has not answered yet", self.machines[order.machine].label));
        }
        if !self.fabric.is_at_rest()
            || self.machines.iter().any(|it| it.is_probe_due)
            || self.is_anything_to_show()
        {
            return Err("tunnels have just come up or gone down".into());
        }
        Ok(())
    }

    /// A leader that has not seen a host since its return may still have to change it and its peers.
    fn one_leads_and_rests(&self) -> Result<(), String> {
        let mut leading = self.controllers.iter().filter_map(|controller| match &controller.leader_state {
            LeaderState::Leading(leading) => Some(leading),
            LeaderState::Idle | LeaderState::Claiming | LeaderState::Resting => None,
        });
        let (Some(leader), None) = (leading.next(), leading.next()) else {
            return Err("there is not exactly one leader".into());
        };
        if leader.epoch != self.consensus.state().epoch() {
            return Err(format!(
                "the leader has epoch {}, but the last claimed epoch is {}",
                leader.epoch,
                self.consensus.state().epoch()
            ));
        }
        let lanes = leader.reconciler.lanes();
        // The hosts of a pool that never had a network may not be listening.
        let listens = |host| {
            let host = self.consensus.state().hosts().get(&host);
            host.and_then(|host| self.machine_at(&host.ovsdb)).is_some_and(|machine| self.listens(machine))
        };
        if let Some(lane) = lanes.iter().find(|lane| !lane.evidence.answers() && listens(lane.host)) {
            return Err(format!("the leader has no session with {}: {:?}", lane.host, lane.last_error));
        }
        if leader.reconciler.has_pending_steps() {
            return Err("a bond has just failed over, or is being steered".into());
        }
        if leader.reconciler.is_at_rest() {
            return Ok(());
        }
        let busy = lanes.into_iter().filter(|lane| lane.settled_at.is_none());
        let busy: Vec<String> = busy
            .map(|lane| {
                format!(
                    "{} {} {:?} withheld {:?} {:?}",
                    lane.host, lane.phase, lane.last_error, lane.postponed.withheld, lane.conflicts
                )
            })
            .collect();
        Err(format!("the leader is not idle: {}; {:?}", busy.join(", "), leader.reconciler.findings()))
    }

    fn hosts_have_their_targets(&self) -> Result<(), String> {
        let state = self.consensus.state();
        let targets = Targets::of(state);
        let mut listed = Vec::new();
        for host in state.hosts().values() {
            let Some(machine) = self.machine_at(&host.ovsdb) else { continue };
            listed.push(machine);
            let found = diff(&targets.host(host.id), &self.machines[machine].db.rows);
            if !found.diff.is_empty() || !found.conflicts.is_empty() {
                let label = &self.machines[machine].label;
                return Err(format!("{label} is not at its target: {:?} {:?}", found.diff, found.conflicts));
            }
        }
        // An unmanaged machine whose database was restored keeps its rows.
        let others = self.machines.iter().enumerate().filter(|(number, it)| {
            !listed.contains(number) && !it.is_restored && !it.is_restored_after_cleanup
        });
        for (_, machine) in others {
            let left = machine.db.rows.bridges.values().filter(|bridge| bridge.network.is_some()).count();
            if left > 0
                || machine.db.rows.path_bridge.is_some()
                || machine.db.rows.settings.has_marks()
                || !machine.db.rows.vlan_ports.is_empty()
                || !machine.db.rows.trunk_gateways.is_empty()
                || machine.db.rows.probe_bridge.is_some()
            {
                return Err(format!("{} was removed but still has {left} Asterism bridges", machine.label));
            }
        }
        Ok(())
    }

    /// Together with a connected trunk, this connects each member.
    fn members_have_their_links(&self) -> Result<(), String> {
        let state = self.consensus.state();
        for network in state.networks().values().filter(|it| state.topology(it.id).is_some()) {
            let (mut first, wanted) = (None, network.trunk.or(network.has_flows().then_some(network.id)));
            for machine in state.participants_of(network).filter_map(|host| self.machine_at(&host.ovsdb)) {
                let Machine { label, db, .. } = &self.machines[machine];
                let link = db.link(network.id);
                let vlan =
                    link.filter(|it| it.columns.has_mode).and_then(|it| Some((it.trunk, it.columns.tag?)));
                if vlan.map(|(trunk, _)| trunk) != wanted || *first.get_or_insert(vlan) != vlan {
                    return Err(format!("{} has a wrong link on {label}: {link:?}", network.id));
                }
                let mut trunks = db.rows.bridges.values().filter(|it| it.network.is_some_and(is_trunk));
                if let Some(small) = trunks.find(|it| it.settings.mac_table_size != Some(MAC_TABLE_SIZE)) {
                    return Err(format!("{} on {label} has a small MAC table", small.name));
                }
            }
        }
        Ok(())
    }

    /// No other bridge has the rows of a firewall, and no tunnel bypasses one.
    fn firewalls_call_the_leader(&self) -> Result<(), String> {
        let (state, leader) = (self.consensus.state(), self.consensus.leader.map(callback));
        for host in state.hosts().values() {
            let Some(machine) = self.machine_at(&host.ovsdb) else { continue };
            let Machine { label, db, .. } = &self.machines[machine];
            let networks = state.networks().values().filter(|it| it.spans(host) && host.is_participant());
            let wanted = networks
                .filter(|it| it.has_flows())
                .map(|it| (it.id, &leader, it.policy().is_some_and(|policy| policy.fails_closed()), false));
            let is_wanted =
                |id| state.networks().get(id).is_some_and(|it| it.spans(host) && host.is_participant());
            let shown = db.rows.firewalls.iter().filter(|(id, it)| is_wanted(*id) || !it.is_left_shut()).map(
                |(network, it)| {
                    let is_apart =
                        |port| it.tunnel_bridge.as_ref().is_some_and(|bridge| bridge.ports.contains(port));
                    (
                        *network,
                        &it.controller,
                        it.is_secure,
                        !db.rows.bridges[&it.bridge].ports.keys().all(is_apart),
                    )
                },
            );
            if !shown.eq(wanted) {
                return Err(format!("{label} has wrong firewalls: {:?}", db.rows.firewalls));
            }
        }
        Ok(())
    }

    fn pools_have_their_targets(&self) -> Result<(), String> {
        let state = self.consensus.state();
        for pool in state.pools().values() {
            let Some(uuid) = pool.xapi().map(|xapi| xapi.uuid) else { continue };
            let Some(side) = self.sides.iter().find(|side| side.inventory.uuid == uuid) else { continue };
            let Some(target) = pool_target(state, pool.id, |_, _| None) else { continue };
            let found = difference(state, &target, &side.fake.shows);
            if !found.calls.is_empty() || !found.obstacles.is_empty() {
                return Err(format!(
                    "pool {} is not at its target: {:?} {:?}",
                    pool.name, found.calls, found.obstacles
                ));
            }
        }
        Ok(())
    }

    fn no_host_takes_a_detour(&self) -> Result<(), String> {
        let state = self.consensus.state();
        let targets = Targets::of(state);
        let machine = |host: &HostId| self.machine_at(&state.hosts().get(host)?.ovsdb);
        let hosts: BTreeMap<usize, HostId> =
            state.hosts().keys().filter_map(|host| Some((machine(host)?, *host))).collect();
        for (place, end) in self.fabric.ends.iter().filter(|(_, end)| end.is_bonded) {
            let Some(host) = hosts.get(&place.0).filter(|_| self.fabric.is_used(*place)) else { continue };
            if end.peer.map(|(far, _)| far) != targets.uplinks(*host, end.network).first().and_then(machine) {
                return Err(format!("{} takes a detour in {}", self.machines[place.0].label, end.network));
            }
        }
        Ok(())
    }

    fn all_pairs_reach_one_another(&self) -> Result<(), String> {
        let state = self.consensus.state();
        let mut links = self.fabric.broadcast_links(false);
        for network in state.tunnel_owners() {
            let Some(topology) = state.topologies().get(&network.id) else { continue };
            let is_converted = topology.temporary_vni.is_none()
                && topology.wiring == Topology::empty(topology.vni, network.shape).wiring;
            // A mesh stays while one of its pools has only disabled hosts.
            let can_elect = |host: &Host| {
                state.participants_of(network).any(|it| it.pool == host.pool && it.is_eligible())
            };
            let stays_mesh = topology.is_mesh() && !state.participants_of(network).all(can_elect);
            if !is_converted && !stays_mesh {
                return Err(format!("the conversion of {} has not ended", network.id));
            }
            let members = state.participants_of(network);
            let joined = members.filter(|host| topology.is_mesh() || topology.stars.contains_key(&host.pool));
            let machines: Vec<usize> = joined.filter_map(|host| self.machine_at(&host.ovsdb)).collect();
            let links = links.remove(&network.id).unwrap_or_default();
            for sender in &machines {
                let reached = flood(&links, *sender).unwrap_or_default();
                if let Some(far) = machines.iter().find(|machine| !reached.contains(machine)) {
                    let (from, to) = (&self.machines[*sender].label, &self.machines[*far].label);
                    return Err(format!(
                        "a broadcast of {} from {from} does not reach {to} exactly once",
                        network.id
                    ));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use asterism_model::{Fence, RowUuid};

    use super::*;
    use crate::sim::{
        Options,
        session::{Order, Work},
        world::CLUSTER,
    };

    #[test]
    fn it_does_not_rest_while_a_slow_host_has_something_to_do() {
        let mut world = World::new(1, &Options::default(), Vec::new());
        assert_eq!(world.nothing_is_under_way(), Ok(()));
        let fence = Fence { cluster: CLUSTER, epoch: 1, revision: 1 };
        let order = Order {
            session: 1,
            connection: 1,
            controller: 0,
            generation: 1,
            host: HostId(1),
            machine: 0,
            boot: 1,
            work: Work::Claim { root: RowUuid(1), stamp: fence.into() },
            is_awaited: false,
        };
        world.orders.insert(1, order);
        assert!(world.nothing_is_under_way().unwrap_err().ends_with("has not answered yet"));
    }
}
