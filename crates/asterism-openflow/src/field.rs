//! The fields of a packet, and values for them. `ovs-fields(7)` describes each.

use std::{
    fmt,
    net::{Ipv4Addr, Ipv6Addr},
};

const NXM0: u16 = 0;
const NXM1: u16 = 1;
const BASIC: u16 = 0x8000;

/// Each field follows its prerequisites, as the switch demands of a match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    InPort,
    EthDst,
    EthSrc,
    EthType,
    VlanTci,
    IpProto,
    Ipv4Src,
    Ipv4Dst,
    Ipv6Src,
    Ipv6Dst,
    IpFrag,
    TcpSrc,
    TcpDst,
    TcpFlags,
    UdpSrc,
    UdpDst,
    Icmpv4Type,
    Icmpv6Type,
    NdTarget,
    ArpSpa,
    ArpTpa,
    ArpSha,
    CtState,
    CtMark,
    CtProto,
    CtSrcPort,
    CtDstPort,
    XxReg0,
    XxReg1,
    Reg8,
    Reg9,
    Reg10,
    Reg11,
    Reg12,
    Reg13,
    Reg14,
    Reg15,
    PktMark,
    TunSrc,
    TunDst,
    TunIpv6Src,
    TunIpv6Dst,
}

/// Some bits of a field, to compare or to set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Match {
    pub field: Field,
    pub value: u128,
    pub mask: u128,
}

enum Form {
    Decimal,
    Hex,
    Mac,
    Ipv4,
    Ipv6,
    Fragment,
}

impl Field {
    pub const fn is(self, value: u128) -> Match {
        self.masked(value, u128::MAX)
    }

    /// These bits are set.
    pub const fn has(self, bits: u128) -> Match {
        self.masked(bits, bits)
    }

    /// These bits are clear.
    pub const fn lacks(self, bits: u128) -> Match {
        self.masked(0, bits)
    }

    /// The first `length` bits are those of `value`.
    pub fn prefix(self, value: u128, length: u32) -> Match {
        self.masked(value, !self.all_bits().unbounded_shr(length))
    }

    pub const fn masked(self, value: u128, mask: u128) -> Match {
        let mask = mask & self.all_bits();
        Match { field: self, value: value & mask, mask }
    }

    pub(crate) const fn bytes(self) -> u8 {
        self.definition().3
    }

    pub(crate) fn header(self, is_masked: bool) -> [u8; 4] {
        let (_, class, number, bytes, _) = self.definition();
        let [high, low] = class.to_be_bytes();
        [high, low, (number << 1) | u8::from(is_masked), bytes << u8::from(is_masked)]
    }

    /// Open vSwitch's older header, which it uses within its own actions.
    pub(crate) fn older_header(self) -> [u8; 4] {
        let older = [
            (Self::EthDst, 0, 1),
            (Self::EthSrc, 0, 2),
            (Self::EthType, 0, 3),
            (Self::IpProto, 0, 6),
            (Self::Ipv4Src, 0, 7),
            (Self::Ipv4Dst, 0, 8),
            (Self::TcpSrc, 0, 9),
            (Self::TcpDst, 0, 10),
            (Self::UdpSrc, 0, 11),
            (Self::UdpDst, 0, 12),
            (Self::ArpSpa, 0, 16),
            (Self::Ipv6Src, 1, 19),
            (Self::Ipv6Dst, 1, 20),
        ];
        let found = older.into_iter().find(|(field, ..)| *field == self);
        found.map_or(self.header(false), |(_, class, number)| [0, class, number << 1, self.bytes()])
    }

    const fn all_bits(self) -> u128 {
        u128::MAX >> (128 - 8 * self.bytes())
    }

