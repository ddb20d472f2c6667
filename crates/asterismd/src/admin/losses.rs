//! Accepts the loss of acknowledged changes that hosts or refused controllers still have. While hosts have
//! them, [`super::write`] refuses changes.

use std::collections::BTreeSet;

use asterism_api::{ApiError, Reason, v1};
use asterism_model::{Caller, Operation, state_version::StateVersion};

use super::propose::Proposer;
use crate::{base::consensus::Consensus, leader::LeaderWatch, monitoring::live::losses};

/// How many timelines a host may be ahead. This is more than anybody starts, so a manual edit on a host can't
/// use up the ids of all networks.
const MAX_TIMELINES: u64 = 16;

/// Starts a new timeline without the lost changes.
pub struct Losses {
    consensus: Consensus,
    proposer: Proposer,
    view: LeaderWatch,
}

impl Losses {
    pub fn new(consensus: Consensus, proposer: Proposer, view: LeaderWatch) -> Self {
        Self { consensus, proposer, view }
    }

    /// Continues without the lost changes, in a timeline after all that hosts know of. Called on the leader.
    pub async fn accept_loss(&self, caller: Caller) -> Result<v1::Receipt, ApiError> {
        let refused = |reason, problem| Err(ApiError::Members { reason, problem });
        let shown = self.view.borrow().clone();
        let Some(leading) = &shown.leading else { return Err(ApiError::NotLeader { leader: None }) };
        let on_controllers =
            losses::versions_of_controllers(&self.consensus.replica, &self.consensus.state());
        let lost = leading.lost_changes.values().chain(on_controllers.values());
        let Some(last) = lost.map(StateVersion::timeline).max() else {
            if let Some(why) = losses::unknown(&self.consensus.state(), Some(leading)) {
                return Err(ApiError::Busy(format!("it is unknown whether changes were lost: {why}")));
            }
            let problem = "no host has changes that this cluster lacks: nothing was lost".to_owned();
            return refused(Reason::NothingLost, problem);
        };
        let current = self.consensus.state().timeline();
        if last.saturating_sub(current) > MAX_TIMELINES {
            let problem = format!(
                "a host stores timeline {last}, and this cluster is in {current}: other software has written to \
                `external_ids:asterism-state`; remove that key on the host"
            );
            return refused(Reason::TimelineUnlikely, problem);
        }
        loop {
            let operation =
                Operation::RecoverCluster { survivor: self.consensus.node, lost: BTreeSet::new() };
            let receipt = self.proposer.commit(caller.clone(), operation).await?;
            let timeline = self.consensus.state().timeline();
            tracing::warn!(timeline, by = %caller, "loss of acknowledged changes accepted");
            if timeline > last {
                return Ok(receipt);
            }
        }
    }
}
