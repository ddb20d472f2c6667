//! Converts the result of the planner's verification for the API.

use std::time::Duration;

use asterism_api::{ApiError, convert, v1};
use asterism_client::health::first_contact;
use asterism_model::{NetworkId, NetworkState, problem::Harm};
use asterism_planner::{
    harm::{self, Assessed},
    scope::Scope,
    unseen::has_never_answered,
    verify::{self, Kind, Place, Severity},
    vms::{Directory, VmPort},
};
use asterism_raft::View;

use super::{Reader, require_leading};
use crate::{
    leader::{LeadingView, firewall},
    monitoring::{floods, live},
};

/// Hosts and pools supply names of any length.
const MAX_NAME: usize = 64;
/// A leader that lags for longer can't call anything well. A large change causes a shorter lag.
const OLDEST_VIEW: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
enum Purpose {
    Answer,
    Alarms,
}

/// How much more a list of problems may have in all.
struct Room {
    problems: usize,
    /// Names in `shared_with`.
    networks: usize,
    vms: usize,
}

impl Room {
    /// More than anybody reads, and within the size limit of a message.
    const MESSAGE: Self = Self { problems: 1000, networks: 30_000, vms: 10_000 };
    const UNLIMITED: Self = Self { problems: usize::MAX, networks: usize::MAX, vms: usize::MAX };
}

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
        let mut answer = self.assess(view, require_leading(&shown)?, only, Purpose::Answer);
        answer
            .problems
            .sort_by_cached_key(|it| (it.severity, it.network.clone(), it.host.clone(), it.peer.clone()));
        Ok(answer)
    }

    /// With all problems and VMs, in the order of their ids, for the alarms.
    pub fn whole_verification(&self, view: &View, leading: &LeadingView) -> v1::Verification {
        self.assess(view, leading, None, Purpose::Alarms)
    }

    fn assess(
        &self,
        view: &View,
        leading: &LeadingView,
        only: Option<NetworkId>,
        purpose: Purpose,
    ) -> v1::Verification {
        let scope = only.map_or(Scope::All, Scope::of);
        let (state, mut found) = (&view.state, self.find_problems(&view.state, leading, &scope));
        let is_answer = matches!(purpose, Purpose::Answer);
        floods::add(state, leading, only, is_answer, &mut found.problems);
        let problems =
            harm::assess(state, leading.for_verification(&self.timeouts, self.clock.heard()), found.problems);
        let count =
            |severity| live::count(problems.iter().filter(|it| it.problem.severity == severity).count());
        let slowed = only.is_none().then(|| verify::slowed_failover(state, &leading.budget)).flatten();
        let names = Directory::of(leading.vms.last_pools.values().map(AsRef::as_ref));
        v1::Verification {
            mark: Some(self.mark(view)),
            is_shared_failover_slow: slowed.as_ref().is_some_and(|it| it.is_shared),
            failover_remedy: slowed.as_ref().map(|it| it.remedy.clone()),
            slowed_failover: slowed.map(|it| it.text),
            broken: count(Severity::Broken),
            degraded: count(Severity::Degraded),
            coming_up: count(Severity::ComingUp),
            notes: count(Severity::Note),
            networks: live::count(found.networks),
            hosts: live::count(found.hosts),
            links: live::count(found.links),
            measured: found.oldest_measurement.map(|age| v1::MeasuredPaths {
                paths: live::count(found.measured_paths),
                oldest_seconds: age.as_secs(),
            }),
            problems: listed(
                state,
                &names,
                problems,
                if is_answer { Room::MESSAGE } else { Room::UNLIMITED },
            ),
        }
    }

    /// The one list of problems, before their harm is assessed.
    pub(in crate::admin) fn find_problems(
        &self,
        state: &NetworkState,
        leading: &LeadingView,
        scope: &Scope,
    ) -> verify::Verification {
        let mut found =
            verify::verify_within(state, leading.for_verification(&self.timeouts, self.clock.heard()), scope);
        for problem in
            found.problems.iter_mut().filter(|it| it.kind == Kind::Unreachable && it.harm != Harm::Pending)
        {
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
        let lag = self.clock.tick().since(self.clock.heard());
        if lag >= OLDEST_VIEW {
            let text =
                format!("the leader has yet to read what hosts have sent in the last {} s", lag.as_secs());
            found.problems.push(Place::default().problem(Harm::Pending, Kind::ComingUp, text, String::new()));
        }
        let duplicates = leading.vms.duplicates.iter().filter(|duplicate| {
            state.networks().contains_key(&duplicate.network) && scope.contains(duplicate.network)
        });
        for network in state.networks().values().filter(|it| scope.contains(it.id)) {
            found.problems.extend(firewall::problems(state, leading, network, &self.clock));
        }
        for duplicate in duplicates {
            found.problems.extend(duplicate.problems_beside(state, &found.problems));
        }
        found
    }
}

