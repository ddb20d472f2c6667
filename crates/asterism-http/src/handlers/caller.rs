//! What a client needs before other requests: its role, a session, and the list of routes.

use std::sync::LazyLock;

use asterism_api::Client;
use asterism_client::{input::RequestIdArg, view::time};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::{Backend, openapi, problem::Result, request::Json};

#[derive(Serialize, JsonSchema)]
pub struct Caller {
    name: String,
    /// `viewer`, `operator` or `admin`.
    role: &'static str,
    /// When the certificate expires.
    expires: String,
}

#[derive(Serialize, JsonSchema)]
pub struct Session {
    session: u64,
    /// The `Request-Id` for the session's first change.
    request_id: String,
}

pub async fn who_am_i(Backend { identity, .. }: Backend) -> Result<Json<Caller>> {
    Ok(Json(Caller {
        expires: time(identity.expires_ms()),
        name: identity.name,
        role: identity.role.into_str(),
    }))
}

pub async fn open_session(mut client: Client) -> Result<Json<Session>> {
    let id = client.next_request_id().await?;
    Ok(Json(Session { session: id.session.0, request_id: RequestIdArg(id).to_string() }))
}

pub async fn openapi(_: Backend) -> Result<Json<&'static Map<String, Value>>> {
    static DOCUMENT: LazyLock<Value> = LazyLock::new(openapi::document);
    Ok(Json(DOCUMENT.as_object().expect("the document is an object")))
}