    /// Name, class, number, bytes, and the form of its values.
    const fn definition(self) -> (&'static str, u16, u8, u8, Form) {
        match self {
            Self::InPort => ("in_port", NXM0, 0, 2, Form::Decimal),
            Self::EthDst => ("eth_dst", BASIC, 3, 6, Form::Mac),
            Self::EthSrc => ("eth_src", BASIC, 4, 6, Form::Mac),
            Self::EthType => ("eth_type", BASIC, 5, 2, Form::Hex),
            Self::VlanTci => ("vlan_tci", NXM0, 4, 2, Form::Hex),
            Self::IpProto => ("ip_proto", BASIC, 10, 1, Form::Hex),
            Self::Ipv4Src => ("ip_src", BASIC, 11, 4, Form::Ipv4),
            Self::Ipv4Dst => ("ip_dst", BASIC, 12, 4, Form::Ipv4),
            Self::Ipv6Src => ("ipv6_src", BASIC, 26, 16, Form::Ipv6),
            Self::Ipv6Dst => ("ipv6_dst", BASIC, 27, 16, Form::Ipv6),
            Self::IpFrag => ("ip_frag", NXM1, 26, 1, Form::Fragment),
            Self::TcpSrc => ("tcp_src", BASIC, 13, 2, Form::Hex),
            Self::TcpDst => ("tcp_dst", BASIC, 14, 2, Form::Hex),
            Self::TcpFlags => ("tcp_flags", NXM1, 34, 2, Form::Hex),
            Self::UdpSrc => ("udp_src", BASIC, 15, 2, Form::Hex),
            Self::UdpDst => ("udp_dst", BASIC, 16, 2, Form::Hex),
            Self::Icmpv4Type => ("icmp_type", BASIC, 19, 1, Form::Hex),
            Self::Icmpv6Type => ("icmpv6_type", BASIC, 29, 1, Form::Hex),
            Self::NdTarget => ("nd_target", BASIC, 31, 16, Form::Ipv6),
            Self::ArpSpa => ("arp_spa", BASIC, 22, 4, Form::Ipv4),
            Self::ArpTpa => ("arp_tpa", BASIC, 23, 4, Form::Ipv4),
            Self::ArpSha => ("arp_sha", BASIC, 24, 6, Form::Mac),
            Self::CtState => ("ct_state", NXM1, 105, 4, Form::Hex),
            Self::CtMark => ("ct_mark", NXM1, 107, 4, Form::Hex),
            Self::CtProto => ("ct_nw_proto", NXM1, 119, 1, Form::Hex),
            Self::CtSrcPort => ("ct_tp_src", NXM1, 124, 2, Form::Hex),
            Self::CtDstPort => ("ct_tp_dst", NXM1, 125, 2, Form::Hex),
            Self::XxReg0 => ("xxreg0", NXM1, 111, 16, Form::Hex),
            Self::XxReg1 => ("xxreg1", NXM1, 112, 16, Form::Hex),
            Self::Reg8 => ("reg8", NXM1, 8, 4, Form::Hex),
            Self::Reg9 => ("reg9", NXM1, 9, 4, Form::Hex),
            Self::Reg10 => ("reg10", NXM1, 10, 4, Form::Hex),
            Self::Reg11 => ("reg11", NXM1, 11, 4, Form::Hex),
            Self::Reg12 => ("reg12", NXM1, 12, 4, Form::Hex),
            Self::Reg13 => ("reg13", NXM1, 13, 4, Form::Hex),
            Self::Reg14 => ("reg14", NXM1, 14, 4, Form::Hex),
            Self::Reg15 => ("reg15", NXM1, 15, 4, Form::Hex),
            Self::PktMark => ("pkt_mark", NXM1, 33, 4, Form::Hex),
            Self::TunSrc => ("tun_src", NXM1, 31, 4, Form::Ipv4),
            Self::TunDst => ("tun_dst", NXM1, 32, 4, Form::Ipv4),
            Self::TunIpv6Src => ("tun_ipv6_src", NXM1, 109, 16, Form::Ipv6),
            Self::TunIpv6Dst => ("tun_ipv6_dst", NXM1, 110, 16, Form::Ipv6),
        }
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.definition().0)
    }
}

impl Match {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let unused = 16 - usize::from(self.field.bytes());
        out.extend(self.field.header(self.is_masked()));
        out.extend(&self.value.to_be_bytes()[unused..]);
        if self.is_masked() {
            out.extend(&self.mask.to_be_bytes()[unused..]);
        }
    }

    /// The value and its mask, without the field's name.
    pub(crate) fn text(&self) -> String {
        let one: fn(u128) -> String = match self.field.definition().4 {
            Form::Decimal => |number| number.to_string(),
            Form::Hex => |number| format!("{number:#x}"),
            Form::Mac => |number| number.to_be_bytes().map(|byte| format!("{byte:02x}"))[10..].join(":"),
            Form::Ipv4 => |number| Ipv4Addr::from(number as u32).to_string(),
            Form::Ipv6 => |number| Ipv6Addr::from(number).to_string(),
            Form::Fragment => return fragment(self.value, self.mask).to_owned(),
        };
        if self.is_masked() { format!("{}/{}", one(self.value), one(self.mask)) } else { one(self.value) }
    }

    pub(crate) fn is_masked(&self) -> bool {
        self.mask != self.field.all_bits()
    }
}

impl fmt::Display for Match {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.field, self.text())
    }
}

/// Bit 0 marks any fragment, bit 1 all but the first.
fn fragment(value: u128, mask: u128) -> &'static str {
    match (value, mask) {
        (0, 2) => "not_later",
        (0, _) => "no",
        (1, 1) => "yes",
        (1, _) => "first",
        _ => "later",
    }
}