/// If there is no room for all, causes go before their effects.
fn listed(
    state: &NetworkState,
    names: &Directory<'_>,
    mut all: Vec<Assessed<'_>>,
    mut room: Room,
) -> Vec<v1::Problem> {
    if all.len() > room.problems {
        all.sort_by_key(|it| (it.problem.harm < Harm::Risk, it.cause.is_some(), it.problem.severity));
        all.truncate(room.problems);
    }
    all.sort_by_key(|it| (it.problem.severity, it.problem.network, it.problem.host, it.problem.peer));
    all.iter().map(|it| to_proto(state, names, it, &mut room)).collect()
}

fn to_proto(
    state: &NetworkState,
    names: &Directory<'_>,
    found: &Assessed<'_>,
    room: &mut Room,
) -> v1::Problem {
    let problem = &found.problem;
    let sharers = if problem.shared_with.len() <= room.networks { &*problem.shared_with } else { &[] };
    room.networks -= sharers.len();
    let [vms, vms_at_risk] = [&found.vms, &found.vms_at_risk].map(|all| {
        let listed = Vec::from_iter(all.iter().take(room.vms).map(|vm| affected_vm(state, names, vm)));
        room.vms -= listed.len();
        listed
    });
    v1::Problem {
        network: problem.network.map(|id| state.last_name(id)),
        shared_with: sharers.iter().map(|id| state.network_label(*id)).collect(),
        is_local: problem.is_local,
        host: problem.host.map(|host| state.host_label(host)),
        peer: problem.peer.map(|peer| state.host_label(peer)),
        kind: v1::problem::Kind::from(problem.kind).into(),
        severity: severity(problem.severity).into(),
        text: problem.text.clone(),
        remedy: problem.remedy.clone(),
        ports: problem.ports.clone(),
        pools: problem.pools.iter().map(|pool| state.pool_label(*pool)).collect(),
        harm: Some(v1::problem::Harm::from(problem.harm).into()),
        id: found.id.clone(),
        cause: found.cause.clone().unwrap_or_default(),
        vms,
        vms_at_risk,
        has_unknown_vms: found.has_unknown_vms,
        is_maintenance: found.is_maintenance,
    }
}

fn affected_vm(state: &NetworkState, names: &Directory<'_>, vm: &VmPort<'_>) -> v1::AffectedVm {
    let (host, owner) = vm.owner();
    // Only a VM with an id is the same on another host.
    let host = if vm.guest.vm.is_empty() { host.0 } else { 0 };
    v1::AffectedVm {
        name: format!("{:.MAX_NAME$}", names.name_of(state, vm).unwrap_or(owner)),
        network: state.last_name(vm.network),
        host: state.host_label(vm.host),
        port: format!("{:.MAX_NAME$}", vm.port),
        key: crc32c::crc32c(format!("{} {host} {owner} {}", vm.network.0, vm.guest.mac).as_bytes()),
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
