//! Collects the status of this controller and of the other members, and compares their clocks.

mod digests;
pub mod isolation;
pub mod levels;
mod local;

use std::{error::Error as _, iter, sync::Arc, time::Duration};

use asterism_api::v1;
use asterism_model::{NodeId, clocks::ComparedClocks};
use asterism_raft::Peer;
use futures::future::join_all;
use tokio::time::Instant;
use tonic::Request;

pub use digests::Digests;
pub use local::LocalStatus;

use crate::base::peers::PeerClients;

/// How long another controller may take to report its status, on top of the round trip. Shorter than clients
/// wait, so that a frozen controller delays nobody.
const ASK_DEADLINE: Duration = Duration::from_secs(1);

/// The time within which changes of the leader are counted.
pub const RECENT_LEADERS: Duration = Duration::from_secs(600);

/// A member with its status, or why it has none.
pub type MemberReport = (Peer, Result<v1::ControllerStatus, String>);

/// Asks controllers for their status.
#[derive(Clone)]
pub struct Statuses {
    node: NodeId,
    local: Arc<LocalStatus>,
    peers: PeerClients,
}

impl Statuses {
    pub fn new(node: NodeId, local: LocalStatus, peers: PeerClients) -> Self {
        Self { node, local: Arc::new(local), peers }
    }

    pub async fn own_status(&self) -> v1::ControllerStatus {
        self.local.collect().await
    }

    pub async fn ask(&self, peer: &Peer) -> Result<v1::ControllerStatus, String> {
        let mut admin = self.peers.admin(peer).map_err(|error| error.to_string())?;
        let mut request = Request::new(v1::GetClusterStatusRequest { local: true, diagnosis: None });
        let deadline = ASK_DEADLINE + self.local.replica.timeouts().round_trip(peer.node);
        request.set_timeout(deadline);
        let asking = admin.get_cluster_status(request);
        let answer = match tokio::time::timeout(deadline, asking).await {
            Ok(Ok(answer)) => answer.into_inner(),
            Ok(Err(status)) => {
                // The message of a failed connection is only "tcp connect error".
                let cause = iter::successors(status.source(), |&error| error.source()).last();
                return Err(cause.map_or_else(|| status.message().to_owned(), ToString::to_string));
            }
            Err(_) => return Err(format!("no answer within {deadline:.0?}")),
        };
        answer
            .controllers
            .into_iter()
            .filter(|replica| replica.node == peer.node.0)
            .find_map(|replica| replica.reachable().cloned())
            .ok_or_else(|| "another controller answers there; check the addresses".to_owned())
    }

    /// Asks all members of the cluster, including this one. This also compares their clocks.
    pub async fn ask_members(&self) -> Vec<MemberReport> {
        let members = self.local.replica.status().members;
        let answers = members.iter().map(async |member| {
            let asked = Instant::now();
            let is_own = member.peer.node == self.node;
            let answer = if is_own { Ok(self.own_status().await) } else { self.ask(&member.peer).await };
            let status = answer.as_ref().ok().filter(|_| !is_own);
            let ahead = status.and_then(|status| self.clock_of(status, asked.elapsed()).0);
            let clock = if is_own { Some(0) } else { ahead };
            (
                (member.peer.clone(), answer),
                clock.filter(|_| member.voter).map(|ahead| (member.peer.node, ahead)),
            )
        });
        let (asked, clocks): (Vec<MemberReport>, Vec<Option<(NodeId, i64)>>) =
            join_all(answers).await.into_iter().unzip();
        let voters = members.iter().filter(|member| member.voter).count();
        if let Some(compared) = ComparedClocks::of(&clocks.into_iter().flatten().collect(), voters) {
            self.local.clock.agree(self.node, &compared);
        }
        asked
    }

    /// How far another controller's clock is ahead of this machine's, assuming that it was read in the middle
    /// of the round trip.
    pub fn clock_of(&self, status: &v1::ControllerStatus, trip: Duration) -> (Option<i64>, Option<u32>) {
        let trip_ms = u32::try_from(trip.as_millis()).unwrap_or(u32::MAX);
        let ahead = status.vitals.as_ref().and_then(|vitals| {
            let then = self.local.clock.machine().0.saturating_sub(u64::from(trip_ms / 2));
            Some(i64::try_from(vitals.now_ms).ok()? - i64::try_from(then).ok()?)
        });
        (ahead, Some(trip_ms))
    }
}
