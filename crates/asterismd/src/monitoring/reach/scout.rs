//! The leader's side: asks the controllers for checks, publishes what they lack, and hands over.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::discriminant,
    time::Duration,
};

use asterism_api::v1;
use asterism_model::{NetworkState, NodeId};
use asterism_planner::{
    pools::PoolSession,
    reach::{self, Handover, MissedCalls, Results, Sample, Survey, Target},
};
use asterism_raft::{Peer, membership::STEP};
use futures::future::join_all;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::{info, warn};

use super::{Checker, checker::DEADLINE, from_proto, to_proto};
use crate::{
    base::{consensus::Consensus, peers::PeerClients},
    leader::{LeaderWatch, LeadingView},
    monitoring::{live, status::Statuses},
};

/// How often the leader looks at what it lacks.
const PACE: Duration = Duration::from_millis(250);
/// The sessions that one fault ends are all lost within this time, the interval of their probes.
const SETTLE: Duration = Duration::from_secs(1);
/// The leader's own checks start later than the others', so that hosts which return meanwhile count for it.
const HEAD_START: Duration = Duration::from_millis(500);
/// The time for the messages to and from another controller.
const TRANSIT: Duration = Duration::from_secs(2);
/// The leader checks only the first targets itself, since each handshake takes CPU time from its work.
const OWN_TARGETS: usize = 32;

/// Works while this controller leads.
pub struct Scout {
    pub consensus: Consensus,
    pub statuses: Statuses,
    pub peers: PeerClients,
    pub checker: Checker,
    pub view: LeaderWatch,
    /// For this controller's status.
    pub found: watch::Sender<v1::Reach>,
}

impl Scout {
    pub async fn run(self, mut stopped: watch::Receiver<bool>) {
        tokio::select! {
            _ = self.follow_leaderships() => {}
            _ = stopped.wait_for(|stopped| *stopped) => {}
        }
    }

    /// Ends with the leader's loop.
    async fn follow_leaderships(&self) -> Option<()> {
        let (mut view, mut handover) = (self.view.clone(), Handover::default());
        let mut calls = MissedCalls::default();
        loop {
            let epoch = view.wait_for(|it| it.leading.is_some()).await.ok()?.leading.as_ref()?.epoch;
            let ended = async {
                view.wait_for(|it| it.leading.as_ref().is_none_or(|it| it.epoch != epoch)).await.is_ok()
            };
            tokio::select! {
                () = self.survey() => {}
                () = self.hand_over_if_due(&mut handover) => {}
                () = self.hand_over_if_uncalled(&mut calls) => {}
                is_running = ended => is_running.then_some(())?,
            }
            self.found.send_replace(v1::Reach::default());
        }
    }

    /// The leader is surveyed too: its sessions may be older than a firewall rule or a host's new CA.
    async fn survey(&self) {
        // With the time at which each controller has started.
        let mut surveys: BTreeMap<NodeId, (Option<u64>, Survey)> = BTreeMap::new();
        loop {
            sleep(Survey::PACE).await;
            let (state, clock) = (self.consensus.state(), &self.consensus.clock);
            let connected = &self.select(reach::targets(&state), |has| has == Some(true));
            let rounds = self.consensus.status().members.into_iter().map(|member| {
                let known = surveys.remove(&member.peer.node);
                async move {
                    // A restart may have changed its files.
                    let started = if connected.is_empty() { None } else { self.start_of(&member.peer).await };
                    let (_, mut survey) = known.filter(|(at, _)| *at == started).unwrap_or_default();
                    let most = if member.peer.node == self.consensus.node { OWN_TARGETS } else { usize::MAX };
                    let targets = survey.next_round(&connected[..connected.len().min(most)], clock.tick());
                    if !targets.is_empty() {
                        survey.record(self.ask(&member.peer, &targets).await.map(results), clock.tick());
                    }
                    (member.peer.node, (started, survey))
                }
            });
            surveys = join_all(rounds).await.into_iter().collect();
            self.publish(surveys.iter().flat_map(|(node, (_, it))| summarize(&state, *node, it)).collect());
        }
    }

    /// `None` for this controller, and for one that does not answer.
    async fn start_of(&self, peer: &Peer) -> Option<u64> {
        let other = Some(peer).filter(|peer| peer.node != self.consensus.node)?;
        Some(self.statuses.ask(other).await.ok()?.started_at_ms)
    }

    fn publish(&self, unreached: Vec<v1::Unreached>) {
        let before = self.found.send_replace(v1::Reach { unreached: unreached.clone() }).unreached;
        for new in unreached.iter().filter(|it| before.iter().all(|known| known.node != it.node)) {
            warn!(
                node = new.node,
                name = new.name,
                error = new.error,
                "a controller fails a check of its reach"
            );
        }
    }

    async fn hand_over_if_due(&self, handover: &mut Handover) {
        let (clock, replica) = (&self.consensus.clock, &self.consensus.replica);
        let (mut index, mut sample) = (0, Sample::default());
        loop {
            sleep(PACE).await;
            let view = replica.read_stale();
            if view.index != index {
                (index, sample) = (view.index, Sample::of(&view.state));
            }
            if !handover.is_due(&sample, &self.not_failed(&sample), clock.tick()) {
                continue;
            }
            sleep(SETTLE).await;
            let own = self.not_failed(&sample);
            let successor = self.compare(&sample, &own).await;
            handover.record_comparison(own, clock.tick());
            let Some(to) = successor else { continue };
            // This future ends with the leadership, possibly before the transfer returns.
            handover.record_handover(clock.tick());
            info!(%to, "handing over to a controller that reaches more hosts or pools");
            if let Err(error) = replica.transfer_leadership(Some(to), STEP).await {
                warn!(%error, "leadership not transferred");
            }
        }
    }

