//! Proposes operators' changes to the log.

use std::time::Duration;

use asterism_api::{ApiError, Reason, convert, v1};
use asterism_model::{Caller, Operation, Refusal, RequestId};
use asterism_raft::{ProposeError, Proposed};

use crate::{
    base::consensus::{Consensus, DEADLINE, proposal_failure},
    monitoring::status::{
        Statuses,
        levels::{behind, highest},
    },
};

/// Proposes changes. If a change needs a higher feature level, the error names the outdated controllers.
#[derive(Clone)]
pub struct Proposer {
    consensus: Consensus,
    statuses: Statuses,
}

impl Proposer {
    pub fn new(consensus: Consensus, statuses: Statuses) -> Self {
        Self { consensus, statuses }
    }

    /// Like [`Self::propose`], for a change without a request id. A refusal is an error.
    pub async fn commit(&self, caller: Caller, operation: Operation) -> Result<v1::Receipt, ApiError> {
        let proposed = self.propose(caller, operation, None).await?;
        Ok(convert::receipt(proposed.index, proposed.reply)?)
    }

    /// Proposes an operator's change, and waits until it is applied.
    pub async fn propose(
        &self,
        caller: Caller,
        operation: Operation,
        request: Option<RequestId>,
    ) -> Result<Proposed, ApiError> {
        self.propose_within(DEADLINE, caller, operation, request).await
    }

    /// Like [`Self::propose`], with another deadline.
    pub async fn propose_within(
        &self,
        deadline: Duration,
        caller: Caller,
        operation: Operation,
        request: Option<RequestId>,
    ) -> Result<Proposed, ApiError> {
        let Consensus { replica, clock, .. } = &self.consensus;
        let proposed = replica.propose_for(caller, operation, request, clock.wall(), deadline).await;
        match proposed {
            Err(ProposeError::Closed(refusal)) => Err(self.closed(refusal).await),
            proposed => proposed.map_err(proposal_failure),
        }
    }

    /// The refusal, with the controllers that prevent the change.
    pub async fn closed(&self, refusal: Refusal) -> ApiError {
        let members = self.statuses.ask_members().await;
        let behind = behind(&members, highest(&members));
        if behind.is_empty() {
            return refusal.into();
        }
        let problem = format!("{refusal}. Not upgraded yet: {}", behind.join("; "));
        ApiError::Members { reason: Reason::FeatureClosed, problem }
    }
}
