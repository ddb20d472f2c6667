//! The gRPC methods. Each one passes its request through the router to one part of the service.

use asterism_api::{ApiError, client::Unary, convert, v1};
use asterism_model::Caller;
use asterism_raft::View;
use tonic::{Request, Streaming};

use super::{AdminService, Answer, Streamed, router::Selector, snapshot};
use crate::{
    access::{self, caller},
    busy::run_blocking,
};

/// The consistency of reads whose request has no such field.
const LINEARIZABLE: i32 = v1::Consistency::Linearizable as i32;

#[tonic::async_trait]
impl v1::Admin for AdminService {
    async fn write(&self, request: Request<v1::WriteRequest>) -> Answer<v1::Receipt> {
        self.change(request, |caller, request| self.writer.write(caller, request)).await
    }

    async fn export_configuration(
        &self,
        request: Request<v1::ExportConfigurationRequest>,
    ) -> Answer<v1::ExportedConfiguration> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, _| convert::exported_configuration(&view.state, view.index))
            .await
    }

    async fn apply_configuration(
        &self,
        request: Request<v1::ApplyConfigurationRequest>,
    ) -> Answer<v1::AppliedConfiguration> {
        self.change(request, |caller, request| self.configurator.apply(caller, request)).await
    }

    async fn rotate_keys(&self, request: Request<v1::RotateKeysRequest>) -> Answer<v1::Receipt> {
        self.change(request, |caller, request| self.writer.rotate_tunnel_keys(caller, request)).await
    }

    async fn init_cluster(
        &self,
        request: Request<v1::InitClusterRequest>,
    ) -> Answer<v1::InitClusterResponse> {
        self.change(request, |caller, request| async move { self.bootstrap.init(&caller, request).await })
            .await
    }

    async fn change_members(
        &self,
        request: Request<v1::ChangeMembersRequest>,
    ) -> Answer<v1::ChangeMembersResponse> {
        self.change(request, |caller, request| async move {
            self.members.change_membership(&caller, request).await
        })
        .await
    }

    async fn transfer_leadership(
        &self,
        request: Request<v1::TransferLeadershipRequest>,
    ) -> Answer<v1::TransferLeadershipResponse> {
        self.call(request, |request| self.members.transfer_leadership(request.to)).await
    }

    async fn finalize_upgrade(
        &self,
        request: Request<v1::FinalizeUpgradeRequest>,
    ) -> Answer<v1::FinalizeUpgradeResponse> {
        self.change(request, |caller, _| self.upgrades.finalize(caller)).await
    }

    async fn rotate_secrets(
        &self,
        request: Request<v1::RotateSecretsRequest>,
    ) -> Answer<v1::RotateSecretsResponse> {
        self.change(request, |caller, _| self.key_rotation.rotate(caller)).await
    }

    async fn revoke_certificate(
        &self,
        request: Request<v1::RevokeCertificateRequest>,
    ) -> Answer<v1::RevokeCertificateResponse> {
        self.change(request, |caller, request| self.certificates.revoke(caller, request)).await
    }

    async fn extend_certificates(
        &self,
        request: Request<v1::ExtendCertificatesRequest>,
    ) -> Answer<v1::ExtendCertificatesResponse> {
        let selector = Selector { node: request.get_ref().node, ..Selector::default() };
        let local = |request: Request<_>| async move { self.certificates.extend(request.get_ref()) };
        self.router.unary(request, selector, local).await
    }

    async fn issue_token(&self, request: Request<v1::IssueTokenRequest>) -> Answer<v1::IssueTokenResponse> {
        self.change(request, |caller, request| self.certificates.issue_token(caller, request)).await
    }

    async fn accept_data_loss(&self, request: Request<v1::AcceptDataLossRequest>) -> Answer<v1::Receipt> {
        self.change(request, |caller, _| self.losses.accept_loss(caller)).await
    }

    async fn add_xapi_pool(&self, request: Request<v1::AddXapiPoolRequest>) -> Answer<v1::XapiReceipt> {
        self.change(request, |caller, request| {
            self.pools.write(caller, request.request_id, self.pools.addition(request))
        })
        .await
    }

    async fn change_xapi_access(
        &self,
        request: Request<v1::ChangeXapiAccessRequest>,
    ) -> Answer<v1::XapiReceipt> {
        self.change(request, |caller, request| {
            self.pools.write(caller, request.request_id, self.pools.access_change(request))
        })
        .await
    }

    async fn adopt(&self, request: Request<v1::AdoptRequest>) -> Answer<v1::Adoption> {
        self.change(request, |caller, request| self.pools.adoption(caller, request)).await
    }

    async fn check_pool(&self, request: Request<v1::CheckPoolRequest>) -> Answer<v1::PoolCheck> {
        self.call(request, |request| self.pools.preflight(request)).await
    }

    async fn map_vifs(&self, request: Request<v1::MapVifsRequest>) -> Answer<v1::VifMap> {
        self.call(request, |request| self.pools.vif_map(request)).await
    }

    async fn get_cluster_status(
        &self,
        request: Request<v1::GetClusterStatusRequest>,
    ) -> Answer<v1::ClusterStatus> {
        self.call(request, |request| async move { Ok(self.health.cluster_status(request.local).await) }).await
    }

    async fn probe(&self, request: Request<v1::ProbeRequest>) -> Answer<v1::ProbeAnswer> {
        self.call(request, |_| self.health.probe_log()).await
    }

    async fn get_metrics(&self, request: Request<v1::GetMetricsRequest>) -> Answer<v1::Metrics> {
        let selector = Selector { node: request.get_ref().node, ..Selector::default() };
        let local =
            |_| async { Ok(v1::Metrics { openmetrics: run_blocking(|| self.metrics.sheet().to_text()) }) };
        self.router.unary(request, selector, local).await
    }

    async fn report_denied(
        &self,
        request: Request<v1::ReportDeniedRequest>,
    ) -> Answer<v1::ReportDeniedResponse> {
        self.call(request, |request| async {
            let (caller, method) = convert::denied_from_proto(request)?;
            access::report_denied(&self.consensus, caller, method).await?;
            Ok(v1::ReportDeniedResponse {})
        })
        .await
    }

    async fn list_vms(&self, request: Request<v1::ListVmsRequest>) -> Answer<v1::ListVmsResponse> {
        self.read(request, LINEARIZABLE, |view, request| self.reader.vms(view, request)).await
    }

    async fn list_vm_events(
        &self,
        request: Request<v1::ListVmEventsRequest>,
    ) -> Answer<v1::ListVmEventsResponse> {
        self.read(request, LINEARIZABLE, |_, request| self.reader.vm_events(request)).await
    }

    async fn verify(&self, request: Request<v1::VerifyRequest>) -> Answer<v1::Verification> {
        self.read(request, LINEARIZABLE, |view, request| self.reader.verification(view, request)).await
    }

    async fn get_settings(
        &self,
        request: Request<v1::GetSettingsRequest>,
    ) -> Answer<v1::GetSettingsResponse> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, _| Ok(self.reader.settings(view))).await
    }

    async fn preview_write(&self, request: Request<v1::PreviewWriteRequest>) -> Answer<v1::WritePreview> {
        self.change(request, |caller, request| self.preview(caller, request)).await
    }

    async fn get_plan(&self, request: Request<v1::GetPlanRequest>) -> Answer<v1::Plan> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, _| Ok(self.reader.plan(view))).await
    }

    async fn list_audit(&self, request: Request<v1::ListAuditRequest>) -> Answer<v1::ListAuditResponse> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, request| Ok(self.reader.audit_trail(view, request))).await
    }

    async fn list_pools(&self, request: Request<v1::ListPoolsRequest>) -> Answer<v1::ListPoolsResponse> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, request| self.reader.pools(view, request)).await
    }

    async fn list_hosts(&self, request: Request<v1::ListHostsRequest>) -> Answer<v1::ListHostsResponse> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, request| self.reader.hosts(view, request)).await
    }

    async fn list_networks(
        &self,
        request: Request<v1::ListNetworksRequest>,
    ) -> Answer<v1::ListNetworksResponse> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, request| self.reader.networks(view, request)).await
    }

    async fn get_topology(
        &self,
        request: Request<v1::GetTopologyRequest>,
    ) -> Answer<v1::GetTopologyResponse> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, request| self.reader.topologies(view, request)).await
    }

    async fn explain(&self, request: Request<v1::ExplainRequest>) -> Answer<v1::Explanation> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, request| self.reader.explanation(view, request)).await
    }

    async fn what_if(&self, request: Request<v1::WhatIfRequest>) -> Answer<v1::Forecast> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, request| self.forecaster.forecast(view, request)).await
    }

    async fn save_snapshot(&self, request: Request<v1::SaveSnapshotRequest>) -> Answer<v1::SnapshotFile> {
        let consistency = request.get_ref().consistency;
        self.read(request, consistency, |view, _| self.snapshots.snapshot_file(view)).await
    }

    async fn restore_snapshot(&self, request: Request<Streaming<v1::SnapshotPiece>>) -> Answer<v1::Receipt> {
        let request = snapshot::receive(request).await?;
        self.change(request, |caller, file| self.snapshots.restore(caller, file)).await
    }

    type WatchEventsStream = Streamed<v1::Event>;

    async fn watch_events(
        &self,
        request: Request<v1::WatchEventsRequest>,
    ) -> Answer<Self::WatchEventsStream> {
        let selector = Selector::of_consistency(request.get_ref().consistency)?;
        let local = |request| async move {
            // Unless the stream may be stale, it starts with all committed events.
            self.view(selector).await?;
            Ok(self.events.stream(request))
        };
        self.router.stream(request, selector, local).await
    }

    type AwaitStream = Streamed<v1::Progress>;

    async fn r#await(&self, request: Request<v1::AwaitRequest>) -> Answer<Self::AwaitStream> {
        let local = |request| async move { self.progress.stream(request) };
        self.router.stream(request, Selector::default(), local).await
    }
}

