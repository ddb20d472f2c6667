//! Checks whether the hosts have what the state wants, and whether it works. Pure: from the state and the
//! leader's view.
//!
//! It considers all evidence together. A host that does not answer is broken only if no peer's BFD reports it
//! as up. Rows that differ are drift only if no change is in progress. A new tunnel is coming up, not down.

use std::collections::BTreeSet;

use asterism_model::{
    Encapsulation, Host, HostId, Mode, NetworkId, NetworkState, OvsVersion, PoolId, PrivateNetwork,
    Resilience, Shape, Uplinks,
};

use crate::{
    Conflict, Evidence, Finding, HealthTimeouts, LaneStatus, Phase, Targets, Tick, Verdict, Verdicts,
    diff::diff_within, judge, links::Fabric, scope::Scope, timing,
};

pub use pending::pending;

/// The leader's view, and its time.
#[derive(Clone, Copy)]
pub struct View<'a> {
    pub evidence: &'a Evidence,
    pub timeouts: &'a HealthTimeouts,
    pub now: Tick,
    /// Ordered by host id.
    pub lanes: &'a [LaneStatus],
    /// From the last plan.
    pub findings: &'a [Finding],
}

/// The findings, worst first.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verification {
    pub problems: Vec<Problem>,
    pub networks: usize,
    /// The number of hosts in the checked networks.
    pub hosts: usize,
    /// The number of pairs of hosts with a tunnel in a network.
    pub links: usize,
}

impl Verification {
    pub fn count(&self, severity: Severity) -> usize {
        self.problems.iter().filter(|problem| problem.severity == severity).count()
    }

    /// Whether there is nothing worse than a note.
    pub fn is_well(&self) -> bool {
        self.problems.iter().all(|problem| problem.severity == Severity::Note)
    }
}

/// One finding.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    pub severity: Severity,
    /// `None` if it concerns the whole host.
    pub network: Option<NetworkId>,
    /// `None` if it concerns a whole pool or network.
    pub host: Option<HostId>,
    /// The other end of a link.
    pub peer: Option<HostId>,
    pub kind: Kind,
    /// `None` unless it concerns a whole pool.
    pub pool: Option<PoolId>,
    /// One sentence for the operator.
    pub text: String,
    /// What to do, if the kind alone does not say it; else empty.
    pub remedy: String,
    /// The VM ports on `host` that it is limited to; empty if it concerns all.
    pub ports: Vec<String>,
    /// The unreachable pool, or the two pools of a link, that this problem is about or follows from.
    pub pools: Vec<PoolId>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Frames are lost, or it is unknown whether they arrive.
    Broken,
    /// Frames arrive, but the next failure costs more than it should.
    Degraded,
    /// Frames may not arrive yet. Soon this is resolved, or becomes degraded or broken.
    ComingUp,
    /// For information; no problem.
    Note,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The host's OVSDB does not answer.
    Unreachable,
    /// The host was judged dead, though its session has not ended yet.
    Dead,
    /// The leader must not change the host, or a foreign row has a name that is needed.
    Blocked,
    /// Rows of ours differ, and no change is in progress.
    Drift,
    /// Rows of ours differ, and are being changed or wait for another host.
    Changing,
    /// BFD is not up at this end, though both ends answer.
    LinkDown,
    /// BFD has never been up on a link that was created less than [`HealthTimeouts::come_up`] ago.
    ComingUp,
    /// The host has no working path to the root.
    CutOff,
    /// A pool of the network has no star-center.
    NoCenter,
    /// A pool with several hosts has no standby although the network has dual resilience.
    NoStandby,
    /// The host has no bonds although the network has dual resilience.
    OneUplink,
    /// The network is encrypted, and the host can't join it.
    NotEncrypting,
    /// The switch could not create an interface of ours, or does not respond.
    InterfaceError,
    /// Tunnels are up, but frames of VMs are lost.
    FramesLost,
    /// No NIC that the host's switch shows has the MTU of a transport.
    SmallMtu,
    /// The host has no address on the network's transport.
    LeftOut,
    /// A planned move is in progress and waits.
    Moving,
    /// The host does not send through its first uplink. Without a remedy, the leader steers it back.
    Detour,
    /// The host's Open vSwitch is older than the supported versions.
    OldSwitch,
    /// The leader has slowed down the host's BFD.
    SlowedBfd,
    /// Several ports have one MAC address; see [`crate::vms::DuplicateMac`].
    DuplicateMac,
    /// The network's gateway is down, has no standby, or has a larger MTU.
    Gateway,
    /// No host of a pool answers.
    PoolUnreachable,
    /// Two pools work, and all tunnels between them are down.
    PoolsApart,
    /// The leader has raised the BFD multiplier between two pools.
    LossyLink,
}

