//! The next step of a conversion between stars and a mesh. The first matching row applies.
//!
//! | wiring | wanted | waits until | then |
//! |---|---|---|---|
//! | stars | mesh | | probing |
//! | probing | stars | | stars |
//! | probing | mesh | all live hosts answer, and BFD is up between any two | mesh, with a temporary VNI |
//! | mesh | stars | all live hosts answer, and their pools can elect centers | stars, with a temporary VNI |
//! | with a temporary VNI | the same | all hosts, dead ones too, use that VNI | the network's own VNI |
//!
//! **Why no frame arrives twice.** A host changes its shape and the key of all its tunnels in one
//! transaction, and a tunnel carries frames only if both ends have the same key. Each shape has its own
//! temporary VNI, and the network's VNI returns only when no host has it with the old shape. So a frame stays
//! among hosts of one shape, in whatever order the hosts change. Loops are excluded without this argument:
//! [`crate::loop_guard`] ignores keys.

use std::collections::BTreeSet;

use asterism_model::{Host, HostId, Shape, Topology, Vni, Wiring};

use super::{Step, Succession};
use crate::choices::{
    finding::{Finding, Motion, Wait},
    vni,
};

/// The choices that a step of a conversion changes.
#[derive(Clone, Copy)]
pub struct Converted {
    pub wiring: Wiring,
    pub temporary_vni: Option<Vni>,
}

impl Succession<'_> {
    /// The choices after one step; `None` if they stay as they are. `taken` has all VNIs in use.
    pub fn step_conversion(&self, taken: &BTreeSet<Vni>) -> Step<Option<Converted>> {
        let (wiring, temporary_vni) = (self.topology.wiring, self.topology.temporary_vni);
        let switch = |wiring, first, wait| {
            let Some(temporary) = vni::in_range(self.members.state(), self.network.id, first, taken) else {
                return Step {
                    findings: vec![Finding::NoVni { network: self.network.id }],
                    ..Step::to(None)
                };
            };
            let motion = Motion::Shape { to: self.network.shape };
            self.convert_unless_waiting(wait, motion, Converted { wiring, temporary_vni: Some(temporary) })
        };
        match (wiring, self.network.shape == Shape::Mesh) {
            (Wiring::Stars, true) => Step::to(Some(Converted { wiring: Wiring::Probing, temporary_vni })),
            (Wiring::Probing, false) => Step::to(Some(Converted { wiring: Wiring::Stars, temporary_vni })),
            (Wiring::Probing, true) => {
                let wait = self
                    .wait_for_silent_host()
                    .or_else(|| self.wait_for_direct_paths())
                    .or_else(|| self.wait_for_settling());
                switch(Wiring::Mesh, vni::TEMPORARY_MESH, wait)
            }
            (Wiring::Mesh, false) => {
                let wait = self
                    .wait_for_silent_host()
                    .or_else(|| self.wait_for_centers())
                    .or_else(|| self.wait_for_settling());
                switch(Wiring::Stars, vni::TEMPORARY_STARS, wait)
            }
            (Wiring::Stars, false) | (Wiring::Mesh, true) if temporary_vni.is_some() => {
                let wait = self.wait_for_converted_hosts().or_else(|| self.wait_for_settling());
                self.convert_unless_waiting(
                    wait,
                    Motion::Vni { to: self.topology.vni },
                    Converted { wiring, temporary_vni: None },
                )
            }
            (Wiring::Stars, false) | (Wiring::Mesh, true) => Step::to(None),
        }
    }

    /// The best candidate among those with the fewest [missing paths](Self::missing_paths).
    pub(super) fn best_connected(&self, hosts: &[&Host], except: Option<HostId>) -> Option<HostId> {
        self.election.best_by(hosts, except, |host| self.missing_paths(host))
    }

    /// When a mesh becomes stars: the number of live hosts to which this one has no direct path. Such paths
    /// are a reason to convert, so the stars should avoid them. Zero in all other elections.
    pub(super) fn missing_paths(&self, host: HostId) -> usize {
        if !self.members.state().topologies().get(&self.network.id).is_some_and(Topology::is_mesh) {
            return 0;
        }
        let tunnel_states = self.tunnel_states(self.topology);
        self.live_hosts().filter(|peer| *peer != host && !tunnel_states.lives(host, *peer)).count()
    }

    /// The step to `next`, or no change and a finding if there is something to wait for.
    fn convert_unless_waiting(
        &self,
        wait: Option<Wait>,
        motion: Motion,
        next: Converted,
    ) -> Step<Option<Converted>> {
        let Some(wait) = wait else { return Step::to(Some(next)) };
        Step { choice: None, findings: vec![self.waiting(motion, wait)], look_again: self.settles_at() }
    }

    fn all_hosts(&self) -> impl Iterator<Item = HostId> {
        self.members.of_network(self.network).map(|host| host.id)
    }

    fn live_hosts(&self) -> impl Iterator<Item = HostId> {
        self.all_hosts().filter(|host| self.election.failure(*host).is_none())
    }

    /// Waits for a live host that does not answer. It can't be changed, so new keys would cut it off.
    pub(super) fn wait_for_silent_host(&self) -> Option<Wait> {
        self.live_hosts()
            .find(|host| !self.election.evidence.answers(*host))
            .map(|host| Wait::Answer { host })
    }

    /// Waits for two live hosts that have no direct path. They would lose contact in a mesh.
    fn wait_for_direct_paths(&self) -> Option<Wait> {
        let (tunnel_states, hosts) = (self.tunnel_states(self.topology), Vec::from_iter(self.live_hosts()));
        hosts.iter().copied().enumerate().find_map(|(index, host)| {
            let others = hosts[index + 1..].iter().copied();
            let peers: Vec<HostId> = others.filter(|peer| !tunnel_states.lives(host, *peer)).collect();
            (!peers.is_empty()).then_some(Wait::Tunnels { host, peers })
        })
    }

    /// Waits for a pool that can't elect a center. Its live hosts would be cut off in stars.
    fn wait_for_centers(&self) -> Option<Wait> {
        let pools = self.network.pools.keys().map(|pool| self.members.of_star(self.network, *pool));
        let mut hosts = pools.filter(|hosts| self.election.best(hosts, None).is_none()).flatten();
        let host = hosts.find(|host| self.election.failure(host.id).is_none())?;
        Some(Wait::Able { host: host.id, why: self.election.eligibility(host).err()? })
    }

    /// Waits for hosts whose switches may still have the old shape.
    fn wait_for_converted_hosts(&self) -> Option<Wait> {
        let (evidence, network, key) = (self.election.evidence, self.network.id, self.topology.key());
        if let Some(host) = self.all_hosts().find(|host| !evidence.answers(*host)) {
            return Some(Wait::Answer { host });
        }
        let is_in_log = self.members.state().topologies().get(&network).is_some_and(|it| it.key() == key);
        // Only stars have directed keys.
        let keys = Vec::from_iter(self.topology.vnis().filter(|vni| *vni != self.topology.vni));
        let is_converted = |host: &HostId| is_in_log && evidence.uses_only(network, *host, &keys);
        let hosts: Vec<HostId> = self.all_hosts().filter(|host| !is_converted(host)).collect();
        (!hosts.is_empty()).then_some(Wait::Settling { hosts })
    }
}
