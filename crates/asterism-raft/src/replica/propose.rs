//! Proposes commands, and distinguishes those that were certainly not applied from those that may have been.

use std::time::Duration;

use asterism_model::{Caller, Command, Operation, RequestId, Timestamp};
use openraft::{
    async_runtime::watch::WatchReceiver as _,
    errors::{ClientWriteError, ForwardReason},
};
use tokio::time::{Instant, timeout};

use super::{Proposed, Replica, rest};
use crate::{
    ProposeError,
    participant::changes::forwarded,
    types::{Proposal, TokioTypes},
};

/// Far above what an operator's command takes; below what a message between replicas may carry.
const MAX_COMMAND_BYTES: usize = 1 << 20;

/// A whole state or configuration. Half of what a message between replicas may carry.
const MAX_RESTORE_BYTES: usize = 8 << 20;

impl Replica {
    /// Appends a command of the controllers' own to the log and waits until it is applied here. `now` is this
    /// node's clock.
    ///
    /// # Errors
    /// See [`Self::propose_for`].
    pub async fn propose(
        &self,
        operation: Operation,
        request: Option<RequestId>,
        now: Timestamp,
        deadline: Duration,
    ) -> Result<Proposed, ProposeError> {
        self.propose_command(Command { caller: None, request, at: now, operation }, deadline).await
    }

    /// Proposes a command for a caller, who is recorded in the audit trail.
    ///
    /// # Errors
    /// All but [`ProposeError::Unknown`] say that it was not and will not be applied.
    pub async fn propose_for(
        &self,
        caller: Caller,
        operation: Operation,
        request: Option<RequestId>,
        now: Timestamp,
        deadline: Duration,
    ) -> Result<Proposed, ProposeError> {
        self.propose_command(Command { caller: Some(caller), request, at: now, operation }, deadline).await
    }

    async fn propose_command(&self, command: Command, deadline: Duration) -> Result<Proposed, ProposeError> {
        let start = Instant::now();
        let proposed = self.propose_at(start, command, deadline).await;
        self.inner.meters.count(&proposed, start.elapsed().as_secs_f64());
        proposed
    }

    async fn propose_at(
        &self,
        start: Instant,
        command: Command,
        deadline: Duration,
    ) -> Result<Proposed, ProposeError> {
        self.participant().check_running()?;
        let max = max_bytes(&command.operation);
        let proposal = Proposal::new(command);
        let size = proposal.stored().len();
        if size > max {
            return Err(ProposeError::TooLarge { size, max });
        }
        self.check_open(&proposal.command().operation)?;
        self.wait_until_followed(deadline).await;
        if self.participant().is_cut_off() {
            return Err(ProposeError::NoQuorum);
        }
        let permit = timeout(rest(start, deadline), self.inner.proposals.acquire()).await;
        let Ok(Ok(_permit)) = permit else { return Err(ProposeError::Busy) };
        let left = rest(start, deadline);
        let Ok(written) = timeout(left, self.inner.batches.write(proposal)).await else {
            let reason = format!("not applied within {} ms", deadline.as_millis());
            return Err(ProposeError::Unknown { reason });
        };
        // openraft reports proposals that it never accepted, and those that it accepted before it stopped, in
        // the same way.
        let written = written.map_err(|fatal| ProposeError::Unknown {
            reason: self.participant().stopped(&fatal).to_string(),
        })?;
        let written = written.map_err(|error| self.propose_error(error))?;
        let reply = written.data.0.expect("a command's answer has a reply");
        Ok(Proposed { index: written.log_id.index, reply })
    }

    /// openraft refuses proposals until a majority has answered a new leader.
    async fn wait_until_followed(&self, deadline: Duration) {
        let mut metrics = self.inner.raft.metrics();
        let followed = async {
            loop {
                let is_new = {
                    let now = metrics.borrow_watched();
                    now.state.is_leader() && now.last_quorum_acked.is_none()
                };
                if !is_new || metrics.changed().await.is_err() {
                    return;
                }
            }
        };
        // The rest of the deadline is for openraft's answer.
        let _ = timeout(self.timeouts().lease().min(deadline / 2), followed).await;
    }

    /// A command that an older replica can't read must not reach its log. This replica may lack the entry
    /// that raised the feature level, and then refuses needlessly. It never accepts wrongly, since the level
    /// never falls.
    fn check_open(&self, operation: &Operation) -> Result<(), ProposeError> {
        let Err(refusal) = self.inner.machine.read(|state| state.check_open(operation)) else {
            return Ok(());
        };
        let leadership = self.inner.leadership.borrow();
        if leadership.is_leader {
            return Err(ProposeError::Closed(refusal));
        }
        Err(ProposeError::NotLeader { leader: leadership.leader.clone() })
    }

    fn propose_error(&self, error: ClientWriteError<TokioTypes>) -> ProposeError {
        match error {
            ClientWriteError::ForwardToLeader(forward) => match forward.reason {
                ForwardReason::LeaseExpired => ProposeError::NoQuorum,
                ForwardReason::NotLeader => ProposeError::NotLeader { leader: forwarded(&forward) },
                // The target of the transfer may fail to take over.
                ForwardReason::LeadershipTransfer => ProposeError::NotLeader { leader: None },
            },
            error @ (ClientWriteError::ChangeMembershipError(_)
            | ClientWriteError::LogEntryDiscarded(_)
            | ClientWriteError::PreconditionFailed(_)) => ProposeError::Unknown { reason: error.to_string() },
        }
    }
}

fn max_bytes(operation: &Operation) -> usize {
    if matches!(operation, Operation::RestoreState { .. } | Operation::Batch(_)) {
        MAX_RESTORE_BYTES
    } else {
        MAX_COMMAND_BYTES
    }
}
