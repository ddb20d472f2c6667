//! Replaces a leader whose process has ended, without waiting for its lease.
//!
//! A silent leader may only be slow, and an election would disturb it, so its followers wait. If its address
//! refuses connections, the process has ended: the machine answers, but nothing listens there. When a
//! majority of the voters finds this, one of them stands for election at once (docs/adr/0031).

use std::{
    cmp::Reverse,
    io::ErrorKind,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use asterism_model::NodeId;
use futures::future::join_all;
use openraft::{errors::Fatal, raft::TransferLeaderRequest};
use serde::{Deserialize, Serialize};
use tokio::{
    net::TcpStream,
    time::{Instant, sleep, timeout},
};

use super::Links;
use crate::{
    Peer,
    participant::{
        Participant,
        status::{leader, metrics},
    },
    types::{LogId, TokioTypes, Vote},
};

/// How long a connection, or another voter's consent, may take on a LAN. Later, an election is as quick.
const ANSWER: Duration = Duration::from_millis(100);

type Metrics = openraft::RaftMetrics<TokioTypes>;

/// A voter's request to succeed a leader whose process has ended.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Candidacy {
    /// The vote by which that leader leads.
    vote: Vote,
    /// The requester's last entry.
    last: Option<LogId>,
}

/// A handle; clones are the same.
#[derive(Clone)]
pub struct Succession {
    participant: Arc<Participant<Links>>,
    /// When a leader's address last refused a connection.
    refused: Arc<Mutex<Option<(NodeId, Instant)>>>,
}

impl Succession {
    pub fn new(participant: Arc<Participant<Links>>) -> Self {
        Self { participant, refused: Arc::default() }
    }

    /// Monitors the leader as long as openraft runs.
    pub async fn watch(self) {
        let timeouts = self.participant.timeouts();
        loop {
            // Each heartbeat waits for the answer to the previous one, and is a little late now and then.
            let silence_limit =
                timeouts.timing.heartbeat.max(timeouts.farthest()) + timeouts.timing.heartbeat / 2;
            let metrics = metrics(&self.participant.raft);
            if metrics.running_state.is_err() {
                return;
            }
            let silent = self.followed(&metrics).and_then(|leader| self.silence_of(&leader));
            let pause = match silent {
                Some(silence) if silence >= silence_limit => {
                    if self.follow(&metrics).await.is_err() {
                        return;
                    }
                    timeouts.timing.heartbeat
                }
                Some(silence) => silence_limit - silence,
                None => silence_limit,
            };
            sleep(pause).await;
        }
    }

    /// Stands for election if a majority finds that the leader's process has ended.
    async fn follow(&self, metrics: &Metrics) -> Result<(), Fatal<TokioTypes>> {
        let Some(leader) = self.followed(metrics) else { return Ok(()) };
        if !self.participant.may_lead() || !self.has_ended(&leader).await {
            return Ok(());
        }
        let own = self.participant.node();
        let membership = &metrics.membership_config;
        // While the members change, two majorities count; that is rare, and the election timeout handles it.
        let [voters] = membership.membership().get_joint_config().as_slice() else { return Ok(()) };
        if !voters.contains(&own.0) {
            return Ok(());
        }
        let candidacy = Candidacy { vote: metrics.vote, last: self.participant.local_node.log.bounds().last };
        let others = voters.iter().filter(|voter| **voter != own.0 && **voter != leader.node.0);
        let others = others.filter_map(|voter| {
            Some(Peer { node: NodeId(*voter), address: membership.get_node(voter)?.0.clone() })
        });
        let asked =
            others.map(|peer| {
                let candidacy = &candidacy;
                async move {
                    self.participant.transport.ask_for_consent(&peer, candidacy, 2 * self.deadline()).await
                }
            });
        let consents = join_all(asked).await.into_iter().filter(|consents| *consents).count();
        if consents < voters.len() / 2 {
            return Ok(());
        }
        tracing::info!(%leader, "the leader's process has ended; starting an election");
        let request = TransferLeaderRequest::new(candidacy.vote, own.0, candidacy.last);
        // Refused if another leads by now.
        self.participant.raft.handle_transfer_leader(request).await.map(drop)
    }

    /// Whether this node accepts `from` as successor: it also finds the leader gone, and is not the better
    /// candidate.
    pub async fn consents(&self, from: NodeId, candidacy: &Candidacy) -> bool {
        let metrics = metrics(&self.participant.raft);
        let Some(leader) = self.followed(&metrics).filter(|_| metrics.vote == candidacy.vote) else {
            return false;
        };
        let (own, last) = (self.participant.node(), self.participant.local_node.log.bounds().last);
        let would_win = self.participant.may_lead() && (last, Reverse(own)) > (candidacy.last, Reverse(from));
        let is_silent = self
            .silence_of(&leader)
            .is_some_and(|silence| silence > self.participant.timeouts().timing.heartbeat);
        last <= candidacy.last && !would_win && is_silent && self.has_ended(&leader).await
    }

    /// The leader, if it is another node.
    fn followed(&self, metrics: &Metrics) -> Option<Peer> {
        leader(metrics).filter(|leader| leader.node != self.participant.node())
    }

    /// The time since the peer's last message; `None` if there was none.
    fn silence_of(&self, peer: &Peer) -> Option<Duration> {
        self.participant.transport.addresses().silence_of(peer.node)
    }

    /// Whether the machine answers, but refuses the connection.
    async fn has_ended(&self, leader: &Peer) -> bool {
        let refused = || self.refused.lock().unwrap_or_else(PoisonError::into_inner);
        // The last result saves a round trip, if it is younger than one.
        let round_trip = self.participant.timeouts().round_trip(leader.node);
        if refused().is_some_and(|(node, at)| node == leader.node && at.elapsed() < round_trip) {
            return true;
        }
        let address = self.participant.transport.address(leader).into_owned();
        let connected = timeout(self.deadline(), TcpStream::connect(address)).await;
        let has_ended = matches!(connected, Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused);
        *refused() = has_ended.then(|| (leader.node, Instant::now()));
        has_ended
    }

    fn deadline(&self) -> Duration {
        ANSWER + self.participant.timeouts().farthest() * 3 / 2
    }
}
