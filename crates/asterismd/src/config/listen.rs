//! The addresses of the controller's two listeners.

use std::net::SocketAddr;

use anyhow::Context as _;
use asterism_model::listen_address;

/// Parses the configured listen address; `None` disables the listener.
///
/// # Errors
/// It is no address.
pub fn metrics_address(listen: Option<&str>) -> anyhow::Result<Option<SocketAddr>> {
    match listen {
        None | Some("off") => Ok(None),
        Some(text) => {
            listen_address(text).map(Some).context("metrics.listen: neither \"off\" nor an address")
        }
    }
}

/// Whether only one socket can listen at these addresses. Both can be bound.
pub fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let covers =
        |all: SocketAddr, it: SocketAddr| all.ip().is_unspecified() && (all.is_ipv6() || it.is_ipv4());
    one.port() == other.port()
        && one.port() != 0
        && (one.ip() == other.ip() || covers(one, other) || covers(other, one))
}
