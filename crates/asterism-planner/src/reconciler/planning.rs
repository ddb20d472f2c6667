//! Decides when to plan, collects the evidence, and proposes the planned choices.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{Cause, HostId, NetworkId, NetworkState, Operation};

use super::{
    base::{Action, Context, Outbox, first_changes},
    hosts::{Lane, Lanes, Phase, PictureUpdate, Postponed},
};
use crate::{
    base::{scope::Scope, tick::Tick, timing},
    choices::{
        finding::Finding,
        plan::{Plan, plan},
        succession::inheritable_networks,
    },
    evidence::{Evidence, paths::PathTable},
};

/// The last plan, and the news that call for another one.
#[derive(Default)]
pub struct Planning {
    /// When the choices of a network last changed during this leadership.
    changed_at: BTreeMap<NetworkId, Tick>,
    /// When to plan next.
    plan_at: Option<Tick>,
    /// The hosts that have had news since the last plan.
    unplanned_hosts: BTreeSet<HostId>,
    /// Whether there is news since the last plan that concerns no single host.
    has_unplanned_news: bool,
    /// The last plan, for `explain` and `verify`.
    plan: Option<Plan>,
    /// The hosts whose pictures the last plan has considered.
    considered: BTreeSet<HostId>,
}

impl Planning {
    pub fn observe(&mut self, context: &Context, update: PictureUpdate<'_>) {
        if update.has_new_evidence || self.waits_for_links() {
            self.schedule_for(context, update.host, update.now);
        }
    }

    pub fn follow_state(&mut self, before: &NetworkState, state: &NetworkState, now: Tick) {
        if state.revision() != before.revision() || self.plan.is_none() {
            self.schedule(now);
        }
        let topologies = state.topologies();
        self.changed_at.retain(|network, _| topologies.contains_key(network));
        let revision =
            |state: &NetworkState, id| state.topologies().get(&id).map(|topology| topology.revision);
        let changed = topologies.keys().filter(|id| revision(before, **id) != revision(state, **id));
        self.changed_at.extend(changed.map(|id| (*id, now)));
    }

    pub fn deadline(&self) -> Option<(Tick, &'static str)> {
        self.plan_at.map(|at| (at, "next plan"))
    }

    pub fn findings(&self) -> &[Finding] {
        self.plan.as_ref().map_or(&[], |plan| &plan.findings)
    }

    /// Whether a move or a conversion may continue when any host shows something, or reaches its target.
    pub fn waits_for_links(&self) -> bool {
        self.findings().iter().any(Finding::waits_for_links)
    }

    /// Whether the last plan has considered this state, and all evidence but that of the unplanned hosts.
    pub fn is_current(&self, state: &NetworkState) -> bool {
        !self.has_unplanned_news && self.plan.as_ref().is_some_and(|plan| plan.based_on == state.revision())
    }

    /// Schedules a plan for `at` or earlier, since there is news that no plan has considered.
    pub fn schedule(&mut self, at: Tick) {
        self.has_unplanned_news = true;
        self.plan_by(at);
    }

    /// Schedules a plan for the news of one host. The plan waits a moment, since other hosts often have news
    /// of the same event.
    pub fn schedule_for(&mut self, context: &Context, host: HostId, now: Tick) {
        let hosts = u32::try_from(context.state.hosts().len()).unwrap_or(u32::MAX);
        self.unplanned_hosts.insert(host);
        self.plan_by(now + context.settings.plan_delay.max(timing::PLAN_DELAY_PER_HOST * hosts));
    }

    pub fn unplanned_hosts(&self) -> &BTreeSet<HostId> {
        &self.unplanned_hosts
    }

    fn plan_by(&mut self, at: Tick) {
        self.plan_at = Some(self.plan_at.map_or(at, |planned| planned.min(at)));
    }

