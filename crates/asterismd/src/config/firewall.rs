//! The keys for firewalls: `[openflow]`, and one of `[alarms]`.

use std::net::IpAddr;

use anyhow::Context as _;
use serde::Deserialize;

use super::at_least;

/// About a third of a connection table of 65,536 entries, which is usual for a small host.
const CONNECTION_LIMIT: u64 = 20_000;

#[derive(Debug, Clone, Copy)]
pub struct FirewallConfig {
    pub port: Option<u16>,
    /// The address that hosts call, if a NAT hides ours.
    pub advertise: Option<IpAddr>,
    /// More new connections of a port within [`asterism_firewall::ENTRY_LIFE`] are a problem.
    pub connection_limit: u64,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct RawOpenFlow {
    port: Option<i64>,
    advertise: Option<String>,
}

impl RawOpenFlow {
    pub(super) fn check(&self, connection_limit: Option<u64>) -> anyhow::Result<FirewallConfig> {
        let port = self.port.map(|port| {
            let valid = u16::try_from(port).ok().filter(|port| *port != 0);
            valid.with_context(|| format!("openflow.port: {port} is not valid; expected 1 to 65535"))
        });
        let advertise = self.advertise.as_ref().map(|text| {
            let valid =
                text.trim().parse::<IpAddr>().ok().filter(|it| !it.is_unspecified() && !it.is_multicast());
            let expected = "expected the IP address at which hosts reach this controller, without a port";
            valid.with_context(|| format!("openflow.advertise: `{text}` is not valid; {expected}"))
        });
        Ok(FirewallConfig {
            port: port.transpose()?,
            advertise: advertise.transpose()?,
            connection_limit: at_least(
                "alarms.firewall_connections",
                connection_limit,
                100,
                CONNECTION_LIMIT,
            )?,
        })
    }
}
