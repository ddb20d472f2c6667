//! Reads and proposals on this controller, with the deadline and the errors of the admin API.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use asterism_api::{ApiError, FieldError};
use asterism_model::{NetworkState, NodeId, Operation};
use asterism_raft::{ProposeError, Proposed, ReadError, Replica, Status, View};

use crate::base::clock::Clock;

/// How long a read or write may wait for consensus. Longer than two elections, so that it survives a
/// failover.
pub const DEADLINE: Duration = Duration::from_secs(5);

/// The explanation of "no quorum".
const MINORITY: &str = "the leader can't reach a majority of the controllers";

/// This controller's access to the log and the replicated state.
#[derive(Clone)]
pub struct Consensus {
    pub node: NodeId,
    pub replica: Replica,
    pub clock: Clock,
}

/// The number of voters, and how many of them take part.
pub struct Voters {
    pub all: usize,
    pub left: usize,
}

impl Consensus {
    /// The state that this controller has applied. It may be stale.
    pub fn state(&self) -> Arc<NetworkState> {
        self.replica.read_stale().state
    }

    pub fn status(&self) -> Status {
        self.replica.status()
    }

    /// Reads the state as the leader.
    pub async fn read(&self) -> Result<View, ApiError> {
        // If a majority is known to be unreachable, asking it would only use up the caller's time.
        let voters = self.voters_without(&BTreeSet::new());
        if voters.left <= voters.all / 2 {
            return Err(ApiError::NoQuorum(self.status().hung_disks().unwrap_or_else(|| MINORITY.into())));
        }
        self.replica.read_linearizable(DEADLINE).await.map_err(|error| match error {
            ReadError::NotLeader { leader, .. } => {
                ApiError::NotLeader { leader: leader.map(|peer| (peer.node, peer.address)) }
            }
            ReadError::NoQuorum => ApiError::NoQuorum(MINORITY.into()),
            error @ ReadError::Deadline { .. } => ApiError::Deadline(error.to_string()),
            ReadError::Stopped(why) => ApiError::Stopped(why.to_string()),
        })
    }

    /// Proposes an operation that has no caller, and waits until it is applied.
    pub async fn propose(&self, operation: Operation) -> Result<Proposed, ApiError> {
        self.replica.propose(operation, None, self.clock.wall(), DEADLINE).await.map_err(proposal_failure)
    }

    /// Counts the voters, and those that work and are not `gone`.
    pub fn voters_without(&self, gone: &BTreeSet<NodeId>) -> Voters {
        let members = self.replica.status().members;
        let voters = members.iter().filter(|member| member.voter);
        let left = voters.clone().filter(|member| member.is_working && !gone.contains(&member.peer.node));
        Voters { all: voters.count(), left: left.count() }
    }
}

pub fn proposal_failure(error: ProposeError) -> ApiError {
    match error {
        ProposeError::NotLeader { leader } => {
            ApiError::NotLeader { leader: leader.map(|peer| (peer.node, peer.address)) }
        }
        ProposeError::NoQuorum => ApiError::NoQuorum(MINORITY.into()),
        error @ ProposeError::TooLarge { .. } => ApiError::Invalid(FieldError::new("operation", error)),
        ProposeError::Closed(refusal) => refusal.into(),
        ProposeError::Busy => ApiError::Busy("too many changes are in progress".into()),
        ProposeError::Unknown { reason } => ApiError::OutcomeUnknown(reason),
        ProposeError::Stopped(why) => ApiError::Stopped(why.to_string()),
    }
}
