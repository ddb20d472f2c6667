//! What the leader tells operators at one moment: its list of problems, and whether waits would succeed.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use asterism_model::{NetworkId, NetworkState, problem::Harm};
use asterism_planner::{
    harm::{Assessed, assess},
    verify::{Problem, Severity, View, verify, verify_within},
    waits::Change,
};

use crate::sim::{Breakage, world::World};

pub struct Report {
    pub list: Vec<Entry>,
    /// For each network: why a wait for a change of it goes on; `None` if the wait succeeds.
    pub waits: BTreeMap<NetworkId, Option<String>>,
}

/// One problem of the list.
pub struct Entry {
    pub problem: Problem,
    pub id: String,
    /// Whether the problem is listed under another one, and so has no alarm of its own.
    pub has_cause: bool,
    /// The networks of the VMs that lose traffic.
    pub harmed_networks: BTreeSet<NetworkId>,
    /// Whether the problem's host, or the other end of its link, does not answer.
    pub is_on_silent_host: bool,
}

/// `None` without a leader.
pub fn ask(world: &World) -> Option<Report> {
    world.with_view(|state, view| {
        let assessed = assess(state, view, verify(state, view, None).problems);
        let wait = |network: &NetworkId| (*network, wait(world, state, view, *network));
        Report {
            list: assessed.into_iter().map(|it| Entry::of(world, view, it)).collect(),
            waits: state.networks().keys().map(wait).collect(),
        }
    })
}

impl Report {
    /// Whether `asterctl verify` exits with 0.
    pub fn passes(&self) -> bool {
        self.list.iter().all(|entry| entry.problem.severity == Severity::Note)
    }

    /// The problems that get an alarm if they last.
    pub fn alarms(&self) -> impl Iterator<Item = &Entry> {
        self.list.iter().filter(|entry| !entry.has_cause && entry.problem.harm >= Harm::Risk)
    }
}

impl Entry {
    fn of(
        world: &World,
        view: View<'_>,
        Assessed { mut problem, mut id, cause, vms, .. }: Assessed<'_>,
    ) -> Self {
        let is_on_silent_host =
            problem.host.into_iter().chain(problem.peer).any(|it| !view.evidence.answers(it));
        if world.broken == Some(Breakage::AlarmsMisplaced) {
            id = id.replace("p1/h3", "p1/h2");
        } else if world.broken == Some(Breakage::LossIsWarning) && !is_on_silent_host {
            problem.harm = problem.harm.min(Harm::Risk);
        }
        let harmed_networks = vms.iter().map(|vm| vm.network).collect();
        Self { problem, id, has_cause: cause.is_some(), harmed_networks, is_on_silent_host }
    }

    pub fn is_critical(&self) -> bool {
        self.problem.harm >= Harm::Loss
    }
}

/// The last step of `--wait verified`, as the daemon takes it for a change of this network.
fn wait(world: &World, state: &NetworkState, view: View<'_>, network: NetworkId) -> Option<String> {
    let (networks, no_hosts) = (BTreeSet::from([network]), BTreeSet::new());
    let change = Change::new(state, view, &networks, &networks, &no_hosts);
    let found = verify_within(state, view, &change.scope()).problems;
    let of_maintenance = found.iter().filter(|problem| {
        world.broken == Some(Breakage::WaitsCountMaintenance)
            && problem.host.is_some_and(|host| state.hosts()[&host].is_in_maintenance())
    });
    let mut obstacles = Vec::from_iter(of_maintenance.cloned());
    obstacles.extend(change.obstacles(assess(state, view, found)));
    if world.broken == Some(Breakage::WaitsIgnoreLoss) {
        obstacles.retain(|problem| !problem.kind.is_measured());
    }
    obstacles.into_iter().next().map(|problem| problem.text)
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe =
            |Entry { id, problem, .. }: &Entry| format!("{id} ({:?}, {:?})", problem.severity, problem.harm);
        let roots = self.list.iter().filter(|entry| !entry.has_cause);
        write!(f, "[{}]", Vec::from_iter(roots.map(describe)).join(", "))
    }
}
