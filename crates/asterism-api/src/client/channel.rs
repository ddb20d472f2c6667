//! The transport of calls, and what clients know about their connections.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use tokio::sync::OnceCell;
use tonic::{Status, body::Body, codegen::http};
use tower::{BoxError, Service, ServiceExt as _, util::BoxCloneSyncService};

/// A connection to a controller, or a controller's service in the same process.
pub type Channel = BoxCloneSyncService<http::Request<Body>, http::Response<Body>, Status>;

/// Makes a channel from a tonic channel or a gRPC service.
pub fn channel<S>(service: S) -> Channel
where
    S: Service<http::Request<Body>, Response = http::Response<Body>> + Clone + Send + Sync + 'static,
    S::Error: Into<BoxError>,
    S::Future: Send,
{
    Channel::new(service.map_err(|error: S::Error| Status::from_error(error.into())))
}

/// Shared by a client and its clones.
#[derive(Debug, Default)]
pub(super) struct Connections {
    /// Concurrent calls wait for the same handshake.
    pub channels: BTreeMap<String, Arc<OnceCell<Channel>>>,
    /// The addresses whose channels have carried an answer.
    pub answered: BTreeSet<String>,
    /// The controller to ask first: it answered last, or was named as the leader.
    pub preferred: Option<String>,
    /// As a leader has last named them; empty unless the client follows them.
    pub members: Vec<String>,
}
