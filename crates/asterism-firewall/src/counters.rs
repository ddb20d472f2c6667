//! Reads hits and refused connections from the dump of a bridge.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use asterism_model::{Name, firewall::Mac};
use asterism_openflow::{Field, FlowStats};

use crate::{
    Attempt, DropReason, End, MAX_REFUSALS, PIN_COOKIE, Policy, Traffic,
    table::{
        LOCATION_COOKIE, MULTICAST_REFUSAL_COOKIE, REFUSAL_COOKIE, claims_cookie,
        layout::*,
        limits::recent_macs_cookie,
        packet::FAMILIES,
        suspects::CASE_COOKIE,
        waiting::{HAS_SENT_COOKIE, waiting_lease},
    },
};

/// What one bridge has counted. An attempt counts on the sender's host, or on the receiver's if it comes from
/// outside. A multicast counts on each host with receivers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counters {
    pub rules: BTreeMap<Name, u64>,
    pub default: u64,
    /// Frames with an address that their port may not use, and those that only routers may send.
    pub forged: u64,
    /// New entries of the host's connection table, by the port of their first packet.
    pub tracked: BTreeMap<u16, u64>,
    pub refused: Vec<Refused>,
    pub dropped: Vec<Dropped>,
    /// The ports that are blocked now.
    pub held: Vec<Dropped>,
}

impl Counters {
    /// Whether refused attempts may lack a record.
    pub fn is_full(&self) -> bool {
        self.is_full_of(true) || self.is_full_of(false)
    }

    pub(crate) fn is_full_of(&self, multicasts: bool) -> bool {
        self.refused.iter().filter(|record| record.attempt.is_multicast() == multicasts).count()
            >= MAX_REFUSALS
    }
}

/// In mode `audit`, the frames have passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dropped {
    /// Where they came in.
    pub port: u16,
    pub reason: DropReason,
    /// At least so many.
    pub packets: u64,
}

/// In mode `audit`, the attempt has passed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refused {
    pub attempt: Attempt,
    /// Whether the switch has refused the answer to this attempt, and not the attempt itself.
    pub is_answer: bool,
    /// Since the first attempt.
    pub age_s: u32,
    /// At least so many: the switch may not count those that made the record.
    pub packets: u64,
}

/// Whether our flows made the switch write this one, or it is the lease that the switch removes.
pub fn is_learned(flow: &FlowStats) -> bool {
    match flow.table {
        REFUSALS => {
            [REFUSAL_COOKIE, MULTICAST_REFUSAL_COOKIE].contains(&flow.cookie) && flow.instructions.is_empty()
        }
        PINS | PINNED_OWNER | PINNED_ROUTER => flow.cookie == PIN_COOKIE,
        RECENT_MACS => {
            flow.value(Field::InPort).is_some_and(|port| flow.cookie == recent_macs_cookie(port as u16))
        }
        CLAIMED | CONTESTED | ASKERS => {
            flow.value(Field::InPort).is_some_and(|port| flow.cookie == claims_cookie(port as u16))
                && flow.instructions.is_empty()
        }
        DROPS | HOLDS | LOOPS => dropped(flow).is_some() && flow.instructions.is_empty(),
        SUSPECTS | PASSED => flow.cookie == CASE_COOKIE && flow.instructions.is_empty(),
        LOCATIONS => flow.cookie == LOCATION_COOKIE,
        WAITING => {
            (flow.cookie == HAS_SENT_COOKIE && flow.instructions.is_empty())
                || waiting_lease().is_shown_by(flow)
        }
        _ => false,
    }
}

/// Whether a bridge has the rules of any version.
pub fn has_rules(dump: &[FlowStats]) -> bool {
    dump.iter().any(|flow| flow.table == HITS)
}

pub fn read(policy: &Policy, dump: &[FlowStats]) -> Counters {
    let table = |table| dump.iter().filter(move |flow| flow.table == table);
    let counts =
        |number, field| table(number).filter_map(move |flow| Some((flow.value(field)?, flow.packets)));
    let hits: BTreeMap<_, _> = counts(HITS, DECISION).collect();
    let hits = |id: u32| hits.get(&u128::from(id)).copied().unwrap_or(0);
    Counters {
        rules: policy.firewall.rules().map(|(id, rule)| (rule.name.clone(), hits(id))).collect(),
        default: hits(DEFAULT_ID),
        forged: hits(FORGED_ID),
        tracked: counts(CONNECTIONS, Field::InPort).map(|(port, packets)| (port as u16, packets)).collect(),
        refused: table(REFUSALS)
            .filter(|flow| is_learned(flow))
            .take(2 * MAX_REFUSALS)
            .map(refused)
            .collect(),
        dropped: table(DROPS).filter_map(dropped).collect(),
        held: table(HOLDS).chain(table(LOOPS)).filter_map(dropped).collect(),
    }
}

fn dropped(flow: &FlowStats) -> Option<Dropped> {
    let reason = DropReason::RECORDED.into_iter().find(|reason| reason.cookie() == flow.cookie)?;
    Some(Dropped { port: flow.value(Field::InPort)? as u16, reason, packets: flow.packets.max(1) })
}

fn refused(flow: &FlowStats) -> Refused {
    let end = |mac, v4, v6| {
        let v4 = flow.value(v4).map(|bits| IpAddr::from(Ipv4Addr::from(bits as u32)));
        let v6 = flow.value(v6).map(|bits| IpAddr::from(Ipv6Addr::from(bits)));
        End { mac: flow.value(mac).map(|bits| Mac::from_bits(bits as u64)), ip: v4.or(v6) }
    };
    let port = |field| flow.value(field).map(|port| port as u16);
    let protocol = match flow.value(Field::IpProto) {
        Some(number) if FAMILIES.iter().any(|family| family.icmp == number) => Traffic::Icmp,
        Some(number) => Traffic::Protocol(number as u8),
        None => Traffic::Other,
    };
    let service = |tcp, udp| port(tcp).map(Traffic::Tcp).or(port(udp).map(Traffic::Udp));
    let (from, to) = (
        end(Field::EthSrc, Field::Ipv4Src, Field::Ipv6Src),
        end(Field::EthDst, Field::Ipv4Dst, Field::Ipv6Dst),
    );
    let answered =
        service(Field::TcpSrc, Field::UdpSrc).map(|traffic| Attempt { from: to, to: from, traffic });
    let attempt = answered.unwrap_or(Attempt {
        from,
        to,
        traffic: service(Field::TcpDst, Field::UdpDst).unwrap_or(protocol),
    });
    Refused { attempt, is_answer: answered.is_some(), age_s: flow.age_s, packets: flow.packets.max(1) }
}
