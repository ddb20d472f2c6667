//! UDP sockets in VMs, which one thread serves together.

use std::{
    net::{Ipv4Addr, UdpSocket},
    os::fd::AsFd,
    time::Duration,
};

use nix::{
    poll::{PollFd, PollFlags, ppoll},
    sys::time::TimeSpec,
};

use super::Endpoint;
use crate::error::{LabError, Result};

/// A non-blocking UDP socket inside a VM, open to broadcasts.
pub(crate) fn open(endpoint: &Endpoint, port: u16) -> Result<UdpSocket> {
    let opened = endpoint.netns.enter(|| {
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port))?;
        socket.set_nonblocking(true)?;
        socket.set_broadcast(true)?;
        Ok(socket)
    });
    opened
        .and_then(|socket| socket)
        .map_err(|source| LabError::io(format!("opening UDP port {port} in VM {}", endpoint.name), source))
}

/// Waits up to `timeout` for a datagram or an error, and returns the positions of the sockets that have one.
pub(crate) fn readable<'a>(
    sockets: impl IntoIterator<Item = &'a UdpSocket>,
    timeout: Duration,
) -> Vec<usize> {
    let mut polled = Vec::from_iter(sockets.into_iter().map(|it| PollFd::new(it.as_fd(), PollFlags::POLLIN)));
    // After an interruption, no socket is marked, and the caller asks again.
    let _ = ppoll(&mut polled, Some(TimeSpec::from_duration(timeout)), None);
    (0..polled.len()).filter(|position| polled[*position].any() != Some(false)).collect()
}
