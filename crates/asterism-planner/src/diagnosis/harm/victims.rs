//! Finds the VMs that depend on the place of a problem.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
};

use asterism_model::{
    HostId, NetworkId, NetworkState,
    problem::{Harm, Kind},
};

use crate::{
    diagnosis::{
        verify::{Problem, View},
        vms::{VmPort, known_vms, running_ports},
    },
    evidence::Member,
    rows::target::Targets,
};

/// The hosts and VMs that depend on the faulty part.
#[derive(Default)]
pub(super) struct Dependents<'a> {
    /// The hosts that have the problem. Empty for a problem of a whole network or star.
    pub hosts: Vec<HostId>,
    pub vms: Vec<VmPort<'a>>,
    /// Whether there may be VMs that nobody has seen.
    pub is_incomplete: bool,
    /// Whether the faulty part carries the traffic of other hosts.
    pub has_center: bool,
}

/// Finds the [`Dependents`] of problems, and caches what several of them need.
pub(super) struct VictimFinder<'a, 'b> {
    state: &'a NetworkState,
    view: View<'a>,
    targets: &'b Targets<'a>,
    /// The VMs of each host, as last seen. `None` until the first problem needs them.
    inventory: Option<VmsByHost<'a>>,
    /// By owner of tunnels and by center: the hosts that send through it.
    below: BTreeMap<NetworkId, BTreeMap<HostId, Vec<HostId>>>,
}

/// The VM ports of each host. A host whose VMs are unknown has no entry.
type VmsByHost<'a> = BTreeMap<HostId, Vec<VmPort<'a>>>;

impl<'a, 'b> VictimFinder<'a, 'b> {
    pub fn new(state: &'a NetworkState, view: View<'a>, targets: &'b Targets<'a>) -> Self {
        Self { state, view, targets, inventory: None, below: BTreeMap::new() }
    }

