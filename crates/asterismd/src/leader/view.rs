//! What the leader shows operators: a value that is updated after each batch of events.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use asterism_model::{HostId, NetworkId, ObservedPool, PoolId, XapiUuid, state_version::StateVersion};
use asterism_ovsdb::traffic::TrafficMeter;
use asterism_planner::{
    Evidence, Finding, LaneStatus, Reconciler, Tick, Wait,
    budget::Budget,
    pools::{Backlog, Blocked, Obstacle, PoolLane, PoolSession},
    timing::HealthTimeouts,
    verify,
    vms::{Directory, PoolPictures, VmPort, ports},
};
use tokio::sync::watch;

use super::{
    NoAnswer,
    lanes::Lanes,
    pools::{PoolLanes, PoolWatch},
    vms::VmHistory,
};
use crate::leader::firewall::FirewallView;

/// The newest [`LeaderView`] of this controller.
pub type LeaderWatch = watch::Receiver<Arc<LeaderView>>;

/// The leader's knowledge at one moment. It is never replicated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaderView {
    /// `None` while this controller does not lead.
    pub leading: Option<LeadingView>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeadingView {
    pub epoch: u64,
    /// The revision of the reconciler's state.
    pub revision: u64,
    /// The BFD intervals of that state.
    pub budget: Arc<Budget>,
    /// Ordered by host id.
    pub lanes: Vec<LaneStatus>,
    pub evidence: Evidence,
    pub findings: Vec<Finding>,
    pub waits: Vec<Wait>,
    /// Hosts that were written from changes which the state lacks, with the version of each.
    pub lost_changes: BTreeMap<HostId, StateVersion>,
    /// Whether a host may have such changes, and the log has yet to tell.
    pub suspects_loss: bool,
    /// XAPI pools.
    pub pools: BTreeMap<PoolId, PoolHealth>,
    /// Whether there is nothing to plan, and nothing to do on any host that answers.
    pub is_at_rest: bool,
    /// See [`Reconciler::unplanned_hosts`].
    pub unplanned_hosts: Option<BTreeSet<HostId>>,
    /// Since when work has waited for this leader without a break.
    pub backlog_since: Option<Tick>,
    pub vms: VmHistory,
    pub firewalls: FirewallView,
    pub traffic: BTreeMap<HostId, TrafficMeter>,
    pub no_answers: BTreeMap<HostId, NoAnswer>,
}

/// The state of a pool's XAPI, and the work in progress there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolHealth {
    pub session: PoolSession,
    /// The pool's last picture; `None` while it does not answer.
    pub picture: Option<Arc<ObservedPool>>,
    /// The session; `None` if the pool can't be connected.
    pub watch: Option<PoolWatch>,
    /// Why something wanted is not possible in the pool.
    pub obstacles: Vec<Obstacle>,
    /// Why networks do not reach the pool's hosts.
    pub problems: Vec<String>,
    /// Other calls that keep failing.
    pub stuck: Vec<String>,
    pub backlog: Backlog,
    /// The last failed calls, by the host that had to act.
    pub troubles: Vec<(Option<XapiUuid>, String)>,
    /// The hosts and networks that the pool currently blocks.
    pub blocked: BTreeSet<Blocked>,
    /// Calls without an answer yet.
    pub under_way: Vec<String>,
}

impl PoolHealth {
    fn of(lane: &PoolLane, watch: Option<PoolWatch>) -> Self {
        Self {
            session: lane.session.clone(),
            picture: lane.picture.clone(),
            watch,
            obstacles: lane.obstacles.clone(),
            problems: lane.problems().collect(),
            stuck: lane.stuck().collect(),
            backlog: lane.backlog,
            troubles: lane.troubles().map(|(host, why)| (host, why.to_owned())).collect(),
            blocked: lane.blocked(),
            under_way: lane.under_way().collect(),
        }
    }
}

impl LeaderView {
    pub fn none() -> Self {
        Self { leading: None }
    }

    pub(super) fn of(reconciler: &Reconciler, hosts: &Lanes, pools: &PoolLanes) -> Self {
        let mut watches: BTreeMap<PoolId, PoolWatch> = pools.watch().collect();
        let health = reconciler.pools().map(|(id, lane)| (id, PoolHealth::of(lane, watches.remove(&id))));
        Self {
            leading: Some(LeadingView {
                epoch: reconciler.epoch(),
                revision: reconciler.revision(),
                budget: reconciler.budget(),
                lanes: reconciler.lanes(),
                evidence: reconciler.evidence(),
                findings: reconciler.findings().to_vec(),
                waits: reconciler.waits(),
                lost_changes: reconciler.lost_changes(),
                suspects_loss: reconciler.suspects_loss(),
                pools: health.collect(),
                is_at_rest: reconciler.is_at_rest(),
                unplanned_hosts: reconciler.unplanned_hosts().cloned(),
                backlog_since: None,
                vms: VmHistory::default(),
                firewalls: FirewallView::default(),
                traffic: hosts.traffic(),
                no_answers: hosts.no_answers(),
            }),
        }
    }
}

impl LeadingView {
    /// The input of the planner's verification.
    pub fn for_verification<'a>(&'a self, timeouts: &'a HealthTimeouts, now: Tick) -> verify::View<'a> {
        verify::View { evidence: &self.evidence, timeouts, now, lanes: &self.lanes, findings: &self.findings }
    }

    pub fn backlog(&self, now: Tick) -> Duration {
        self.backlog_since.map(|since| now.since(since)).unwrap_or_default()
    }

    pub fn pool_pictures(&self) -> PoolPictures<'_> {
        self.pools.iter().filter_map(|(pool, health)| Some((*pool, health.picture.as_deref()?))).collect()
    }

    pub fn vm_directory(&self) -> Directory<'_> {
        Directory::of(self.pools.values().filter_map(|health| health.picture.as_deref()))
    }

    pub fn vm_ports(&self) -> BTreeMap<NetworkId, Vec<VmPort<'_>>> {
        let mut by_network: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for port in self.lanes.iter().flat_map(ports) {
            by_network.entry(port.network).or_default().push(port);
        }
        by_network
    }

    pub fn lane(&self, host: HostId) -> Option<&LaneStatus> {
        let at = self.lanes.binary_search_by_key(&host, |lane| lane.host).ok()?;
        self.lanes.get(at)
    }
}
