//! Which request goes to which method: one line each.

use std::time::Duration;

use tonic::{Request, Response, Status, Streaming};

use super::Channel;
use crate::v1::{self, AdminClient};

/// Extra time for calls that contact a pool's XAPI. The leader gives up earlier, and reports what it waited
/// for.
const POOL: Duration = Duration::from_secs(75);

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

/// A request that has one answer.
pub trait Unary: Clone {
    type Answer;

    fn retry(&self) -> Retry;

    /// Whether a successful answer means that the request id was used.
    fn uses_request_id(_answer: &Self::Answer) -> bool {
        true
    }

    /// Extra time that the server needs to wait for pools or other replicas.
    fn work(&self) -> Duration {
        Duration::ZERO
    }

    fn send(
        admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> impl Future<Output = Result<Response<Self::Answer>, Status>> + Send;
}

/// A request with a stream of answers, which can resume where it broke.
pub trait ServerStreaming: Clone {
    type Item: Clone;

    fn send(
        admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> impl Future<Output = Result<Response<Streaming<Self::Item>>, Status>> + Send;

    /// Updates the request so that a resumed stream repeats no item.
    fn advance(&mut self, item: &Self::Item);

    /// Whether a stream that ended after `last` is complete; if not, it broke.
    fn is_complete(&self, last: Option<&Self::Item>) -> bool;
}

macro_rules! unary {
    ($($request:ident => $method:ident -> $answer:ident, $retry:ident;)*) => {$(
        impl Unary for v1::$request {
            type Answer = v1::$answer;

            fn retry(&self) -> Retry {
                Retry::$retry
            }

            async fn send(
                mut admin: AdminClient<Channel>,
                request: Request<Self>,
            ) -> Result<Response<Self::Answer>, Status> {
                admin.$method(request).await
            }
        }
    )*};
}

unary! {
    InitClusterRequest => init_cluster -> InitClusterResponse, Idempotent;
    ExtendCertificatesRequest => extend_certificates -> ExtendCertificatesResponse, Idempotent;
    IssueTokenRequest => issue_token -> IssueTokenResponse, Idempotent;
    RevokeCertificateRequest => revoke_certificate -> RevokeCertificateResponse, Idempotent;
    GetMetricsRequest => get_metrics -> Metrics, ReadOnly;
    ProbeRequest => probe -> ProbeAnswer, ReadOnly;
    GetClusterStatusRequest => get_cluster_status -> ClusterStatus, ReadOnly;
    ListPoolsRequest => list_pools -> ListPoolsResponse, ReadOnly;
    ListHostsRequest => list_hosts -> ListHostsResponse, ReadOnly;
    ListNetworksRequest => list_networks -> ListNetworksResponse, ReadOnly;
    ListVmsRequest => list_vms -> ListVmsResponse, ReadOnly;
    ListVmEventsRequest => list_vm_events -> ListVmEventsResponse, ReadOnly;
    GetTopologyRequest => get_topology -> GetTopologyResponse, ReadOnly;
    GetSettingsRequest => get_settings -> GetSettingsResponse, ReadOnly;
    ExportConfigurationRequest => export_configuration -> ExportedConfiguration, ReadOnly;
    GetPlanRequest => get_plan -> Plan, ReadOnly;
    ExplainRequest => explain -> Explanation, ReadOnly;
    ListAuditRequest => list_audit -> ListAuditResponse, ReadOnly;
    VerifyRequest => verify -> Verification, ReadOnly;
    WhatIfRequest => what_if -> Forecast, ReadOnly;
    ReportDeniedRequest => report_denied -> ReportDeniedResponse, Unsafe;
    SaveSnapshotRequest => save_snapshot -> SnapshotFile, ReadOnly;
}

macro_rules! asks_a_pool {
    ($($request:ident => $method:ident -> $answer:ident, $retry:expr;)*) => {$(
        impl Unary for v1::$request {
            type Answer = v1::$answer;

            fn retry(&self) -> Retry {
                let retry: fn(&Self) -> Retry = $retry;
                retry(self)
            }

            fn work(&self) -> Duration {
                POOL
            }

            async fn send(
                mut admin: AdminClient<Channel>,
                request: Request<Self>,
            ) -> Result<Response<Self::Answer>, Status> {
                admin.$method(request).await
            }
        }
    )*};
}

asks_a_pool! {
    AddXapiPoolRequest => add_xapi_pool -> XapiReceipt, |request| of_write(request.request_id);
    ChangeXapiAccessRequest => change_xapi_access -> XapiReceipt, |request| of_write(request.request_id);
    CheckPoolRequest => check_pool -> PoolCheck, |_| Retry::ReadOnly;
    MapVifsRequest => map_vifs -> VifMap, |_| Retry::ReadOnly;
}

impl Unary for v1::PreviewWriteRequest {
    type Answer = v1::WritePreview;

    fn retry(&self) -> Retry {
        Retry::ReadOnly
    }

    fn work(&self) -> Duration {
        if matches!(self.change, Some(v1::preview_write_request::Change::Write(_))) {
            Duration::ZERO
        } else {
            POOL
        }
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Self::Answer>, Status> {
        admin.preview_write(request).await
    }
}

impl Unary for v1::AdoptRequest {
    type Answer = v1::Adoption;

    fn retry(&self) -> Retry {
        if self.commit { of_write(self.request_id) } else { Retry::ReadOnly }
    }

    fn work(&self) -> Duration {
        POOL
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<v1::Adoption>, Status> {
        admin.adopt(request).await
    }
}

impl Unary for v1::ApplyConfigurationRequest {
    type Answer = v1::AppliedConfiguration;

    fn retry(&self) -> Retry {
        if self.dry_run { Retry::ReadOnly } else { of_write(self.request_id) }
    }

    fn uses_request_id(answer: &Self::Answer) -> bool {
        answer.is_committed
    }

    fn work(&self) -> Duration {
        POOL
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Self::Answer>, Status> {
        admin.apply_configuration(request).await
    }
}

fn of_write(request_id: Option<v1::RequestId>) -> Retry {
    if request_id.is_some() { Retry::Idempotent } else { Retry::Unsafe }
}

impl Unary for v1::RotateKeysRequest {
    type Answer = v1::Receipt;

    fn retry(&self) -> Retry {
        of_write(self.request_id)
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<v1::Receipt>, Status> {
        admin.rotate_keys(request).await
    }
}

impl Unary for v1::WriteRequest {
    type Answer = v1::Receipt;

    fn retry(&self) -> Retry {
        match &self.operation {
            // An unused session expires.
            Some(v1::write_request::Operation::OpenSession(_)) => Retry::ReadOnly,
            _ => of_write(self.request_id),
        }
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<v1::Receipt>, Status> {
        admin.write(request).await
    }
}

impl ServerStreaming for v1::WatchEventsRequest {
    type Item = v1::Event;

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Streaming<v1::Event>>, Status> {
        admin.watch_events(request).await
    }

    fn advance(&mut self, item: &v1::Event) {
        self.after = item.sequence;
    }

    fn is_complete(&self, _last: Option<&v1::Event>) -> bool {
        !self.follow
    }
}

impl ServerStreaming for v1::AwaitRequest {
    type Item = v1::Progress;

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Streaming<v1::Progress>>, Status> {
        admin.r#await(request).await
    }

    fn advance(&mut self, _item: &v1::Progress) {}

    fn is_complete(&self, last: Option<&v1::Progress>) -> bool {
        last.is_some_and(|progress| progress.is_reached)
    }
}
