//! Asks an OVSDB server who it is, to recognise one server behind two addresses. Writes nothing.

use std::time::Duration;

use asterism_model::{OvsdbEndpoint, RowUuid};
use serde_json::json;
use tokio::{sync::watch, time::timeout};

use crate::{SessionConfig, connection::Dialer, rpc::RpcSession, schema::DATABASE, value::Atom};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerIdentity {
    /// The root row. Copies of a database have the same one.
    pub root: RowUuid,
    /// Drawn at each start of the server.
    process: String,
}

/// `None` if the server does not answer in time, or is older than 2.9.
pub async fn identify(
    endpoint: OvsdbEndpoint,
    config: &SessionConfig,
    within: Duration,
) -> Option<ServerIdentity> {
    let asking = async {
        let stream = Dialer::new(endpoint, config.tls.as_ref(), within).ok()?.dial().await.ok()?;
        let (session, _notifications) =
            RpcSession::start(stream, "OVSDB", config.liveness, config.limits, watch::Sender::new(None));
        let select =
            json!([DATABASE, {"op": "select", "table": "Open_vSwitch", "where": [], "columns": ["_uuid"]}]);
        let (rows, process) = tokio::join!(
            session.call("transact", select, within),
            session.call("get_server_id", json!([]), within)
        );
        let Ok(Atom::Uuid(root)) = Atom::from_json(&rows.ok()?[0]["rows"][0]["_uuid"]) else { return None };
        Some(ServerIdentity { root, process: process.ok()?.as_str()?.to_owned() })
    };
    timeout(within, asking).await.ok()?
}
