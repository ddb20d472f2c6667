//! Access control: every call on the port passes this gate before it reaches a service.
//!
//! The TLS handshake proves that the cluster's CA has signed the certificate. The gate reads the caller from
//! it, checks the call against the [`table`], and attaches the [`Caller`] and the table's routing rule to the
//! request. A node that forwards a request names the original [`caller`]. Denied calls of known callers go to
//! the audit trail (`denied`).

pub mod caller;
mod denied;
pub mod join;
pub mod known;
pub mod listener;
mod rate;
mod revoked;
mod seen;
pub mod table;

use std::{
    future::{Ready, ready},
    net::IpAddr,
    sync::Arc,
    task::{Context, Poll},
};

use asterism_api::ApiError;
use asterism_http::{Identity, Permits};
use asterism_model::{AccessRole, Caller, NodeId};
use asterism_pki::Holder;
use asterism_raft::Replica;
use futures::future::Either;
use tonic::{
    Status,
    body::Body,
    codegen::{Service, http},
    transport::server::{TcpConnectInfo, TlsConnectInfo},
};
use tower_layer::Layer;

use crate::base::clock::Clock;
pub use denied::{Denied, report as report_denied};
pub use rate::WriteRate;
pub use revoked::Revoked;
pub use seen::SeenCallers;
use seen::{Seen, SeenCertificates};
use table::Need;

/// The layer that checks each call.
#[derive(Clone)]
pub struct Gate {
    inner: Arc<Inner>,
}

struct Inner {
    replica: Replica,
    clock: Clock,
    seen: SeenCertificates,
    rate: WriteRate,
    denied: Denied,
    revoked: Revoked,
}

/// The sender of a request: a node on its own behalf, or a person.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Party {
    Node(NodeId),
    Caller(Caller),
}

impl Gate {
    /// `callers` records the certificate of each caller.
    pub fn new(
        replica: Replica,
        clock: Clock,
        callers: SeenCallers,
        rate: WriteRate,
        denied: Denied,
        revoked: Revoked,
    ) -> Self {
        let seen = SeenCertificates::new(callers);
        Self { inner: Arc::new(Inner { replica, clock, seen, rate, denied, revoked }) }
    }

    /// The sender of an HTTP request, and what it may call. Each gRPC call that the request causes passes the
    /// gate too.
    pub(crate) fn identify(&self, request: &http::Request<Body>) -> Result<(Identity, Permits), ApiError> {
        match self.inner.authenticate(request)? {
            (Party::Caller(caller), expires) => {
                let identity = Identity { name: caller.name.clone(), role: caller.role, expires };
                let (gate, party) = (self.inner.clone(), Party::Caller(caller));
                Ok((identity, Arc::new(move |call| gate.check_need(&party, table::need_of_call(call), call))))
            }
            (Party::Node(node), _) => Err(ApiError::NotPermitted(format!(
                "the certificate belongs to controller {node}; expected a user certificate"
            ))),
        }
    }
}

impl Inner {
    /// Admits a request and returns its caller; `None` for a node's own request.
    fn admit(&self, request: &http::Request<Body>) -> Result<Option<Caller>, ApiError> {
        let path = request.uri().path();
        let (party, _) = self.authenticate(request)?;
        let need = table::need(path);
        self.check_need(&party, need, path)?;
        match party {
            Party::Node(_) => Ok(None),
            Party::Caller(caller) => {
                if table::is_change(path) {
                    self.rate.take(&caller.name, self.clock.tick())?;
                }
                Ok(Some(caller))
            }
        }
    }

    /// The sender, and the expiry of its certificate in seconds since the Unix epoch.
    fn authenticate(&self, request: &http::Request<Body>) -> Result<(Party, i64), ApiError> {
        let connection = request.extensions().get::<TlsConnectInfo<TcpConnectInfo>>();
        let certificates = connection.and_then(TlsConnectInfo::peer_certs);
        let Some(certificates) = certificates else {
            return Err(not_permitted(
                "no client certificate; expected one that the cluster's CA has signed",
            ));
        };
        let seen = self.seen.get_or_parse(&certificates)?;
        self.check_validity(&seen)?;
        let from = connection.and_then(|connection| connection.get_ref().remote_addr()).map(|from| from.ip());
        Ok((self.party(&seen, from, request)?, seen.ends))
    }

