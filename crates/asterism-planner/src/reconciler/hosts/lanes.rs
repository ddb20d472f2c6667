//! The lanes of all hosts, and the list of what is to be compared again.
//!
//! Each lane's `agenda` names the networks in which its last comparison may be outdated. A lane adds to it
//! when its own rows change or become unknown. Every other cause is a [`StaleComparison`] passed to
//! [`Lanes::invalidate`].

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    Encapsulation, HostId, NetworkId, NetworkState,
    target::{carrier_network, is_carrier_network},
};

use super::{
    lane::{Lane, Postponed},
    phase::Phase,
};
use crate::{
    base::{scope::Scope, tick::Tick},
    evidence::{Basis, Path, View, picture::Picture},
    reconciler::base::Wait,
};

/// The [`Lane`] of each host in the state.
#[derive(Default)]
pub struct Lanes {
    all: BTreeMap<HostId, Lane>,
    /// The hosts that may have [postponed](Lane::postponed) changes. Each event looks at these.
    postponing: BTreeSet<HostId>,
}

/// Which comparisons of hosts with their targets must be repeated, since their result may have changed.
pub enum StaleComparison<'a> {
    /// The comparison of one host in these networks.
    Networks(HostId, Scope),
    /// The comparison of one host's IPsec carriers.
    Carriers(HostId),
    /// The comparison of one host's bridge for test packets.
    PathBridge(HostId),
    /// Any comparison of one host, whose transaction then asks the switch whether it runs.
    QuietSwitch(HostId),
    /// Each comparison that withheld a tunnel in these networks.
    Withheld(&'a Scope),
    /// Each comparison that withheld a tunnel at this host, or a carrier at any host.
    WithheldAt(HostId),
    /// Each comparison that kept an old tunnel or address, or steered a bond, at this host or for it.
    KeptFor(HostId),
}

impl Lanes {
    /// Schedules comparisons.
    pub fn invalidate(&mut self, stale: StaleComparison<'_>) {
        match stale {
            StaleComparison::Networks(host, scope) => {
                if let Some(lane) = self.all.get_mut(&host) {
                    lane.schedule(scope);
                }
            }
            // These wait for the comparison that brings the new networks.
            StaleComparison::PathBridge(host) | StaleComparison::QuietSwitch(host)
                if self.get(host).is_some_and(Lane::has_deferred) => {}
            StaleComparison::Carriers(host)
            | StaleComparison::PathBridge(host)
            | StaleComparison::QuietSwitch(host) => {
                // Any comparison includes these.
                let any = carrier_network(Encapsulation::default(), 0);
                self.invalidate(StaleComparison::Networks(host, Scope::of(any)));
            }
            StaleComparison::Withheld(scope) => {
                self.for_each_postponing(|_, lane| lane.schedule_withheld(|network| scope.contains(network)));
            }
            StaleComparison::WithheldAt(host) => self.for_each_postponing(|holder, lane| {
                lane.schedule_withheld(|network| holder == host || is_carrier_network(network));
            }),
            StaleComparison::KeptFor(host) => self.for_each_postponing(|blocker, lane| {
                lane.schedule_kept(|peers| blocker == host || peers.contains(&host));
            }),
        }
    }

    /// Takes a report of unchanged counters. A switch without a bridge of ours need not run.
    pub fn note_quiet_switch(&mut self, host: HostId, can_ask: bool, now: Tick) {
        let has_bridge = |it: &Picture| it.bridges.values().any(|bridge| bridge.network.is_some());
        let Some(lane) =
            self.all.get_mut(&host).filter(|lane| lane.picture().is_some_and(|it| has_bridge(it)))
        else {
            return;
        };
        if lane.switch.note_quiet(now) && can_ask {
            self.invalidate(StaleComparison::QuietSwitch(host));
        }
    }

    /// The hosts of an XCP-ng pool listen only once it has a network. The wait for them begins then.
    pub fn follow_first_networks(&mut self, before: &NetworkState, state: &NetworkState, now: Tick) {
        let is_used = |state: &NetworkState, pool| state.networks_in(pool).next().is_some();
        for pool in state.pools().values().filter(|it| it.xapi().is_some()).map(|it| it.id) {
            for host in state.hosts_of(pool).take_while(|_| !is_used(before, pool) && is_used(state, pool)) {
                self.all.get_mut(&host.id).into_iter().for_each(|lane| lane.await_from(now));
            }
        }
    }

    fn for_each_postponing(&mut self, mut visit: impl FnMut(HostId, &mut Lane)) {
        self.postponing.retain(|host| {
            let Some(lane) = self.all.get_mut(host) else { return false };
            visit(*host, lane);
            *lane.postponed() != Postponed::default()
        });
    }

    /// Records what a host's comparison within `scope` has postponed.
    pub fn postpone(&mut self, host: HostId, scope: &Scope, postponed: Postponed) {
        let Some(lane) = self.all.get_mut(&host) else { return };
        lane.postpone(scope, postponed);
        self.postponing.insert(host);
    }

