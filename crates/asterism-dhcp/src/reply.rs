//! Writes the frames with which the server answers.

use std::net::{IpAddr, Ipv4Addr};

use asterism_model::{
    XapiUuid,
    addresses::{SERVER_MAC, host_name},
    firewall::{Mac, Prefix},
};
use etherparse::{IpNumber, Ipv4Header, UdpHeader};

use crate::{
    AnswerKind, Server,
    request::{ARP, ARP_FORMAT, IPV4, MAGIC_COOKIE, Message, OPTIONS_START, SERVER_PORT, option},
};

/// A year, so that running VMs need no controller. With a lease that never ends, most clients would never ask
/// again, and so miss each change.
pub const LEASE_S: u32 = 365 * 24 * 60 * 60;
/// When a guest asks again, and learns of a change. The most interfaces of a network then send 27 requests a
/// second.
pub const RENEWAL_S: u32 = 5 * 60;
/// When a guest that got no answer asks by broadcast. Until then it retries after half of the remaining time;
/// from then on, after half of the remaining lease. So this is the longest outage after which all ask again
/// soon.
pub const REBINDING_S: u32 = 2 * 60 * 60;

const CLIENT_PORT: u16 = 68;
const TTL: u8 = 64;
/// Old clients refuse shorter messages (RFC 1542 §2.1).
const MIN_MESSAGE_BYTES: usize = 300;
/// Where the name of the boot file begins in a message.
const FILE_START: usize = 108;
const EVERYONE: (Mac, Ipv4Addr) = (Mac([0xff; 6]), Ipv4Addr::BROADCAST);

pub(crate) fn arp(client: Mac, asker: Ipv4Addr, server: Ipv4Addr) -> Vec<u8> {
    const REPLY: [u8; 2] = [0, 2];
    let (sender, target) = ([&SERVER_MAC.0[..], &server.octets()], [&client.0[..], &asker.octets()]);
    [&client.0[..], &SERVER_MAC.0, &ARP, &ARP_FORMAT, &REPLY, &sender.concat(), &target.concat()].concat()
}

/// The frames leave by one port only, so no other VM gets a broadcast.
pub(crate) fn dhcp(server: &Server, client: Mac, request: &Message<'_>, kind: AnswerKind) -> Vec<Vec<u8>> {
    const OFFER: u8 = 2;
    const ACK: u8 = 5;
    const NAK: u8 = 6;
    // RFC 2131 §4.1.
    let (code, address, lease) = match kind {
        AnswerKind::Offer(lease) => (OFFER, lease.address, Some(lease)),
        AnswerKind::Ack(lease) => (ACK, lease.address, Some(lease)),
        AnswerKind::Settings(own) => (ACK, own, None),
        AnswerKind::Nak(own) => {
            // A renewing client may listen only at its own address, and only to the server that it has asked.
            let asked = own.map(|_| request.target).filter(|it| !it.is_broadcast()).unwrap_or(server.address);
            let body = Reply::new(client, request, NAK, asked).finish(request);
            let targets = own.map(|own| (client, own)).into_iter().chain([EVERYONE]);
            return targets.map(|target| datagram(asked, target, &body)).collect();
        }
        AnswerKind::NoOffer | AnswerKind::Declined(_) | AnswerKind::Released | AnswerKind::Arp => {
            return Vec::new();
        }
    };
    let mut reply = Reply::new(client, request, code, server.address);
    reply.set_address(Reply::OWN, request.own.filter(|_| code == ACK));
    reply.set_address(Reply::GIVEN, lease.map(|lease| lease.address));
    if lease.is_some() {
        reply.add(option::LEASE, &LEASE_S.to_be_bytes());
        reply.add(option::RENEWAL, &RENEWAL_S.to_be_bytes());
        reply.add(option::REBINDING, &REBINDING_S.to_be_bytes());
    }
    let length = lease.map_or(server.subnet.prefix.length(), |lease| lease.length);
    reply.add(option::MASK, &(!u32::MAX.unbounded_shr(length.into())).to_be_bytes());
    reply.add_settings(server, client, address);
    let target = if request.needs_broadcast && request.own.is_none() { EVERYONE } else { (client, address) };
    vec![datagram(server.address, target, &reply.finish(request))]
}

/// A DHCP message that is being written.
struct Reply(Vec<u8>);

