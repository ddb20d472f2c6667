//! Builds frames, with the checksums that connection tracking demands.

use std::net::IpAddr;

use asterism_firewall::{Attempt, End, Traffic};

use crate::fixture::mac;

pub const SYN: u8 = 0x02;
pub const ACK: u8 = 0x10;

/// A sender and a receiver.
#[derive(Debug, Clone, Copy)]
pub struct Path {
    pub from: u8,
    pub to: u8,
    pub ips: [IpAddr; 2],
}

pub fn v4(from: u8, to: u8) -> Path {
    Path { from, to, ips: [from, to].map(|it| [192, 168, 7, it].into()) }
}

pub fn v6(from: u8, to: u8) -> Path {
    Path { from, to, ips: [from, to].map(|it| [0xfd07, 0, 0, 0, 0, 0, 0, u16::from(it)].into()) }
}

impl Path {
    pub fn using(self, source: &str) -> Self {
        Self { ips: [source.parse().unwrap(), self.ips[1]], ..self }
    }

    pub fn towards(self, target: &str) -> Self {
        self.back().using(target).back()
    }

    pub fn back(self) -> Self {
        Self { from: self.to, to: self.from, ips: [self.ips[1], self.ips[0]] }
    }

    /// Other traffic is without IP.
    pub fn attempt(self, traffic: Traffic) -> Attempt {
        let end =
            |machine, ip| End { mac: Some(mac(machine)), ip: (traffic != Traffic::Other).then_some(ip) };
        Attempt { from: end(self.from, self.ips[0]), to: end(self.to, self.ips[1]), traffic }
    }

    pub fn ethernet(self, kind: u16, body: &[u8]) -> Vec<u8> {
        [&mac(self.to).0[..], &mac(self.from).0, &kind.to_be_bytes(), body].concat()
    }

    pub fn arp(self, kind: u16, claimed: u8) -> Vec<u8> {
        let [source, target] = self.ips.map(octets);
        self.ethernet(
            kind,
            &[&[0, 1, 8, 0, 6, 4, 0, 1][..], &mac(claimed).0, &source, &[0; 6], &target].concat(),
        )
    }

    pub fn tcp(self, from: u16, to: u16, flags: u8) -> Vec<u8> {
        self.ip(6, 16, words(&[from, to, 0, 1, 0, 1, 0x5000 | u16::from(flags), 1000, 0, 0]))
    }

    pub fn syn(self, to: u16) -> Vec<u8> {
        self.tcp(40_000, to, SYN)
    }

    pub fn udp(self, from: u16, to: u16) -> Vec<u8> {
        self.ip(17, 6, words(&[from, to, 8, 0]))
    }

    /// A UDP datagram over IPv4 in two fragments. The userspace datapath joins none below 1,200 bytes.
    pub fn udp_fragments(self, from: u16, to: u16) -> [Vec<u8>; 2] {
        const FIRST: u16 = 1400;
        let whole = self.ip(17, 6, [words(&[from, to, FIRST + 8, 0]), vec![0; FIRST.into()]].concat());
        let (headers, (first, last)) = (&whole[..34], whole[34..].split_at(FIRST.into()));
        [(first, 0x2000), (last, FIRST / 8)].map(|(part, place)| {
            let mut frame = [headers, part].concat();
            frame[16..22].copy_from_slice(&words(&[20 + part.len() as u16, to, place]));
            seal(&mut frame[14..34], 10, &[]);
            frame
        })
    }

    /// `kinds` has the type for each family.
    pub fn icmp(self, kinds: [u8; 2], id: u16, body: &[u8]) -> Vec<u8> {
        let (protocol, kind) = if self.ips[0].is_ipv4() { (1, kinds[0]) } else { (58, kinds[1]) };
        self.ip(protocol, 2, [&words(&[u16::from(kind) << 8, 0, id, 0])[..], body].concat())
    }

    pub fn ping(self, id: u16) -> Vec<u8> {
        self.icmp([8, 128], id, &[])
    }

    pub fn pong(self, id: u16) -> Vec<u8> {
        self.icmp([0, 129], id, &[])
    }

    pub fn unreachable(self, about: &[u8]) -> Vec<u8> {
        self.icmp([3, 1], 0, &about[14..])
    }

    pub fn neighbour(self, kind: u8, target: &str) -> Vec<u8> {
        self.icmp([kind; 2], 0, &octets(target.parse().unwrap()))
    }

    pub fn ip(self, protocol: u16, checksum_at: usize, mut body: Vec<u8>) -> Vec<u8> {
        let (addresses, length) = (self.ips.map(octets).concat(), body.len() as u16);
        let pseudo = [addresses.clone(), words(&[protocol, length])].concat();
        seal(&mut body, checksum_at, if protocol == 1 { &[] } else { &pseudo });
        if self.ips[0].is_ipv6() {
            let header = words(&[0x6000, 0, length, (protocol << 8) | 0xff]);
            return self.ethernet(0x86dd, &[header, addresses, body].concat());
        }
        let mut header = [words(&[0x4500, 20 + length, 1, 0, 0xff00 | protocol, 0]), addresses].concat();
        seal(&mut header, 10, &[]);
        self.ethernet(0x0800, &[header, body].concat())
    }
}

pub fn tagged(frame: Vec<u8>) -> Vec<u8> {
    in_vlan(&frame, 5)
}

pub fn in_vlan(frame: &[u8], vlan: u8) -> Vec<u8> {
    [&frame[..12], &[0x81, 0, 0, vlan], &frame[12..]].concat()
}

/// Marks an IPv4 packet as the first of several fragments.
pub fn fragment(mut frame: Vec<u8>) -> Vec<u8> {
    frame[20] = 0x20;
    seal(&mut frame[14..34], 10, &[]);
    frame
}

fn octets(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => ip.octets().into(),
        IpAddr::V6(ip) => ip.octets().into(),
    }
}

fn words(words: &[u16]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_be_bytes()).collect()
}

fn seal(data: &mut [u8], at: usize, pseudo: &[u8]) {
    data[at..at + 2].fill(0);
    let pairs = pseudo.chunks(2).chain(data.chunks(2));
    let sum: u32 = pairs.map(|pair| u32::from(u16::from_be_bytes([pair[0], pair[1]]))).sum();
    data[at..at + 2].copy_from_slice(&(!((sum % 0xffff) as u16)).to_be_bytes());
}
