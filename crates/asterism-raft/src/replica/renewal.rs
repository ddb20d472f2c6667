//! Replicas whose data directory has lost acknowledged data: finds them, and lets them restart with an empty
//! directory.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{DirectoryId, NodeId};
use futures::future::join_all;
use tokio::time::timeout;

use super::{Inner, Peer, Replica, metrics};
use crate::net::{Class, Clearance, Description, Gate, Method, Refused};

/// A node's report about its data directory, which it gives even if it is refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspection {
    pub directory: DirectoryId,
    /// It belongs to no cluster.
    pub is_empty: bool,
    /// Why it takes no part, if it knows that it lost data.
    pub refused: Option<String>,
    /// Why this node does not accept the directory, as the node describes it now.
    pub loss: Option<String>,
}

impl Replica {
    /// Why this node takes no part, if its data directory has lost what it acknowledged.
    pub fn refusal(&self) -> Option<String> {
        match self.inner.gate().state() {
            Clearance::Refused(why) => Some(why),
            Clearance::Pending | Clearance::Granted => None,
        }
    }

    /// The members whose messages this node refused within that time, since their data directories lack
    /// something.
    pub fn refused_members(&self, lately: Duration) -> BTreeMap<NodeId, Refused> {
        self.inner.links.known_peers().refused(lately)
    }

    /// # Errors
    /// It does not answer, or as another node.
    pub async fn inspect(&self, peer: &Peer, deadline: Duration) -> Result<Inspection, String> {
        let asked = self.inner.links.inspect(peer, deadline).await;
        let (sender, Description { members, refused, .. }) = asked.map_err(|error| error.to_string())?;
        let (directory, reported) = (sender.directory, sender.history.as_ref());
        let checked = self.inner.links.known_peers().check(peer.node, directory, reported);
        let loss = checked.err().map(|loss| loss.to_string());
        Ok(Inspection { directory, is_empty: members.is_empty(), refused, loss })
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

    /// Whether this node may lead as far as its data directory is concerned.
    pub(super) fn is_cleared(&self) -> bool {
        self.inner.gate().state() == Clearance::Granted && self.inner.gate().is_complete()
    }

    /// Asks every other member whether it accepts this node's data directory, before this node takes part.
    /// Members that do not answer in time are ignored.
    pub(super) async fn ask_for_clearance(&self, deadline: Duration) {
        let own = self.inner.config.node.0;
        let members = metrics(&self.inner.raft).membership_config;
        let others = members.nodes().filter(|(node, _)| **node != own);
        let asked = others.map(|(node, address)| async {
            let peer = Peer { node: NodeId(*node), address: address.0.clone() };
            let answer = self.inner.links.call::<_, Description>(
                &peer,
                Class::Control,
                Method::Describe,
                &(),
                deadline,
            );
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
