//! Reads the frame of a guest. The input is untrusted: one pass reads it, and nothing here allocates or
//! panics.

use std::net::Ipv4Addr;

use asterism_model::firewall::Mac;
use etherparse::{IpNumber, Ipv4HeaderSlice, UdpHeader};

/// A full Ethernet frame. Longer requests get no answer.
pub const MAX_FRAME_BYTES: usize = 1514;

pub(crate) const DISCOVER: u8 = 1;
pub(crate) const REQUEST: u8 = 3;
pub(crate) const DECLINE: u8 = 4;
pub(crate) const RELEASE: u8 = 7;
pub(crate) const INFORM: u8 = 8;
/// How ISC's dhclient begins its list of wanted options, in all distributions: mask, broadcast address, time
/// offset.
const DHCLIENTS_WISHES: [u8; 3] = [1, 28, 2];

pub(crate) const IPV4: [u8; 2] = [8, 0];
pub(crate) const ARP: [u8; 2] = [8, 6];
const VLAN: [u8; 2] = [0x81, 0];
/// ARP for IPv4 over Ethernet, with the lengths of both kinds of addresses.
pub(crate) const ARP_FORMAT: [u8; 6] = [0, 1, 8, 0, 6, 4];
pub(crate) const SERVER_PORT: u16 = 67;
/// Where the options begin in a message, after [`MAGIC_COOKIE`].
pub(crate) const OPTIONS_START: usize = 240;
pub(crate) const MAGIC_COOKIE: [u8; 4] = [99, 130, 83, 99];

/// The codes of options (RFC 2132).
pub(crate) mod option {
    pub const PAD: u8 = 0;
    pub const MASK: u8 = 1;
    pub const ROUTER: u8 = 3;
    pub const DNS: u8 = 6;
    pub const HOST_NAME: u8 = 12;
    pub const DOMAIN: u8 = 15;
    pub const MTU: u8 = 26;
    pub const REQUESTED_ADDRESS: u8 = 50;
    pub const LEASE: u8 = 51;
    pub const KIND: u8 = 53;
    pub const SERVER: u8 = 54;
    pub const WISHES: u8 = 55;
    pub const RENEWAL: u8 = 58;
    pub const REBINDING: u8 = 59;
    pub const CLIENT_ID: u8 = 61;
    pub const ROUTES: u8 = 121;
    pub const END: u8 = 255;
}

pub(crate) enum Request<'a> {
    Dhcp(Message<'a>),
    /// `sender` asks for the MAC address of `target`.
    Arp {
        sender: Ipv4Addr,
        target: Ipv4Addr,
    },
}

/// The parts of a DHCP message that an answer depends on.
pub(crate) struct Message<'a> {
    pub kind: u8,
    pub transaction: [u8; 4],
    /// Whether the guest can't receive unicast yet.
    pub needs_broadcast: bool,
    /// The address that the guest has now.
    pub own: Option<Ipv4Addr>,
    /// The address to which it has sent the message.
    pub target: Ipv4Addr,
    pub is_dhclient: bool,
    pub requested: Option<Ipv4Addr>,
    pub server: Option<Ipv4Addr>,
    /// Only the answer repeats it (RFC 6842). It identifies nobody, since clones often have the same.
    pub client_id: Option<&'a [u8]>,
}

/// `None` unless the frame is a well-formed request in which `client` asks for itself.
pub(crate) fn parse(client: Mac, frame: &[u8]) -> Option<Request<'_>> {
    // A switch passes a tag only if it has a priority and no VLAN.
    let type_at = if bytes(frame, 12)? == VLAN { 16 } else { 12 };
    let payload = frame.get(type_at + 2..).filter(|_| frame.len() <= MAX_FRAME_BYTES)?;
    match bytes(frame, type_at).filter(|_| bytes(frame, 6) == Some(client.0))? {
        IPV4 => message(client, address(payload, 16)?, udp_payload(payload)?).map(Request::Dhcp),
        ARP if bytes(payload, 0) == Some(ARP_FORMAT) && bytes(payload, 6) == Some([0, 1]) => {
            Some(Request::Arp { sender: address(payload, 14)?, target: address(payload, 24)? })
        }
        _ => None,
    }
}

/// The content of an unfragmented IPv4 packet to the server's UDP port. Checksums are not verified, since
/// guests leave them to the host's NIC.
fn udp_payload(packet: &[u8]) -> Option<&[u8]> {
    let ip = Ipv4HeaderSlice::from_slice(packet).ok()?;
    if ip.is_fragmenting_payload() || ip.protocol() != IpNumber::UDP {
        return None;
    }
    let datagram = packet.get(ip.slice().len()..)?;
    let (udp, _) = UdpHeader::from_slice(datagram).ok()?;
    datagram.get(UdpHeader::LEN..udp.length.into()).filter(|_| udp.destination_port == SERVER_PORT)
}

fn message(client: Mac, target: Ipv4Addr, body: &[u8]) -> Option<Message<'_>> {
    const ETHERNET_REQUEST: [u8; 3] = [1, 1, 6];
    let is_relayed = !address(body, 24)?.is_unspecified();
    let identity = (bytes(body, 0)?, bytes(body, 28)?, bytes(body, OPTIONS_START - 4)?);
    if is_relayed || identity != (ETHERNET_REQUEST, client.0, MAGIC_COOKIE) {
        return None;
    }
    let mut message = Message {
        kind: 0,
        transaction: bytes(body, 4)?,
        needs_broadcast: body.get(10)? & 0x80 != 0,
        own: Some(address(body, 12)?).filter(|it| !it.is_unspecified()),
        target,
        is_dhclient: false,
        requested: None,
        server: None,
        client_id: None,
    };
    let mut options = body.get(OPTIONS_START..)?;
    while let Some((&code, rest)) = options.split_first().filter(|(code, _)| **code != option::END) {
        if code == option::PAD {
            options = rest;
            continue;
        }
        let (&length, rest) = rest.split_first()?;
        let value;
        (value, options) = rest.split_at_checked(length.into())?;
        match code {
            option::KIND => [message.kind] = value.try_into().ok()?,
            option::REQUESTED_ADDRESS => message.requested = Some(<[u8; 4]>::try_from(value).ok()?.into()),
            option::SERVER => message.server = Some(<[u8; 4]>::try_from(value).ok()?.into()),
            option::WISHES => message.is_dhclient = value.starts_with(&DHCLIENTS_WISHES),
            option::CLIENT_ID => message.client_id = Some(value),
            _ => {}
        }
    }
    Some(message)
}

fn address(data: &[u8], at: usize) -> Option<Ipv4Addr> {
    bytes::<4>(data, at).map(Ipv4Addr::from)
}

fn bytes<const N: usize>(data: &[u8], at: usize) -> Option<[u8; N]> {
    data.get(at..)?.first_chunk().copied()
}
