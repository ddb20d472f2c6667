//! Dry runs: the checks of a change, and its effect on a copy of the state.

use std::sync::Arc;

use asterism_api::{
    ApiError, FieldError,
    v1::{self, preview_write_request::Change},
};
use asterism_model::{
    AccessRole, Caller, FeatureLevel, Listing, NetworkState, Operation, Refusal,
    config::{self, Resource},
};
use asterism_raft::View;

use super::{AdminService, backup, read::Origin, webhooks::Webhooks};
use crate::base::busy::run_blocking;

impl AdminService {
    pub(super) async fn preview(
        &self,
        caller: Caller,
        request: v1::PreviewWriteRequest,
    ) -> Result<v1::WritePreview, ApiError> {
        let view = self.consensus.read().await?;
        let has_version = !request.omits_version;
        let of_operation = async |operation| self.preview_operation(&view, &operation, has_version).await;
        let (is_change, warnings) = match request
            .change
            .ok_or_else(|| FieldError::new("change", "missing"))?
        {
            Change::Write(write) => return of_operation(self.writer.resolve(&caller, write).await?).await,
            Change::AddXapiPool(pool) => return of_operation(self.pools.addition(pool).await?.0).await,
            Change::ChangeXapiAccess(pool) => {
                return of_operation(self.pools.access_change(caller, pool).await?.0).await;
            }
            Change::RotateKeys(_) => return of_operation(self.writer.new_tunnel_keys(false)?).await,
            Change::SilenceAlarm(it) => (self.silences.preview(&view.state, it)?, Vec::new()),
            _ if caller.role < AccessRole::Admin => {
                let problem =
                    format!("this change needs the role admin; this certificate has {}", caller.role);
                return Err(ApiError::NotPermitted(problem));
            }
            Change::RestoreBackup(file) => {
                return self.preview_restore(&view, &file.content).await;
            }
            Change::AcceptDataLoss(_) => run_blocking(|| self.reader.effect_of_loss(&view.state))?,
            // Changes of the controllers affect no VM.
            Change::ChangeMembers(change) => self.members.preview(change).await?,
            Change::TransferLeadership(transfer) => {
                (self.members.preview_transfer(transfer.to).await?, Vec::new())
            }
            Change::FinalizeUpgrade(_) => return self.preview_finalizing(&view).await,
            Change::SetWebhook(set) => (Webhooks::preview(&view, self.webhooks.setting(set)?)?, Vec::new()),
            Change::RemoveWebhook(it) => (Webhooks::preview(&view, Webhooks::removal(&it)?)?, Vec::new()),
            Change::RotateSecrets(_) => self.key_rotation.preview().await?,
            Change::RevokeCertificate(revoke) => (self.certificates.preview(&revoke).await?, Vec::new()),
        };
        let effect = based_on(&view, v1::AppliedConfiguration { warnings, ..Default::default() });
        Ok(v1::WritePreview { choices: Vec::new(), effect: Some(effect), is_change })
    }

    async fn preview_restore(&self, view: &View, file: &[u8]) -> Result<v1::WritePreview, ApiError> {
        let restoration = run_blocking(|| backup::decode(file).map(|it| self.backups.restoration(it)))?;
        let next = run_blocking(|| view.state.after(&restoration))?;
        let changes = run_blocking(|| config::all_changes(&view.state, &next));
        let effect = based_on(view, self.reader.effect(&view.state, &next, changes, Origin::Backup).await?);
        Ok(v1::WritePreview { choices: Vec::new(), effect: Some(effect), is_change: true })
    }

    async fn preview_finalizing(&self, view: &View) -> Result<v1::WritePreview, ApiError> {
        let is_change = self.upgrades.preview().await?;
        let next =
            run_blocking(|| view.state.after(&Operation::RaiseLevel { level: FeatureLevel::HIGHEST }))?;
        let changes = run_blocking(|| config::all_changes(&view.state, &next));
        let effect = based_on(view, self.reader.effect(&view.state, &next, changes, Origin::Request).await?);
        Ok(v1::WritePreview { choices: Vec::new(), effect: Some(effect), is_change })
    }

    async fn preview_operation(
        &self,
        view: &View,
        operation: &Operation,
        has_version: bool,
    ) -> Result<v1::WritePreview, ApiError> {
        let (state, draft) = (&view.state, self.writer.draft(Arc::clone(&view.state), operation)?);
        let warnings = self.writer.admit(&draft).await?;
        self.writer.check(operation).await?;
        let next = draft.next().map_err(Refusal::clone)?;
        let is_change = next.revision() != state.revision();
        let changed = Resource::changed_by(operation).filter(|_| is_change);
        let changes = run_blocking(|| config::changes(state, next, &changed));
        let mut effect = self.reader.effect(state, next, changes, Origin::Request).await?;
        effect.warnings.extend(moved_along(state, operation).filter(|_| is_change));
        effect.warnings.extend(warnings);
        let effect = if has_version { based_on(view, effect) } else { effect };
        let choices = run_blocking(|| self.reader.choices(state, next));
        Ok(v1::WritePreview { choices, effect: Some(effect), is_change })
    }
}

/// Names the other networks whose center an operation moves.
fn moved_along(state: &NetworkState, operation: &Operation) -> Option<String> {
    let (Operation::MoveCenter { network, .. } | Operation::MovePoolCenter { network, .. }) = operation
    else {
        return None;
    };
    let members = state.members_of(state.network_named(network)?.trunk?);
    let others: Listing<_> = members.map(|it| &it.name).filter(|name| *name != network).collect();
    (!others.is_empty())
        .then(|| format!("the networks that share the tunnels of {network} move too: {others}"))
}

/// Adds the revision and the version of the state from which the effect was computed.
pub(super) fn based_on(view: &View, effect: v1::AppliedConfiguration) -> v1::AppliedConfiguration {
    v1::AppliedConfiguration {
        receipt: Some(v1::Receipt { index: view.index, revision: view.state.revision(), effect: None }),
        based_on: run_blocking(|| view.state.version_of(&Resource::Cluster)).unwrap_or_default(),
        ..effect
    }
}
