//! A replica's peer protocol: the checks before it answers and before it participates.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use asterism_model::{DirectoryId, NodeId};
use asterism_raft::parts::{
    Clearance, Envelope, LocalNode, LogId, LogStore, Position, StateMachine, Vote, past,
};
use openraft::{AsyncRuntime as _, async_runtime::watch::WatchReceiver as _, raft::AppendEntriesRequest};
use openraft_rt_sim::SimRuntime;

use super::{
    Raft, Types,
    network::{BootId, Network, Own, Refusal, Unanswered},
};

/// One boot of a machine, as the network sees it.
#[derive(Clone)]
pub(super) struct Peer {
    pub node: u64,
    pub boot_id: BootId,
    pub raft: Raft,
    pub local_node: Arc<LocalNode>,
    pub machine: StateMachine,
    pub log: LogStore,
    pub is_silent: bool,
    /// Set when the cluster asks this node to restart with an empty disk.
    pub renewal: Arc<AtomicBool>,
}

/// A node's description of itself.
#[derive(Debug, Clone)]
pub(super) struct Description {
    pub is_empty: bool,
    pub is_refused: bool,
    /// Why the asker does not accept its disk.
    pub loss: Option<String>,
    /// The greatest entry that the asker sent as a leader.
    sent: Option<Position>,
}

impl Peer {
    pub fn own(&self) -> Own {
        let Self { node, boot_id, local_node, is_silent, .. } = self.clone();
        Own { node, boot_id, local_node, is_silent }
    }

    /// Whether this replica and the sender may both take part. `takes_part` is false for messages that also a
    /// sender that lost data may send.
    pub async fn admit(&self, envelope: &Envelope, takes_part: bool) -> Result<(), Refusal> {
        let sender = self.local_node.check(envelope)?;
        self.local_node.require_clearance()?;
        let known_peers = &self.local_node.known_peers;
        let met = known_peers.meet(sender.node, sender.directory, sender.history.as_ref(), takes_part).await;
        met.map_err(|_| Refusal::stopped())
    }

    /// Answers even if this node may not participate.
    async fn describe(&self, envelope: &Envelope) -> Result<Description, Refusal> {
        let sender = self.local_node.check(envelope)?;
        let met = self
            .local_node
            .known_peers
            .meet(sender.node, sender.directory, sender.history.as_ref(), false)
            .await;
        met.map_err(|_| Refusal::stopped())?;
        let is_refused = matches!(self.local_node.gate.state(), Clearance::Refused(_));
        let config = self.raft.metrics().borrow_watched().membership_config.clone();
        let is_voter = config.voter_ids().any(|voter| voter == self.node);
        let sent = self.local_node.known_peers.sent(sender.node, is_voter);
        Ok(Description { is_empty: self.members().is_empty(), is_refused, loss: None, sent })
    }

    fn renew(&self, envelope: &Envelope, loss: Option<&str>) -> Result<(), Refusal> {
        self.local_node.check(envelope)?;
        if let Some(loss) = loss {
            self.local_node.gate.refuse(loss);
        }
        if matches!(self.local_node.gate.state(), Clearance::Refused(_)) {
            self.renewal.store(true, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Notes what the log of a leader or candidate holds, before it is answered.
    pub fn note_leader(&self, from: u64, vote: &Vote, last: Option<&LogId>) -> Option<()> {
        self.local_node.known_peers.led(NodeId(from), vote.leader_id().term, last.into()).ok()
    }

    /// Whether it stands for election, as in `Replica::allow_election`.
    pub fn stand_if_complete(&self) {
        let gate = &self.local_node.gate;
        self.raft.runtime_config().elect(gate.state() == Clearance::Granted && gate.is_complete());
    }

    /// Stops itself if the leader's log does not hold what was applied here.
    pub fn require_same_past(&self, rpc: &AppendEntriesRequest<Types>) -> Option<()> {
        let term = self.raft.metrics().borrow_watched().current_term;
        match past::check(&self.machine, &self.log, term, rpc) {
            Ok(Ok(())) => Some(()),
            Ok(Err(sentence)) => {
                self.machine.give_up(sentence);
                None
            }
            Err(_) => None,
        }
    }

    pub fn members(&self) -> Vec<u64> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics.membership_config.nodes().map(|(node, _)| *node).collect()
    }
}

/// Requests that are answered regardless of clearance.
impl Network {
    pub async fn describe(&self, node: u64, deadline: Duration) -> Result<Description, Unanswered> {
        let client = self.client(node);
        let serve = |peer: Peer, envelope: Envelope| async move { peer.describe(&envelope).await };
        let (envelope, description) = client.ask(deadline, serve).await?;
        client.open(&envelope, false).await?;
        Ok(description)
    }

    /// Describes a refused node and identifies its disk.
    pub async fn inspect(
        &self,
        node: u64,
        deadline: Duration,
    ) -> Result<(DirectoryId, Description), Unanswered> {
        let serve = |peer: Peer, envelope: Envelope| async move { peer.describe(&envelope).await };
        let (envelope, mut description) = self.client(node).ask(deadline, serve).await?;
        let opened = self.own.local_node.open_from_refused::<()>(&envelope, NodeId(node));
        let ((), sender) = opened.map_err(|problem| Unanswered::Refused(problem.to_string()))?;
        let (directory, told) = (sender.directory, sender.history.as_ref());
        let checked = self.own.local_node.known_peers.check(sender.node, directory, told);
        description.loss = checked.err().map(|loss| loss.to_string());
        Ok((directory, description))
    }

    pub async fn renew(&self, node: u64, loss: Option<String>, deadline: Duration) -> Result<(), Unanswered> {
        let serve = move |peer: Peer, envelope: Envelope| {
            let loss = loss.clone();
            async move { peer.renew(&envelope, loss.as_deref()) }
        };
        self.client(node).ask(deadline, serve).await.map(drop)
    }
}

/// Asks all other members before the replica takes part, as `Replica::start` does.
pub(super) async fn ask_for_clearance(peer: Peer, network: Network, deadline: Duration) {
    let others = peer.members().into_iter().filter(|node| *node != peer.node);
    let asked: Vec<_> = others
        .map(|node| {
            let network = network.clone();
            SimRuntime::spawn(async move {
                // A refusal is noted where it arrives, and a disk that fails ends the replica.
                if let Ok(Description { sent: Some(sent), .. }) = network.describe(node, deadline).await {
                    let _ = network.own.local_node.gate.wait_for(sent).await;
                }
            })
        })
        .collect();
    for question in asked {
        let _ = question.await;
    }
    peer.local_node.gate.grant();
    peer.stand_if_complete();
}
