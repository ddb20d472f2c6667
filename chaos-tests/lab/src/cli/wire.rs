//! The control protocol of a running laboratory: one JSON line each way on an abstract Unix socket.
//!
//! The socket is in the machine's network namespace and closes with the laboratory. It leaves no file behind,
//! and the kernel refuses a second laboratory of the same name.

use std::{
    io::{self, BufRead, BufReader, Write},
    os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixListener, UnixStream},
    },
};

use anyhow::{Context, Result, bail};
use asterism_lab::sandbox::SandboxError;
use nix::unistd::getuid;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::remote::Action;

/// A request to a running laboratory.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Status,
    /// Asks for a node's [`Location`].
    Locate {
        node: String,
    },
    Act(Action),
}

/// The answer to a [`Request`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Answer {
    /// Text for the user.
    Text(String),
    Located(Location),
    Refused(String),
}

/// The information needed to enter a node from outside the sandbox.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Location {
    /// pid 1 of the sandbox, as numbered outside.
    pub(crate) init_pid: u32,
    pub(crate) netns: String,
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) log: Option<String>,
}

fn address(lab: &str) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(format!("asterism-lab/{}/{lab}", getuid()))
}

/// Creates the socket of a new laboratory.
pub(crate) fn bind(lab: &str) -> Result<UnixListener, SandboxError> {
    address(lab).and_then(|address| UnixListener::bind_addr(&address)).map_err(|error| SandboxError::Socket {
        what: if error.kind() == io::ErrorKind::AddrInUse {
            format!(
                "laboratory {lab} is already running: stop it with `asterism-lab down`, or choose another \
             name with --lab"
            )
        } else {
            format!("creating the control socket of laboratory {lab}: {error}")
        },
    })
}

/// Sends a request to a running laboratory. A refusal is an error.
pub(crate) fn ask(lab: &str, request: &Request) -> Result<Answer> {
    let stream = address(lab)
        .and_then(|address| UnixStream::connect_addr(&address))
        .with_context(|| format!("laboratory {lab} is not running: start it with `asterism-lab up`"))?;
    send(&stream, request)?;
    match receive(&stream)? {
        Answer::Refused(why) => bail!(why),
        answer @ (Answer::Text(_) | Answer::Located(_)) => Ok(answer),
    }
}

pub(crate) fn send(mut stream: &UnixStream, message: &impl Serialize) -> Result<()> {
    let mut line = serde_json::to_string(message).context("writing a message")?;
    line.push('\n');
    stream.write_all(line.as_bytes()).context("the laboratory closed the connection")
}

pub(crate) fn receive<T: DeserializeOwned>(stream: &UnixStream) -> Result<T> {
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line).context("the laboratory closed the connection")?;
    serde_json::from_str(&line).context("the laboratory has stopped or runs a different version")
}