    async fn hand_over_if_uncalled(&self, calls: &mut MissedCalls) {
        let (clock, node) = (&self.consensus.clock, self.consensus.node);
        calls.begin_leadership();
        loop {
            sleep(SETTLE).await;
            let is_uncalled =
                self.view.borrow().leading.as_ref().is_some_and(|it| it.firewalls.is_mostly_uncalled());
            if !calls.is_due(is_uncalled, clock.tick()) {
                continue;
            }
            let state = self.consensus.state();
            let sample = &Sample::of(&state);
            let own = &self.not_failed(sample);
            let voters = self.consensus.status().members.into_iter().filter(|it| it.voter).map(|it| it.peer);
            let others =
                voters.filter(|peer| peer.node != node && !state.membership().drained().contains(&peer.node));
            let able = join_all(others.map(|peer| async move {
                (!sample.is_clearly_more(own, &self.reached_by(&peer, own).await?)).then_some(peer.node)
            }));
            let able = able.await.into_iter().flatten().collect();
            let Some(to) = calls.hand_over(node, &able, clock.tick()) else { continue };
            info!(%to, "handing over, since most bridges with a firewall do not call this controller");
            if let Err(error) = self.consensus.replica.transfer_leadership(Some(to), STEP).await {
                warn!(%error, "leadership not transferred");
            }
        }
    }

    /// Returns a voter that reaches clearly more. Hosts that work are checked only if there may be one.
    async fn compare(&self, sample: &Sample, had: &BTreeSet<Target>) -> Option<NodeId> {
        let lacking = &sample.targets().filter(|target| !had.contains(target)).collect();
        let voters = self.consensus.status().members.into_iter().filter(|it| it.voter).map(|it| it.peer);
        let (this, others): (Vec<Peer>, Vec<Peer>) = voters.partition(|it| it.node == self.consensus.node);
        let this = this.first().filter(|_| !others.is_empty())?;
        let others = join_all(others.into_iter().map(|peer| async move {
            let gained = self.reached_by(&peer, lacking).await?;
            sample.is_clearly_more(&(&gained | had), had).then_some(())?;
            Some((peer.node, &gained | &self.reached_by(&peer, had).await?))
        }));
        // A session may only be waiting for its next attempt, or fail in a way that every leader would meet.
        let retried = async {
            sleep(HEAD_START).await;
            self.reached_by(this, lacking).await
        };
        let (others, retried) = tokio::join!(others, retried);
        let own = &(&retried? | had) | &self.not_failed(sample);
        sample.successor(&own, &others.into_iter().flatten().collect())
    }

    /// `None` if the controller gives no results, or may not lead.
    async fn reached_by(&self, peer: &Peer, targets: &BTreeSet<Target>) -> Option<BTreeSet<Target>> {
        if targets.is_empty() {
            return Some(BTreeSet::new());
        }
        let answer = self.ask(peer, targets).await.filter(|answer| answer.may_lead)?;
        Some(results(answer).into_iter().filter_map(|(target, it)| it.is_ok().then_some(target)).collect())
    }

    async fn ask(&self, peer: &Peer, targets: &BTreeSet<Target>) -> Option<v1::CheckReachResponse> {
        let request = v1::CheckReachRequest { targets: targets.iter().copied().map(to_proto).collect() };
        if peer.node == self.consensus.node {
            return self.checker.answer(request).await.ok();
        }
        let mut admin = self.peers.admin(peer).ok()?;
        Some(timeout(DEADLINE + TRANSIT, admin.check_reach(request)).await.ok()?.ok()?.into_inner())
    }

    fn not_failed(&self, sample: &Sample) -> BTreeSet<Target> {
        self.select(sample.targets().collect(), |has| has != Some(false)).into_iter().collect()
    }

    fn select(&self, mut targets: Vec<Target>, keeps: fn(Option<bool>) -> bool) -> Vec<Target> {
        let view = self.view.borrow().clone();
        targets.retain(|target| keeps(view.leading.as_ref().and_then(|leading| self.has(leading, *target))));
        targets
    }

    /// Whether the leader has the target now; `None` before its first attempt has ended, or while the target
    /// waits to be read.
    fn has(&self, leading: &LeadingView, target: Target) -> Option<bool> {
        Some(match target {
            Target::Host(host) => leading
                .lane(host)
                .filter(|lane| !lane.is_untried() && !lane.evidence.is_queued)?
                .evidence
                .answers(),
            Target::Xapi(pool) => matches!(leading.pools.get(&pool)?.session, PoolSession::Up { .. }),
            Target::TunnelSecret => self.checker.check_secret(&self.consensus.state()).is_ok(),
        })
    }
}

fn results(answer: v1::CheckReachResponse) -> Results {
    let result = |it: v1::ReachResult| Some((from_proto(it.target?)?, it.error.map_or(Ok(()), Err)));
    answer.results.into_iter().filter_map(result).collect()
}

/// One entry for each kind of target that a controller lacks.
fn summarize(state: &NetworkState, node: NodeId, survey: &Survey) -> Vec<v1::Unreached> {
    let all: Vec<_> = survey.unreached().collect();
    let entry = |of_kind: &[(Target, &str)]| {
        let (first, error) = of_kind[0];
        let name = match first {
            Target::Host(host) => state.host_label(host),
            Target::Xapi(pool) => state.pool_label(pool),
            Target::TunnelSecret => String::new(),
        };
        let (first, more) = (Some(to_proto(first)), live::count(of_kind.len() - 1));
        v1::Unreached { node: node.0, first, name, error: error.to_owned(), more }
    };
    all.chunk_by(|one, other| discriminant(&one.0) == discriminant(&other.0)).map(entry).collect()
}
