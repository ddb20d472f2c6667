//! The behaviour of the routes, with a real controller. Each response's status and media type must be in the
//! OpenAPI document. The laboratory's tests with foreign clients also check the schemas.

#![allow(clippy::unwrap_used)]

mod changes;
mod failures;
mod firewall;
mod subnet;

use asterism_api::{Client, client};
use asterism_model::AccessRole;
use asterism_rig::Cluster;
use asterism_testkit::ovsdb_server::Server;
use axum::{
    body::Body,
    http::{HeaderMap, Request, Response},
};
use http_body_util::BodyExt as _;
use serde_json::{Value, json};
use tokio::sync::watch;
use tower::ServiceExt as _;

const BLUE: &str = "/v1/networks/blue";

/// A controller with the pool `p1` of one host, and the network `blue`.
async fn start() -> (Cluster, Server, Caller) {
    let (cluster, host) = (Cluster::start(1, "").await, Server::start());
    let admin = Caller::of_controller(&cluster, "admin");
    admin.send("PUT /v1/pools/p1", json!({})).await.expect(201);
    let transports = json!({"storage": {"address": "10.20.1.1"}});
    let config = json!({"ovsdb": host.endpoint().to_string(), "transports": transports});
    admin.send("PUT /v1/hosts/p1/h1", config).await.expect(201);
    admin.send("PUT /v1/networks/blue", network()).await.expect(201);
    (cluster, host, admin)
}

fn network() -> Value {
    json!({"pools": {"p1": {"transport": "storage"}}})
}

/// The object with some fields replaced.
fn merged(mut object: Value, fields: &Value) -> Value {
    json_patch::merge(&mut object, fields);
    object
}

enum Caller {
    /// HTTPS to the controller's port.
    Direct(client::Channel),
    /// The routes in this process, as in `asterctl proxy`.
    Proxy(Box<Client>),
}

struct Answer {
    status: u16,
    headers: HeaderMap,
    json: Value,
}

impl Caller {
    fn of_controller(cluster: &Cluster, name: &str) -> Self {
        let endpoint = cluster.security(name).endpoint(&cluster.addresses[&1].to_string()).unwrap();
        Self::Direct(client::channel(endpoint.connect_lazy()))
    }

    async fn get(&self, path: &str) -> Answer {
        self.send(&format!("GET {path}"), Value::Null).await
    }

    async fn send(&self, line: &str, body: Value) -> Answer {
        self.send_with(line, &[], body).await
    }

    async fn send_with(&self, line: &str, headers: &[(&str, &str)], body: Value) -> Answer {
        let (head, body) = self.open(line, headers, body).await.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        let json = if head.status == 304 { Value::Null } else { serde_json::from_slice(&body).unwrap() };
        Answer { status: head.status.as_u16(), headers: head.headers, json }
    }

    /// Sends `METHOD PATH`. A null is no body, and a string is sent as it is.
    async fn open(&self, line: &str, headers: &[(&str, &str)], body: Value) -> Response<Body> {
        let (method, path) = line.split_once(' ').unwrap();
        let mut request = Request::builder().method(method).uri(path);
        if !body.is_null() && !headers.iter().any(|(name, _)| *name == "content-type") {
            request = request.header("content-type", "application/json");
        }
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
        let text = body.as_str().map_or_else(|| body.to_string(), str::to_owned);
        let request = request.body(if body.is_null() { Body::empty() } else { text.into() }).unwrap();
        let response = match self {
            Self::Direct(channel) => {
                channel.clone().oneshot(request.map(tonic::body::Body::new)).await.unwrap().map(Body::new)
            }
            Self::Proxy(client) => {
                let identity = asterism_http::Identity {
                    name: "admin".into(),
                    role: AccessRole::Admin,
                    expires: i64::MAX,
                };
                let (_running, stopped) = watch::channel(false);
                let backend = asterism_http::Backend {
                    client: Client::clone(client),
                    identity,
                    permits: None,
                    stopped,
                };
                asterism_http::Api::new(1 << 16).respond(backend, request).await
            }
        };
        assert_documented(method, path, &response);
        response
    }
}

impl Answer {
    #[track_caller]
    fn expect(self, status: u16) -> Value {
        assert_eq!(self.status, status, "{}", self.json);
        self.json
    }

    fn etag(&self) -> &str {
        self.headers["etag"].to_str().unwrap()
    }
}

fn openapi() -> &'static Value {
    static DOCUMENT: std::sync::OnceLock<Value> = std::sync::OnceLock::new();
    DOCUMENT.get_or_init(|| serde_json::from_str(include_str!("../../../docs/openapi.json")).unwrap())
}

fn assert_documented(method: &str, path: &str, response: &Response<Body>) {
    let segments: Vec<&str> =
        path.split('?').next().unwrap().split("%2F").flat_map(|it| it.split('/')).collect();
    let is_route = |route: &str| {
        let mut pairs = route.split('/').zip(&segments);
        route.split('/').count() == segments.len()
            && pairs.all(|(one, other)| one == *other || one.starts_with('{'))
    };
    let described = if response.status().as_u16() < 400 {
        let (_, route) =
            openapi()["paths"].as_object().unwrap().iter().find(|(route, _)| is_route(route)).unwrap();
        &route[method.to_lowercase()]["responses"][response.status().as_str()]
    } else {
        &openapi()["components"]["responses"]["Problem"]
    };
    if response.status() == 304 {
        return assert!(described.is_object(), "{method} {path}");
    }
    let media_type = response.headers()["content-type"].to_str().unwrap();
    assert!(described["content"].get(media_type).is_some(), "{method} {path}: {response:?}");
}
