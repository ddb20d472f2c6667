//! Finds an endpoint at the client's site. A distant one costs two round trips to connect, and one more for
//! each call that it forwards.

use std::time::Duration;

use tokio::{net::TcpStream, time::timeout};

/// The kernel completes a TCP handshake, so a busy controller is found in this time too.
const NEAR: Duration = Duration::from_millis(10);

/// The first endpoint that accepts a connection at once; `None` also if there is no choice.
pub(super) async fn find(endpoints: &[String]) -> Option<String> {
    if endpoints.len() < 2 {
        return None;
    }
    for endpoint in endpoints {
        if matches!(timeout(NEAR, TcpStream::connect(endpoint)).await, Ok(Ok(_))) {
            return Some(endpoint.clone());
        }
    }
    None
}
