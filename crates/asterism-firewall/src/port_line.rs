//! All kinds of traffic on one line of numbers, so that each [`Service`] is a range.

use std::ops::Range;

use asterism_model::firewall::{PortRange, Service};

use crate::Traffic;

const UDP: u32 = 1 << 16;
const ICMP: u32 = 2 << 16;
const PROTOCOLS: u32 = ICMP + 1;
const NO_IP: u32 = PROTOCOLS + 256;
/// The whole line. TCP's ports come first.
pub const ALL: Range<u32> = 0..NO_IP + 1;

pub fn span(service: Service) -> Range<u32> {
    let ports =
        |start: u32, ports: PortRange| start + u32::from(ports.first)..start + u32::from(ports.last) + 1;
    match service {
        Service::Tcp(range) => ports(0, range),
        Service::Udp(range) => ports(UDP, range),
        Service::Icmp => ICMP..PROTOCOLS,
        Service::Protocol(number) => {
            ports(PROTOCOLS, PortRange { first: number.into(), last: number.into() })
        }
        Service::Any => ALL,
    }
}

pub fn place(traffic: Traffic) -> u32 {
    match traffic {
        Traffic::Tcp(port) => port.into(),
        Traffic::Udp(port) => UDP + u32::from(port),
        Traffic::Icmp => ICMP,
        Traffic::Protocol(number) => PROTOCOLS + u32::from(number),
        Traffic::Other => NO_IP,
    }
}

pub fn traffic_at(place: u32) -> Traffic {
    match place {
        ..UDP => Traffic::Tcp(place as u16),
        UDP..ICMP => Traffic::Udp((place - UDP) as u16),
        ICMP => Traffic::Icmp,
        PROTOCOLS..NO_IP => Traffic::Protocol((place - PROTOCOLS) as u8),
        NO_IP.. => Traffic::Other,
    }
}

/// Sorts ranges, and joins those that touch.
pub fn join(ranges: &mut Vec<Range<u32>>) {
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, last| {
        let touches = next.start <= last.end;
        last.end = if touches { last.end.max(next.end) } else { last.end };
        touches
    });
}

/// Joined ranges in the words of rules, such as `tcp/22 icmp`. Those that include all unnamed protocols read
/// better by what they lack: `any but tcp/22`.
pub fn describe(ranges: &[Range<u32>]) -> String {
    if ranges.last().is_none_or(|last| last.end != ALL.end) {
        return services(ranges.iter().cloned());
    }
    let ends = [0].into_iter().chain(ranges.iter().map(|range| range.end));
    let gaps = services(ends.zip(ranges).map(|(end, next)| end..next.start));
    if gaps.is_empty() { "any".into() } else { format!("any but {gaps}") }
}

fn services(ranges: impl Iterator<Item = Range<u32>>) -> String {
    /// A text names this many, to stay one line.
    const NAMED: usize = 6;
    let mut all = ranges.flat_map(|Range { start, end }| {
        let ports = |first: u32| {
            let (start, end) = (start.max(first), end.min(first + UDP));
            (start < end).then(|| PortRange { first: (start - first) as u16, last: (end - 1 - first) as u16 })
        };
        let others = (start.max(ICMP)..end).map(|place| traffic_at(place).to_string());
        let ports = ports(0).map(Service::Tcp).into_iter().chain(ports(UDP).map(Service::Udp));
        ports.map(|service| service.to_string()).chain(others)
    });
    let named = Vec::from_iter(all.by_ref().take(NAMED)).join(" ");
    if all.next().is_some() { named + " and others" } else { named }
}
