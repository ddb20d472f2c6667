//! Which problems keep a change from counting as verified. A wait only filters the list that `verify` and the
//! alarms show, so they can't contradict each other.
//!
//! A problem is *against* a change if it is in a network or on a host that the change names, and
//!
//! - the leader is still working on it ([`Harm::Pending`]),
//! - VMs lose traffic or isolation, or would if they ran there, or
//! - a firewall may apply its rules to the wrong VMs, because their pool does not answer.
//!
//! Missing redundancy and declared maintenance are against no change. Neither is a host that does not answer:
//! the wait names such hosts itself, and the caller decides whether to wait for them. No change waits for
//! guests to renew their leases, which takes minutes.

use std::collections::BTreeSet;

use asterism_model::{
    HostId, NetworkId, NetworkState,
    problem::{Harm, Kind},
};

use crate::{
    base::{scope::Scope, timing::HealthTimeouts},
    diagnosis::{
        harm::{Assessed, assess},
        verify::{Problem, Severity, View, verify_within},
    },
    evidence::Evidence,
};

/// What a change has touched.
pub struct Change<'a> {
    state: &'a NetworkState,
    view: View<'a>,
    /// The networks whose configuration the change names. A trunk stands for its members.
    networks: BTreeSet<NetworkId>,
    /// The networks whose centers have moved. Only their new paths must work.
    moved: &'a BTreeSet<NetworkId>,
    hosts: &'a BTreeSet<HostId>,
}

impl<'a> Change<'a> {
    pub fn new(
        state: &'a NetworkState,
        view: View<'a>,
        networks: &BTreeSet<NetworkId>,
        moved: &'a BTreeSet<NetworkId>,
        hosts: &'a BTreeSet<HostId>,
    ) -> Self {
        let is_named = |id: NetworkId| networks.contains(&id) || networks.contains(&state.owner_id(id));
        let networks = state.networks().keys().copied().filter(|id| is_named(*id)).collect();
        Self { state, view, networks, moved, hosts }
    }

    /// The networks that must be verified to find all problems against the change.
    pub fn scope(&self) -> Scope {
        let of_hosts = self.hosts.iter().flat_map(|host| self.networks_at(*host));
        Scope::Networks(self.networks.iter().chain(self.moved).copied().chain(of_hosts).collect())
    }

    /// The problems of the list that are against the change, worst first.
    pub fn obstacles(&self, all: Vec<Assessed<'_>>) -> Vec<Problem> {
        let found = all.into_iter().map(|it| it.problem);
        let found = found.filter(|it| stops_traffic(it) || has_old_labels(it));
        let found = found.filter(|it| it.kind != Kind::OutdatedLease);
        let mut found = Vec::from_iter(found.filter(|it| self.is_seen(it) && self.touches(it)));
        found.sort();
        found
    }

    fn touches(&self, problem: &Problem) -> bool {
        let is_in = |networks: &BTreeSet<NetworkId>| match (problem.networks().next(), problem.host) {
            // A cause counts through its effects.
            _ if matches!(problem.kind, Kind::PoolUnreachable | Kind::PoolsApart) => false,
            (Some(_), _) => problem.networks().any(|id| networks.contains(&id)),
            (None, Some(host)) => self.networks_at(host).any(|id| networks.contains(&id)),
            (None, None) => networks.iter().filter_map(|id| self.state.networks().get(id)).any(|network| {
                !problem.pools.is_empty() && problem.pools.iter().all(|pool| network.pools.contains_key(pool))
            }),
        };
        // A move can't mend loss, but must not end before its paths are tested.
        let is_test = problem.kind == Kind::NotMeasured
            || problem.kind == Kind::SickPath && problem.harm == Harm::Pending;
        is_in(&self.networks) || is_test && is_in(self.moved) || self.is_on_named_host(problem)
    }

    /// What a single VM does is no problem of its host. A host is often drained because it loses packets.
    fn is_on_named_host(&self, problem: &Problem) -> bool {
        let named = problem.host.filter(|host| self.hosts.contains(host) && problem.ports.is_empty());
        named.and_then(|host| self.state.hosts().get(&host)).is_some_and(|host| {
            host.is_eligible() || problem.severity != Severity::Degraded && !problem.kind.is_measured()
        })
    }

    fn is_seen(&self, problem: &Problem) -> bool {
        let answers = |host: HostId| self.view.evidence.answers(host);
        let mut pools = problem.pool.iter().chain(&problem.pools);
        problem.host.is_none_or(answers)
            && problem.peer.is_none_or(answers)
            && pools.all(|pool| self.state.hosts_of(*pool).any(|host| answers(host.id)))
    }

    fn networks_at(&self, host: HostId) -> impl Iterator<Item = NetworkId> {
        self.state.hosts().get(&host).into_iter().flat_map(|host| {
            self.state.networks_in(host.pool).filter(|network| network.spans(host)).map(|network| network.id)
        })
    }

    /// [`Self::obstacles`] among the planner's own problems. The daemon adds those of firewalls and VMs.
    fn planner_obstacles(&self) -> Vec<Problem> {
        let (state, view) = (self.state, self.view);
        self.obstacles(assess(state, view, verify_within(state, view, &self.scope()).problems))
    }
}

/// Whether frames don't pass, or may not pass yet. A new network has no VMs that could suffer, so a broken
/// part and a path that loses packets count without them.
fn stops_traffic(problem: &Problem) -> bool {
    matches!(problem.harm, Harm::Pending | Harm::Loss)
        || problem.severity == Severity::Broken
        || problem.severity == Severity::Degraded
            && problem.kind.is_measured()
            && problem.kind != Kind::DuplicatePackets
}

/// Whether a firewall as a whole, and not on one host, is out of date.
fn has_old_labels(problem: &Problem) -> bool {
    problem.kind == Kind::FirewallOutdated && problem.host.is_none()
}

/// The planner's problems that are against a change of these networks and hosts.
pub fn pending(
    state: &NetworkState,
    view: View<'_>,
    networks: &BTreeSet<NetworkId>,
    hosts: &BTreeSet<HostId>,
) -> Vec<Problem> {
    Change::new(state, view, networks, &BTreeSet::new(), hosts).planner_obstacles()
}

/// The first of the problems against a change that test packets show, or have yet to rule out. `changed` and
/// `hosts` are named by the change, and the centers of `moved` have moved.
pub fn unproven_mtu(
    state: &NetworkState,
    evidence: &Evidence,
    changed: &BTreeSet<NetworkId>,
    moved: &BTreeSet<NetworkId>,
    hosts: &BTreeSet<HostId>,
) -> Option<String> {
    let now = evidence
        .measured
        .paths
        .values()
        .filter_map(|path| path.history.measured_at())
        .max()
        .unwrap_or_default();
    let view = View { evidence, timeouts: &HealthTimeouts::default(), now, lanes: &[], findings: &[] };
    let mut found = Change::new(state, view, changed, moved, hosts).planner_obstacles().into_iter();
    found.find(|it| it.kind.is_measured() || it.kind == Kind::NotMeasured).map(|it| it.text)
}
