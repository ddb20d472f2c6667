//! Applies a declarative configuration: prepares what needs I/O, plans, and commits one batch.

mod xapi;

use std::sync::Arc;

use asterism_api::{ApiError, convert, v1};
use asterism_model::{
    AccessRole, Caller, Operation, Refusal,
    config::{self, Plan, Request},
};
use asterism_raft::View;
use tokio::sync::watch;

use super::{
    preview::based_on,
    read::{Origin, Reader},
    write::{Draft, Writer},
};
use crate::{
    base::{busy::run_blocking, consensus::Consensus},
    keys::credentials::CredentialState,
    pools::PoolAccess,
};

/// Answers `ApplyConfiguration` on the leader.
pub struct Configurator {
    pub consensus: Consensus,
    pub reader: Reader,
    pub writer: Writer,
    pub pools: PoolAccess,
    pub credentials: watch::Receiver<CredentialState>,
}

impl Configurator {
    pub async fn apply(
        &self,
        caller: Caller,
        message: v1::ApplyConfigurationRequest,
    ) -> Result<v1::AppliedConfiguration, ApiError> {
        let mut request = run_blocking(|| convert::configuration_request(&message))?;
        run_blocking(|| request.wanted.check_limits())?;
        if request.take_over && caller.role < AccessRole::Admin {
            let problem = format!("a take-over needs the role admin; this certificate has {}", caller.role);
            crate::access::report_denied(&self.consensus, caller, "ApplyConfiguration".into()).await?;
            return Err(ApiError::NotPermitted(problem));
        }
        let view = self.consensus.read().await?;
        let request_id = message.request_id.filter(|_| !message.dry_run).map(convert::request_id_from_proto);
        if let Some(reply) = request_id.and_then(|id| view.state.answered(id)) {
            let receipt = Some(convert::receipt(view.index, reply.clone())?);
            return Ok(v1::AppliedConfiguration { receipt, is_committed: true, ..Default::default() });
        }
        // A failed precondition takes precedence over errors from pools.
        run_blocking(|| view.state.check_preconditions(&request.preconditions))?;
        self.prepare_pools(&caller, &view, &mut request, &message.passwords).await?;
        let Plan { batch, outcome, next, mut warnings } = run_blocking(|| self.plan(&view, &mut request))?;
        let (is_change, batch) = (!batch.is_empty(), Operation::Batch(batch.into()));
        let next = outcome.as_ref().map(|_| next.unwrap_or_default()).map_err(Refusal::clone);
        let draft = Draft::tried(Arc::clone(&view.state), &batch, next);
        warnings.extend(self.writer.admit(&draft).await?);
        let is_committed = is_change && !message.dry_run;
        // A batch that the plan found invalid is proposed too, so that the audit trail has the refusal.
        let changes = if is_committed { outcome.unwrap_or_default() } else { outcome? };
        let valid = draft.next().unwrap_or(&view.state);
        let mut effect = self.reader.effect(&view.state, valid, changes, Origin::Request).await?;
        effect.warnings.extend(warnings);
        effect
            .warnings
            .extend(run_blocking(|| self.reader.check_export(&view.state, valid, &request.wanted))?);

        let mut receipt = None;
        if is_committed {
            receipt = Some(self.writer.commit(caller, batch, request_id).await?);
        } else if is_change {
            effect.choices = run_blocking(|| self.reader.choices(&view.state, valid));
        }
        // The version is a digest of the whole configuration. It comes last, so that no host waits for it.
        let answer = based_on(&view, effect);
        Ok(v1::AppliedConfiguration { receipt: receipt.or(answer.receipt), is_committed, ..answer })
    }

    fn plan(&self, view: &View, request: &mut Request) -> Result<Plan, ApiError> {
        let needs_secret = request.wanted.networks.iter().any(|network| network.is_encrypted == Some(true));
        if needs_secret && view.state.tunnel_secret().is_none() {
            request.tunnel_secret = Some(self.writer.new_tunnel_secret()?);
        }
        let plan = config::plan(&view.state, request)?;
        for step in plan.batch.steps() {
            self.writer.require_free_key(&step.operation).map_err(|error| error.of(&step.resource))?;
        }
        Ok(plan)
    }
}