    /// The first host that can be compared now and needs it, with its agenda.
    pub fn take_due(
        &mut self,
        now: Tick,
        must_wait: impl Fn(HostId, &Lane) -> bool,
    ) -> Option<(HostId, Scope)> {
        let (host, lane) =
            self.all.iter_mut().find(|(host, lane)| lane.is_due() && !must_wait(**host, lane))?;
        Some((*host, lane.take_agenda(now)))
    }

    pub fn insert(&mut self, host: HostId, lane: Lane) {
        self.all.insert(host, lane);
    }

    pub fn remove(&mut self, host: HostId) {
        self.all.remove(&host);
    }

    pub fn get(&self, host: HostId) -> Option<&Lane> {
        self.all.get(&host)
    }

    pub fn get_mut(&mut self, host: HostId) -> Option<&mut Lane> {
        self.all.get_mut(&host)
    }

    pub fn hosts(&self) -> Vec<HostId> {
        self.all.keys().copied().collect()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&HostId, &Lane)> + Clone {
        self.all.iter()
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&HostId, &mut Lane)> {
        self.all.iter_mut()
    }

    pub fn values(&self) -> impl Iterator<Item = &Lane> {
        self.all.values()
    }

    pub fn answers(&self, host: HostId) -> bool {
        self.get(host).is_some_and(|lane| lane.evidence().answers())
    }

    /// See [`Lane::awaits_first_tunnels`].
    pub fn awaits_first_tunnels(&self, host: HostId, network: NetworkId) -> bool {
        self.get(host).is_some_and(|lane| lane.awaits_first_tunnels(network))
    }

    /// Whether a host has lost both its session and its tunnels. Without a peer that answers, its own last
    /// report counts.
    pub fn has_vanished(&self, host: HostId) -> bool {
        // Hosts of a pool without networks don't listen, so only the end of a session counts.
        let Some(lane) = self.get(host).filter(|lane| lane.picture().is_some() && !self.answers(host)) else {
            return false;
        };
        let peers = self.values().map(Lane::evidence).filter(|peer| peer.answers());
        let mut paths = Vec::from_iter(peers.filter_map(|peer| peer.paths.get(&host)));
        if paths.is_empty() {
            paths.extend(lane.evidence().paths.values());
        }
        !paths.iter().any(|path| matches!(path, Path::Up { .. }))
    }

    /// Whether other hosts may wait for this one: it answers, and its switch has caught up with its database
    /// at least once since the claim. A switch that has not may be stopped.
    pub fn is_responsive(&self, host: HostId) -> bool {
        self.get(host).is_some_and(|lane| lane.evidence().answers() && !lane.held_ports().lags_since_claim())
    }

    /// Whether a host accepts changes now, or has already applied them.
    pub fn accepts_changes(&self, host: HostId) -> bool {
        self.get(host).is_some_and(|lane| match *lane.phase() {
            Phase::Ready { .. } | Phase::InFlight { .. } | Phase::Looking { .. } => true,
            Phase::Disconnected
            | Phase::Unclaimed { .. }
            | Phase::Claiming { .. }
            | Phase::Blocked { .. }
            | Phase::BackingOff { .. } => false,
        })
    }

    /// The networks in which a lane waits for a host that responds.
    pub fn postponed_networks<'a>(&'a self, lane: &'a Lane) -> impl Iterator<Item = NetworkId> {
        let any_responds = |peers: &BTreeSet<HostId>| peers.iter().any(|peer| self.is_responsive(*peer));
        let waits = lane.postponed().withheld.iter().chain(&lane.postponed().readdressing);
        waits.filter(move |(_, peers)| any_responds(peers)).map(|(network, _)| *network)
    }

    /// The reports that the leader waits for while it assumes the state of a tunnel.
    pub fn assumptions(&self) -> impl Iterator<Item = Wait> {
        let answering = self.iter().filter(|(_, lane)| lane.evidence().answers());
        let pictures = answering.filter_map(|(host, lane)| Some((*host, lane.picture()?)));
        pictures.flat_map(|(host, picture)| {
            let probes = picture.probes().deadlines().map(move |(network, until)| {
                Wait::new("the result of a probe through the VLAN", until).at(host).within(network)
            });
            let tunnels =
                picture.tunnels().assumptions().iter().map(move |(&(network, peer), assumption)| {
                    let what = match assumption.basis {
                        Basis::LastState => "its switch to report again; the tunnel keeps its last state",
                        Basis::FailedSentinel(_) => {
                            "its own BFD; the tunnel counts as down, like its sentinel"
                        }
                    };
                    Wait::new(what, assumption.until).at(host).with(peer).within(network)
                });
            tunnels.chain(probes)
        })
    }

    /// The latest picture, also of a host that no longer answers.
    pub fn picture(&self, host: HostId) -> Option<&Picture> {
        self.get(host)?.picture().map(AsRef::as_ref)
    }

    /// What a host that answers shows of a network.
    pub fn view(&self, network: NetworkId, host: HostId) -> Option<View<'_>> {
        let lane = self.get(host).filter(|lane| lane.evidence().answers())?;
        lane.picture().map(AsRef::as_ref).map(|picture| View { picture, network })
    }
}
