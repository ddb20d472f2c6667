//! Asks the peers whether they accept this node's data directory and take part, and measures their distance.

use std::{sync::Arc, time::Duration};

use futures::future::{join, join_all};
use openraft::AsyncRuntime as _;

use super::{Participant, Transport};
use crate::{
    Peer, Role,
    net::{Description, Inspection},
    timing::ANSWER,
};

/// How long a member's acceptance of this node's data directory stays valid. A process with a copy may have
/// started since.
const ACCEPTED: Duration = Duration::from_secs(10);
/// TLS, the question, two for the peer's probe, and a retransmission.
const CLEARANCE_ROUND_TRIPS: u32 = 6;
/// How often the round trips are measured.
const PING_INTERVAL: Duration = Duration::from_secs(1);

impl<T: Transport> Participant<T> {
    /// Asks every other member whether it accepts this node's data directory, before this node takes part.
    /// Members that do not answer in time are ignored.
    pub async fn ask_for_clearance(&self) {
        let (gate, timeouts) = (&self.local_node.gate, self.timeouts());
        let (start, wait) = (timeouts.now(), timeouts.timing.election_max);
        let asked = self.other_members().into_iter().map(|peer| async move {
            let answer = async {
                // A refusal is noted where it arrives, and a disk that fails ends the replica.
                if let Ok(Description { sent: Some(sent), .. }) =
                    self.transport.describe(&peer, wait + ANSWER).await
                {
                    let _ = gate.wait_for(sent).await;
                }
            };
            // No round trip is known yet. A dead machine or a slow name lookup must not delay the start.
            let expiry = async {
                if T::Runtime::timeout(wait, self.transport.reach_machine(&peer)).await.is_ok() {
                    T::Runtime::sleep(wait + (timeouts.now() - start) * CLEARANCE_ROUND_TRIPS).await;
                }
            };
            T::Runtime::select2(answer, expiry).await;
        });
        join_all(asked).await;
        gate.grant();
        self.allow_election(true);
    }

    /// Asks members that have not answered lately whether they accept this node's data directory. The
    /// transport records the answers.
    pub async fn ask_silent(&self, deadline: Duration) {
        let mut silent = self.other_members();
        silent.retain(|peer| !self.local_node.known_peers.has_answered(peer.node, ACCEPTED));
        join_all(silent.iter().map(|peer| self.takes_part(peer, deadline))).await;
    }

    /// Runs as long as openraft does.
    pub async fn measure_round_trips(self: Arc<Self>) {
        let timeouts = self.timeouts();
        loop {
            let mut status = self.status();
            if status.role == Role::Stopped {
                return;
            }
            status.members.retain(|member| member.peer.node != self.node());
            timeouts.set_members(&status.members.iter().map(|it| (it.peer.node, it.voter)).collect());
            let pings = join_all(status.members.into_iter().map(|member| self.measure(member.peer)));
            join(pings, T::Runtime::sleep(PING_INTERVAL)).await;
        }
    }

    async fn measure(&self, peer: Peer) {
        let timeouts = self.timeouts();
        // The first call includes the handshakes, and the rest of the peer's start.
        if timeouts.round_trip(peer.node).is_zero() && !self.transport.ping(&peer, ANSWER).await {
            return;
        }
        let start = timeouts.now();
        if self.transport.ping(&peer, ANSWER).await {
            timeouts.record_round_trip(peer.node, timeouts.now() - start);
        }
    }

    /// Whether the peer answers now, and counts for a majority.
    pub(crate) async fn takes_part(&self, peer: &Peer, deadline: Duration) -> bool {
        self.transport.describe(peer, deadline).await.is_ok_and(|description| description.takes_part())
    }

    /// Asks and judges a node that may be refused.
    ///
    /// # Errors
    /// It does not answer, or as another node.
    pub async fn inspect(&self, peer: &Peer) -> Result<Inspection, T::Error> {
        // A learner may be farther away than any voter, and may need a new connection.
        let deadline = self.timeouts().failover() + self.timeouts().round_trip(peer.node) * 3;
        let (sender, description) = self.transport.probe(peer, deadline).await?;
        Ok(self.local_node.inspection(&sender, description))
    }

    fn other_members(&self) -> Vec<Peer> {
        let members = self.status().members.into_iter().map(|member| member.peer);
        members.filter(|peer| peer.node != self.node()).collect()
    }
}