    pub fn of(&mut self, problem: &Problem) -> Dependents<'a> {
        if problem.harm < Harm::Risk {
            return Dependents::default();
        }
        let is_of_network = problem.kind.breaks_isolation() || problem.kind == Kind::Gateway;
        match (problem.host.filter(|_| !is_of_network), problem.peer) {
            (Some(host), Some(peer)) if problem.kind == Kind::LinkDown => self.of_link(problem, [host, peer]),
            // A host without uplinks is in a mesh, or is the root.
            (Some(host), Some(peer)) if self.uplinks(problem, host).is_empty() => {
                self.of_link(problem, [host, peer])
            }
            (Some(host), _) => self.of_host(problem, host),
            (None, _) => self.of_area(problem),
        }
    }

    /// The dependents of a tunnel. In a star, the end that uses it as an uplink needs it. In a mesh, it
    /// matters only if both ends have VMs.
    fn of_link(&mut self, problem: &Problem, [one, other]: [HostId; 2]) -> Dependents<'a> {
        for [lower, upper] in [[one, other], [other, one]] {
            if self.uplinks(problem, lower).contains(&upper) {
                return self.of_host(problem, lower);
            }
        }
        let ends = [one, other].map(|end| self.of_host(problem, end));
        let is_in_service = |host: &HostId| self.state.hosts().get(host).is_some_and(|it| it.is_eligible());
        let empty = ends.iter().filter(|end| end.vms.is_empty()).flat_map(|end| end.hosts.clone());
        // An end without VMs is the reason why no VM suffers. One in maintenance also keeps the alarm quiet.
        match empty.min_by_key(is_in_service) {
            Some(empty) => Dependents { hosts: vec![empty], ..Dependents::default() },
            None => Dependents {
                vms: ends.into_iter().flat_map(|end| end.vms).collect(),
                ..Dependents::default()
            },
        }
    }

    fn of_host(&mut self, problem: &Problem, host: HostId) -> Dependents<'a> {
        let (state, networks) = (self.state, BTreeSet::from_iter(problem.networks()));
        let is_concerned = |vm: &VmPort<'_>| networks.is_empty() || networks.contains(&vm.network);
        let has_port =
            |vm: &VmPort<'_>| problem.ports.is_empty() || problem.ports.iter().any(|it| it == vm.port);
        let mut found = Dependents { hosts: vec![host], ..Dependents::default() };
        found.is_incomplete = !self.add_vms(&mut found, host, |vm| is_concerned(vm) && has_port(vm));
        // Other hosts fail over from a host that has failed as a whole. Each one that can't has a problem of
        // its own.
        let spares_others = problem.is_local
            || !problem.ports.is_empty()
            || matches!(problem.kind, Kind::Unreachable | Kind::Dead);
        let owners = match problem.network {
            _ if spares_others => Vec::new(),
            Some(network) => vec![state.owner_id(network)],
            None => state.tunnel_owners().map(|owner| owner.id).collect(),
        };
        for owner in owners {
            for lower in self.hosts_below(owner, host) {
                found.has_center = true;
                self.add_vms(&mut found, lower, |vm| is_concerned(vm) && state.owner_id(vm.network) == owner);
            }
        }
        found
    }

    /// The dependents of a network, a star, a pool, or the link between two pools.
    fn of_area(&mut self, problem: &Problem) -> Dependents<'a> {
        let state = self.state;
        let pools = Vec::from_iter(problem.pool.into_iter().chain(problem.pools.iter().copied()));
        let spanning =
            state.networks().values().filter(|it| pools.iter().all(|pool| it.pools.contains_key(pool)));
        let networks: BTreeSet<NetworkId> = match problem.networks().next() {
            Some(_) => problem.networks().collect(),
            None => spanning.map(|network| network.id).collect(),
        };
        let mut found = Dependents { has_center: true, ..Dependents::default() };
        let hosts = state.hosts().values().filter(|host| pools.is_empty() || pools.contains(&host.pool));
        if problem.kind == Kind::PoolUnreachable {
            // Each of them has a problem of its own, which tells whether its tunnels still work.
            found.hosts = hosts.filter(|host| host.is_participant()).map(|host| host.id).collect();
            return found;
        }
        for host in hosts {
            let is_known = self.add_vms(&mut found, host.id, |vm| networks.contains(&vm.network));
            found.is_incomplete |= !is_known
                && networks.iter().filter_map(|id| state.networks().get(id)).any(|it| it.spans(host));
        }
        found
    }

    /// Adds the wanted VMs of a host to `found`. Returns whether the host's VMs are known.
    fn add_vms(
        &mut self,
        found: &mut Dependents<'a>,
        host: HostId,
        is_wanted: impl Fn(&VmPort<'a>) -> bool,
    ) -> bool {
        let vms = self.inventory.get_or_insert_with(|| inventory(self.state, self.view)).get(&host);
        found.vms.extend(vms.into_iter().flatten().copied().filter(is_wanted));
        vms.is_some()
    }

    fn uplinks(&self, problem: &Problem, host: HostId) -> Vec<HostId> {
        let owner = problem.network.map(|network| self.state.owner_id(network));
        owner.map(|owner| self.targets.uplinks(host, owner).to_vec()).unwrap_or_default()
    }

    /// The hosts that send through `center`. A host that does not answer is left out: it has its own problem,
    /// with its VMs.
    fn hosts_below(&mut self, owner: NetworkId, center: HostId) -> Vec<HostId> {
        let (evidence, targets) = (self.view.evidence, self.targets);
        // Each uplink has a lower rank, so the way up ends.
        let next_hop = |host: &HostId| {
            let uplinks = targets.uplinks(*host, owner);
            match evidence.view(owner, *host).and_then(|view| view.active()) {
                Some(Member::Tunnel(peer)) if uplinks.contains(&peer) => Some(peer),
                Some(Member::Patch) => None,
                Some(Member::Tunnel(_)) | None => uplinks.first().copied(),
            }
        };
        let below = self.below.entry(owner).or_insert_with(|| {
            let mut below: BTreeMap<HostId, Vec<HostId>> = BTreeMap::new();
            let members = self
                .state
                .network_or_trunk(owner)
                .into_iter()
                .flat_map(|it| targets.members().of_network(it));
            for host in members.map(|host| host.id).filter(|host| evidence.answers(*host)) {
                iter::successors(next_hop(&host), next_hop)
                    .for_each(|hop| below.entry(hop).or_default().push(host));
            }
            below
        });
        below.get(&center).cloned().unwrap_or_default()
    }
}

/// The VMs of all hosts. A host that does not answer counts with its last VMs, apart from those that have
/// started elsewhere.
fn inventory<'a>(state: &'a NetworkState, view: View<'a>) -> VmsByHost<'a> {
    let address = |vm: &VmPort<'a>| (!vm.guest.mac.is_empty()).then_some((vm.network, &vm.guest.mac));
    let running =
        BTreeSet::from_iter(view.lanes.iter().flat_map(running_ports).filter_map(|vm| address(&vm)));
    let mut all = VmsByHost::new();
    for lane in view.lanes {
        let has_left =
            |vm: &VmPort<'a>| !lane.evidence.answers() && address(vm).is_some_and(|it| running.contains(&it));
        if let Some(vms) = known_vms(state, lane) {
            all.insert(lane.host, vms.filter(|vm| !vm.is_waiting && !has_left(vm)).collect());
        }
    }
    all
}