impl AdminService {
    /// Routes a call whose handler needs only the message.
    async fn call<R, F>(&self, request: Request<R>, handler: impl FnOnce(R) -> F) -> Answer<R::Answer>
    where
        R: Unary,
        F: Future<Output = Result<R::Answer, ApiError>>,
    {
        self.router.unary(request, Selector::default(), |request| handler(request.into_inner())).await
    }

    /// Routes a call whose handler needs the caller, for the audit trail.
    async fn change<R, F>(
        &self,
        request: Request<R>,
        handler: impl FnOnce(Caller, R) -> F,
    ) -> Answer<R::Answer>
    where
        R: Unary,
        F: Future<Output = Result<R::Answer, ApiError>>,
    {
        let caller = caller::of(&request)?;
        self.call(request, |message| handler(caller, message)).await
    }

    /// Routes a call whose handler needs the state.
    async fn read<R: Unary>(
        &self,
        request: Request<R>,
        consistency: i32,
        handler: impl FnOnce(&View, &R) -> Result<R::Answer, ApiError>,
    ) -> Answer<R::Answer> {
        let selector = Selector::of_consistency(consistency)?;
        let local = |request: Request<R>| async move {
            let view = self.view(selector).await?;
            run_blocking(|| handler(&view, request.get_ref()))
        };
        self.router.unary(request, selector, local).await
    }

    async fn view(&self, selector: Selector) -> Result<View, ApiError> {
        if selector.is_stale { Ok(self.consensus.replica.read_stale()) } else { self.consensus.read().await }
    }
}
