//! Serves the HTTP API on the controller's port.
//!
//! This layer lies outside the gate. It turns an HTTP request into gRPC calls that carry the certificate and
//! address of the request's connection, so the gate and the services treat them like any other calls.

use std::{
    task::{Context, Poll},
    time::Duration,
};

use asterism_api::{ApiError, Client, Failure, client};
use asterism_http::{Api, Backend, Problem};
use futures::future::{BoxFuture, Either};
use tokio::sync::watch;
use tonic::{
    body::Body,
    codegen::http::{Request, Response, Version, header},
};
use tower::{BoxError, Layer, Service, ServiceExt as _};

use crate::access::Gate;

/// How long one call waits for a leader.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The layer that answers all requests except those of gRPC.
#[derive(Clone)]
pub struct HttpApi {
    api: Api,
    gate: Gate,
    stopped: watch::Receiver<bool>,
}

impl HttpApi {
    pub fn new(gate: Gate, request_bytes: usize, stopped: watch::Receiver<bool>) -> Self {
        Self { api: Api::new(request_bytes), gate, stopped }
    }

    async fn respond(self, grpc: client::Channel, request: Request<Body>) -> Response<Body> {
        let response = match self.backend(grpc, &request) {
            Ok(backend) => self.api.respond(backend, request).await,
            Err(error) => Problem::from(Failure::from(error)).response(),
        };
        response.map(Body::new)
    }

    fn backend(&self, grpc: client::Channel, request: &Request<Body>) -> Result<Backend, ApiError> {
        // A browser that has a client certificate also presents it for requests from other sites' pages.
        if request.headers().contains_key(header::ORIGIN) {
            return Err(ApiError::NotPermitted("Origin: web pages may not call this port".into()));
        }
        let (identity, permits) = self.gate.identify(request)?;
        let connection = request.extensions().clone();
        let grpc = grpc.map_request(move |mut call: Request<Body>| {
            call.extensions_mut().extend(connection.clone());
            call
        });
        let client = Client::local(client::Channel::new(grpc), CALL_TIMEOUT);
        Ok(Backend { client, identity, permits: Some(permits), stopped: self.stopped.clone() })
    }
}

impl<S> Layer<S> for HttpApi {
    type Service = WithHttpApi<S>;

    fn layer(&self, grpc: S) -> WithHttpApi<S> {
        WithHttpApi { http_api: self.clone(), grpc }
    }
}

/// The gRPC services and the HTTP API.
#[derive(Clone)]
pub struct WithHttpApi<S> {
    http_api: HttpApi,
    grpc: S,
}

impl<S> Service<Request<Body>> for WithHttpApi<S>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + Sync + 'static,
    S::Error: Into<BoxError>,
    S::Future: Send,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Either<S::Future, BoxFuture<'static, Result<S::Response, S::Error>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.grpc.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if is_grpc(&request) {
            return Either::Left(self.grpc.call(request));
        }
        let response = self.http_api.clone().respond(client::channel(self.grpc.clone()), request);
        Either::Right(Box::pin(async { Ok(response.await) }))
    }
}

fn is_grpc(request: &Request<Body>) -> bool {
    let content_type = request.headers().get(header::CONTENT_TYPE);
    request.version() == Version::HTTP_2
        && content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc"))
}
