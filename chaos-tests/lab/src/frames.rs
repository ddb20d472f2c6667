//! Sends and captures Ethernet frames with any addresses and VLAN tags.

use std::{
    io,
    os::fd::{AsRawFd, OwnedFd},
};

use nix::{
    ifaddrs::getifaddrs,
    sys::socket::{self, AddressFamily, LinkAddr, MsgFlags, SockFlag, SockProtocol, SockType, sockopt},
};

use crate::{
    error::{LabError, Result},
    netns::Netns,
};

pub const BROADCAST: [u8; 6] = [0xff; 6];
/// IEEE 802 reserves this type for local experiments.
const ETHER_TYPE: [u8; 2] = [0x88, 0xb5];
pub(crate) const LENGTH_MIN: usize = 60;
/// Holds the frames that arrive while the reader waits for a CPU.
const SOCKET_BUFFER: usize = 4 << 20;

/// A socket for all frames of one interface. It never blocks.
#[derive(Debug)]
pub struct FrameSocket(OwnedFd);

impl FrameSocket {
    /// # Errors
    /// When the namespace has no such interface.
    pub fn open(netns: &Netns, interface: &str) -> Result<Self> {
        let opened = netns.enter(|| open(interface)).and_then(|opened| opened);
        opened
            .map(Self)
            .map_err(|source| LabError::io(format!("opening {interface} of {}", netns.name()), source))
    }

    /// A frame that can't be sent is lost, as at a full queue.
    pub fn send(&self, frame: &[u8]) {
        let _ = socket::send(self.0.as_raw_fd(), frame, MsgFlags::empty());
    }

    /// The frames since the last call. The kernel removes the outer tag of incoming frames only.
    pub fn take(&self) -> impl Iterator<Item = Vec<u8>> {
        let mut buffer = [0; 2048];
        std::iter::from_fn(move || {
            let length = socket::recv(self.0.as_raw_fd(), &mut buffer, MsgFlags::empty()).ok()?;
            Some(buffer[..length].to_vec())
        })
    }
}

/// A frame that no guest answers. Each tag is a type and a VLAN; the outermost comes first.
pub fn frame(to: [u8; 6], from: [u8; 6], tags: &[[u16; 2]], payload: &[u8]) -> Vec<u8> {
    let mut frame = [&to[..], &from, &ETHER_TYPE, payload].concat();
    frame.resize(frame.len().max(LENGTH_MIN), 0);
    frame.splice(12..12, tags.as_flattened().iter().flat_map(|word| word.to_be_bytes()));
    frame
}

/// An address that no VM has.
pub fn spare_mac(number: u32) -> [u8; 6] {
    let [a, b, c, d] = number.to_be_bytes();
    [0x06, 0x77, a, b, c, d]
}

/// The address that an interface has now.
pub(crate) fn current_mac(netns: &Netns, interface: &str) -> Result<[u8; 6]> {
    let read = || link_address(interface)?.addr().ok_or(io::ErrorKind::NotFound.into());
    let mac = netns.enter(read).and_then(|mac| mac);
    mac.map_err(|source| {
        LabError::io(format!("reading the address of {interface} of {}", netns.name()), source)
    })
}

fn link_address(interface: &str) -> io::Result<LinkAddr> {
    let mut own = getifaddrs()?.filter(|found| found.interface_name == interface);
    own.find_map(|found| found.address?.as_link_addr().copied()).ok_or(io::ErrorKind::NotFound.into())
}

/// Opens an interface of the calling thread's namespace.
pub(crate) fn open(interface: &str) -> io::Result<OwnedFd> {
    let flags = SockFlag::SOCK_NONBLOCK | SockFlag::SOCK_CLOEXEC;
    let socket = socket::socket(AddressFamily::Packet, SockType::Raw, flags, SockProtocol::EthAll)?;
    socket::bind(socket.as_raw_fd(), &link_address(interface)?)?;
    // Until it was bound, the socket received from all interfaces.
    while socket::recv(socket.as_raw_fd(), &mut [0], MsgFlags::empty()).is_ok() {}
    // Only the machine's root may exceed `rmem_max`.
    socket::setsockopt(&socket, sockopt::RcvBufForce, &SOCKET_BUFFER)
        .or_else(|_| socket::setsockopt(&socket, sockopt::RcvBuf, &SOCKET_BUFFER))?;
    Ok(socket)
}
