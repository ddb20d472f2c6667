//! Which request goes to which method: one line each.

use std::time::Duration;

use futures::future::BoxFuture;
use tonic::{Request, Response, Status, Streaming};

use self::Retry::{Idempotent, ReadOnly, Unsafe};
use super::Channel;
use crate::v1::{self, AdminClient};

/// Extra time for calls that contact a pool's XAPI. The leader gives up earlier, and reports what it waited
/// for.
const POOL: Duration = Duration::from_secs(75);
/// Extra time for calls that wait for other controllers.
pub(super) const CONTROLLERS: Duration = Duration::from_secs(20);

/// Whether a request may be repeated after an attempt without an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// The request changes nothing that matters.
    ReadOnly,
    /// A change may be made, and repeating the request makes it once.
    Idempotent,
    /// A change may be made, and repeating the request may make it again.
    Unsafe,
}

/// A request that is under way. Without the box, each crate that sends it would compile tonic's code for it.
pub type Answering<T> = BoxFuture<'static, Result<Response<T>, Status>>;

/// A request that has one answer.
pub trait Unary: Clone + Send + Sync {
    type Answer: Send + 'static;

    fn retry(&self) -> Retry;

    /// Whether a successful answer means that the request id was used.
    fn uses_request_id(_answer: &Self::Answer) -> bool {
        true
    }

    /// Extra time that the server needs to wait for pools or other controllers.
    fn work(&self) -> Duration {
        Duration::ZERO
    }

    fn send(admin: AdminClient<Channel>, request: Request<Self>) -> Answering<Self::Answer>;
}

/// A request with a stream of answers, which can resume where it broke.
pub trait ServerStreaming: Clone + Send + Sync {
    type Item: Clone + 'static;

    fn send(admin: AdminClient<Channel>, request: Request<Self>) -> Answering<Streaming<Self::Item>>;

    /// Updates the request so that a resumed stream repeats no item.
    fn advance(&mut self, item: &Self::Item);

    /// Whether a stream that ended after `last` is complete; if not, it broke.
    fn is_complete(&self, last: Option<&Self::Item>) -> bool;
}

/// Implements [`Unary`] for requests that need the same extra time.
macro_rules! unary {
    ($work:expr; $($request:ident => $method:ident -> $answer:ident, $retry:expr;)*) => {$(
        impl Unary for v1::$request {
            type Answer = v1::$answer;

            fn retry(&self) -> Retry {
                let retry: fn(&Self) -> Retry = $retry;
                retry(self)
            }

            fn work(&self) -> Duration {
                $work
            }

            fn send(
                mut admin: AdminClient<Channel>,
                request: Request<Self>,
            ) -> Answering<Self::Answer> {
                Box::pin(async move { admin.$method(request).await })
            }
        }
    )*};
}

unary! {
    Duration::ZERO;
    InitClusterRequest => init_cluster -> InitClusterResponse, |_| Idempotent;
    ExtendCertificatesRequest => extend_certificates -> ExtendCertificatesResponse, |_| Idempotent;
    ReplaceHostCaRequest => replace_host_ca -> ReplaceHostCaResponse, |_| Idempotent;
    IssueTokenRequest => issue_token -> IssueTokenResponse, |_| Idempotent;
    RevokeCertificateRequest => revoke_certificate -> RevokeCertificateResponse, |_| Idempotent;
    ListAlarmsRequest => list_alarms -> ListAlarmsResponse, |_| ReadOnly;
    SilenceAlarmRequest => silence_alarm -> Receipt, |_| Idempotent;
    SetWebhookRequest => set_webhook -> Receipt, |_| Idempotent;
    RemoveWebhookRequest => remove_webhook -> Receipt, |_| Idempotent;
    ListWebhooksRequest => list_webhooks -> ListWebhooksResponse, |_| ReadOnly;
    ListCertificatesRequest => list_certificates -> ListCertificatesResponse, |_| ReadOnly;
    ReportCertificateRequest => report_certificate -> ReportCertificateResponse, |_| Idempotent;
    ReportDeniedRequest => report_denied -> ReportDeniedResponse, |_| Unsafe;
    RotateKeysRequest => rotate_keys -> Receipt, |it| of_write(it.request_id);
    WriteRequest => write -> Receipt, |it| match it.operation {
        // An unused session expires.
        Some(v1::write_request::Operation::OpenSession(_)) => ReadOnly,
        _ => of_write(it.request_id),
    };
    CheckReachRequest => check_reach -> CheckReachResponse, |_| ReadOnly;
    GetMetricsRequest => get_metrics -> Metrics, |_| ReadOnly;
    ProbeRequest => probe -> ProbeAnswer, |_| ReadOnly;
    GetClusterStatusRequest => get_cluster_status -> ClusterStatus, |_| ReadOnly;
    ListPoolsRequest => list_pools -> ListPoolsResponse, |_| ReadOnly;
    ListHostsRequest => list_hosts -> ListHostsResponse, |_| ReadOnly;
    ListNetworksRequest => list_networks -> ListNetworksResponse, |_| ReadOnly;
    ListVmsRequest => list_vms -> ListVmsResponse, |_| ReadOnly;
    ListVmEventsRequest => list_vm_events -> ListVmEventsResponse, |_| ReadOnly;
    GetTopologyRequest => get_topology -> GetTopologyResponse, |_| ReadOnly;
    GetSettingsRequest => get_settings -> GetSettingsResponse, |_| ReadOnly;
    ExportConfigurationRequest => export_configuration -> ExportedConfiguration, |_| ReadOnly;
    GetFirewallRequest => get_firewall -> Firewall, |_| ReadOnly;
    EvaluateFirewallRequest => evaluate_firewall -> FirewallVerdict, |_| ReadOnly;
    GetPlanRequest => get_plan -> Plan, |_| ReadOnly;
    ExplainRequest => explain -> Explanation, |_| ReadOnly;
    ListAuditRequest => list_audit -> ListAuditResponse, |_| ReadOnly;
    VerifyRequest => verify -> Verification, |_| ReadOnly;
    WhatIfRequest => what_if -> Forecast, |_| ReadOnly;
    SaveBackupRequest => save_snapshot -> BackupFile, |_| ReadOnly;
}

