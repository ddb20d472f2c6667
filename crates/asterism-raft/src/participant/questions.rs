//! Asks the peers whether they accept this node's data directory, and whether they take part.

use std::time::Duration;

use futures::future::join_all;
use openraft::AsyncRuntime as _;

use super::{Participant, Transport};
use crate::{
    Peer,
    net::{Description, Inspection},
};

/// How long a member's acceptance of this node's data directory stays valid. A process with a copy may have
/// started since.
const ACCEPTED: Duration = Duration::from_secs(10);

impl<T: Transport> Participant<T> {
    /// Asks every other member whether it accepts this node's data directory, before this node takes part.
    /// Members that do not answer in time are ignored.
    pub async fn ask_for_clearance(&self, deadline: Duration) {
        let gate = &self.local_node.gate;
        let asked = self.other_members().into_iter().map(|peer| async move {
            // A refusal is noted where it arrives, and a disk that fails ends the replica.
            if let Ok(Description { sent: Some(sent), .. }) = self.transport.describe(&peer, deadline).await {
                let _ = gate.wait_for(sent).await;
            }
        });
        // A slow name lookup must not delay the start.
        drop(T::Runtime::timeout(deadline, join_all(asked)).await);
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

    /// Whether the peer answers now, and is not refused.
    pub(crate) async fn takes_part(&self, peer: &Peer, deadline: Duration) -> bool {
        self.transport.describe(peer, deadline).await.is_ok_and(|description| description.refused.is_none())
    }

    /// Asks and judges a node that may be refused.
    ///
    /// # Errors
    /// It does not answer, or as another node.
    pub async fn inspect(&self, peer: &Peer, deadline: Duration) -> Result<Inspection, T::Error> {
        let (sender, description) = self.transport.probe(peer, deadline).await?;
        Ok(self.local_node.inspection(&sender, description))
    }

    fn other_members(&self) -> Vec<Peer> {
        let members = self.status().members.into_iter().map(|member| member.peer);
        members.filter(|peer| peer.node != self.node()).collect()
    }
}
