//! Plans changes of the choices from the replicated state and the leader's evidence.
//!
//! [`plan()`] judges the hosts once, and then takes the networks one by one. For each it runs rounds of
//! [steps](crate::succession) on a copy of the topology, until a round changes nothing. Later networks see
//! the roles and VNIs that earlier ones got in the same plan.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use asterism_model::{
    HostId, NetworkId, NetworkState, PrivateNetwork, StarPlan, Topology, TopologyPlan, Vni,
};

use crate::{
    base::{tick::Tick, timing::HealthTimeouts},
    choices::{
        elect::{Election, Load},
        finding::Finding,
        succession::{Converted, Step, Succession},
        vni,
    },
    evidence::{
        Evidence,
        judge::{Verdicts, judge},
    },
    layout::participants::Participants,
};

/// The most rounds of steps for one network in a plan. Moving a star takes seven steps, and moving the
/// network's pool-center five more. This is enough for all stars one after the other, and it ends a plan that
/// would never end.
const MAX_ROUNDS: usize = 64;

/// The planned changes, and what the planner waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    /// The revision of the state that the plan is based on.
    pub based_on: u64,
    /// The new choices of each network whose choices change.
    pub changes: BTreeMap<NetworkId, TopologyPlan>,
    /// Networks whose centers will be read from their tunnels when more hosts have answered.
    pub inheriting: BTreeSet<NetworkId>,
    /// Obstacles, and doubtful hosts that keep their roles.
    pub findings: Vec<Finding>,
    /// Hosts that were judged dead, and why.
    pub dead: BTreeMap<HostId, String>,
    /// When to plan again if nothing changes before.
    pub plan_again: Option<Tick>,
}

/// Plans all networks. Once the changes are adopted, the same evidence leads to no further changes.
pub fn plan(state: &NetworkState, evidence: &Evidence, timeouts: &HealthTimeouts, now: Tick) -> Plan {
    Planner::new(state, evidence, timeouts, now).run()
}

/// The working state of one call of [`plan()`].
struct Planner<'a> {
    state: &'a NetworkState,
    evidence: &'a Evidence,
    verdicts: Verdicts,
    timeouts: &'a HealthTimeouts,
    now: Tick,
    /// The roles of hosts and pools, including those given in this plan.
    load: Load,
    /// The VNIs that networks have or request, and the keys of other software's tunnels.
    taken_vnis: BTreeSet<Vni>,
    /// The first VNI for new networks.
    first_vni: u32,
    members: Participants<'a>,
    plan: Plan,
}

impl<'a> Planner<'a> {
    fn new(state: &'a NetworkState, evidence: &'a Evidence, timeouts: &'a HealthTimeouts, now: Tick) -> Self {
        let verdicts = judge(state, evidence, timeouts, now);
        let allocated = state.topologies().values().flat_map(Topology::vnis);
        let requested = state.tunnel_owners().filter_map(|network| network.requested_vni);
        // If two tunnels have the same key and the same ends, the switch gives the frames of both to one of
        // them.
        let pictures = evidence.pictures.values();
        let foreign = pictures.flat_map(|host| host.foreign_tunnels.iter().map(|tunnel| tunnel.key));
        let first_vni = if foreign.clone().any(|key| key.is_none()) { vni::BESIDE_FLOWS } else { 1 };
        let plan_again = verdicts.judge_again;
        let dead = verdicts.dead().map(|(host, why)| (host, why.to_owned())).collect();
        Self {
            state,
            evidence,
            verdicts,
            timeouts,
            now,
            load: Load::of(state),
            taken_vnis: allocated.chain(requested).chain(foreign.flatten()).collect(),
            first_vni,
            members: Participants::of(state),
            plan: Plan {
                based_on: state.revision(),
                changes: BTreeMap::new(),
                inheriting: BTreeSet::new(),
                findings: Vec::new(),
                dead,
                plan_again,
            },
        }
    }

