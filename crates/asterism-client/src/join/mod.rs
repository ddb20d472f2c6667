//! Issues join tokens, and exchanges one for its files (ADR 43).
//!
//! The holder has no certificate yet, so the exchange is not gRPC. It sends the token's proof and a random id
//! of its attempt. The controller sends one [`Answer`] in JSON, and closes the connection.

mod input;
mod payload;

use std::{
    collections::BTreeMap,
    io::{self, Read as _, Write as _},
    net::{TcpStream, ToSocketAddrs as _},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, anyhow};
use asterism_api::{Class, Client, Failure, v1};
use asterism_pki::{
    Authority, Certificate,
    token::{self, Invitee, Token},
};
use serde::{Deserialize, Serialize};

pub use input::read_token;
pub use payload::Payload;

/// The name of the admin that `asterismd init` creates.
pub const FIRST_ADMIN: &str = "admin";
/// The limit of an encrypted payload, in bytes.
pub const MAX_PAYLOAD: usize = 64 << 10;
const STEP_TIMEOUT: Duration = Duration::from_secs(6);
const PAUSE: Duration = Duration::from_millis(300);

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    #[serde(rename = "parcel")]
    Payload(String),
    Refused(String),
    /// With the leader's address, if it is known.
    NotLeader(Option<String>),
}

/// Stores a payload in the cluster, and returns the command that fetches it.
pub async fn issue(
    client: &mut Client,
    authority: &Authority,
    endpoints: Vec<String>,
    invitee: Invitee,
    payload: &Payload,
) -> Result<String> {
    let authority = Certificate::from_pem("the CA", authority.certificate_pem().as_bytes())?;
    let certificate = match &invitee {
        Invitee::Node { .. } => String::new(),
        Invitee::Admin { .. } => payload.pair(FIRST_ADMIN)?.certificate_pem,
        Invitee::Person { name, .. } => payload.pair(name)?.certificate_pem,
    };
    let (token, sealed) = Token::seal(invitee, endpoints, &authority, &serde_json::to_vec(payload)?)?;
    let (id, node) = (token::id_of(&token.proof()), payload.node.map(|node| node.0));
    client.call(v1::IssueTokenRequest { id, node, parcel: sealed, certificate }).await?;
    let command = if node.is_some() { "asterismd join" } else { "asterctl context join" };
    Ok(format!("{command} {}", token.expose()))
}

/// Uses the token up. Blocks, and tries the controllers until the timeout.
pub fn redeem(token: &Token, timeout: Duration) -> Result<Payload> {
    let (request, start) = ([token.proof(), token::random()?].concat(), Instant::now());
    let (mut leader, mut problems) = (None, BTreeMap::new());
    loop {
        for address in leader.take().into_iter().chain(token.endpoints.iter().cloned()) {
            let problem = match ask(token, &address, &request) {
                Ok(Answer::Payload(sealed)) => {
                    let payload =
                        token.open(&sealed).and_then(|payload| serde_json::from_slice(&payload).ok());
                    return payload.context("the cluster's files for this token are damaged");
                }
                Ok(Answer::Refused(why)) => return Err(Failure::local(Class::NotPermitted, why).into()),
                Ok(Answer::NotLeader(known)) => {
                    leader = known.or(leader);
                    anyhow!("it does not lead")
                }
                Err(error) => error,
            };
            problems.insert(address.clone(), format!("{address}: {problem}"));
        }
        if start.elapsed() >= timeout {
            let problems = Vec::from_iter(problems.into_values()).join("; ");
            return Err(Failure::local(Class::Unavailable, format!("no leader answers: {problems}")).into());
        }
        thread::sleep(PAUSE);
    }
}

fn ask(token: &Token, address: &str, request: &[u8]) -> Result<Answer> {
    let unresolved = Err(io::ErrorKind::NotFound.into());
    let connect =
        |earlier: io::Result<_>, to| earlier.or_else(|_| TcpStream::connect_timeout(&to, STEP_TIMEOUT));
    let stream = address.to_socket_addrs()?.fold(unresolved, connect)?;
    stream.set_read_timeout(Some(STEP_TIMEOUT))?;
    let mut stream = token.connect(stream).map_err(anyhow::Error::msg)?;
    stream.write_all(request)?;
    Ok(serde_json::from_str(&io::read_to_string(stream.take(2 * MAX_PAYLOAD as u64))?)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_keeps_its_released_form() {
        assert_eq!(serde_json::to_string(&Answer::Payload("ab".into())).unwrap(), r#"{"parcel":"ab"}"#);
    }
}
