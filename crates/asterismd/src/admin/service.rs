//! The gRPC methods. Each one passes its request through the router to one part of the service.

use asterism_api::{ApiError, client::Unary, convert, v1};
use asterism_model::Caller;
use asterism_raft::View;
use tonic::{Request, Streaming};

use super::{AdminService, Answer, Streamed, backup, read::Reader, router::Selector, webhooks::Webhooks};
use crate::{
    access::{self, caller},
    base::busy::run_blocking,
};

type Pieces = Streaming<v1::BackupPiece>;
type AnswerTo<R> = Answer<<R as Unary>::Answer>;

/// Implements the service. A group of methods has the name of the function that routes them, which also gets
/// the field that follows a request's type.
macro_rules! methods {
    ($admin:ident;
        $($route:ident { $($method:ident($request:ident $(.$field:ident)?) => $handler:expr;)* })*
    ) => {
        #[tonic::async_trait]
        impl v1::Admin for AdminService {
            $($(async fn $method(&self, request: Request<v1::$request>) -> AnswerTo<v1::$request> {
                let $admin = self;
                $admin.$route($(request.get_ref().$field,)? request, $handler).await
            })*)*

            async fn restore_snapshot(&self, request: Request<Pieces>) -> Answer<v1::Receipt> {
                let request = backup::receive(request).await?;
                self.change(request, |caller, file| self.backups.restore(caller, file)).await
            }

            async fn get_cluster_status(
                &self,
                request: Request<v1::GetClusterStatusRequest>,
            ) -> Answer<v1::ClusterStatus> {
                self.status_and_diagnosis(request).await
            }

            async fn test_webhook(&self, request: Request<v1::TestWebhookRequest>) -> Answer<v1::WebhookTest> {
                let selector = Selector { node: request.get_ref().node, ..Selector::default() };
                self.router.unary(request, selector, |it| self.webhooks.test(it.into_inner())).await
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
    };
}

methods! {
    admin;
    change {
        write(WriteRequest) => |caller, it| admin.writer.write(caller, it);
        preview_write(PreviewWriteRequest) => |caller, it| admin.preview(caller, it);
        apply_configuration(ApplyConfigurationRequest) => |caller, it| admin.configurator.apply(caller, it);
        rotate_keys(RotateKeysRequest) => |caller, it| admin.writer.rotate_tunnel_keys(caller, it);
        add_xapi_pool(AddXapiPoolRequest) =>
            |caller, it| admin.pools.write(caller, it.request_id, admin.pools.addition(it));
        change_xapi_access(ChangeXapiAccessRequest) =>
            |caller, it| admin.pools.write(caller.clone(), it.request_id, admin.pools.access_change(caller, it));
        adopt(AdoptRequest) => |caller, it| admin.pools.adoption(caller, it);
        init_cluster(InitClusterRequest) => async |caller, it| admin.bootstrap.init(&caller, it).await;
        change_members(ChangeMembersRequest) =>
            async |caller, it| admin.members.change_membership(&caller, it).await;
        finalize_upgrade(FinalizeUpgradeRequest) => |caller, _| admin.upgrades.finalize(caller);
        rotate_secrets(RotateSecretsRequest) => |caller, _| admin.key_rotation.rotate(caller);
        revoke_certificate(RevokeCertificateRequest) => |caller, it| admin.certificates.revoke(caller, it);
        replace_host_ca(ReplaceHostCaRequest) => |caller, it| admin.certificates.replace_host_ca(caller, it);
        issue_token(IssueTokenRequest) => |caller, it| admin.certificates.issue_token(caller, it);
        silence_alarm(SilenceAlarmRequest) => |caller, it| admin.silences.commit(caller, it);
        set_webhook(SetWebhookRequest) =>
            async |caller, it| admin.webhooks.commit(caller, admin.webhooks.setting(it)?).await;
        remove_webhook(RemoveWebhookRequest) =>
            async |caller, it| admin.webhooks.commit(caller, Webhooks::removal(&it)?).await;
        accept_data_loss(AcceptDataLossRequest) => |caller, _| admin.losses.accept_loss(caller);
    }
    call {
        transfer_leadership(TransferLeadershipRequest) => |it| admin.members.transfer_leadership(it.to);
        check_pool(CheckPoolRequest) => |it| admin.pools.preflight(it);
        map_vifs(MapVifsRequest) => |it| admin.pools.vif_map(it);
        get_firewall(GetFirewallRequest) =>
            async |it| admin.reader.firewall(&admin.consensus.read().await?, it).await;
        probe(ProbeRequest) => |_| admin.health.probe_log();
        check_reach(CheckReachRequest) => |it| admin.checker.answer(it);
        report_certificate(ReportCertificateRequest) => |it| admin.certificates.record(it);
        report_denied(ReportDeniedRequest) => |it| async {
            let (caller, method) = convert::denied_from_proto(it)?;
            access::report_denied(&admin.consensus, caller, method).await?;
            Ok(v1::ReportDeniedResponse {})
        };
    }
    at_node {
        extend_certificates(ExtendCertificatesRequest.node) => |it| admin.certificates.extend(it);
        get_metrics(GetMetricsRequest.node) =>
            |_| Ok(v1::Metrics { openmetrics: admin.metrics.sheet().to_text() });
    }
    read_at_leader {
        list_vms(ListVmsRequest) => |view, it| admin.reader.vms(view, it);
        list_vm_events(ListVmEventsRequest) => |_, _| admin.reader.vm_events();
        list_alarms(ListAlarmsRequest) =>
            |view, _| Ok(admin.silences.list(&view.state, admin.reader.mark(view)));
        list_webhooks(ListWebhooksRequest) => |view, _| Ok(admin.webhooks.list(view, admin.reader.mark(view)));
        evaluate_firewall(EvaluateFirewallRequest) => Reader::firewall_verdict;
        verify(VerifyRequest) => |view, it| admin.reader.verification(view, it);
    }
    read {
        get_settings(GetSettingsRequest.consistency) => |view, _| Ok(admin.reader.settings(view));
        get_plan(GetPlanRequest.consistency) => |view, _| Ok(admin.reader.plan(view));
        list_audit(ListAuditRequest.consistency) => |view, it| Ok(admin.reader.audit_trail(view, it));
        list_certificates(ListCertificatesRequest.consistency) =>
            |view, _| admin.certificates.list(&view.state, admin.reader.mark(view));
        list_pools(ListPoolsRequest.consistency) => |view, it| admin.reader.pools(view, it);
        list_hosts(ListHostsRequest.consistency) => |view, it| admin.reader.hosts(view, it);
        list_networks(ListNetworksRequest.consistency) => |view, it| admin.reader.networks(view, it);
        get_topology(GetTopologyRequest.consistency) => |view, it| admin.reader.topologies(view, it);
        explain(ExplainRequest.consistency) => |view, it| admin.reader.explanation(view, it);
        what_if(WhatIfRequest.consistency) => |view, it| admin.forecaster.forecast(view, it);
        save_snapshot(SaveBackupRequest.consistency) => |view, _| admin.backups.backup_file(view);
        export_configuration(ExportConfigurationRequest.consistency) =>
            |view, request| convert::exported_configuration(&view.state, view.index, request.is_explicit);
    }
}

impl AdminService {
    /// Routes a call whose handler needs only the message.
    pub(super) async fn call<R, F>(&self, request: Request<R>, handler: impl FnOnce(R) -> F) -> AnswerTo<R>
    where
        R: Unary,
        F: Future<Output = Result<R::Answer, ApiError>>,
    {
        self.router.unary(request, Selector::default(), |request| handler(request.into_inner())).await
    }

    /// Routes a call whose handler needs the caller, for the audit trail.
    async fn change<R, F>(&self, request: Request<R>, handler: impl FnOnce(Caller, R) -> F) -> AnswerTo<R>
    where
        R: Unary,
        F: Future<Output = Result<R::Answer, ApiError>>,
    {
        let caller = caller::of(&request)?;
        self.call(request, |message| handler(caller, message)).await
    }

    /// Routes a call that one controller answers about itself.
    async fn at_node<R: Unary>(
        &self,
        node: u64,
        request: Request<R>,
        handler: impl FnOnce(&R) -> Result<R::Answer, ApiError>,
    ) -> AnswerTo<R> {
        let local = |request: Request<R>| async move { run_blocking(|| handler(request.get_ref())) };
        self.router.unary(request, Selector { node, ..Selector::default() }, local).await
    }

    async fn read_at_leader<R: Unary>(
        &self,
        request: Request<R>,
        handler: impl FnOnce(&View, &R) -> Result<R::Answer, ApiError>,
    ) -> AnswerTo<R> {
        self.read(v1::Consistency::Linearizable.into(), request, handler).await
    }

    /// Routes a call whose handler needs the state.
    async fn read<R: Unary>(
        &self,
        consistency: i32,
        request: Request<R>,
        handler: impl FnOnce(&View, &R) -> Result<R::Answer, ApiError>,
    ) -> AnswerTo<R> {
        let selector = Selector::of_consistency(consistency)?;
        let local = |request: Request<R>| async move {
            self.view(selector).await?;
            // The state may advance while the request waits.
            self.read_queues
                .answer(request.get_ref(), |it| handler(&self.consensus.replica.read_stale(), it))
                .await
        };
        self.router.unary(request, selector, local).await
    }

    async fn view(&self, selector: Selector) -> Result<View, ApiError> {
        if selector.is_stale { Ok(self.consensus.replica.read_stale()) } else { self.consensus.read().await }
    }
}
