//! Keeps other local users and other sites' pages away from the proxy.

use std::net::IpAddr;

use asterism_http::Problem;
use axum::http::{HeaderMap, StatusCode, header, uri::Authority};

use super::Token;

/// Checks `Host` against DNS rebinding, and `Origin` against requests from other sites. Any port is valid in
/// `Host`, since an SSH tunnel may change it.
pub fn require_same_origin(headers: &HeaderMap) -> Result<(), Problem> {
    let refuse = |detail| Err(Problem::new(StatusCode::FORBIDDEN, "not_permitted", detail));
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    if !host.parse().is_ok_and(|authority: Authority| is_loopback(authority.host())) {
        return refuse("Host: expected localhost or a loopback address");
    }
    if headers.get_all(header::ORIGIN).iter().any(|origin| *origin != format!("http://{host}")) {
        return refuse("Origin: pages of other sites may not call this server");
    }
    Ok(())
}

pub fn require_token(headers: &HeaderMap, token: &Token) -> Result<(), Problem> {
    let given = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
    if given
        .is_some_and(|(scheme, given)| scheme.eq_ignore_ascii_case("Bearer") && token.matches(given.trim()))
    {
        return Ok(());
    }
    let detail = "the token is missing or wrong; expected the header `Authorization: Bearer TOKEN`";
    Err(Problem::new(StatusCode::UNAUTHORIZED, "not_authenticated", detail))
}

fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.trim_matches(['[', ']']).parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_hosts_and_the_own_origin_pass() {
        for (host, origin, passes) in [
            ("127.0.0.1:7480", None, true),
            ("[::1]:7480", Some("http://[::1]:7480"), true),
            ("localhost:9000", Some("http://localhost:9000"), true),
            ("", None, false),
            ("localhost.example:7480", None, false),
            ("rebound.example:7480", Some("http://rebound.example:7480"), false),
            ("127.0.0.1:7480", Some("http://127.0.0.1:7481"), false),
            ("127.0.0.1:7480", Some("null"), false),
        ] {
            let mut headers = HeaderMap::from_iter([(header::HOST, host.parse().unwrap())]);
            headers.extend(origin.map(|origin| (header::ORIGIN, origin.parse().unwrap())));
            assert_eq!(require_same_origin(&headers).is_ok(), passes, "{host} {origin:?}");
        }
    }
}
