//! The secret from which the keys of encrypted networks are derived: created for the first such network, and
//! rotated.

use asterism_api::{ApiError, Reason, convert, v1};
use asterism_model::{Caller, Operation, RequestId, SealedSecret};

use super::Writer;
use crate::tunnel_keys;

impl Writer {
    /// Creates the secret if an operation needs it and there is none.
    pub(super) async fn provide_tunnel_secret(
        &self,
        caller: &Caller,
        operation: &Operation,
    ) -> Result<(), ApiError> {
        if !asks_for_encryption(operation) || self.consensus.state().tunnel_secret().is_some() {
            return Ok(());
        }
        self.commit_new_secret(caller.clone(), None, true).await.map(drop)
    }

    pub async fn rotate_tunnel_keys(
        &self,
        caller: Caller,
        request: v1::RotateKeysRequest,
    ) -> Result<v1::Receipt, ApiError> {
        self.commit_new_secret(caller, request.request_id.map(convert::request_id_from_proto), false).await
    }

    async fn commit_new_secret(
        &self,
        caller: Caller,
        request_id: Option<RequestId>,
        is_first: bool,
    ) -> Result<v1::Receipt, ApiError> {
        let operation = Operation::TurnTunnelKeys { secret: self.new_tunnel_secret()?, is_first };
        self.commit(caller, operation, request_id).await
    }

    pub fn new_tunnel_secret(&self) -> Result<SealedSecret, ApiError> {
        let problem = |problem| ApiError::Pool { reason: Reason::NoClusterKey, field: "encrypted", problem };
        let keys = self.pools.keys().ok_or_else(|| {
            problem(
                "the leader has no cluster key to protect the keys of encrypted networks: set `[secrets] key` in the \
                configuration of every replica, the same file on all (`asterctl pki init` creates it)"
                    .into(),
            )
        })?;
        let state = self.consensus.state();
        let key = keys.current(state.secrets_key()).map_err(|error| problem(error.to_string()))?;
        tunnel_keys::new_secret(key)
            .map_err(|error| ApiError::Internal(format!("generating a secret: {error}")))
    }
}

fn asks_for_encryption(operation: &Operation) -> bool {
    if let Operation::CreateNetwork(spec) = operation {
        spec.is_encrypted
    } else if let Operation::UpdateNetwork { change, .. } = operation {
        change.is_encrypted == Some(true)
    } else {
        false
    }
}