    fn run(mut self) -> Plan {
        // A network that is being released keeps its choices.
        for network in self.state.tunnel_owners().filter(|network| !network.is_releasing()) {
            let before = self.state.topologies().get(&network.id);
            let Some(planned) = self.plan_network(network, before) else { continue };
            if before.is_none_or(|before| differs(before, &planned)) {
                self.plan.changes.insert(network.id, planned);
            }
        }
        self.plan
    }

    /// The network's choices after all steps that are possible now. `None` if nothing was touched.
    fn plan_network(&mut self, network: &PrivateNetwork, before: Option<&Topology>) -> Option<TopologyPlan> {
        let Some(vni) = self.choose_vni(network, before) else {
            self.plan.findings.push(Finding::NoVni { network: network.id });
            return None;
        };
        let mut topology =
            before.map_or_else(|| Cow::Owned(Topology::empty(vni, network.shape)), Cow::Borrowed);
        if !topology.stars.keys().all(|pool| network.pools.contains_key(pool)) {
            topology.to_mut().stars.retain(|pool, _| network.pools.contains_key(pool));
        }
        match self.succession(network, &topology).inherit() {
            Ok(None) => {}
            Ok(Some(inherited)) => {
                inherited.stars.values().for_each(|star| self.load.move_star(None, Some(star)));
                self.load.move_pool(None, inherited.pool_center.as_ref().map(|choice| choice.holder));
                topology = Cow::Owned(inherited);
            }
            Err(until) => {
                self.plan.inheriting.insert(network.id);
                self.plan.plan_again = self.plan.plan_again.into_iter().chain([until]).min();
                return None;
            }
        }
        for _ in 0..MAX_ROUNDS {
            let round = self.round(network, &mut topology);
            if !round.has_changed {
                self.plan.findings.extend(round.findings);
                let again = self.plan.plan_again.into_iter().chain(round.look_again);
                self.plan.plan_again = again.min();
                break;
            }
        }
        match topology {
            Cow::Owned(topology) => Some(to_plan(topology)),
            Cow::Borrowed(_) => None,
        }
    }

    /// Takes one step for each choice: the shape, the directed keys, the probers, each star, and then the
    /// pool-center.
    fn round(&mut self, network: &PrivateNetwork, topology: &mut Cow<'_, Topology>) -> RoundResult {
        let mut round = RoundResult::default();
        let step = self.succession(network, topology).step_conversion(&self.taken_vnis);
        if let Some(converted) = round.record(step) {
            round.has_changed = true;
            self.convert(topology.to_mut(), converted);
        }
        let directed = round.record(self.succession(network, topology).step_keys(&self.taken_vnis));
        if directed != topology.directed {
            round.has_changed = true;
            topology.to_mut().directed = directed;
            self.taken_vnis.extend(topology.vnis());
        }
        let probers = self.succession(network, topology).probers();
        if probers != topology.probers {
            round.has_changed = true;
            topology.to_mut().probers = probers;
        }
        if topology.is_mesh() {
            return round;
        }
        for pool in network.pools.keys() {
            let nearby = self.members.of_star(network, *pool);
            let step = Succession { nearby, ..self.succession(network, topology) }.step_star(*pool);
            let star = round.record(step);
            if star.as_ref() != topology.stars.get(pool) {
                round.has_changed = true;
                self.load.move_star(topology.stars.get(pool), star.as_ref());
                match star {
                    Some(star) => topology.to_mut().stars.insert(*pool, star),
                    None => topology.to_mut().stars.remove(pool),
                };
            }
        }
        let step = self.succession(network, topology).step_pool_center();
        let pool_centers = round.record(step);
        if pool_centers.center != topology.pool_center || pool_centers.next != topology.next_pool {
            round.has_changed = true;
            let holder = |choice: &asterism_model::Choice<_>| choice.holder;
            let from = topology.pool_center.as_ref().map(holder);
            self.load.move_pool(from, pool_centers.center.as_ref().map(holder));
            topology.to_mut().pool_center = pool_centers.center;
            topology.to_mut().next_pool = pool_centers.next;
        }
        round
    }

