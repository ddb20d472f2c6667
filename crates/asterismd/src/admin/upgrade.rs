//! Raises the cluster's feature level. Older versions can't run in the cluster afterwards.

use asterism_api::{ApiError, Reason, v1};
use asterism_model::{Caller, FeatureLevel, Operation, level::opened_after};
use tracing::{info, warn};

use super::propose::Proposer;
use crate::{
    base::consensus::Consensus,
    keys::bfd_secret,
    monitoring::status::{
        Statuses,
        levels::{behind, highest},
    },
};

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

    /// Enables the features that all replicas support. Called on the leader.
    pub async fn finalize(&self, caller: Caller) -> Result<v1::FinalizeUpgradeResponse, ApiError> {
        self.require_newest().await?;
        let before = self.consensus.state().level();
        let level = FeatureLevel::HIGHEST;
        self.proposer.commit(caller, Operation::RaiseLevel { level }).await?;
        self.add_bfd_secret().await?;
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

    /// A new cluster has no older version to return to, so it starts with all features. Nobody requested
    /// this, so it is not in the audit trail.
    ///
    /// # Errors
    /// The level is not raised yet. The client repeats `cluster init`.
    pub async fn open_new_cluster(&self) -> Result<(), ApiError> {
        let (state, level) = (self.consensus.state(), FeatureLevel::HIGHEST);
        if state.revision() > 0 || state.level() == level {
            return self.add_bfd_secret().await;
        }
        let members = self.statuses.ask_members().await;
        let behind = behind(&members, highest(&members)).join("; ");
        if members.iter().any(|(_, answer)| !answer.as_ref().is_ok_and(|it| it.hung_disk().is_none())) {
            return Err(ApiError::Busy(format!("the new cluster's feature level is not set yet: {behind}")));
        }
        if !behind.is_empty() {
            warn!(
                behind,
                "the new cluster starts at the lowest feature level; see `asterctl upgrade status`"
            );
            return Ok(());
        }
        self.consensus.propose(Operation::RaiseLevel { level }).await?;
        self.add_bfd_secret().await
    }

    async fn add_bfd_secret(&self) -> Result<(), ApiError> {
        let Some(operation) = bfd_secret::missing(&self.consensus.state()) else { return Ok(()) };
        self.consensus.propose(operation).await.map(drop)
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
        Err(ApiError::Members { reason: Reason::ReplicasTooOld, problem })
    }
}
