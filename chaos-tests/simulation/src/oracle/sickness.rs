//! A minute after all other faults are over, a sick port fails `verify`, and lies on no path between other
//! hosts if its pool has enough healthy ones.

use std::time::Duration;

use asterism_model::{Host, NetworkState, PrivateNetwork};
use asterism_planner::{
    HealthTimeouts,
    verify::{View, verify},
};
use asterism_testkit::broadcast::flood;

use crate::sim::{leader_state::LeaderState, world::World};

pub const FOUND_WITHIN: Duration = Duration::from_secs(60);

impl World {
    pub fn sickness_is_handled(&mut self) -> Result<(), String> {
        let state = self.consensus.state().clone();
        for network in state.networks().values() {
            let Some(topology) = state.topology(network.id) else { continue };
            let hosts = Vec::from_iter(
                state
                    .participants_of(network)
                    .filter(|it| topology.is_mesh() || topology.stars.contains_key(&it.pool)),
            );
            let is_sick = |host: &&&Host| {
                self.machine_at(&host.ovsdb)
                    .is_some_and(|it| self.defects_of(it).any(|it| it.drops(network.mtu, || 0)))
            };
            let Some(sick) = hosts.iter().find(is_sick).filter(|_| hosts.len() > 1) else { continue };
            self.verify_fails(&state, network)?;
            if hosts.iter().filter(|host| host.pool == sick.pool && self.was_always_well(host)).count() > 1 {
                self.tally.count("probes of full size around a sick host");
                self.probe_around(&state, network, &hosts, sick)?;
            }
        }
        Ok(())
    }

    fn was_always_well(&self, host: &Host) -> bool {
        let mut sick =
            self.plan.iter().filter(|it| it.kind.is_of_paths()).map(|it| it.place % self.machines.len());
        host.is_eligible() && host.min_bfd_ms == 0 && !sick.any(|it| Some(it) == self.machine_at(&host.ovsdb))
    }

    fn verify_fails(&self, state: &NetworkState, network: &PrivateNetwork) -> Result<(), String> {
        for replica in &self.replicas {
            let LeaderState::Leading(leading) = &replica.leader_state else { continue };
            let (leader, timeouts) = (&leading.reconciler, &HealthTimeouts::default());
            let view = View {
                evidence: &leader.evidence(),
                timeouts,
                now: self.tick(),
                lanes: &leader.lanes(),
                findings: leader.findings(),
            };
            if verify(state, view, Some(network.id)).is_well() {
                return Err(format!("`verify` passes for {}, which has a sick host", network.id));
            }
        }
        Ok(())
    }

    /// Sends a frame that the sick port drops.
    fn probe_around(
        &self,
        state: &NetworkState,
        network: &PrivateNetwork,
        hosts: &[&Host],
        sick: &Host,
    ) -> Result<(), String> {
        let others = Vec::from_iter(
            hosts.iter().filter(|it| it.id != sick.id).filter_map(|it| self.machine_at(&it.ovsdb)),
        );
        let mut links =
            self.fabric.broadcast_links(false).remove(&state.owner_id(network.id)).unwrap_or_default();
        links.retain(|link| link.iter().all(|end| others.contains(&end.host)));
        let reached = flood(&links, others[0]).unwrap_or_default();
        match others.iter().all(|machine| reached.contains(machine)) {
            true => Ok(()),
            false => {
                Err(format!("frames of {} still pass the sick {}", network.id, state.host_label(sick.id)))
            }
        }
    }
}
