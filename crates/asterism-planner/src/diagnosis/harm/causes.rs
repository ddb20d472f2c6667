//! Finds the problem that each other one follows from.
//!
//! | a problem | follows from |
//! |---|---|
//! | in a pool that is unreachable, or on a link between pools that are apart | that pool or link |
//! | on a failed host, or on a tunnel to one | that host |
//! | of a host whose uplinks have all failed | the first uplink |
//! | of a star or gateway that lacks a host | a failed host of its pool that maintenance does not excuse |
//! | of a tunnel whose end is cut off | that end |
//! | of a duplicate MAC address on a port that the firewall cuts off | that cut, which is seen sooner |
//! | that an older network has at the same place | that problem |

use std::collections::BTreeMap;

use asterism_model::{
    HostId, NetworkId, NetworkState, PoolId,
    problem::{Harm, Kind},
};

use super::is_excused;
use crate::{
    diagnosis::{
        verify::{Problem, Severity, View},
        vms::cuts_port_of,
    },
    rows::target::Targets,
};

/// The failures of a whole host. Each explains the later ones in this list.
const HOST_FAILURES: [Kind; 6] =
    [Kind::Unreachable, Kind::InterfaceError, Kind::SickHost, Kind::Saturated, Kind::Flapping, Kind::Dead];
/// The problems that a failure explains on a host that still answers.
const PATH_PROBLEMS: [Kind; 10] = [
    Kind::SickHost,
    Kind::Saturated,
    Kind::SickPath,
    Kind::Flapping,
    Kind::Dead,
    Kind::CutOff,
    Kind::LinkDown,
    Kind::SlowedBfd,
    Kind::Detour,
    Kind::ComingUp,
];
/// The problems that one fault causes in each network with its own tunnels or rules.
const REPEATED_PER_NETWORK: [Kind; 8] = [
    Kind::SickPath,
    Kind::Saturated,
    Kind::NoStandby,
    Kind::NoCenter,
    Kind::CutOff,
    Kind::LinkDown,
    Kind::Blocked,
    Kind::FirewallOutdated,
];

/// The position of a problem in the list.
type ProblemIndex = usize;

/// Maps each problem that follows from another to its root cause.
pub(super) fn find(
    state: &NetworkState,
    view: View<'_>,
    targets: &Targets<'_>,
    problems: &[Problem],
) -> BTreeMap<ProblemIndex, ProblemIndex> {
    let finder = CauseFinder::new(state, view, targets, problems);
    let direct = (0..problems.len()).filter_map(|at| Some((at, finder.cause_of(at)?)));
    let mut causes = BTreeMap::from_iter(direct.filter(|(effect, cause)| effect != cause));
    add_repetitions(problems, &mut causes);
    // Each step leads further up the table above, so there is no circle.
    let first = |cause| std::iter::successors(Some(cause), |at| causes.get(at).copied()).last();
    causes.iter().filter_map(|(effect, cause)| Some((*effect, first(*cause)?))).collect()
}

/// Where several networks have the same problem at one place, makes that of the oldest network the cause of
/// the others.
fn add_repetitions(problems: &[Problem], causes: &mut BTreeMap<ProblemIndex, ProblemIndex>) {
    let is_repeated = |it: &Problem| {
        REPEATED_PER_NETWORK.contains(&it.kind) && it.network.is_some() && it.harm >= Harm::Risk
    };
    let mut left = Vec::from_iter(
        (0..problems.len()).filter(|at| is_repeated(&problems[*at]) && !causes.contains_key(at)),
    );
    left.sort_by_key(|at| problems[*at].network);
    let mut oldest = BTreeMap::new();
    for at in left {
        let Problem { kind, host, peer, pool, .. } = problems[at];
        let first = *oldest.entry((kind, pool, host.min(peer), host.max(peer))).or_insert(at);
        causes.extend((first != at).then_some((at, first)));
    }
}

struct CauseFinder<'a> {
    state: &'a NetworkState,
    view: View<'a>,
    targets: &'a Targets<'a>,
    problems: &'a [Problem],
    /// Unreachable pools, and pairs of pools that are apart.
    of_pools: BTreeMap<&'a [PoolId], ProblemIndex>,
    /// The most basic failure of each failed host.
    failed: BTreeMap<HostId, ProblemIndex>,
    cut_off: BTreeMap<(NetworkId, HostId), ProblemIndex>,
}

