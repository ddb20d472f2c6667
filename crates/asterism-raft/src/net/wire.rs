//! The messages that earlier releases send and expect in another form than openraft has.

use openraft::{
    AsyncRuntime,
    raft::{AppendEntriesRequest, AppendError, AppendResult, VoteRequest},
};
use serde::{Deserialize, Serialize};

use crate::types::{LogId, Types, Vote};

/// A follower's answer to entries or to a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Appended {
    /// It has all entries of the message.
    Success,
    /// It lacks the entry before them.
    Conflict,
    HigherVote(Vote),
}

impl<R: AsyncRuntime> From<AppendResult<Types<R>>> for Appended {
    fn from(result: AppendResult<Types<R>>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

impl Appended {
    /// `None` for a conflict at the start of the log, which no follower can have.
    pub(super) fn result<R: AsyncRuntime>(
        self,
        request: &AppendEntriesRequest<Types<R>>,
    ) -> Option<AppendResult<Types<R>>> {
        Some(match self {
            Self::Success => Ok(request.last_log_id()),
            Self::Conflict => Err(AppendError::Conflict { log_id: request.prev_log_id?, hint: None }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

/// A request for a vote.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Ballot {
    vote: Vote,
    last_log_id: Option<LogId>,
    leadership_transfer: bool,
    /// Earlier releases omit it.
    leadership_transfer_from: Option<Vote>,
}

impl<R: AsyncRuntime> From<&VoteRequest<Types<R>>> for Ballot {
    fn from(request: &VoteRequest<Types<R>>) -> Self {
        let VoteRequest { vote, last_log_id, leadership_transfer_from } = *request;
        let leadership_transfer = leadership_transfer_from.is_some();
        Self { vote, last_log_id, leadership_transfer, leadership_transfer_from }
    }
}

impl Ballot {
    /// A transfer that names no leader comes from the leader of `own`, the receiver's vote.
    pub fn request<R: AsyncRuntime>(self, own: Vote) -> VoteRequest<Types<R>> {
        let from = self.leadership_transfer_from.or(self.leadership_transfer.then_some(own));
        VoteRequest { vote: self.vote, last_log_id: self.last_log_id, leadership_transfer_from: from }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json, to_value};

    use super::*;
    use crate::types::TokioTypes;

    #[test]
    fn a_transfer_is_understood_by_and_from_earlier_releases() {
        let vote = json!({"leader_id": {"term": 3, "voted_for": 2}, "committed": false});
        let own = Vote::new_committed(2, 1);
        for is_transfer in [false, true] {
            let old = json!({"vote": vote, "last_log_id": null, "leadership_transfer": is_transfer});
            let request: VoteRequest<TokioTypes> = from_value::<Ballot>(old).unwrap().request(own);
            assert_eq!(request.leadership_transfer_from, is_transfer.then_some(own));
            assert_eq!(to_value(Ballot::from(&request)).unwrap()["leadership_transfer"], is_transfer);
        }
        let answers = [Appended::Success, Appended::Conflict, Appended::HigherVote(Vote::new(3, 2))];
        assert_eq!(to_value(answers).unwrap(), json!(["Success", "Conflict", {"HigherVote": vote}]));
    }
}