impl Reply {
    // Where the addresses are in a message.
    const OWN: usize = 12;
    const GIVEN: usize = 16;
    const BOOT_SERVER: usize = 20;

    fn new(client: Mac, request: &Message<'_>, code: u8, server: Ipv4Addr) -> Self {
        const ETHERNET_REPLY: [u8; 4] = [2, 1, 6, 0];
        let seconds_and_flags = [0, 0, u8::from(request.needs_broadcast) << 7, 0];
        let mut body =
            [&ETHERNET_REPLY[..], &request.transaction, &seconds_and_flags, &[0; 16], &client.0].concat();
        body.resize(OPTIONS_START - MAGIC_COOKIE.len(), 0);
        body.extend(MAGIC_COOKIE);
        let mut reply = Self(body);
        reply.add(option::KIND, &[code]);
        reply.add(option::SERVER, &server.octets());
        reply
    }

    fn add_settings(&mut self, server: &Server, client: Mac, address: Ipv4Addr) {
        let (subnet, record) = (&server.subnet, &server.record);
        let routes = subnet.routes_for(record, client, address);
        let (default, others): (Vec<_>, Vec<_>) = routes.iter().partition(|(prefix, _)| prefix.length() == 0);
        self.add(option::MTU, &server.mtu.to_be_bytes());
        self.add(option::ROUTER, &Vec::from_iter(default.iter().flat_map(|(_, router)| router.octets())));
        if !others.is_empty() {
            // A client that takes these ignores the router (RFC 3442).
            self.add(option::ROUTES, &Vec::from_iter(routes.iter().flat_map(route)));
        }
        self.add(option::DNS, &Vec::from_iter(subnet.dns.iter().flat_map(Ipv4Addr::octets)));
        if let Some(domain) = &subnet.domain {
            let name = Some(record.label(client)).filter(|it| it.parse::<XapiUuid>().is_err());
            self.add(option::DOMAIN, domain.as_bytes());
            self.add(option::HOST_NAME, name.as_deref().and_then(host_name).unwrap_or_default().as_bytes());
        }
        self.set_address(Self::BOOT_SERVER, subnet.boot_server);
        self.set(FILE_START, subnet.boot_file.as_deref().unwrap_or_default().as_bytes());
    }

    fn set_address(&mut self, at: usize, address: Option<Ipv4Addr>) {
        self.set(at, &address.unwrap_or(Ipv4Addr::UNSPECIFIED).octets());
    }

    fn set(&mut self, at: usize, value: &[u8]) {
        self.0.iter_mut().skip(at).zip(value).for_each(|(byte, new)| *byte = *new);
    }

    /// An option without a value is left out.
    fn add(&mut self, code: u8, value: &[u8]) {
        if let Ok(length @ 1..) = u8::try_from(value.len()) {
            self.0.extend([code, length].iter().chain(value));
        }
    }

    fn finish(mut self, request: &Message<'_>) -> Vec<u8> {
        self.add(option::CLIENT_ID, request.client_id.unwrap_or_default());
        self.0.push(option::END);
        self.0.resize(self.0.len().max(MIN_MESSAGE_BYTES), 0);
        self.0
    }
}

/// The length of the prefix, its significant bytes, and the router.
fn route((prefix, router): &(Prefix, Ipv4Addr)) -> Vec<u8> {
    let IpAddr::V4(target) = prefix.address() else { return Vec::new() };
    let significant = target.octets().into_iter().take(prefix.length().div_ceil(8).into());
    [prefix.length()].into_iter().chain(significant).chain(router.octets()).collect()
}

/// A frame with one UDP datagram. It has no UDP checksum, which IPv4 allows.
fn datagram(source: Ipv4Addr, (mac, target): (Mac, Ipv4Addr), body: &[u8]) -> Vec<u8> {
    const FITS: &str = "an answer has a few options of at most 255 bytes";
    let udp = UdpHeader::without_ipv4_checksum(SERVER_PORT, CLIENT_PORT, body.len()).expect(FITS);
    let mut ip =
        Ipv4Header::new(udp.length, TTL, IpNumber::UDP, source.octets(), target.octets()).expect(FITS);
    ip.dont_fragment = false;
    ip.header_checksum = ip.calc_header_checksum();
    [&mac.0[..], &SERVER_MAC.0, &IPV4, &ip.to_bytes(), &udp.to_bytes(), body].concat()
}
