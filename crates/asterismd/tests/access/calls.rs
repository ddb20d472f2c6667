//! Single gRPC calls with any certificate, or none.

use std::net::SocketAddr;

use asterism_api::Failure;
use asterism_pki::Issued;
use asterism_rig::TIMEOUT;
use tokio::time::timeout;
use tonic::{
    Code, Request, Status,
    client::Grpc,
    codegen::http::uri::PathAndQuery,
    transport::{Certificate, ClientTlsConfig, Endpoint, Identity},
};
use tonic_prost::ProstCodec;

pub const STATUS: &str = "/asterism.admin.v1.Admin/GetClusterStatus";
pub const WRITE: &str = "/asterism.admin.v1.Admin/Write";
pub const LIST: &str = "/asterism.admin.v1.Admin/ListPools";
pub const RAFT: &str = "/asterism.raft.v1.Raft/Describe";
pub const HEALTH: &str = "/grpc.health.v1.Health/Check";

/// One call with an empty message, and whatever comes of it.
pub async fn ask(
    at: SocketAddr,
    ca: &str,
    pair: Option<&Issued>,
    path: &'static str,
    prepare: impl FnOnce(&mut Request<()>),
) -> Result<(), Status> {
    let mut tls =
        ClientTlsConfig::new().domain_name("controller.asterism").ca_certificate(Certificate::from_pem(ca));
    if let Some(pair) = pair {
        tls = tls.identity(Identity::from_pem(&pair.certificate_pem, &pair.key_pem));
    }
    let endpoint = Endpoint::from_shared(format!("https://{at}")).unwrap().tls_config(tls).unwrap();
    let mut request = Request::new(());
    prepare(&mut request);
    let call = async {
        let channel = endpoint.connect().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let mut grpc = Grpc::new(channel);
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let codec: ProstCodec<(), ()> = ProstCodec::default();
        grpc.unary(request, PathAndQuery::from_static(path), codec).await.map(drop)
    };
    timeout(TIMEOUT, call).await.expect("an answer or a refusal")
}

/// Whether the answer came from a controller rather than from the transport.
pub fn was_answered(answer: &Result<(), Status>) -> bool {
    let is_transports =
        |code| [Code::Unavailable, Code::Unknown, Code::Cancelled, Code::Internal].contains(&code);
    answer.as_ref().err().is_none_or(|status| !is_transports(status.code()))
}

pub fn is_denied(answer: &Result<(), Status>) -> bool {
    answer.as_ref().is_err_and(|status| status.code() == Code::PermissionDenied)
}

/// A condition as an attempt.
pub fn require(holds: bool, otherwise: impl std::fmt::Display) -> Result<(), Failure> {
    if holds { Ok(()) } else { Err(Failure::local(asterism_api::Class::Unavailable, otherwise)) }
}
