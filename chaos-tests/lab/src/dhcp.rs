//! A small DHCP client for the laboratory's VMs, so that the demo needs no further package.

use std::{
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use crate::{
    error::Result,
    frames::{BROADCAST, FrameSocket},
    vm::{Cidr, Vm},
    wait,
};

const DISCOVER: u8 = 1;
const OFFER: u8 = 2;
const REQUEST: u8 = 3;
const ACK: u8 = 5;
const NAK: u8 = 6;
/// Where the DHCP message begins in a frame, and the options in a message.
const MESSAGE: usize = 42;
const OPTIONS: usize = 240;
/// How long the client waits for an answer before it asks again. That is well within the limit of a port.
const RETRY: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lease {
    pub cidr: Cidr,
    pub mtu: u16,
}

impl Vm {
    /// Asks for an address until one is acknowledged, and does not use it.
    ///
    /// # Errors
    /// There is no answer in time.
    pub fn ask_for_lease(&self, timeout: Duration) -> Result<Lease> {
        let socket = FrameSocket::open(self.netns(), "eth0")?;
        wait::until(format!("{} gets an address", self.name()), timeout, || {
            let offer = self
                .exchange(&socket, None)
                .filter(|it| kind(it) == Some(OFFER))
                .ok_or("no offer".to_owned())?;
            let answer = self.exchange(&socket, lease(&offer).map(|it| it.cidr.address));
            answer
                .filter(|it| kind(it) == Some(ACK))
                .and_then(|it| lease(&it))
                .ok_or("no acknowledgement".to_owned())
        })
    }

    /// Whether the server refuses an address with a NAK.
    ///
    /// # Errors
    /// There is no answer in time.
    pub fn is_refused(&self, address: Ipv4Addr, timeout: Duration) -> Result<bool> {
        let socket = FrameSocket::open(self.netns(), "eth0")?;
        wait::until(format!("{} gets an answer", self.name()), timeout, || {
            self.exchange(&socket, Some(address)).map(|it| kind(&it) == Some(NAK)).ok_or("none".to_owned())
        })
    }

    fn exchange(&self, socket: &FrameSocket, wanted: Option<Ipv4Addr>) -> Option<Vec<u8>> {
        let (mac, end) = (self.mac_octets(), Instant::now() + RETRY);
        socket.send(&request(mac, wanted));
        // A late offer is no answer to a request.
        let is_answer = |it: &Vec<u8>| is_reply_for(it, mac) && (kind(it) == Some(OFFER)) == wanted.is_none();
        while Instant::now() < end {
            if let Some(answer) = socket.take().find(is_answer) {
                return Some(answer);
            }
            wait::pause(Duration::from_millis(2));
        }
        None
    }
}

/// A request for the `wanted` address, or else a discover.
pub fn request(mac: [u8; 6], wanted: Option<Ipv4Addr>) -> Vec<u8> {
    let mut message = vec![0; OPTIONS - 4];
    message[..8].copy_from_slice(&[1, 1, 6, 0, mac[2], mac[3], mac[4], mac[5]]);
    message[28..34].copy_from_slice(&mac);
    message.extend([99, 130, 83, 99, 53, 1, if wanted.is_some() { REQUEST } else { DISCOVER }]);
    message.extend(wanted.iter().flat_map(|it| [50, 4].into_iter().chain(it.octets())));
    message.push(255);
    message.resize(300, 0);
    // All messages have 300 bytes, so both headers are constant, with their lengths and checksum.
    let ip = [0x45, 0, 1, 0x48, 0, 0, 0, 0, 64, 17, 0x79, 0xa6, 0, 0, 0, 0, 255, 255, 255, 255];
    [&BROADCAST[..], &mac, &[8, 0], &ip, &[0, 68, 0, 67, 1, 0x34, 0, 0], &message].concat()
}

/// Whether a frame is a request or an answer of DHCP.
pub fn is_dhcp(frame: &[u8]) -> bool {
    frame.len() > MESSAGE + OPTIONS && frame[12..14] == [8, 0] && matches!(frame[36..38], [0, 67 | 68])
}

fn is_reply_for(frame: &[u8], mac: [u8; 6]) -> bool {
    is_dhcp(frame) && frame[MESSAGE] == 2 && frame[MESSAGE + 28..][..6] == mac
}

fn kind(frame: &[u8]) -> Option<u8> {
    option::<1>(frame, 53).map(|[kind]| kind)
}

fn lease(frame: &[u8]) -> Option<Lease> {
    let address = Ipv4Addr::from(*frame.get(MESSAGE + 16..)?.first_chunk::<4>()?);
    let prefix = u32::from_be_bytes(option(frame, 1)?).leading_ones().try_into().ok()?;
    Some(Lease { cidr: Cidr::new(address, prefix), mtu: u16::from_be_bytes(option(frame, 26)?) })
}

fn option<const N: usize>(frame: &[u8], code: u8) -> Option<[u8; N]> {
    let mut rest = frame.get(MESSAGE + OPTIONS..)?;
    loop {
        let (&[found, length], after) = rest.split_first_chunk()?;
        let value;
        (value, rest) = after.split_at_checked(length.into())?;
        if found == code {
            return value.try_into().ok();
        }
    }
}