impl<'a> CauseFinder<'a> {
    fn new(
        state: &'a NetworkState,
        view: View<'a>,
        targets: &'a Targets<'a>,
        problems: &'a [Problem],
    ) -> Self {
        let of_kind =
            |kind| problems.iter().zip(0..).filter(move |(it, _)| it.kind == kind && it.harm >= Harm::Risk);
        let of_pools = of_kind(Kind::PoolUnreachable).chain(of_kind(Kind::PoolsApart));
        let of_pools = of_pools.map(|(it, at)| (it.pools.as_slice(), at)).collect();
        let mut failed = BTreeMap::new();
        // The error of one interface is no failure of the switch.
        let is_whole = |it: &Problem| it.kind != Kind::InterfaceError || it.network.is_none();
        for (problem, at) in HOST_FAILURES.into_iter().flat_map(of_kind).filter(|(it, _)| is_whole(it)) {
            if let Some(host) = problem.host {
                failed.entry(host).or_insert(at);
            }
        }
        let cut_off =
            of_kind(Kind::CutOff).filter_map(|(it, at)| Some((it.network.zip(it.host)?, at))).collect();
        Self { state, view, targets, problems, of_pools, failed, cut_off }
    }

    /// The direct cause of a problem, which may be the problem itself.
    fn cause_of(&self, at: ProblemIndex) -> Option<ProblemIndex> {
        let problem = &self.problems[at];
        if problem.kind == Kind::DuplicateMac {
            return self.problems.iter().position(|other| cuts_port_of(other, problem));
        }
        // A link that loses packets is apart at times. Its alarm would never last long enough to begin.
        let is_relaxed_link = problem.kind == Kind::LossyLink && problem.severity == Severity::Note;
        if is_relaxed_link || problem.kind.breaks_isolation() || !problem.ports.is_empty() {
            return None;
        }
        if let Some(cause) = self.of_pools.get(problem.pools.as_slice()) {
            return Some(*cause);
        }
        let Some(host) = problem.host else { return self.cause_in_pool(problem) };
        // A standby has no other uplink than its center.
        let sick_peer = problem
            .peer
            .and_then(|peer| self.failed.get(&peer))
            .filter(|it| self.problems[**it].kind == Kind::SickHost);
        if let (Kind::Flapping, Some(cause)) = (problem.kind, sick_peer) {
            return Some(*cause);
        }
        let own = self.failed.get(&host).copied().filter(|cause| {
            PATH_PROBLEMS.contains(&problem.kind) || !PATH_PROBLEMS.contains(&self.problems[*cause].kind)
        });
        own.or_else(|| self.cause_on_path(problem, host))
    }

    fn cause_on_path(&self, problem: &Problem, host: HostId) -> Option<ProblemIndex> {
        let network = problem.network?;
        if problem.kind == Kind::CutOff && !problem.is_local {
            let uplinks = self.targets.uplinks(host, self.state.owner_id(network));
            let failures: Option<Vec<_>> =
                uplinks.iter().map(|uplink| self.failed.get(uplink).copied()).collect();
            return failures?.first().copied();
        }
        let peer = problem.peer.filter(|_| matches!(problem.kind, Kind::LinkDown | Kind::SickPath))?;
        let cut_off = || [host, peer].into_iter().find_map(|end| self.cut_off.get(&(network, end)));
        self.failed.get(&peer).or_else(cut_off).copied()
    }

    /// The failed host that explains a problem of a star or a gateway. A host in maintenance is no cause: it
    /// has no alarm, so the redundancy that it takes away needs its own.
    fn cause_in_pool(&self, problem: &Problem) -> Option<ProblemIndex> {
        let network = self.state.networks().get(&problem.network?)?;
        let candidates = |pool| {
            self.state.hosts_of(pool).filter(|host| host.is_participant() && !is_excused(self.view, host))
        };
        let has_failed = |pool: &PoolId| candidates(*pool).all(|host| self.failed.contains_key(&host.id));
        let gateway = self.state.gateway_of(network).filter(|_| problem.kind == Kind::Gateway);
        let pool = problem.pool.or(gateway.map(|(pool, _)| pool).filter(has_failed))?;
        candidates(pool).find_map(|host| self.failed.get(&host.id).copied())
    }
}