/// Checks one network, or all.
pub fn verify(state: &NetworkState, view: View<'_>, only: Option<NetworkId>) -> Verification {
    let scope = match only {
        Some(only) => Scope::Networks(BTreeSet::from([only])),
        None => Scope::All,
    };
    verify_within(state, view, &scope)
}

fn verify_within(state: &NetworkState, view: View<'_>, scope: &Scope) -> Verification {
    let targets = Targets::of(state);
    let verdicts = judge(state, view.evidence, view.timeouts, view.now);
    let networks: Vec<&PrivateNetwork> =
        state.networks().values().filter(|network| scope.contains(network.id)).collect();
    let mut inspector = Inspector {
        state,
        view,
        verdicts: &verdicts,
        targets: &targets,
        scope,
        found: Verification::default(),
    };
    inspector.found.networks = networks.len();
    let members = |host: &&Host| networks.iter().any(|network| network.spans(host));
    for host in state.hosts().values().filter(|host| host.is_participant()).filter(members) {
        inspector.found.hosts += 1;
        inspector.inspect_host(host, &networks);
    }
    for network in &networks {
        inspector.inspect_network(network);
    }
    inspector.inspect_pools(&networks);
    inspector.found.problems.sort();
    inspector.found
}

struct Inspector<'a> {
    verdicts: &'a Verdicts,
    state: &'a NetworkState,
    view: View<'a>,
    targets: &'a Targets<'a>,
    scope: &'a Scope,
    found: Verification,
}

