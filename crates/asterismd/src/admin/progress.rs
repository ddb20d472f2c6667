//! Measures how far a committed change has reached the hosts, and streams that to waiting clients.

use std::{collections::BTreeSet, time::Duration};

use asterism_api::{ApiError, v1};
use asterism_model::{HostId, Mode, NetworkId, NetworkState};
use asterism_planner::{
    HealthTimeouts, LaneStatus, SessionEvidence,
    pools::{Blocked, PoolSession},
    verify,
};
use asterism_raft::Replica;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{STREAM_QUEUE, Streamed, pool_status::in_names, unanswered::unanswered};
use crate::{
    clock::Clock,
    leader::{LeaderWatch, LeadingView},
    live,
};

/// How long a host may take until it counts as unreachable, if the first attempt has not even failed. A
/// session to a host that answers is established within milliseconds.
const CONNECTING: Duration = Duration::from_secs(5);
/// How often a wait checks without news, since a host also becomes unreachable by time alone.
const RECHECK: Duration = Duration::from_millis(500);

/// Answers `Await`.
#[derive(Clone)]
pub struct ProgressTracker {
    replica: Replica,
    clock: Clock,
    timeouts: HealthTimeouts,
    view: LeaderWatch,
    stopped: watch::Receiver<bool>,
}

impl ProgressTracker {
    pub fn new(
        replica: Replica,
        clock: Clock,
        timeouts: HealthTimeouts,
        view: LeaderWatch,
        stopped: watch::Receiver<bool>,
    ) -> Self {
        Self { replica, clock, timeouts, view, stopped }
    }

    pub fn stream(&self, request: v1::AwaitRequest) -> Streamed<v1::Progress> {
        let (sender, receiver) = mpsc::channel(STREAM_QUEUE);
        let tracker = self.clone();
        tokio::spawn(async move {
            let _ = tracker.send_progress(&request, &sender).await;
        });
        Box::pin(ReceiverStream::new(receiver))
    }

    async fn send_progress(
        &self,
        request: &v1::AwaitRequest,
        sender: &mpsc::Sender<Result<v1::Progress, Status>>,
    ) -> Result<(), mpsc::error::SendError<Result<v1::Progress, Status>>> {
        let mut view = self.view.clone();
        let mut stopped = self.stopped.clone();
        let mut shown = None;
        loop {
            let leading = view.borrow_and_update().clone();
            let is_leader = self.replica.watch_leadership().borrow().is_leader;
            let Some(leading) = &leading.leading else {
                // Just elected and not active yet, or replaced.
                if !is_leader {
                    sender.send(Err(ApiError::NotLeader { leader: None }.into())).await?;
                    return Ok(());
                }
                if !self.wait_for_news(&mut view, &mut stopped, sender).await {
                    return Ok(());
                }
                continue;
            };
            let progress = self.verified(leading, request, self.measure(leading, request));
            let is_reached = progress.is_reached;
            if shown.as_ref() != Some(&progress) {
                sender.send(Ok(progress.clone())).await?;
                shown = Some(progress);
            }
            if is_reached || !self.wait_for_news(&mut view, &mut stopped, sender).await {
                return Ok(());
            }
        }
    }

    /// Waits for news; false if the client has disconnected.
    async fn wait_for_news<T>(
        &self,
        view: &mut LeaderWatch,
        stopped: &mut watch::Receiver<bool>,
        sender: &mpsc::Sender<Result<T, Status>>,
    ) -> bool {
        let is_stopping = tokio::select! {
            changed = view.changed() => changed.is_err(),
            () = tokio::time::sleep(RECHECK) => false,
            _ = stopped.wait_for(|stopped| *stopped) => true,
            () = sender.closed() => return false,
        };
        if is_stopping {
            // The client may have disconnected.
            let _ = sender.send(Err(ApiError::ShuttingDown.into())).await;
        }
        !is_stopping
    }

    pub fn measure(&self, leading: &LeadingView, request: &v1::AwaitRequest) -> v1::Progress {
        let state = self.replica.read_stale().state;
        let wanted = match request.stage() {
            v1::Stage::Unspecified | v1::Stage::Committed => v1::Stage::Committed,
            v1::Stage::Programmed => v1::Stage::Programmed,
            v1::Stage::Verified => v1::Stage::Verified,
        };
        let is_current = leading.revision >= request.revision;
        let down = tunnels_not_up(&state, leading);
        let mut hosts: Vec<v1::HostProgress> = leading
            .lanes
            .iter()
            .map(|lane| self.host_progress((&state, leading), lane, is_current, &down))
            .collect();
        hosts.sort_by(|a, b| a.host.cmp(&b.host));
        let total = hosts.len();
        let is_waited_for = |host: &v1::HostProgress| request.include_unreachable || !host.is_unreachable;
        let furthest = hosts.iter().filter(|host| is_waited_for(host)).map(|host| host.stage).min();
        // If every host is unreachable, or there is none, there is nothing to wait for.
        let furthest = furthest.unwrap_or(v1::Stage::Verified.into());
        let at_rest = is_current && (leading.is_at_rest || wanted == v1::Stage::Committed);
        let silent = unanswered(&state, request.revision, |host| answers(leading, host));
        let blocker = silent.iter().find_map(|network| blocker(&state, leading, network));
        let furthest = match (&blocker, silent.is_empty()) {
            (Some(_), _) => v1::Stage::Committed.into(),
            (None, false) => furthest.min(v1::Stage::Programmed.into()),
            (None, true) => furthest,
        };
        let stage = if at_rest { furthest } else { v1::Stage::Committed.into() };
        hosts.retain(|host| host.stage < wanted.into());
        let waiting = live::count(hosts.len());
        v1::Progress {
            revision: leading.revision,
            stage,
            is_reached: at_rest && stage >= wanted.into(),
            waiting_for: hosts,
            hosts: live::count(total),
            hosts_reached: live::count(total).saturating_sub(waiting),
            planner: if state.settings().mode == Mode::ReadOnly && waiting > 0 {
                live::READ_ONLY.into()
            } else if let Some(why) = blocker.filter(|_| wanted != v1::Stage::Committed) {
                why
            } else if wanted == v1::Stage::Verified && !silent.is_empty() {
                format!("no host of {} answers, so it can't be verified", silent.join(", "))
            } else if at_rest {
                String::new()
            } else {
                "the leader is still applying the change".into()
            },
        }
    }

