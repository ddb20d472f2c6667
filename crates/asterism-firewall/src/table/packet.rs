//! Matches for kinds of packets, and what differs between IPv4 and IPv6.

use std::net::IpAddr;

use asterism_model::firewall::{Mac, Prefix};
use asterism_openflow::{Field, Match};

pub const MULTICAST: Match = Field::EthDst.has(1 << 40);
pub const ARP: Match = Field::EthType.is(0x0806);
pub const IGMP: Match = Field::IpProto.is(2);
pub const TCP: Match = Field::IpProto.is(6);
pub const UDP: Match = Field::IpProto.is(17);
pub const VRRP: Match = Field::IpProto.is(112);
/// The answer to a SYN.
pub const SYN_ACK: Match = Field::TcpFlags.has(0x12);
pub const FRAGMENT: Match = Field::IpFrag.has(1);
/// Spanning tree has no Ethernet type, and this target.
pub const SPANNING_TREE: Match = Field::EthType.is(0x05ff);
pub const BRIDGES: Mac = Mac([0x01, 0x80, 0xc2, 0, 0, 0]);
/// Tracked, and not invalid. The fields of a connection can be matched only beside this.
pub const VALID: Match = Field::CtState.masked(0x20, 0x30);
/// Against the direction of the stored connection.
pub const REPLY: Match = Field::CtState.has(0x08);

pub const FAMILIES: [Family; 2] = [V4, V6];

pub struct Family {
    pub ip: Match,
    pub source: Field,
    pub target: Field,
    pub dhcp_server: u16,
    pub dhcp_client: u16,
    pub icmp: u128,
    icmp_type: Field,
    /// The ICMP types that report about a packet.
    pub errors: &'static [u8],
    /// The ICMP types that advertise routers and redirect.
    pub routing: [u8; 2],
}

pub const V4: Family = Family {
    ip: Field::EthType.is(0x0800),
    source: Field::Ipv4Src,
    target: Field::Ipv4Dst,
    dhcp_server: 67,
    dhcp_client: 68,
    icmp: 1,
    icmp_type: Field::Icmpv4Type,
    errors: &[3, 11, 12],
    routing: [9, 5],
};

pub const V6: Family = Family {
    ip: Field::EthType.is(0x86dd),
    source: Field::Ipv6Src,
    target: Field::Ipv6Dst,
    dhcp_server: 547,
    dhcp_client: 546,
    icmp: 58,
    icmp_type: Field::Icmpv6Type,
    errors: &[1, 2, 3, 4],
    routing: [134, 137],
};

impl Family {
    pub fn of(ip: IpAddr) -> &'static Self {
        if ip.is_ipv4() { &V4 } else { &V6 }
    }

    pub fn icmp(&self, kind: u8, and: &[Match]) -> Vec<Match> {
        [&[self.ip, Field::IpProto.is(self.icmp), self.icmp_type.is(kind.into())], and].concat()
    }

    pub fn udp(&self, port: u16, and: &[Match]) -> Vec<Match> {
        [&[self.ip, UDP, Field::UdpDst.is(port.into())], and].concat()
    }
}

pub fn from_port(port: u16) -> Match {
    Field::InPort.is(port.into())
}

pub fn address(field: Field, mac: Mac) -> Match {
    field.is(mac.to_bits().into())
}

pub fn within(field: Field, prefix: Prefix) -> Match {
    let bits = match prefix.address() {
        IpAddr::V4(ip) => ip.to_bits().into(),
        IpAddr::V6(ip) => ip.to_bits(),
    };
    field.prefix(bits, prefix.length().into())
}
