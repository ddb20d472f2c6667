//! A replica's peer protocol: the checks before it answers and before it participates.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use asterism_model::NodeId;
use asterism_raft::{
    Inspection,
    parts::{Description, Envelope, LocalNode, Question, Sender, StateMachine},
};
use openraft::{AsyncRuntime as _, async_runtime::watch::WatchReceiver as _};
use openraft_rt_sim::SimRuntime;

use super::{
    Raft,
    network::{BootId, Network, Refusal, Unanswered},
};

/// As in production.
const PROBE: Duration = Duration::from_secs(2);
const PROBE_BEFORE_ANSWER: Duration = Duration::from_millis(200);

/// One boot of a machine, as the network sees it.
#[derive(Clone)]
pub(super) struct Peer {
    pub node: u64,
    pub boot_id: BootId,
    pub network: Network,
    pub raft: Raft,
    pub local_node: Arc<LocalNode>,
    pub machine: StateMachine,
    /// Set when the cluster asks this node to restart with an empty disk.
    pub renewal: Arc<AtomicBool>,
}

impl Peer {
    /// Whether this replica and the sender may both take part. `takes_part` is false for messages that also a
    /// sender that lost data may send.
    pub async fn admit(&self, envelope: &Envelope, takes_part: bool) -> Result<(), Refusal> {
        let sender = self.local_node.check(envelope)?;
        self.local_node.require_clearance()?;
        if self.local_node.known_peers.is_new_start(&sender) {
            self.meet_newcomer(sender.clone(), true).await?;
        }
        self.local_node.meet(&sender, takes_part).await.map_err(|_| Refusal::stopped())
    }

    async fn meet_newcomer(&self, sender: Sender, counts: bool) -> Result<(), Refusal> {
        let Self { network, local_node, .. } = self.clone();
        let meeting = SimRuntime::spawn(async move {
            local_node.require_alone(&sender, network.probe(sender.node.0, PROBE).await.ok())?;
            if counts {
                local_node.meet(&sender, false).await.map_err(|_| Refusal::stopped())
            } else {
                Ok(())
            }
        });
        meeting.await.map_err(|_| Refusal::stopped())?
    }

    /// Answers even if this node may not participate.
    async fn describe(&self, envelope: &Envelope, question: Question) -> Result<Description, Refusal> {
        let sender = self.local_node.check(envelope)?;
        if self.local_node.known_peers.is_new_start(&sender) {
            let meeting = self.meet_newcomer(sender.clone(), !question.is_refused);
            SimRuntime::timeout(PROBE_BEFORE_ANSWER, meeting).await.unwrap_or(Ok(()))?;
        } else {
            self.local_node.meet(&sender, false).await.map_err(|_| Refusal::stopped())?;
        }
        Ok(self.description(&sender, &question))
    }

    fn description(&self, asker: &Sender, question: &Question) -> Description {
        let config = self.raft.metrics().borrow_watched().membership_config.clone();
        let members = config.nodes().map(|(node, address)| (*node, address.0.clone())).collect();
        let is_voter = config.voter_ids().any(|voter| voter == self.node);
        self.local_node.describe(asker.node, question, members, is_voter)
    }

    fn renew(&self, envelope: &Envelope, loss: Option<&str>) -> Result<(), Refusal> {
        self.local_node.check(envelope)?;
        if let Some(loss) = loss {
            self.local_node.gate.refuse(loss);
        }
        if self.local_node.gate.refusal().is_some() {
            self.renewal.store(true, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Notes the term of a candidate, before it is answered.
    pub fn note_candidate(&self, from: u64, term: u64) -> Option<()> {
        self.local_node.known_peers.led(NodeId(from), term, Default::default()).ok()
    }

    /// Whether it stands for election, as in `Replica::allow_election`.
    pub fn stand_if_complete(&self) {
        let may_lead = self.local_node.require_clearance().is_ok() && self.local_node.gate.is_complete();
        self.raft.runtime_config().elect(may_lead);
    }

    pub fn members(&self) -> Vec<u64> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics.membership_config.nodes().map(|(node, _)| *node).collect()
    }
}

/// Requests that are answered regardless of clearance.
impl Network {
    pub async fn describe(&self, node: u64, deadline: Duration) -> Result<Description, Unanswered> {
        let (client, question) = (self.client(node), self.own.local_node.question());
        let serve =
            move |peer: Peer, envelope: Envelope| async move { peer.describe(&envelope, question).await };
        let (envelope, description) = client.ask(deadline, serve).await?;
        client.open(&envelope, false).await?;
        self.own.local_node.take_description(NodeId(node), &description);
        Ok(description)
    }

    async fn probe(&self, node: u64, deadline: Duration) -> Result<(Sender, Description), Unanswered> {
        let serve = |peer: Peer, envelope: Envelope| async move {
            Ok(peer.description(&peer.local_node.check_member(&envelope)?, &Question::PROBE))
        };
        let (envelope, description) = self.client(node).ask(deadline, serve).await?;
        let opened = self.own.local_node.open_from_refused::<()>(&envelope, NodeId(node));
        let ((), sender) = opened.map_err(|problem| Unanswered::Refused(problem.to_string()))?;
        Ok((sender, description))
    }

    pub async fn inspect(&self, node: u64, deadline: Duration) -> Result<Inspection, Unanswered> {
        let (sender, description) = self.probe(node, deadline).await?;
        Ok(self.own.local_node.inspection(&sender, description))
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