unary! {
    POOL;
    AddXapiPoolRequest => add_xapi_pool -> XapiReceipt, |it| of_write(it.request_id);
    ChangeXapiAccessRequest => change_xapi_access -> XapiReceipt, |it| of_write(it.request_id);
    AdoptRequest => adopt -> Adoption, |it| if it.commit { of_write(it.request_id) } else { ReadOnly };
    CheckPoolRequest => check_pool -> PoolCheck, |_| ReadOnly;
    MapVifsRequest => map_vifs -> VifMap, |_| ReadOnly;
}

unary! {
    CONTROLLERS;
    ChangeMembersRequest => change_members -> ChangeMembersResponse, |_| Idempotent;
    FinalizeUpgradeRequest => finalize_upgrade -> FinalizeUpgradeResponse, |_| Idempotent;
    TestWebhookRequest => test_webhook -> WebhookTest, |_| ReadOnly;
    RotateSecretsRequest => rotate_secrets -> RotateSecretsResponse, |_| Idempotent;
    // A change of the leader does not change the state.
    TransferLeadershipRequest => transfer_leadership -> TransferLeadershipResponse, |_| ReadOnly;
    // A repeated request is refused unless more changes were lost.
    AcceptDataLossRequest => accept_data_loss -> Receipt, |_| Unsafe;
}

impl Unary for v1::PreviewWriteRequest {
    type Answer = v1::WritePreview;

    fn retry(&self) -> Retry {
        ReadOnly
    }

    fn work(&self) -> Duration {
        if matches!(self.change, Some(v1::preview_write_request::Change::Write(_))) {
            Duration::ZERO
        } else {
            POOL
        }
    }

    fn send(mut admin: AdminClient<Channel>, request: Request<Self>) -> Answering<Self::Answer> {
        Box::pin(async move { admin.preview_write(request).await })
    }
}

impl Unary for v1::ApplyConfigurationRequest {
    type Answer = v1::AppliedConfiguration;

    fn retry(&self) -> Retry {
        if self.dry_run { ReadOnly } else { of_write(self.request_id) }
    }

    fn uses_request_id(answer: &Self::Answer) -> bool {
        answer.is_committed
    }

    fn work(&self) -> Duration {
        POOL
    }

    fn send(mut admin: AdminClient<Channel>, request: Request<Self>) -> Answering<Self::Answer> {
        Box::pin(async move { admin.apply_configuration(request).await })
    }
}

fn of_write(request_id: Option<v1::RequestId>) -> Retry {
    if request_id.is_some() { Idempotent } else { Unsafe }
}

impl ServerStreaming for v1::WatchEventsRequest {
    type Item = v1::Event;

    fn send(mut admin: AdminClient<Channel>, request: Request<Self>) -> Answering<Streaming<v1::Event>> {
        Box::pin(async move { admin.watch_events(request).await })
    }

    fn advance(&mut self, item: &v1::Event) {
        (self.after, self.after_at_ms) = (item.sequence, item.at_ms);
    }

    fn is_complete(&self, _last: Option<&v1::Event>) -> bool {
        !self.follow
    }
}

impl ServerStreaming for v1::AwaitRequest {
    type Item = v1::Progress;

    fn send(mut admin: AdminClient<Channel>, request: Request<Self>) -> Answering<Streaming<v1::Progress>> {
        Box::pin(async move { admin.r#await(request).await })
    }

    fn advance(&mut self, _item: &v1::Progress) {}

    fn is_complete(&self, last: Option<&v1::Progress>) -> bool {
        last.is_some_and(|progress| progress.is_reached)
    }
}
