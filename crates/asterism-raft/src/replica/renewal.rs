//! Replicas whose data directory has lost acknowledged data: finds them, and lets them restart with an empty
//! directory.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::NodeId;
use futures::future::join_all;
use tokio::time::timeout;

use super::{Inner, Peer, Replica, metrics};
use crate::net::{Description, Gate, Inspection, Refused};

impl Replica {
    /// Why this node takes no part, if its data directory is refused.
    pub fn refusal(&self) -> Option<String> {
        self.inner.gate().refusal()
    }

    /// The members whose messages this node refused within that time, since their data directories lack
    /// something.
    pub fn refused_members(&self, lately: Duration) -> BTreeMap<NodeId, Refused> {
        self.inner.links.known_peers().refused(lately)
    }

    /// # Errors
    /// It does not answer, or as another node.
    pub async fn inspect(&self, peer: &Peer, deadline: Duration) -> Result<Inspection, String> {
        self.inner.links.inspect(peer, deadline).await.map_err(|error| error.to_string())
    }

    /// Makes a member that lost data restart with an empty directory.
    ///
    /// # Errors
    /// It does not answer, or knows nothing of a loss.
    pub async fn renew_member(
        &self,
        peer: &Peer,
        loss: Option<&str>,
        deadline: Duration,
    ) -> Result<(), String> {
        self.inner.links.renew(peer, loss, deadline).await.map_err(|error| error.to_string())
    }

    /// Resolves when the cluster tells this node to restart with an empty directory: after [`Self::shutdown`]
    /// call [`crate::set_aside`], then start it again.
    pub async fn renewal(&self) {
        let mut renewal = self.inner.service.renewal();
        // The service lives as long as `self`.
        let _ = renewal.wait_for(|is_wanted| *is_wanted).await;
    }

    /// Asks every other member whether it accepts this node's data directory, before this node takes part.
    /// Members that do not answer in time are ignored.
    pub(super) async fn ask_for_clearance(&self, deadline: Duration) {
        let own = self.inner.config.node.0;
        let members = metrics(&self.inner.raft).membership_config;
        let others = members.nodes().filter(|(node, _)| **node != own);
        let asked = others.map(|(node, address)| async {
            let peer = Peer { node: NodeId(*node), address: address.0.clone() };
            let answer = self.inner.links.describe(&peer, deadline);
            // A refusal is noted where it arrives, and a disk that fails ends the replica.
            if let Ok(Description { sent: Some(sent), .. }) = answer.await {
                let _ = self.inner.gate().wait_for(sent).await;
            }
        });
        // A slow name lookup must not delay the start.
        drop(timeout(deadline, join_all(asked)).await);
        self.inner.gate().grant();
        self.allow_election(true);
    }
}

impl Inner {
    fn gate(&self) -> &Gate {
        self.links.gate()
    }
}
