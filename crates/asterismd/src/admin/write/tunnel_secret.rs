//! The secret from which the keys of encrypted networks are derived: created for the first such network, and
//! rotated.

use asterism_api::{ApiError, Reason, convert, v1};
use asterism_model::{Caller, Operation, SealedSecret};

use super::Writer;
use crate::keys::tunnel_keys;

impl Writer {
    /// The operation that creates the secret, if `operation` needs it and there is none.
    pub fn first_tunnel_secret(&self, operation: &Operation) -> Result<Option<Operation>, ApiError> {
        let is_needed = asks_for_encryption(operation) && self.consensus.state().tunnel_secret().is_none();
        is_needed.then(|| self.new_tunnel_keys(true)).transpose()
    }

    pub async fn rotate_tunnel_keys(
        &self,
        caller: Caller,
        request: v1::RotateKeysRequest,
    ) -> Result<v1::Receipt, ApiError> {
        self.commit(
            caller,
            self.new_tunnel_keys(false)?,
            request.request_id.map(convert::request_id_from_proto),
        )
        .await
    }

    pub fn new_tunnel_keys(&self, is_first: bool) -> Result<Operation, ApiError> {
        Ok(Operation::TurnTunnelKeys { secret: self.new_tunnel_secret()?, is_first })
    }

    pub fn new_tunnel_secret(&self) -> Result<SealedSecret, ApiError> {
        let problem = |problem| ApiError::Pool { reason: Reason::NoClusterKey, field: "encrypted", problem };
        let keys = self.pools.keys().ok_or_else(|| {
            problem(
                "the leader has no cluster key to protect the keys of encrypted networks: set `[secrets] key` in the \
                configuration of every controller, the same file on all (`asterctl pki init` creates it)"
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
