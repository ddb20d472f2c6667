//! Raises the cluster's feature level. Older versions can't run in the cluster afterwards.

use std::time::Duration;

use asterism_api::{ApiError, Reason, v1};
use asterism_model::{BfdSecret, Caller, FeatureLevel, Operation, opened_after};
use tokio::time::sleep;
use tracing::{info, warn};

use super::propose::Proposer;
use crate::{
    base::consensus::Consensus,
    leader::is_at_floor,
    monitoring::status::{
        Statuses,
        levels::{behind, highest, lowest},
    },
};

/// The pause between attempts to reach the floor.
const RETRY: Duration = Duration::from_millis(500);

/// Finalizes upgrades.
#[derive(Clone)]
pub struct Upgrades {
    consensus: Consensus,
    proposer: Proposer,
    statuses: Statuses,
}

impl Upgrades {
    pub fn new(consensus: Consensus, proposer: Proposer, statuses: Statuses) -> Self {
        Self { consensus, proposer, statuses }
    }

    /// Enables the features that all controllers support. Called on the leader.
    pub async fn finalize(&self, caller: Caller) -> Result<v1::FinalizeUpgradeResponse, ApiError> {
        self.require_newest().await?;
        let before = self.consensus.state().level();
        let level = FeatureLevel::HIGHEST;
        self.proposer.commit(caller, Operation::RaiseLevel { level }).await?;
        info!(%level, "feature level raised");
        Ok(v1::FinalizeUpgradeResponse {
            feature_level: level.number(),
            opened: opened_after(before).map(|feature| feature.name.to_owned()).collect(),
        })
    }

    /// Whether [`Self::finalize`] would raise the level.
    pub async fn preview(&self) -> Result<bool, ApiError> {
        self.require_newest().await?;
        Ok(self.consensus.state().level() < FeatureLevel::HIGHEST)
    }

    /// Calls [`Self::raise_to_floor`] whenever this controller leads, until that is done.
    pub async fn run(self) {
        let mut reported = String::new();
        while !is_at_floor(&self.consensus.state()) {
            let leads = self.consensus.replica.watch_leadership().borrow().is_leader;
            if leads
                && self.consensus.state().cluster().is_some()
                && let Err(error) = self.raise_to_floor().await
                && reported != error.to_string()
            {
                reported = error.to_string();
                warn!(error = reported, "this leader changes no host until the feature level is raised");
            }
            sleep(RETRY).await;
        }
    }

    /// Gives the state what a leader assumes. Nobody requested this, so it is not in the audit trail.
    ///
    /// # Errors
    /// The level is not raised yet.
    pub async fn raise_to_floor(&self) -> Result<(), ApiError> {
        // A new leader may not have applied the whole log yet.
        let state = self.consensus.read().await?.state;
        if state.level() < FeatureLevel::FLOOR {
            let is_new = state.revision() == 0 && state.level() == FeatureLevel::FIRST;
            let level = self.first_level(is_new).await?;
            self.consensus.propose(Operation::RaiseLevel { level }).await?;
            info!(%level, "feature level raised");
        }
        if state.bfd_secret().is_none() {
            self.consensus.propose(Operation::SetBfdSecret { secret: BfdSecret(rand::random()) }).await?;
        }
        Ok(())
    }

    /// A new cluster has no older version to return to, so it starts with all features that its members have.
    ///
    /// An old cluster does not wait for a silent member, since nobody would elect centers meanwhile. If that
    /// member is too old, it stops at the entry and names the level.
    async fn first_level(&self, is_new: bool) -> Result<FeatureLevel, ApiError> {
        let mut members = self.statuses.ask_members().await;
        if !is_new {
            members.retain(|(_, answer)| answer.as_ref().is_ok_and(|it| it.hung_disk().is_none()));
        }
        let behind = behind(&members, FeatureLevel::FLOOR.number());
        if !behind.is_empty() {
            let floor = FeatureLevel::FLOOR;
            return Err(ApiError::Busy(format!(
                "feature level {floor} is not set yet: {}",
                behind.join("; ")
            )));
        }
        Ok(if is_new { lowest(&members) } else { FeatureLevel::FLOOR })
    }

    /// # Errors
    /// A member runs an older version than another, does not answer or can't store; each is named.
    async fn require_newest(&self) -> Result<(), ApiError> {
        let members = self.statuses.ask_members().await;
        let behind = behind(&members, highest(&members));
        if behind.is_empty() {
            return Ok(());
        }
        let problem = format!(
            "not every controller runs the newest version: {}; upgrade and restart them, or remove those that are gone \
            (`asterctl controller remove`)",
            behind.join("; ")
        );
        Err(ApiError::Members { reason: Reason::ControllersTooOld, problem })
    }
}
