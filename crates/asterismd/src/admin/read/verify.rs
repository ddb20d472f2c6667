//! Converts the result of the planner's verification for the API.

use asterism_api::{ApiError, convert, v1};
use asterism_client::health::first_contact;
use asterism_model::NetworkState;
use asterism_planner::{
    unseen::has_never_answered,
    verify::{self, Kind, Problem, Severity},
};
use asterism_raft::View;

use super::{Reader, require_leading};
use crate::{leader::firewall, monitoring::live};

/// The most problems in an answer: more than anybody reads, and within the size limit of a message.
const MAX_PROBLEMS: usize = 1000;
/// The most names in `shared_with` of all problems together, for the same limit.
const MAX_NAMES: usize = 30_000;

impl Reader {
    /// Only the leader can answer.
    pub fn verification(
        &self,
        view: &View,
        request: &v1::VerifyRequest,
    ) -> Result<v1::Verification, ApiError> {
        let state = &view.state;
        let only = match &request.network {
            Some(name) => Some(state.find_network(&convert::parse_name("network", name)?)?.id),
            None => None,
        };
        let shown = self.view.borrow().clone();
        let leading = require_leading(&shown)?;
        let mut found =
            verify::verify(state, leading.for_verification(&self.timeouts, self.clock.tick()), only);
        for problem in found.problems.iter_mut().filter(|problem| problem.kind == Kind::Unreachable) {
            if let Some(remedy) =
                problem.host.and_then(|host| leading.no_answers.get(&host)?.remedy(state, host))
            {
                // The host itself has answered, so it needs its own alarm.
                (problem.remedy, problem.pools) = (remedy, Vec::new());
            } else if let Some(lane) = problem.host.and_then(|host| leading.lane(host))
                && let Some(why) = lane.last_error.as_ref().filter(|_| has_never_answered(state, lane))
            {
                let label = state.host_label(lane.host);
                problem.text = format!("{label}: it has never answered ({why})");
                (problem.remedy, problem.pools) = (first_contact(&label), Vec::new());
            }
        }
        let duplicates = leading.vms.duplicates.iter().filter(|duplicate| {
            state.networks().contains_key(&duplicate.network)
                && only.is_none_or(|only| only == duplicate.network)
        });
        found.problems.extend(duplicates.flat_map(|duplicate| duplicate.problems(state)));
        for network in state.networks().values().filter(|it| only.is_none_or(|only| only == it.id)) {
            found.problems.extend(firewall::problems(state, leading, network, self.clock.tick()));
        }
        let count = |severity: Severity| live::count(found.count(severity));
        let slowed = only.is_none().then(|| verify::slowed_failover(state, &leading.budget));
        Ok(v1::Verification {
            mark: Some(self.mark(view)),
            problems: listed(state, &found.problems),
            slowed_failover: slowed.flatten(),
            broken: count(Severity::Broken),
            degraded: count(Severity::Degraded),
            coming_up: count(Severity::ComingUp),
            notes: count(Severity::Note),
            networks: live::count(found.networks),
            hosts: live::count(found.hosts),
            links: live::count(found.links),
        })
    }
}

fn listed(state: &NetworkState, problems: &[Problem]) -> Vec<v1::Problem> {
    let mut all = Vec::from_iter(problems.iter().map(|it| (to_proto(state, it), &it.shared_with)));
    all.sort_by_cached_key(|(it, _)| (it.severity, it.network.clone(), it.host.clone(), it.peer.clone()));
    let mut room = MAX_NAMES;
    let named = all.into_iter().take(MAX_PROBLEMS).map(|(mut problem, others)| {
        if let Some(left) = room.checked_sub(others.len()) {
            room = left;
            problem.shared_with = others.iter().map(|id| state.network_label(*id)).collect();
        }
        problem
    });
    named.collect()
}

fn to_proto(state: &NetworkState, problem: &Problem) -> v1::Problem {
    let network = problem.network.map(|id| state.last_name(id));
    v1::Problem {
        network,
        shared_with: Vec::new(),
        is_local: problem.is_local,
        host: problem.host.map(|host| state.host_label(host)),
        peer: problem.peer.map(|peer| state.host_label(peer)),
        kind: kind(problem.kind).into(),
        severity: severity(problem.severity).into(),
        text: problem.text.clone(),
        remedy: problem.remedy.clone(),
        ports: problem.ports.clone(),
        pools: problem.pools.iter().map(|pool| state.pool_label(*pool)).collect(),
    }
}

fn severity(severity: Severity) -> v1::problem::Severity {
    match severity {
        Severity::Broken => v1::problem::Severity::Broken,
        Severity::Degraded => v1::problem::Severity::Degraded,
        Severity::ComingUp => v1::problem::Severity::ComingUp,
        Severity::Note => v1::problem::Severity::Note,
    }
}

fn kind(kind: Kind) -> v1::problem::Kind {
    match kind {
        Kind::Unreachable => v1::problem::Kind::Unreachable,
        Kind::Dead => v1::problem::Kind::Dead,
        Kind::Blocked => v1::problem::Kind::Blocked,
        Kind::Drift => v1::problem::Kind::Drift,
        Kind::Changing => v1::problem::Kind::Changing,
        Kind::LinkDown => v1::problem::Kind::LinkDown,
        Kind::ComingUp => v1::problem::Kind::ComingUp,
        Kind::CutOff => v1::problem::Kind::CutOff,
        Kind::NoCenter => v1::problem::Kind::NoCenter,
        Kind::NoStandby => v1::problem::Kind::NoStandby,
        Kind::OneUplink => v1::problem::Kind::OneUplink,
        Kind::NotEncrypting => v1::problem::Kind::NotEncrypting,
        Kind::InterfaceError => v1::problem::Kind::InterfaceError,
        Kind::Moving => v1::problem::Kind::Moving,
        Kind::Detour => v1::problem::Kind::Detour,
        Kind::SlowedBfd => v1::problem::Kind::SlowedBfd,
        Kind::OldSwitch => v1::problem::Kind::OldSwitch,
        Kind::FramesLost => v1::problem::Kind::FramesLost,
        Kind::SmallMtu => v1::problem::Kind::SmallMtu,
        Kind::LeftOut => v1::problem::Kind::LeftOut,
        Kind::DuplicateMac => v1::problem::Kind::DuplicateMac,
        Kind::Gateway => v1::problem::Kind::Gateway,
        Kind::PoolUnreachable => v1::problem::Kind::PoolUnreachable,
        Kind::PoolsApart => v1::problem::Kind::PoolsApart,
        Kind::Exposed => v1::problem::Kind::Exposed,
        Kind::StillOpen => v1::problem::Kind::StillOpen,
        Kind::Stranded => v1::problem::Kind::Stranded,
        Kind::FirewallOutdated => v1::problem::Kind::FirewallOutdated,
        Kind::FirewallTampered => v1::problem::Kind::FirewallTampered,
        Kind::FirewallConnections => v1::problem::Kind::FirewallConnections,
        Kind::GuestTags => v1::problem::Kind::GuestTags,
        Kind::LossyLink => v1::problem::Kind::LossyLink,
    }
}
