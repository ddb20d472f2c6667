//! `asterism-lab web`: runs `asterctl web` in the laboratory, and forwards the same port of this machine's
//! loopback to it.
//!
//! A process with threads can't enter a user namespace, so each connection gets a relay process.

use std::{
    env, io,
    net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream},
    os::fd::{AsFd, OwnedFd},
    process::ExitCode,
    thread,
};

use anyhow::{Context, Result};

use super::exec::{locate, nsenter};

pub(super) fn run(lab: &str) -> Result<ExitCode> {
    let operator = locate(lab, "operator".into())?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("listening on 127.0.0.1")?;
    let address = listener.local_addr()?.to_string();
    let mut server = nsenter(&operator);
    server.arg(asterism_lab::find_program("asterctl")?).args(["web", "--no-open", "--listen", &address]);
    let own = env::current_exe().context("finding the current executable")?;
    thread::spawn(move || {
        for connection in listener.incoming().flatten() {
            let mut relay = nsenter(&operator);
            relay.arg(&own).args(["internal", "relay", &address]).stdin(OwnedFd::from(connection));
            thread::spawn(move || relay.status());
        }
    });
    let status = server.status().context("running nsenter (package util-linux)")?;
    Ok(if status.success() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Connects the socket on standard input with `address`.
pub(super) fn relay(address: SocketAddr) -> Result<ExitCode> {
    let outer = TcpStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let inner = TcpStream::connect(address).with_context(|| format!("connecting to {address}"))?;
    // An error means that a peer has closed its connection.
    let copy = |mut from: &TcpStream, mut to: &TcpStream| {
        let _ = to.set_nodelay(true).and_then(|()| io::copy(&mut from, &mut to));
        let _ = to.shutdown(Shutdown::Write);
    };
    thread::scope(|scope| {
        scope.spawn(|| copy(&outer, &inner));
        copy(&inner, &outer);
    });
    Ok(ExitCode::SUCCESS)
}