    /// Applies a step of a conversion. A mesh has no centers, so their roles end.
    fn convert(&mut self, topology: &mut Topology, Converted { wiring, temporary_vni }: Converted) {
        (topology.wiring, topology.temporary_vni) = (wiring, temporary_vni);
        self.taken_vnis.extend(temporary_vni);
        if topology.is_mesh() {
            for star in std::mem::take(&mut topology.stars).values() {
                self.load.move_star(Some(star), None);
            }
            self.load.move_pool(topology.pool_center.take().map(|choice| choice.holder), None);
            topology.next_pool = None;
        }
    }

    fn choose_vni(&mut self, network: &PrivateNetwork, before: Option<&Topology>) -> Option<Vni> {
        let fixed = before.map(|topology| topology.vni).or(network.requested_vni);
        let vni = fixed.or_else(|| {
            vni::own(self.state, network.vni_number.unwrap_or(network.id), self.first_vni, &self.taken_vnis)
        })?;
        self.taken_vnis.insert(vni);
        Some(vni)
    }

    fn succession<'b>(&'b self, network: &'b PrivateNetwork, topology: &'b Topology) -> Succession<'b> {
        let Self { evidence, verdicts, timeouts, now, load, members, .. } = self;
        let election = Election {
            state: self.state,
            network: network.id,
            gateway_pool: self.state.gateway_of(network).map(|(pool, _)| pool),
            evidence,
            verdicts,
            timeouts,
            now: *now,
            load,
        };
        Succession { election, members, network, topology, nearby: &[] }
    }
}

/// The result of one round of steps.
#[derive(Default)]
struct RoundResult {
    has_changed: bool,
    findings: Vec<Finding>,
    look_again: Option<Tick>,
}

impl RoundResult {
    /// Keeps a step's findings and its time to look again, and returns its choice.
    fn record<T>(&mut self, step: Step<T>) -> T {
        self.findings.extend(step.findings);
        self.look_again = self.look_again.into_iter().chain(step.look_again).min();
        step.choice
    }
}

/// The plan that keeps a topology as it is.
pub fn to_plan(topology: Topology) -> TopologyPlan {
    let stars = topology.stars.into_iter().map(|(pool, star)| {
        let asterism_model::Star { center, standby, next, drained } = star;
        let plan = StarPlan {
            evidence: center.evidence,
            standby,
            next,
            drained,
            ..StarPlan::around(center.holder, center.cause)
        };
        (pool, plan)
    });
    TopologyPlan {
        vni: topology.vni,
        stars: stars.collect(),
        pool_center: topology.pool_center.map(|choice| (choice.holder, choice.cause)),
        next_pool: topology.next_pool,
        wiring: topology.wiring,
        temporary_vni: topology.temporary_vni,
        directed: topology.directed,
        probers: topology.probers,
    }
}

/// Whether the plan differs from the current choices. A different cause alone is no change.
fn differs(before: &Topology, planned: &TopologyPlan) -> bool {
    let stars_before = before
        .stars
        .iter()
        .map(|(pool, star)| (*pool, star.center.holder, star.standby, star.next, star.drained));
    let stars_planned =
        planned.stars.iter().map(|(pool, star)| (*pool, star.center, star.standby, star.next, star.drained));
    (before.vni, before.wiring, before.temporary_vni) != (planned.vni, planned.wiring, planned.temporary_vni)
        || before.pool_center.as_ref().map(|choice| choice.holder)
            != planned.pool_center.map(|(pool, _)| pool)
        || before.directed != planned.directed
        || before.probers != planned.probers
        || before.next_pool != planned.next_pool
        || !stars_before.eq(stars_planned)
}

#[cfg(test)]
mod tests;
