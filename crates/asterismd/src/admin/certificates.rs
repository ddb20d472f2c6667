//! Revokes and extends certificates, and stores join tokens (ADR 43).

use asterism_api::{ApiError, FieldError, v1};
use asterism_client::join::MAX_PAYLOAD;
use asterism_model::{Caller, NodeId, Operation, StoredToken, Timestamp, chain, hex};
use asterism_pki::{Certificate, Holder, token};
use tracing::info;

use super::propose::Proposer;
use crate::{busy::run_blocking, consensus::Consensus, credentials::CredentialFiles, status::Statuses};

const NODE_TOKEN_MS: u64 = 3_600_000;
/// Longer, since nobody can replace the first admin's token.
const ADMIN_TOKEN_MS: u64 = 24 * NODE_TOKEN_MS;
/// The longest common name in RFC 5280.
const MAX_NAME: usize = 64;

pub struct Certificates {
    pub consensus: Consensus,
    pub proposer: Proposer,
    pub statuses: Statuses,
    pub files: CredentialFiles,
}

impl Certificates {
    pub async fn revoke(
        &self,
        caller: Caller,
        request: v1::RevokeCertificateRequest,
    ) -> Result<v1::RevokeCertificateResponse, ApiError> {
        let operation = self.revocation(&request).await?;
        info!(?operation, by = %caller, "revocation requested");
        self.proposer.commit(caller, operation).await?;
        Ok(v1::RevokeCertificateResponse {})
    }

    /// Whether [`Self::revoke`] would change anything.
    pub async fn preview(&self, request: &v1::RevokeCertificateRequest) -> Result<bool, ApiError> {
        let (operation, state) = (self.revocation(request).await?, self.consensus.state());
        Ok(state.after(&operation)?.revoked_keys() != state.revoked_keys())
    }

    async fn revocation(&self, request: &v1::RevokeCertificateRequest) -> Result<Operation, ApiError> {
        let invalid = |problem: String| ApiError::from(FieldError::new("certificate", problem));
        let certificate = Certificate::from_pem("it", request.certificate.as_bytes());
        let certificate = certificate.map_err(|error| invalid(chain(&error)))?;
        let (name, key_id) =
            (certificate.common_name().chars().take(MAX_NAME).collect(), certificate.key_id());
        match certificate.holder() {
            Holder::Node(node) if self.may_use(node, &key_id).await => Err(invalid(format!(
                "controller {0} uses it, or does not answer; first give it a new one, or run `asterctl member remove {0}`",
                node.0
            ))),
            Holder::Node(_) | Holder::Caller { .. } => Ok(Operation::RevokeCertificate { name, key_id }),
            Holder::Ovsdb | Holder::Host { .. } | Holder::Authority | Holder::Other => Err(invalid(format!(
                "hosts check `{name}`, and know no revocations, so change its CA; expected the certificate of a \
                person, a program or a controller"
            ))),
        }
    }

    /// A member would still get the log and count for the quorum, so it has to leave first.
    async fn may_use(&self, node: NodeId, key_id: &str) -> bool {
        let members = self.consensus.status().members;
        let Some(member) = members.iter().find(|member| member.peer.node == node) else { return false };
        !self.statuses.ask(&member.peer).await.is_ok_and(|status| status.key_id != key_id)
    }

    pub fn extend(
        &self,
        request: &v1::ExtendCertificatesRequest,
    ) -> Result<v1::ExtendCertificatesResponse, ApiError> {
        let offered = match request.certificates.as_bytes() {
            [] => Vec::new(),
            pem => Certificate::all_from_pem("it", pem)
                .map_err(|error| FieldError::new("certificates", chain(&error)))?,
        };
        let own = run_blocking(|| self.files.extend(offered))
            .map_err(|error| ApiError::Internal(format!("{error:#}")))?;
        let ends = own.iter().map(|(key, it)| ((*key).into(), u64::try_from(it.ends()).unwrap_or(0) * 1000));
        Ok(v1::ExtendCertificatesResponse { ends_ms: ends.collect() })
    }

    pub async fn issue_token(
        &self,
        caller: Caller,
        v1::IssueTokenRequest { id, node, parcel: payload }: v1::IssueTokenRequest,
    ) -> Result<v1::IssueTokenResponse, ApiError> {
        let id = hex::decode(&id).filter(|id| id.len() == token::BYTES);
        let id = hex::encode(&id.ok_or_else(|| FieldError::new("id", "expected 64 hexadecimal digits"))?);
        if payload.len() > MAX_PAYLOAD {
            return Err(FieldError::new("parcel", format!("expected at most {MAX_PAYLOAD} bytes")).into());
        }
        let lifetime = if node.is_some() { NODE_TOKEN_MS } else { ADMIN_TOKEN_MS };
        let expires = Timestamp(self.consensus.clock.wall().0 + lifetime);
        let token = StoredToken { node: node.map(NodeId), expires, secret: payload, used_by: None };
        info!(node, by = %caller, "join token requested");
        self.proposer.commit(caller, Operation::IssueToken { id, token }).await?;
        Ok(v1::IssueTokenResponse {})
    }
}
