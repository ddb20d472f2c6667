//! The frames of a test, the actions that send them, and the flows that count them. Pure.

use std::{
    hash::{BuildHasher as _, RandomState},
    net::IpAddr,
};

use asterism_model::encryption::GUARD_MARK;
use asterism_openflow::{Action, Field, Flow, FlowStats, Request};
use asterism_planner::{
    Tick,
    paths::{Direction, Test},
};

const ETHERNET_HEADER: usize = 14;
const IP_HEADER: u16 = 20;
/// The dynamic ports have these bits. No switch takes them for BFD or for a tunnel.
const DYNAMIC_PORTS: u16 = 0xc000;

/// The MAC address of the frames of one volley, by which its receiver counts them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Label(u128);

/// Derives labels from a random secret, so that nobody beside the path can make up for lost frames.
#[derive(Clone, Default)]
pub struct Labels(RandomState);

/// One volley of one burst.
pub struct Packet {
    actions: Vec<Action>,
    frame: Vec<u8>,
}

impl Labels {
    /// One for each volley: a locally administered unicast address.
    pub fn of(&self, test: &Test, direction: &Direction) -> Vec<Label> {
        let label = |volley: usize| {
            self.0.hash_one((direction.from, direction.to, volley)) & 0xfcff_ffff_ffff | 0x0200_0000_0000
        };
        (0..test.volleys.len()).map(|volley| Label(label(volley).into())).collect()
    }

    /// Bonds and routers choose a link by a hash of the inner packet, so each frame gets other ports.
    pub fn burst(&self, test: &Test, direction: &Direction, round: Tick, slot: u32) -> Vec<Packet> {
        let mut setup = vec![
            set_address(direction.from.address, [Field::TunSrc, Field::TunIpv6Src]),
            set_address(direction.destination, [Field::TunDst, Field::TunIpv6Dst]),
        ];
        setup.extend(test.is_encrypted.then(|| Action::Set(Field::PktMark.is(GUARD_MARK.into()))));
        let packets = test.volleys.iter().zip(self.of(test, direction)).map(|(volley, label)| {
            let port = |copy: u32| self.0.hash_one((label, round, slot, copy)) as u16 | DYNAMIC_PORTS;
            let copies = (1..=volley.copies).flat_map(|copy| {
                [Action::Set(Field::UdpDst.is(port(copy).into())), Action::Output(direction.kind.test_port())]
            });
            Packet {
                actions: setup.iter().cloned().chain(copies).collect(),
                frame: frame(label, volley.size, port(0)),
            }
        });
        packets.collect()
    }
}

impl Label {
    pub fn flow(self) -> Flow {
        Flow::new(0, 1, vec![Field::EthDst.is(self.0)], Vec::new())
    }

    pub fn counted_by(flow: &FlowStats) -> Option<Self> {
        flow.value(Field::EthDst).map(Self)
    }
}

impl Packet {
    pub fn request(&self) -> Request<'_> {
        Request::PacketOut { actions: &self.actions, frame: &self.frame }
    }
}

fn set_address(address: IpAddr, [v4, v6]: [Field; 2]) -> Action {
    Action::Set(match address {
        IpAddr::V4(address) => v4.is(address.to_bits().into()),
        IpAddr::V6(address) => v6.is(address.to_bits()),
    })
}

/// A UDP packet that must not be fragmented, like those of TCP. A learning bridge drops a frame from an
/// address to itself, so no VM would get it even through a tunnel with the same key.
fn frame(label: Label, size: u16, port: u16) -> Vec<u8> {
    const IPV4: u16 = 0x0800;
    const CHECKSUM: usize = 5;
    // TTL 64 and UDP, from 198.18.0.1 to 198.18.0.2. RFC 2544 reserves these addresses for tests.
    let mut ip = [0x4500, size, 0, 0x4000, 0x4011, 0, 0xc612, 1, 0xc612, 2];
    ip[CHECKSUM] = !ip.iter().fold(0_u16, |sum, word| {
        let (sum, carry) = sum.overflowing_add(*word);
        sum + u16::from(carry)
    });
    let udp = [port, port, size - IP_HEADER, 0];
    let mut frame = label.0.to_be_bytes()[10..].repeat(2);
    frame.extend([IPV4].into_iter().chain(ip).chain(udp).flat_map(u16::to_be_bytes));
    frame.resize(ETHERNET_HEADER + usize::from(size), 0);
    frame
}
