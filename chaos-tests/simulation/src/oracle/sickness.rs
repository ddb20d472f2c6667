//! A sick port that outlasts all other faults is found within a minute, and stays found until its repair.
//!
//! Found means that `verify` fails, and blames no host that was always well. If the pool has enough healthy
//! hosts, frames of full size between other hosts also avoid the sick one.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::{Host, NetworkId, NetworkState, PrivateNetwork};
use asterism_planner::verify::{Kind, Verification, verify};
use asterism_testkit::broadcast::flood;

use crate::sim::world::World;

pub const FOUND_WITHIN: Duration = Duration::from_secs(60);

/// What has been achieved for the lasting fault, and must not be lost again.
#[derive(Default)]
pub struct Sickness {
    /// The networks for which `verify` has named the sick host.
    named: BTreeSet<NetworkId>,
    /// The networks whose frames have avoided the sick host since then.
    avoided: BTreeSet<NetworkId>,
}

impl World {
    /// Unless the result `is_due`, this only checks that nothing gets worse again.
    pub fn sickness_is_handled(&mut self, is_due: bool) -> Result<(), String> {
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
            let Some(found) = self.with_view(|state, view| verify(state, view, Some(network.id))) else {
                continue;
            };
            self.judge_verdict(&state, network.id, sick, &found, is_due)?;
            if hosts.iter().filter(|host| host.pool == sick.pool && self.was_always_well(host)).count() < 2 {
                continue;
            }
            self.tally.count("probes of full size around a sick host");
            let is_avoided = self.is_avoided(&state, network, &hosts, sick);
            let Sickness { named, avoided } = &mut self.oracles.sickness;
            if !is_avoided && (is_due || avoided.contains(&network.id)) {
                return Err(format!("frames of {} pass the sick {}", network.id, state.host_label(sick.id)));
            }
            avoided.extend(named.get(&network.id).filter(|_| is_avoided));
        }
        Ok(())
    }

    fn was_always_well(&self, host: &Host) -> bool {
        host.is_eligible() && host.min_bfd_ms == 0 && !self.had_defect(host)
    }

    fn had_defect(&self, host: &Host) -> bool {
        let mut faults = self.plan.iter().filter(|it| it.kind.is_of_paths());
        faults.any(|it| Some(it.place % self.machines.len()) == self.machine_at(&host.ovsdb))
    }

    fn judge_verdict(
        &mut self,
        state: &NetworkState,
        network: NetworkId,
        sick: &Host,
        found: &Verification,
        is_due: bool,
    ) -> Result<(), String> {
        let blamed = found.problems.iter().filter(|it| it.kind == Kind::SickHost).filter_map(|it| it.host);
        let blamed = Vec::from_iter(blamed.filter_map(|host| state.hosts().get(&host)));
        if let Some(innocent) = blamed.iter().find(|host| is_due && !self.had_defect(host)) {
            return Err(format!("`verify` blames {}, which is well", state.host_label(innocent.id)));
        }
        let named = &mut self.oracles.sickness.named;
        if found.is_well() && (is_due || named.contains(&network)) {
            return Err(format!("`verify` passes for {network}, which has a sick host"));
        }
        named.extend(blamed.iter().any(|host| host.id == sick.id).then_some(network));
        Ok(())
    }

    /// Whether a frame that the sick port would drop reaches all other hosts.
    fn is_avoided(
        &self,
        state: &NetworkState,
        network: &PrivateNetwork,
        hosts: &[&Host],
        sick: &Host,
    ) -> bool {
        let others = Vec::from_iter(
            hosts.iter().filter(|it| it.id != sick.id).filter_map(|it| self.machine_at(&it.ovsdb)),
        );
        let mut links =
            self.fabric.broadcast_links(false).remove(&state.owner_id(network.id)).unwrap_or_default();
        links.retain(|link| link.iter().all(|end| others.contains(&end.host)));
        let reached = flood(&links, others[0]).unwrap_or_default();
        others.iter().all(|machine| reached.contains(machine))
    }
}
