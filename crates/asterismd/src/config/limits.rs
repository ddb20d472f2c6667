//! `[limits]`: what one client may cost this controller.

use serde::Deserialize;

use super::at_least;

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
pub(super) struct RawLimits {
    connections: Option<u64>,
    connections_per_address: Option<u64>,
    requests_per_connection: Option<u64>,
    request_bytes: Option<u64>,
    writes_per_second: Option<u64>,
}

/// What one client may cost this controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    pub connections: ConnectionLimits,
    /// Concurrent requests per connection; further requests are refused.
    pub requests: usize,
    /// The maximum size of a request to the admin service.
    pub request_bytes: usize,
    /// Per caller; a burst may use the allowance of two seconds.
    pub writes_per_second: u64,
}

/// How many connections may be open at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConnectionLimits {
    pub total: usize,
    /// From one address.
    pub per_address: usize,
}

impl Default for Limits {
    /// Far above what a cluster of thousands of hosts asks for; low enough that one runaway script leaves
    /// room for others.
    fn default() -> Self {
        Self {
            connections: ConnectionLimits { total: 1024, per_address: 128 },
            requests: 256,
            // As much as `asterctl apply` reads.
            request_bytes: 4 << 20,
            writes_per_second: 1000,
        }
    }
}

impl Limits {
    pub(super) fn check(raw: &RawLimits) -> anyhow::Result<Self> {
        let default = Self::default();
        let count = |key: &str, number: Option<u64>, least: u64, default: usize| {
            at_least(key, number, least, default as u64)
                .map(|count| usize::try_from(count).unwrap_or(usize::MAX))
        };
        let connections = default.connections;
        Ok(Self {
            connections: ConnectionLimits {
                total: count("limits.connections", raw.connections, 16, connections.total)?,
                per_address: count(
                    "limits.connections_per_address",
                    raw.connections_per_address,
                    16,
                    connections.per_address,
                )?,
            },
            requests: count(
                "limits.requests_per_connection",
                raw.requests_per_connection,
                16,
                default.requests,
            )?,
            request_bytes: count("limits.request_bytes", raw.request_bytes, 65_536, default.request_bytes)?,
            writes_per_second: at_least(
                "limits.writes_per_second",
                raw.writes_per_second,
                1,
                default.writes_per_second,
            )?,
        })
    }
}
