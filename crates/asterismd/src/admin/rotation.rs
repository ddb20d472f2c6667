//! Rotates the cluster key: encrypts the secrets in the replicated state again, some at a time.

use asterism_api::{ApiError, Reason, v1};
use asterism_model::{Caller, NetworkState, Operation, ReencryptedSecret, SecretOwner};
use tokio::sync::watch;
use tracing::info;

use super::propose::Proposer;
use crate::{
    base::consensus::Consensus,
    keys::{
        credentials::CredentialState,
        secrets::{Keyring, SecretError},
    },
    monitoring::status::{MemberReport, Statuses},
    pools::no_cluster_key,
};

/// How many secrets one log entry encrypts again. This is far below the size limit of an entry, and operators
/// see the progress.
const BATCH: usize = 100;

/// Encrypts the secrets with the newest cluster key.
pub struct KeyRotation {
    consensus: Consensus,
    proposer: Proposer,
    statuses: Statuses,
    credentials: watch::Receiver<CredentialState>,
}

impl KeyRotation {
    pub fn new(
        consensus: Consensus,
        proposer: Proposer,
        statuses: Statuses,
        credentials: watch::Receiver<CredentialState>,
    ) -> Self {
        Self { consensus, proposer, statuses, credentials }
    }

    /// Called on the leader.
    pub async fn rotate(&self, caller: Caller) -> Result<v1::RotateSecretsResponse, ApiError> {
        let (key_id, work) = self.plan().await?;
        let resealed = u32::try_from(work.secrets.len()).unwrap_or(u32::MAX);
        if work.is_change {
            let operation = Operation::ResealSecrets { key_id: key_id.clone(), secrets: work.secrets };
            self.proposer.commit(caller, operation).await?;
            info!(key = key_id, resealed, left = work.left, "secrets encrypted with the new cluster key");
        }
        Ok(v1::RotateSecretsResponse { key_id, resealed, left: work.left, lost: work.lost })
    }

    /// Whether a rotation would change anything, and the secrets that it can't decrypt.
    pub async fn preview(&self) -> Result<(bool, Vec<String>), ApiError> {
        self.plan().await.map(|(_, work)| (work.is_change, work.lost))
    }

    async fn plan(&self) -> Result<(String, Work), ApiError> {
        let keys = cluster_keys(&self.credentials)?;
        let key_id = keys.newest().id().to_owned();
        let lacking = lacking(&self.statuses.ask_members().await, &key_id);
        if !lacking.is_empty() {
            let problem = format!(
                "the leader's newest key, {key_id}, is not on every controller: {}; append it to the file of `[secrets] \
                key` there; controllers read it within seconds",
                lacking.join("; ")
            );
            return Err(ApiError::Members { reason: Reason::KeyMissing, problem });
        }
        let state = self.consensus.read().await?.state;
        let work =
            reseal(&state, &keys).map_err(|error| ApiError::Internal(asterism_model::chain(&error)))?;
        Ok((key_id, work))
    }
}

/// The cluster keys that this controller has now.
pub(super) fn cluster_keys(credentials: &watch::Receiver<CredentialState>) -> Result<Keyring, ApiError> {
    credentials.borrow().credentials.keys.clone().ok_or_else(no_cluster_key)
}

/// What one call does, and what is left afterwards.
struct Work {
    is_change: bool,
    secrets: Vec<ReencryptedSecret>,
    left: u32,
    lost: Vec<String>,
}

fn reseal(state: &NetworkState, keys: &Keyring) -> Result<Work, SecretError> {
    let newest = keys.newest();
    let mut work = Work {
        is_change: state.secrets_key() != Some(newest.id()),
        secrets: Vec::new(),
        left: 0,
        lost: Vec::new(),
    };
    for (owner, before) in state.secrets().filter(|(_, secret)| secret.key != newest.id()) {
        match keys.open(owner, before) {
            Ok(_) if work.secrets.len() == BATCH => work.left += 1,
            Ok(secret) => {
                let after = newest.reseal(owner, before, &secret)?;
                work.is_change = true;
                work.secrets.push(ReencryptedSecret { before: before.clone(), after });
            }
            Err(why) => work.lost.push(format!("{}: {why}", describe(state, owner))),
        }
    }
    Ok(work)
}

fn describe(state: &NetworkState, owner: SecretOwner) -> String {
    match owner {
        SecretOwner::XapiPassword(uuid) => {
            let pool = state.pools().values().find(|pool| pool.xapi().is_some_and(|xapi| xapi.uuid == uuid));
            let name = pool.map(|pool| pool.name.to_string()).unwrap_or_default();
            format!("the password of pool {name}")
        }
        SecretOwner::Webhook => "the URL of a webhook".into(),
        SecretOwner::Hosts => "the key toward hosts".into(),
        SecretOwner::Tunnels => "the secret of encrypted networks".into(),
    }
}

/// The members that may lack the key, with one sentence each.
fn lacking(members: &[MemberReport], key_id: &str) -> Vec<String> {
    let messages = members.iter().filter_map(|(peer, answer)| match answer {
        Ok(status) if status.secrets_keys.iter().any(|key| key == key_id) => None,
        Ok(status) if status.secrets_keys.is_empty() => Some(format!("{peer} has no key")),
        Ok(status) => Some(format!("{peer} has {}", status.secrets_keys.join(", "))),
        Err(why) => Some(format!("{peer} does not answer: {why}")),
    });
    messages.collect()
}
