//! Finds the VMs that are cut off because they send from an address that they may not use.
//!
//! The evidence is in the switch, as one case for each port (`table/suspects.rs`). So each leader draws the
//! same conclusion from its first dump.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    time::Duration,
};

use asterism_model::firewall::{Admission, Firewall, Mac};
use asterism_openflow::{Field, FlowStats};

use crate::{
    Ports,
    table::{
        layout::{OTHERWISE, PASSED, SUSPECTS},
        suspects::{CASE_COOKIE, REST_OF_PORT, SAME_ADDRESS},
    },
};

/// A case is judged at this age. A VM that is in use sends something sooner, and an alarm still comes within
/// a minute.
const VERDICT_S: u32 = 25;
/// More than the three ARP requests of one failed attempt to connect.
const ENOUGH_FRAMES: u64 = 4;
/// A case that has proved nothing ends at this age. A DHCP client sends enough frames in this time.
const UNPROVEN_S: u32 = 180;
/// A VM that has used both a forged and its own address, as with a container, is suspected again only after
/// its own has been silent for this long. Otherwise each pause of an idle VM would raise an alarm.
const OWN_SILENCE: Duration = Duration::from_secs(300);
/// That protection ends when the forged address has been silent for this long, so that a relapse is found.
const STRAY_SILENCE: Duration = Duration::from_secs(60);

/// The source addresses of a port's forged frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Forgery {
    pub mac: Mac,
    /// `None` for DHCP requests.
    pub ip: Option<IpAddr>,
}

/// What one dump shows.
#[derive(Debug, Default)]
pub struct Findings {
    /// By OpenFlow port.
    pub cut_off: BTreeMap<u16, Forgery>,
    /// The flows to delete, so that their ports can open new cases.
    pub closed: Vec<FlowStats>,
}

/// Follows one bridge. It remembers only the ports that send both forged and other frames.
#[derive(Debug, Default)]
pub struct Forgeries {
    mixed: BTreeMap<u16, [Growth; 2]>,
}

/// A counter, and when it last changed.
#[derive(Debug, Clone, Copy)]
struct Growth {
    packets: u64,
    at: Duration,
}

#[derive(Default)]
struct Case<'a> {
    flows: Vec<&'a FlowStats>,
    forgery: Option<Forgery>,
    age_s: u32,
    /// Forged frames from the addresses of `forgery`, and from others.
    same: u64,
    others: u64,
    /// Frames from addresses that the port may use. `None` if the switch had no room for this counter.
    passed: Option<u64>,
    /// The same before the case.
    passed_earlier: u64,
}

impl Forgery {
    /// The addresses that the interface with the MAC address `own` may not use.
    pub fn refused(self, firewall: &Firewall, own: Mac) -> (Option<Mac>, Option<IpAddr>) {
        if firewall.is_router(own) {
            return (None, None);
        }
        let (macs, prefixes) = (firewall.further_macs_of(own), firewall.addresses_of(own));
        let is_listed = |ip: &IpAddr| prefixes.is_empty() || prefixes.iter().any(|it| it.contains(*ip));
        (Some(self.mac).filter(|mac| *mac != own && !macs.contains(mac)), self.ip.filter(|ip| !is_listed(ip)))
    }
}

impl Forgeries {
    pub fn observe(
        &mut self,
        firewall: &Firewall,
        ports: &Ports,
        dump: &[FlowStats],
        now: Duration,
    ) -> Findings {
        let (mut found, earlier) = (Findings::default(), std::mem::take(&mut self.mixed));
        for (port, case) in cases(dump).into_iter().filter(|(_, case)| case.age_s >= VERDICT_S) {
            let forgery = case.forgery.filter(|forgery| match ports.vms.get(&port) {
                Some(&(Admission::Member(own) | Admission::Unknown(own))) => {
                    forgery.refused(firewall, own) != (None, None)
                }
                Some(Admission::Taken(_) | Admission::NoAddress) | None => false,
            });
            let stays_open = match forgery.zip(case.passed) {
                None => false,
                Some((forgery, 0)) if case.proves(forgery) => {
                    found.cut_off.insert(port, forgery);
                    true
                }
                // A stray address must not hide the one that the VM uses.
                Some((_, 0)) => case.age_s < UNPROVEN_S && case.others < ENOUGH_FRAMES,
                Some((_, passed)) => {
                    let [own, stray] = earlier.get(&port).map_or([None; 2], |both| both.map(Some));
                    let (own, stray) =
                        (Growth::after(own, passed, now), Growth::after(stray, case.same, now));
                    let is_mixed =
                        case.same > 0 && now < own.at + OWN_SILENCE && now < stray.at + STRAY_SILENCE;
                    self.mixed.extend(is_mixed.then_some((port, [own, stray])));
                    is_mixed
                }
            };
            if !stays_open {
                found.closed.extend(case.flows.into_iter().cloned());
            }
        }
        found
    }
}

impl Growth {
    fn after(earlier: Option<Self>, packets: u64, now: Duration) -> Self {
        earlier.filter(|it| it.packets == packets).unwrap_or(Self { packets, at: now })
    }
}

impl Case<'_> {
    /// DHCP requests alone prove nothing against a VM that has had a network on this port.
    fn proves(&self, forgery: Forgery) -> bool {
        self.same >= ENOUGH_FRAMES && (forgery.ip.is_some() || self.passed_earlier == 0)
    }
}

fn cases(dump: &[FlowStats]) -> BTreeMap<u16, Case<'_>> {
    let mut cases = BTreeMap::<u16, Case<'_>>::new();
    for flow in dump.iter().filter(|flow| [SUSPECTS, PASSED].contains(&flow.table)) {
        let Some(port) = flow.value(Field::InPort) else { continue };
        let case = cases.entry(port as u16).or_default();
        if flow.cookie == CASE_COOKIE {
            case.flows.push(flow);
            case.age_s = case.age_s.max(flow.age_s);
        }
        match (flow.table, flow.priority) {
            (SUSPECTS, SAME_ADDRESS) => {
                // Two threads of a switch can record different addresses at the same moment.
                case.forgery = case.forgery.or(forgery(flow));
                if case.forgery == forgery(flow) {
                    case.same = case.same.saturating_add(flow.packets);
                }
            }
            (SUSPECTS, REST_OF_PORT) => case.others = flow.packets,
            (PASSED, REST_OF_PORT) => case.passed = Some(flow.packets),
            (PASSED, OTHERWISE) => case.passed_earlier = flow.packets,
            _ => {}
        }
    }
    cases
}

/// `None` for a MAC address that no interface can have.
fn forgery(flow: &FlowStats) -> Option<Forgery> {
    let mac = Mac::from_bits(flow.value(Field::EthSrc)? as u64);
    let v4 = flow.value(Field::Ipv4Src).or(flow.value(Field::ArpSpa));
    let v4 = v4.map(|bits| IpAddr::from(Ipv4Addr::from(bits as u32)));
    let ip = v4.or(flow.value(Field::Ipv6Src).map(|bits| Ipv6Addr::from(bits).into()))?;
    (!mac.is_multicast() && mac.to_bits() != 0)
        .then_some(Forgery { mac, ip: Some(ip).filter(|ip| !ip.is_unspecified()) })
}