    /// The handshake checked the expiry, but a connection may outlive it.
    fn check_validity(&self, seen: &Seen) -> Result<(), ApiError> {
        if self.revoked.contains(&seen.key_id) {
            return Err(not_permitted("the client certificate is revoked"));
        }
        if self.clock.seconds() > seen.ends {
            return Err(not_permitted(
                "the client certificate has expired; renew it with `asterctl pki renew NAME --token`",
            ));
        }
        Ok(())
    }

    fn party(
        &self,
        seen: &Seen,
        from: Option<IpAddr>,
        request: &http::Request<Body>,
    ) -> Result<Party, ApiError> {
        match &seen.holder {
            Holder::Caller { name, role } => {
                let from = from.map(|from| from.to_canonical().to_string()).unwrap_or_default();
                Ok(Party::Caller(Caller { name: name.clone(), role: *role, from }))
            }
            Holder::Node(node) => match caller::from_headers(request.headers())? {
                None => Ok(Party::Node(*node)),
                Some(caller) => {
                    self.require_member(*node)?;
                    Ok(Party::Caller(caller))
                }
            },
            Holder::Ovsdb | Holder::Host { .. } | Holder::Authority | Holder::Other => {
                Err(ApiError::NotPermitted(format!(
                    "the client certificate is for {:?}; expected exactly one of viewer.asterism, \
                     operator.asterism and admin.asterism among its alternative names, or the two names of \
                     a node",
                    seen.names
                )))
            }
        }
    }

    /// Only current members may forward requests.
    fn require_member(&self, node: NodeId) -> Result<(), ApiError> {
        let members = self.replica.status().members;
        if members.is_empty() || members.iter().any(|member| member.peer.node == node) {
            return Ok(());
        }
        Err(ApiError::NotPermitted(format!(
            "controller {node} is not a member of the cluster, so it can't forward requests"
        )))
    }

    fn check_need(&self, party: &Party, need: Need, path: &str) -> Result<(), ApiError> {
        match (party, need) {
            (Party::Node(_), Need::Node | Need::NodeOr(_)) => Ok(()),
            (Party::Node(node), Need::Role(role)) => Err(ApiError::NotPermitted(format!(
                "the certificate belongs to controller {node}; expected a user certificate for {}, with the role \
                 {role}",
                table::method(path)
            ))),
            (Party::Caller(caller), Need::Role(role) | Need::NodeOr(role)) if caller.role >= role => Ok(()),
            (Party::Caller(caller), Need::Role(role) | Need::NodeOr(role)) => {
                self.denied.note(caller, table::method(path));
                Err(refusal(caller, role, path))
            }
            (Party::Caller(_), Need::Node) => {
                Err(not_permitted("only controllers may call this; expected a node's certificate"))
            }
        }
    }
}

fn refusal(caller: &Caller, role: AccessRole, path: &str) -> ApiError {
    ApiError::NotPermitted(format!(
        "{} has the role {}; expected {role} for {}",
        caller.name,
        caller.role,
        table::method(path)
    ))
}

fn not_permitted(why: &str) -> ApiError {
    ApiError::NotPermitted(why.to_owned())
}

impl<S> Layer<S> for Gate {
    type Service = Gated<S>;

    fn layer(&self, service: S) -> Gated<S> {
        Gated { gate: self.inner.clone(), service }
    }
}

/// A service behind the gate.
#[derive(Clone)]
pub struct Gated<S> {
    gate: Arc<Inner>,
    service: S,
}

impl<S> Service<http::Request<Body>> for Gated<S>
where
    S: Service<http::Request<Body>, Response = http::Response<Body>>,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Either<S::Future, Ready<Result<S::Response, S::Error>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, mut request: http::Request<Body>) -> Self::Future {
        match self.gate.admit(&request) {
            Ok(caller) => {
                if let Some(caller) = caller {
                    request.extensions_mut().insert(caller);
                }
                if let Some(answered_by) = table::answered_by(request.uri().path()) {
                    request.extensions_mut().insert(answered_by);
                }
                Either::Left(self.service.call(request))
            }
            Err(error) => {
                tracing::debug!(path = request.uri().path(), %error, "refused");
                Either::Right(ready(Ok(Status::from(error).into_http())))
            }
        }
    }
}
