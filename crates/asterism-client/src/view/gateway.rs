//! The view of a network's gateway.

use asterism_api::{convert, v1};
use schemars::JsonSchema;
use serde::Serialize;

use super::word_of;

#[derive(Debug, Serialize, JsonSchema)]
pub struct GatewayView {
    pub pool: String,
    pub bridge: String,
    /// Null for a VLAN's own bridge, and for untagged frames.
    pub vlan: Option<u32>,
    pub allow_unencrypted: bool,
    /// Pool, bridge and VLAN as one phrase.
    pub text: String,
    /// The root and its standby. Empty while they are in another pool, and in a stale answer.
    pub hosts: Vec<GatewayHostView>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct GatewayHostView {
    pub host: String,
    /// `active`, `standby`, `down` or `unknown`.
    pub state: String,
    /// Why it is down; else empty.
    pub problem: String,
}

impl From<&v1::Gateway> for GatewayView {
    fn from(message: &v1::Gateway) -> Self {
        let text = convert::gateway::from_proto(message).map(|it| it.to_string()).unwrap_or_default();
        let v1::Gateway { pool, bridge, vlan, allow_unencrypted, hosts } = message.clone();
        let hosts = hosts.into_iter().map(|it| GatewayHostView {
            state: word_of(Some(it.state().as_str_name()), "STATE_"),
            host: it.host,
            problem: it.problem,
        });
        Self { pool, bridge, vlan, allow_unencrypted, text, hosts: hosts.collect() }
    }
}

impl GatewayView {
    /// `VLAN 120 on br1 in pool p1; p1/a active; p1/b standby`
    pub fn line(&self) -> String {
        self.hosts.iter().fold(self.text.clone(), |line, GatewayHostView { host, state, problem }| {
            format!("{line}; {host} {state}{}{problem}", if problem.is_empty() { "" } else { ": " })
        })
    }
}
