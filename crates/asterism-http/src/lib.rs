//! The HTTP API: JSON routes that are translated into calls of the gRPC admin service.
//!
//! This crate has no access rules and no state. A controller gives it a client of its own service, and
//! `asterctl proxy` gives it a client of the cluster. `routes` lists the routes. The argument and result
//! types of their handlers define both the behaviour and the OpenAPI document.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod change;
mod conditions;
mod duplicates;
mod handlers;
mod openapi;
mod parameters;
mod problem;
mod request;
mod resource;
mod response;
mod route;
mod routes;

use std::sync::Arc;

use asterism_api::{ApiError, Client};
use asterism_model::AccessRole;
use axum::{
    BoxError, Router,
    body::{Bytes, HttpBody},
    http::{HeaderValue, Method, Request, StatusCode, Uri, header},
    response::Response,
};
use tokio::sync::watch;
use tower::ServiceExt as _;

pub use problem::Problem;

/// The holder of a client certificate.
#[derive(Debug, Clone)]
pub struct Identity {
    pub name: String,
    pub role: AccessRole,
    /// The certificate's expiry, in seconds since the Unix epoch.
    pub expires: i64,
}

impl Identity {
    fn expires_ms(&self) -> u64 {
        u64::try_from(self.expires).unwrap_or(0).saturating_mul(1000)
    }
}

/// Whether the caller may make the call of the admin service that has this name.
pub type Permits = Arc<dyn Fn(&str) -> Result<(), ApiError> + Send + Sync>;

/// The cluster, as one caller reaches it.
#[derive(Clone)]
pub struct Backend {
    pub client: Client,
    /// Only for display. The controllers check the certificate of `client`.
    pub identity: Identity,
    /// Asked before a body is parsed. `None` where only the controllers behind `client` know the answer.
    pub permits: Option<Permits>,
    /// Becomes true when the server stops. That ends event streams and waiting.
    pub stopped: watch::Receiver<bool>,
}

/// All routes.
#[derive(Clone)]
pub struct Api {
    router: Router,
}

impl Api {
    pub fn new(max_body_bytes: usize) -> Self {
        let router = routes::all()
            .into_iter()
            .fold(Router::new(), |router, route| route.add_to(router, max_body_bytes))
            .fallback(async |uri: Uri| {
                let detail = format!("there is no route {}; /v1/openapi.json lists the routes", uri.path());
                Problem::new(StatusCode::NOT_FOUND, "unknown_route", detail)
            })
            .method_not_allowed_fallback(async |method: Method| {
                let detail = format!("this route has no method {method}; the header Allow lists its methods");
                Problem::new(StatusCode::METHOD_NOT_ALLOWED, "unknown_method", detail)
            });
        Self { router }
    }

    pub async fn respond<B>(self, backend: Backend, mut request: Request<B>) -> Response
    where
        B: HttpBody<Data = Bytes, Error: Into<BoxError>> + Send + 'static,
    {
        request.extensions_mut().insert(backend);
        if let Some(uri) = unescape_host(request.uri()) {
            *request.uri_mut() = uri;
        }
        let Ok(mut response) = self.router.oneshot(request).await;
        // An ETag covers an object's configuration but not its status, so caches must not rely on it.
        response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        response.headers_mut().insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        response
    }
}

/// A client that puts a host's name into a path escapes the slash in `POOL/HOST`.
fn unescape_host(uri: &Uri) -> Option<Uri> {
    let name = uri.path().strip_prefix("/v1/hosts/")?.replace("%2F", "/").replace("%2f", "/");
    format!("/v1/hosts/{name}?{}", uri.query().unwrap_or_default()).parse().ok()
}