    /// Whether a host gets no write yet, since centers may be read from its tunnels. The write would remove
    /// these tunnels: a network without centers has none.
    pub fn needs_tunnels_of(&self, state: &NetworkState, host: HostId, lane: &Lane) -> bool {
        let plan = self.plan.as_ref().filter(|_| self.considered.contains(&host));
        if plan.is_some_and(|plan| plan.inheriting.is_empty() && plan.changes.is_empty()) {
            return false;
        }
        let is_undecided =
            |id| plan.is_none_or(|plan| plan.inheriting.contains(&id) || plan.changes.contains_key(&id));
        lane.picture().is_some_and(|picture| inheritable_networks(state, picture).any(is_undecided))
    }

    /// Plans if this is due, and returns whether it was.
    pub fn step(
        &mut self,
        context: &Context,
        outbox: &mut Outbox,
        lanes: &mut Lanes,
        measured: &Arc<PathTable>,
        now: Tick,
    ) -> bool {
        if outbox.proposals.awaits_topology() || self.plan_at.is_none_or(|at| at > now) {
            return false;
        }
        let evidence = self.evidence(lanes, measured);
        let plan = plan(&context.state, &evidence, &context.settings.timeouts, context.caught_up_to(now));
        for (host, lane) in lanes.iter_mut() {
            lane.judged(plan.dead.get(host), now);
        }
        for host in cut_off(&context.state, &plan) {
            if let Some(lane) = lanes.get_mut(host) {
                lane.cut_off(now);
            }
        }
        self.plan_at = plan.plan_again.map(|at| at.max(context.next_recheck(now)));
        self.unplanned_hosts.clear();
        self.has_unplanned_news = false;
        if !plan.changes.is_empty() && !context.is_paused() {
            outbox.proposals.propose_topology(plan.based_on, &context.settings, now);
            outbox.push(Action::Propose(Operation::AdoptTopology {
                epoch: context.leadership.epoch,
                based_on: plan.based_on,
                changes: first_changes(&plan.changes),
            }));
        }
        self.plan = Some(plan);
        self.considered = evidence.pictures.into_keys().collect();
        true
    }

    /// The evidence of this leadership.
    pub fn evidence(&self, lanes: &Lanes, measured: &Arc<PathTable>) -> Evidence {
        let answering = lanes.iter().filter(|(_, lane)| lane.evidence().answers());
        Evidence {
            hosts: lanes.iter().map(|(host, lane)| (*host, lane.evidence().clone())).collect(),
            pictures: answering
                .clone()
                .filter_map(|(host, lane)| Some((*host, lane.picture().cloned()?)))
                .collect(),
            unsettled: answering
                .map(|(host, lane)| (*host, unsettled(lanes, lane)))
                .filter(|(_, scope)| !scope.is_empty())
                .collect(),
            changed_at: self.changed_at.clone(),
            measured: Arc::clone(measured),
            ..Evidence::default()
        }
    }
}

/// The networks in which the host does not have everything yet that it can have.
fn unsettled(lanes: &Lanes, lane: &Lane) -> Scope {
    let mut scope = match &lane.phase() {
        Phase::Ready { .. } => lane.agenda(),
        Phase::InFlight { .. } | Phase::Looking { .. } => {
            let mut scope = Scope::Networks(lane.held_ports().sent().keys().copied().collect());
            scope.extend(lane.agenda());
            scope
        }
        Phase::Unclaimed { .. } | Phase::Claiming { .. } | Phase::BackingOff { .. } => Scope::All,
        // Nothing will change there.
        Phase::Disconnected | Phase::Blocked { .. } => Scope::none(),
    };
    let Postponed { leaving, steered, .. } = lane.postponed();
    scope.extend(Scope::Networks(leaving.keys().chain(steered.keys()).copied().collect()));
    scope.extend(Scope::Networks(lanes.postponed_networks(lane).collect()));
    scope
}

/// The centers that are replaced although they are alive.
fn cut_off<'a>(state: &'a NetworkState, plan: &'a Plan) -> impl Iterator<Item = HostId> + 'a {
    plan.changes.iter().flat_map(|(network, next)| {
        let stars = state.topologies().get(network).map(|topology| &topology.stars);
        next.stars.iter().filter_map(move |(pool, star)| {
            let before = stars?.get(pool)?.center.holder;
            (star.cause == Cause::CutOff && star.center != before).then_some(before)
        })
    })
}
