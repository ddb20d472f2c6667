//! Runs the [`ElectionTimer`] on openraft, whose own timeouts can't change while it runs.
//!
//! With adaptive timing, openraft has long timeouts, and this task acts before they expire. With configured
//! timeouts, openraft does all of this itself.

use std::{
    cmp::Reverse,
    sync::{Arc, MutexGuard, PoisonError},
};

use asterism_model::NodeId;
use openraft::{
    AsyncRuntime as _, Instant as _, RaftMetrics,
    async_runtime::watch::WatchReceiver as _,
    errors::{Fatal, RaftError},
    raft::{TransferLeaderRequest, VoteRequest, VoteResponse},
};
use rand::RngExt as _;

use super::{InstantOf, Participant, Transport, TypesOf};
use crate::{
    Timing,
    timing::{Contact, ElectionTimer, Seen},
};

/// No node has this id. A transfer to it only ends the lease, for the rest of the term.
const NOBODY: u64 = 0;

impl<T: Transport> Participant<T> {
    /// Runs as long as openraft does.
    pub async fn time_elections(self: Arc<Self>) {
        while self.timeouts().timing.is_adaptive && self.step_timer().await.is_ok() {}
    }

    async fn step_timer(&self) -> Result<(), Fatal<TypesOf<T>>> {
        let Timing { election_min, election_max, .. } = self.timeouts().timing;
        let timeout = T::Runtime::thread_rng().random_range(election_min..election_max);
        let rank = self.may_lead().then(|| (self.local_node.log.bounds().last, Reverse(self.node())));
        let seen = self.with_metrics(|metrics| {
            let age = metrics.last_leader_contact.map(|at| at.elapsed()).unwrap_or_default();
            let (contact, leads) = (contact::<T>(metrics), metrics.state.is_leader());
            metrics.running_state.clone().map(|()| Seen { contact, age, leads, rank, timeout })
        })?;
        let due = self.timer().step(&seen, self.timeouts());
        if self.raft.runtime_config().is_heartbeat_enabled() == due.is_quiet {
            self.raft.runtime_config().heartbeat(!due.is_quiet);
        }
        if due.ends_lease && seen.contact.vote.is_committed() {
            let release = TransferLeaderRequest::new(seen.contact.vote, NOBODY, None);
            self.raft.handle_transfer_leader(release).await.map(drop)?;
        }
        if due.stands {
            self.raft.trigger().elect(true).await?;
        }
        T::Runtime::sleep(due.pause).await;
        Ok(())
    }

    /// Whether this node leads, and no majority has answered it within the lease.
    pub(crate) fn is_cut_off(&self) -> bool {
        let contact = self.with_metrics(|metrics| metrics.state.is_leader().then(|| contact::<T>(metrics)));
        contact.is_some_and(|contact| self.timer().is_lease_over(contact))
    }

    pub(super) async fn decide_pre_vote(
        &self,
        message: VoteRequest<TypesOf<T>>,
    ) -> Result<VoteResponse<TypesOf<T>>, RaftError<TypesOf<T>>> {
        let candidate = (message.last_log_id, Reverse(NodeId(message.vote.leader_id().voted_for)));
        let mut answer = self.raft.pre_vote(message).await?;
        if !answer.vote_granted || !self.timeouts().timing.is_adaptive {
            return Ok(answer);
        }
        let contact = self.with_metrics(contact::<T>);
        answer.vote_granted = self.timer().admits(contact, candidate);
        if answer.vote_granted {
            self.timer().support(candidate, self.timeouts());
        } else if self.timer().favours(contact, self.node()) {
            // The other candidate may have refused this node while its lease lasted.
            self.raft.trigger().elect(true).await?;
        }
        Ok(answer)
    }

    /// openraft waits while `read` runs.
    fn with_metrics<A>(&self, read: impl FnOnce(&RaftMetrics<TypesOf<T>>) -> A) -> A {
        read(&self.raft.metrics().borrow_watched())
    }

    fn timer(&self) -> MutexGuard<'_, ElectionTimer<InstantOf<T>>> {
        self.timer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) fn contact<T: Transport>(metrics: &RaftMetrics<TypesOf<T>>) -> Contact<InstantOf<T>> {
    let is_own_majority = metrics.state.is_leader() && metrics.membership_config.voter_ids().eq([metrics.id]);
    let last = metrics.last_leader_contact.or(metrics.last_quorum_acked).map(|at| *at);
    let last = if is_own_majority { Some(InstantOf::<T>::now()) } else { last };
    Contact { term: metrics.current_term, vote: metrics.vote, last }
}
