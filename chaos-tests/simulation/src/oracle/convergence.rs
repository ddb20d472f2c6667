//! After everything is mended: one leader, equal replicas, every OVSDB at its target, all pairs reach one
//! another, nothing left over, and nobody does anything any more.

use asterism_model::{
    NetworkId,
    clocks::{Gap, runs_ahead},
};
use asterism_planner::{
    Targets, check, diff,
    pools::{difference, pool_target},
};

use crate::sim::{fabric::Groups, leader_state::LeaderState, world::World};

/// How much was decided, and how often rows of hosts and pools have changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extent {
    entries: usize,
    hosts: u64,
    pools: u64,
}

impl World {
    /// What is not as it shall be, if anything is. `sound` is when all was: rows are not compared again
    /// before any changes.
    pub fn what_differs(&self, sound: Option<Extent>) -> Result<(), String> {
        self.operators_are_done()?;
        self.replicas_are_equal()?;
        self.nothing_is_under_way()?;
        self.one_leads_and_rests()?;
        self.the_clock_is_right()?;
        if sound != Some(self.extent()) {
            let found = check(self.consensus.state());
            if !found.is_empty() {
                return Err(format!("the topology is not sound: {found:?}"));
            }
            self.hosts_have_their_targets()?;
            self.pools_have_their_targets()?;
        }
        self.all_pairs_reach_one_another()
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

    /// A clock that was ahead has set the replicated one ahead, if any: it must not stay so.
    fn the_clock_is_right(&self) -> Result<(), String> {
        let (replicated, present) = (self.consensus.state().clock(), self.present());
        if runs_ahead(replicated, present) {
            let ahead = Gap(replicated.0.saturating_sub(present.0));
            return Err(format!("the replicated clock is {ahead} ahead"));
        }
        Ok(())
    }

    fn replicas_are_equal(&self) -> Result<(), String> {
        let end = self.consensus.entries.len();
        match self.replicas.iter().find(|replica| replica.applied != end) {
            Some(replica) => {
                Err(format!("{} has applied {} of {end} entries", replica.node, replica.applied))
            }
            None => Ok(()),
        }
    }

    /// What a slow host was sent may change it yet, though the leader has given up waiting for the answer.
    /// What a switch is about to notice may give the leader something to do.
    fn nothing_is_under_way(&self) -> Result<(), String> {
        if let Some(order) = self.orders.values().next() {
            return Err(format!("{} has not answered yet", self.machines[order.machine].label));
        }
        if !self.fabric.is_at_rest() || self.is_anything_to_show() {
            return Err("tunnels have just come up or gone down".into());
        }
        Ok(())
    }

    /// A leader that has not seen a host since it came back may have something to do there, and on its
    /// neighbours.
    fn one_leads_and_rests(&self) -> Result<(), String> {
        let mut leading = self.replicas.iter().filter_map(|replica| match &replica.leader_state {
            LeaderState::Leading(leading) => Some(leading),
            LeaderState::Idle | LeaderState::Claiming | LeaderState::Resting => None,
        });
        let (Some(leader), None) = (leading.next(), leading.next()) else {
            return Err("not one leads, but none or several".into());
        };
        if leader.epoch != self.consensus.state().epoch() {
            return Err(format!(
                "epoch {} is led, and {} was claimed",
                leader.epoch,
                self.consensus.state().epoch()
            ));
        }
        let lanes = leader.reconciler.lanes();
        // A pool that never had a network may not have its hosts listen.
        let listens = |host| {
            let host = self.consensus.state().hosts().get(&host);
            host.and_then(|host| self.machine_at(&host.ovsdb)).is_some_and(|machine| self.listens(machine))
        };
        if let Some(lane) = lanes.iter().find(|lane| !lane.evidence.answers() && listens(lane.host)) {
            return Err(format!("the leader has no session with {}: {:?}", lane.host, lane.last_error));
        }
        if leader.reconciler.follows_turns() {
            return Err("a bond has just turned".into());
        }
        if leader.reconciler.is_at_rest() {
            return Ok(());
        }
        let busy = lanes.into_iter().filter(|lane| lane.settled_at.is_none());
        let busy: Vec<String> = busy
            .map(|lane| {
                format!(
                    "{} {} {:?} withheld {:?} {:?}",
                    lane.host, lane.phase, lane.last_error, lane.withheld, lane.conflicts
                )
            })
            .collect();
        Err(format!("the leader does not rest: {}; {:?}", busy.join(", "), leader.reconciler.findings()))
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
        // A machine that nobody answers for any more and that was put back keeps what it had.
        let others = self
            .machines
            .iter()
            .enumerate()
            .filter(|(number, it)| !listed.contains(number) && !it.is_restored);
        for (_, machine) in others {
            let left = machine.db.rows.bridges.values().filter(|bridge| bridge.network.is_some()).count();
            if left > 0 {
                return Err(format!("{} has left, and {left} bridges of ours are there", machine.label));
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

    fn all_pairs_reach_one_another(&self) -> Result<(), String> {
        let state = self.consensus.state();
        let mut groups: Groups<(NetworkId, usize)> = Groups::new();
        for (one, other) in self.fabric.links_in_use(false) {
            if let Some(end) = self.fabric.ends.get(&one) {
                groups.join((end.network, one.0), (end.network, other.0));
            }
        }
        for network in state.networks().values() {
            let stars = state.topologies().get(&network.id).map(|topology| &topology.stars);
            let members = state.members_of(network);
            let joined = members.filter(|host| stars.is_some_and(|stars| stars.contains_key(&host.pool)));
            let machines: Vec<usize> = joined.filter_map(|host| self.machine_at(&host.ovsdb)).collect();
            let Some(first) = machines.first() else { continue };
            let far = machines
                .iter()
                .find(|machine| groups.find((network.id, **machine)) != groups.find((network.id, *first)));
            if let Some(far) = far {
                let (from, to) = (&self.machines[*first].label, &self.machines[*far].label);
                return Err(format!("{from} and {to} don't reach one another in {}", network.id));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use asterism_model::{Fence, HostId, RowUuid};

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
            replica: 0,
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
