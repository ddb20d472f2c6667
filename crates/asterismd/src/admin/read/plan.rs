//! What the planner would do now, and how hosts differ from their targets.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
};

use asterism_api::v1::{self, planned_choice::Subject};
use asterism_model::{
    HostId, NetworkState, NextPool, PoolId, PrivateNetwork, Star, StarPlan, TopologyPlan, Wiring,
};
use asterism_planner::{Targets, plan, to_plan};
use asterism_raft::View;

use super::{Reader, explain::finding};
use crate::monitoring::live;

impl Reader {
    pub fn plan(&self, view: &View) -> v1::Plan {
        let shown = self.view.borrow().clone();
        let state = &view.state;
        let evidence = shown.leading.as_ref().map(|leading| leading.evidence.clone()).unwrap_or_default();
        let planned = plan(state, &evidence, &self.timeouts, self.clock.heard());
        let lanes = shown.leading.iter().flat_map(|leading| &leading.lanes);
        let targets = Targets::of(state);
        let hosts = lanes.filter_map(|lane| {
            let found = lane.drift(&targets)?;
            let changes = [found.lines, found.conflicts].concat();
            (!changes.is_empty()).then(|| v1::PlannedHost { host: state.host_label(lane.host), changes })
        });
        v1::Plan {
            mark: Some(self.mark(view)),
            choices: planned
                .changes
                .iter()
                .filter_map(|(id, change)| Some((state.network_or_trunk(*id)?, change)))
                .flat_map(|(network, change)| choices(state, state, network, change))
                .collect(),
            hosts: hosts.collect(),
            report: planned
                .findings
                .iter()
                .map(|found| {
                    let name = state.network_label(found.network());
                    finding("planner", format!("network {name}: {}", found.describe(state)), Vec::new())
                })
                .collect(),
        }
    }

    /// The first choices after a change from `before` to `state`.
    pub fn choices(&self, before: &NetworkState, state: &NetworkState) -> Vec<v1::PlannedChoice> {
        let evidence = self.view.borrow().leading.as_ref().map(|leading| leading.evidence.clone());
        let mut planned =
            plan(state, &evidence.unwrap_or_default(), &self.timeouts, self.clock.heard()).changes;
        let networks = state.tunnel_owners().filter_map(|network| {
            // An operation that starts a move changes the topology itself.
            let unplanned = || state.topologies().get(&network.id).cloned().map(to_plan);
            Some(choices(before, state, network, &planned.remove(&network.id).or_else(unplanned)?))
        });
        networks.flatten().collect()
    }
}

/// The changes in one network or trunk since `old`, in the usual order for operators.
fn choices(
    old: &NetworkState,
    state: &NetworkState,
    network: &PrivateNetwork,
    change: &TopologyPlan,
) -> Vec<v1::PlannedChoice> {
    let before = old.topologies().get(&network.id);
    let label = |pool: Option<PoolId>| pool.map(|pool| state.pool_label(pool));
    let others = LazyCell::new(|| live::count(state.members_of(network.id).skip(1).count()));
    let choice = |subject: Subject, from: Option<String>, to: Option<String>, cause: v1::Cause| {
        let (network, other_networks) = (network.name.to_string(), Some(*others).filter(|it| *it > 0));
        v1::PlannedChoice {
            network,
            other_networks,
            subject: subject.into(),
            pool: None,
            from,
            to,
            cause: cause.into(),
        }
    };
    let mut choices = Vec::new();
    if before.is_none() {
        choices.push(choice(Subject::Vni, None, Some(change.vni.to_string()), v1::Cause::First));
    }
    if let Some(before) = before.filter(|before| before.wiring != change.wiring) {
        let [from, to] = [before.wiring, change.wiring].map(|wiring| Some(wiring_word(wiring).to_owned()));
        choices.push(choice(Subject::Shape, from, to, v1::Cause::Unspecified));
    }
    let vnis = [before.and_then(|before| before.temporary_vni), change.temporary_vni];
    let [from, to] = vnis.map(|vni| vni.map(|vni| vni.to_string()));
    if from != to {
        choices.push(choice(Subject::TemporaryVni, from, to, v1::Cause::Unspecified));
    }
    let from = before.and_then(|before| before.pool_center.as_ref()).map(|choice| choice.holder);
    let to = change.pool_center.map(|(pool, _)| pool);
    if from != to {
        let cause = change.pool_center.map_or(v1::Cause::Unspecified, |(_, cause)| cause.into());
        choices.push(choice(Subject::PoolCenter, label(from), label(to), cause));
    }
    let pool_of = |next: Option<NextPool>| next.map(|next| next.pool);
    let (from, to) = (pool_of(before.and_then(|before| before.next_pool)), pool_of(change.next_pool));
    if from != to {
        let cause = change.next_pool.map_or(v1::Cause::Unspecified, |next| next.cause.into());
        choices.push(choice(Subject::NextPool, label(from), label(to), cause));
    }
    let no_stars = BTreeMap::new();
    let stars = before.map_or(&no_stars, |before| &before.stars);
    let pools: BTreeSet<PoolId> = stars.keys().chain(change.stars.keys()).copied().collect();
    for pool in pools {
        for (subject, from, to, cause) in star_choices(stars.get(&pool), change.stars.get(&pool)) {
            let host = |host: Option<HostId>| host.map(|host| state.host_label(host));
            let choice = choice(subject, host(from), host(to), cause);
            choices.push(v1::PlannedChoice { pool: label(Some(pool)), ..choice });
        }
    }
    choices
}

fn wiring_word(wiring: Wiring) -> &'static str {
    match wiring {
        Wiring::Stars => "stars",
        Wiring::Probing => "probing",
        Wiring::Mesh => "mesh",
    }
}

type HostChoice = (Subject, Option<HostId>, Option<HostId>, v1::Cause);

fn star_choices(before: Option<&Star>, after: Option<&StarPlan>) -> Vec<HostChoice> {
    let none = v1::Cause::Unspecified;
    let all = [
        (
            Subject::StarCenter,
            before.map(|star| star.center.holder),
            after.map(|star| star.center),
            after.map_or(none, |star| star.cause.into()),
        ),
        (Subject::Standby, before.and_then(|star| star.standby), after.and_then(|star| star.standby), none),
        (
            Subject::NextCenter,
            before.and_then(|star| star.next).map(|next| next.host),
            after.and_then(|star| star.next).map(|next| next.host),
            after.and_then(|star| star.next).map_or(none, |next| next.cause.into()),
        ),
        (
            Subject::Drained,
            before.and_then(|star| star.drained).map(|drain| drain.host),
            after.and_then(|star| star.drained).map(|drain| drain.host),
            none,
        ),
    ];
    all.into_iter().filter(|(_, from, to, _)| from != to).collect()
}