impl Inspector<'_> {
    fn report(&mut self, severity: Severity, kind: Kind, place: Place, text: String) {
        self.report_with(severity, kind, place, text, String::new());
    }

    fn report_with(&mut self, severity: Severity, kind: Kind, place: Place, text: String, remedy: String) {
        self.found.problems.push(place.problem(severity, kind, text, remedy));
    }

    fn label(&self, host: HostId) -> String {
        self.state.host_label(host)
    }

    fn lane(&self, host: HostId) -> Option<&LaneStatus> {
        let at = self.view.lanes.binary_search_by_key(&host, |lane| lane.host).ok()?;
        self.view.lanes.get(at)
    }

    fn inspect_host(&mut self, host: &Host, networks: &[&PrivateNetwork]) {
        let (id, label) = (host.id, self.label(host.id));
        if self.lane(id).is_none_or(LaneStatus::is_untried) && !self.view.evidence.answers(id) {
            let text = format!("{label}: the leader is still connecting to it");
            return self.report(Severity::ComingUp, Kind::Unreachable, Place::host(id), text);
        }
        if !self.view.evidence.answers(id) {
            let mut others = self.view.evidence.hosts.keys();
            let (severity, word) = if others.any(|other| self.view.evidence.is_joined(id, *other)) {
                (Severity::Degraded, "; its tunnels are up")
            } else {
                (Severity::Broken, ", and no tunnel to it is up")
            };
            let why = self.lane(id).and_then(|lane| lane.last_error.as_ref());
            let why = why.map(|why| format!(" ({why})")).unwrap_or_default();
            let text = format!("{label}: its OVSDB does not answer{word}{why}");
            return self.report(severity, Kind::Unreachable, Place::host(id), text);
        }
        if let Verdict::Dead(why) = self.verdicts.of(id) {
            let text = format!("{label}: given up: {why}");
            self.report(Severity::Broken, Kind::Dead, Place::host(id), text);
        }
        self.inspect_switch(id, &label);
        self.inspect_version(id, &label);
        self.inspect_bfd(host, &label);
        self.inspect_traffic(id, &label);
        self.inspect_nics(host, &label, networks);
        self.inspect_obstacles(id, &label);
        self.inspect_rows(id, &label, networks);
    }

    /// The database also answers when the switch has stopped.
    fn inspect_switch(&mut self, id: HostId, label: &str) {
        let lags_since = self.lane(id).and_then(|lane| lane.lags_since);
        if lags_since.is_some_and(|since| since + self.view.timeouts.come_up <= self.view.now) {
            let text = format!(
                "{label}: ovs-vswitchd has not applied its configuration: it has stopped or hangs; restart it"
            );
            self.report(Severity::Broken, Kind::InterfaceError, Place::host(id), text);
        }
    }

    /// Only a note, since such hosts work within their limits.
    fn inspect_version(&mut self, id: HostId, label: &str) {
        let version = self.view.evidence.pictures.get(&id).and_then(|picture| picture.ovs_version.as_ref());
        let Some(version) = version else { return };
        if let Some(shortcomings) = version.parse().ok().and_then(OvsVersion::shortcomings) {
            let text = format!("{label}: Open vSwitch {version} is {shortcomings}; upgrade it");
            self.report(Severity::Note, Kind::OldSwitch, Place::host(id), text);
        }
    }

    fn inspect_bfd(&mut self, host: &Host, label: &str) {
        if let ms @ 1.. = host.min_bfd_ms {
            let text = format!("{label}: its tunnels kept failing briefly, so BFD is slowed to {ms} ms");
            self.report(Severity::Note, Kind::SlowedBfd, Place::host(host.id), text);
        }
    }

    fn inspect_obstacles(&mut self, id: HostId, label: &str) {
        let Some(seen) = self.view.evidence.hosts.get(&id).cloned() else { return };
        if let Some(why) = &seen.blocked {
            self.report(Severity::Degraded, Kind::Blocked, Place::host(id), format!("{label}: {why}"));
        }
        for (network, why) in
            seen.blocked_networks.iter().filter(|(network, _)| self.scope.contains(**network))
        {
            let (place, text) = (Place::host(id).in_network(*network), format!("{label}: {why}"));
            match self.pool_delay(id, *network) {
                None => self.report(Severity::Broken, Kind::Blocked, place, text),
                Some(severity) => {
                    let pool = self.state.hosts().get(&id).map(|host| self.state.pool_label(host.pool));
                    let remedy = format!(
                        "see `asterctl pool show {}` for the progress of its pool, and for obstacles",
                        pool.unwrap_or_default()
                    );
                    self.report_with(severity, Kind::Blocked, place, text, remedy);
                }
            }
        }
    }

    fn inspect_rows(&mut self, id: HostId, label: &str, networks: &[&PrivateNetwork]) {
        let Some(picture) = self.view.evidence.pictures.get(&id).cloned() else { return };
        let mut target = self.targets.part(id, networks.iter().copied());
        if *self.scope == Scope::All {
            target.bridges.extend(self.targets.carriers(id));
        }
        let found = diff_within(self.scope, &target, &picture);
        self.inspect_conflicts(id, label, &found.conflicts);
        let rows = found.diff.len();
        if rows > 0 {
            let (severity, kind, [one, several]) = if self.is_worked_on(id) {
                (Severity::Note, Kind::Changing, ["row is being changed", "rows are being changed"])
            } else {
                (
                    Severity::Degraded,
                    Kind::Drift,
                    ["row differs from the target", "rows differ from the target"],
                )
            };
            let word = if rows == 1 { one } else { several };
            self.report(severity, kind, Place::host(id), format!("{label}: {rows} {word}"));
        }
    }

    /// The conflicts of the host's lane that concern the checked networks and block none of them.
    fn inspect_conflicts(&mut self, id: HostId, label: &str, in_scope: &BTreeSet<Conflict>) {
        let Some(lane) = self.lane(id) else { return };
        let mut conflicts = lane.conflicts.clone();
        conflicts.retain(|why| !lane.evidence.blocked_networks.values().any(|blocked| blocked == why));
        conflicts.retain(|why| *self.scope == Scope::All || in_scope.iter().any(|it| it.to_string() == *why));
        for why in conflicts {
            self.report(Severity::Degraded, Kind::Blocked, Place::host(id), format!("{label}: {why}"));
        }
    }

    /// Whether a change for the difference is in progress.
    fn is_worked_on(&self, host: HostId) -> bool {
        let is_left = self.lane(host).is_some_and(|lane| {
            let is_done = matches!(lane.phase, Phase::Ready { .. }) && lane.settled_at.is_some();
            matches!(lane.phase, Phase::Blocked { .. }) || is_done && lane.postponed.withheld.is_empty()
        });
        !is_left && self.state.settings().mode == Mode::Active
    }

    /// The severity of a missing bridge that the host's pool has to create; `None` if this is not the case.
    fn pool_delay(&self, host: HostId, network: NetworkId) -> Option<Severity> {
        let since = *self.lane(host)?.awaits_pool.get(&network)?;
        Some(if since + timing::POOL_WORK > self.view.now { Severity::ComingUp } else { Severity::Broken })
    }

    fn inspect_network(&mut self, network: &PrivateNetwork) {
        let topology = self.state.topologies().get(&network.id);
        let has_stars = topology.map_or(network.shape != Shape::Mesh, |topology| !topology.is_mesh());
        if has_stars {
            self.inspect_stars(network);
        } else if topology.is_none() {
            let text = format!("network {}: its tunnels are not planned yet", network.name);
            self.report(Severity::ComingUp, Kind::ComingUp, Place::network(network.id), text);
        }
        self.inspect_left_out(network);
        let (name, place) = (&network.name, Place::network(network.id));
        let targets = self.targets;
        let mut transports = targets.members().of_network(network).filter_map(|it| network.transport_of(it));
        let is_gre = network.is_encrypted && network.encapsulation == Encapsulation::Gre;
        if is_gre && transports.any(|transport| transport.address.is_ipv6()) {
            let text = format!(
                "network {name}: no frame leaves a host, since IPsec does not encrypt GRE over IPv6; move its VMs to \
                a network with vxlan or geneve"
            );
            self.report(Severity::Broken, Kind::NotEncrypting, place, text);
        }
        for host in targets.members().of_network(network) {
            if has_stars && network.resilience == Resilience::Dual && host.uplinks == Uplinks::One {
                let text = format!("network {name}: {} cannot bond: it has one uplink", self.label(host.id));
                self.report(Severity::Note, Kind::OneUplink, place.at(host.id), text);
            }
        }
        if let Some(fabric) = Fabric::of(targets.members(), network) {
            for (host, uplinks) in fabric.links() {
                self.inspect_uplinks(network, host, &uplinks);
            }
            self.inspect_detours(network, &fabric);
            self.inspect_gateway(&fabric);
            for pair in fabric.direct_links() {
                self.inspect_direct_link(network, pair, !has_stars);
            }
        }
        for finding in self.view.findings.iter().filter(|finding| finding.network() == network.id) {
            if matches!(finding, Finding::Waiting { .. }) {
                let text = format!("network {name}: {}", finding.describe(self.state));
                self.report(Severity::Note, Kind::Moving, place, text);
            }
        }
    }
}

/// The subject of a finding.
#[derive(Clone, Copy, Default)]
struct Place {
    network: Option<NetworkId>,
    pool: Option<PoolId>,
    host: Option<HostId>,
    peer: Option<HostId>,
}

impl Place {
    fn problem(self, severity: Severity, kind: Kind, text: String, remedy: String) -> Problem {
        let Self { network, pool, host, peer } = self;
        Problem {
            severity,
            network,
            host,
            peer,
            kind,
            pool,
            text,
            remedy,
            ports: Vec::new(),
            pools: Vec::new(),
        }
    }

    fn host(host: HostId) -> Self {
        Self { network: None, pool: None, host: Some(host), peer: None }
    }

    fn network(network: NetworkId) -> Self {
        Self { network: Some(network), pool: None, host: None, peer: None }
    }

    fn in_network(self, network: NetworkId) -> Self {
        Self { network: Some(network), ..self }
    }

    fn in_pool(self, pool: PoolId) -> Self {
        Self { pool: Some(pool), ..self }
    }

    fn at(self, host: HostId) -> Self {
        Self { host: Some(host), ..self }
    }
}

mod gateway;
mod links;
mod pending;
mod pools;
mod stars;
mod traffic;