    /// A change is not verified just because tunnels are up: what `verify` calls broken or coming up must be
    /// resolved too.
    fn verified(
        &self,
        leading: &LeadingView,
        request: &v1::AwaitRequest,
        progress: v1::Progress,
    ) -> v1::Progress {
        if !progress.is_reached || request.stage() != v1::Stage::Verified {
            return progress;
        }
        let state = self.replica.read_stale().state;
        let pending = verify::pending(
            &state,
            leading.for_verification(&self.timeouts, self.clock.tick()),
            request.revision,
        );
        let Some(first) = pending.first() else { return progress };
        let planner = match pending.len() - 1 {
            0 => first.text.clone(),
            more => format!("{}, and {more} more: see `asterctl verify`", first.text),
        };
        v1::Progress { stage: v1::Stage::Programmed.into(), is_reached: false, planner, ..progress }
    }

    fn host_progress(
        &self,
        (state, leading): (&NetworkState, &LeadingView),
        lane: &LaneStatus,
        is_current: bool,
        down: &BTreeSet<HostId>,
    ) -> v1::HostProgress {
        let is_unreachable = match lane.evidence.session {
            SessionEvidence::Up { .. } => false,
            SessionEvidence::Awaited { .. } if is_served_by_pool(state, leading, lane.host, None) => false,
            SessionEvidence::Awaited { since, .. } | SessionEvidence::Down { since, .. } => {
                lane.last_error.is_some() || self.clock.tick().since(since) >= CONNECTING
            }
        };
        let is_connected = matches!(lane.evidence.session, SessionEvidence::Up { .. });
        let mut awaited = lane.awaits_pool.keys();
        let awaits_pool = awaited.any(|network| is_served_by_pool(state, leading, lane.host, Some(*network)));
        let stage = match lane.settled_at.filter(|_| !awaits_pool) {
            Some(_) if is_current && is_connected && down.contains(&lane.host) => v1::Stage::Programmed,
            Some(_) if is_current && is_connected => v1::Stage::Verified,
            Some(_) | None => v1::Stage::Committed,
        };
        let mut detail = live::waiting_for(state, lane);
        if detail.is_empty() && stage == v1::Stage::Programmed {
            detail = "BFD is not up on all of its tunnels".into();
        }
        v1::HostProgress { host: state.host_label(lane.host), stage: stage.into(), is_unreachable, detail }
    }
}

/// Why a network is on no host yet, if all of its hosts are silent and their pools know the reason.
fn blocker(state: &NetworkState, leading: &LeadingView, name: &str) -> Option<String> {
    let network = state.networks().values().find(|network| network.name.as_str() == name)?;
    let mut pools = network.pools.keys().filter_map(|pool| leading.pools.get(pool));
    let health = pools.find(|health| !health.problems.is_empty())?;
    let why = in_names(state, health.picture.as_deref(), health.problems.first()?);
    Some(format!("network {name} is on no host yet: {why}"))
}

/// Whether a host's pool is about to do what the host lacks: connect it to a network, or open its OVSDB with
/// the pool's first network.
fn is_served_by_pool(
    state: &NetworkState,
    leading: &LeadingView,
    host: HostId,
    network: Option<NetworkId>,
) -> bool {
    let Some(host) = state.hosts().get(&host) else { return false };
    let Some(xapi) = host.xapi.as_ref().filter(|xapi| xapi.is_in_service() && xapi.is_live) else {
        return false;
    };
    let carries_networks = state.networks().values().any(|network| network.spans(host));
    let network = network.and_then(|network| state.networks().get(&network));
    let lacking = network.map_or(Blocked::Silent, |network| Blocked::Network(network.name.to_string()));
    // What the pool can't remove, such as a deleted network with VMs, prevents nothing.
    let is_pool_well = leading.pools.get(&host.pool).is_some_and(|pool| {
        matches!(pool.session, PoolSession::Up { .. })
            && !pool.blocked.contains(&Blocked::Host(xapi.uuid))
            && !pool.blocked.contains(&lacking)
    });
    carries_networks && is_pool_well
}

fn answers(leading: &LeadingView, host: HostId) -> bool {
    leading.lane(host).is_some_and(|lane| lane.evidence.answers())
}

/// Hosts with a tunnel that is not up at their end, except probes and tunnels to hosts that do not answer.
fn tunnels_not_up(state: &NetworkState, leading: &LeadingView) -> BTreeSet<HostId> {
    let mut hosts = BTreeSet::new();
    for network in state.networks().values() {
        for link in live::links(state, Some(leading), network) {
            if link.kind != live::LinkKind::Probe && answers(leading, link.from) && answers(leading, link.to)
            {
                let ends = [link.from, link.to].into_iter().zip(link.states());
                hosts.extend(ends.filter(|(_, state)| !live::is_up(*state)).map(|(host, _)| host));
            }
        }
    }
    hosts
}
