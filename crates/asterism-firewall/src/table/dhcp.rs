//! The flows of a network with a subnet. They come before those of its firewall, if it has one.
//!
//! Requests go to the leader, each port through its own meter, and never to another port. The switch also
//! records which VMs use addresses that are not theirs, and lets none claim that of another VM.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
};

use asterism_model::{
    addresses::{Addresses, Assignment, SERVER_MAC, Subnet},
    firewall::{Admission, Mac, Prefix},
};
use asterism_openflow::{
    Action::{self, Call},
    Field, Flow, FlowStats, Learn, Match, Spec,
};

use super::{
    MAX_PORTS, Ports, layout::*, loops::interfaces_by_vm, packet::*, put_in_front, records::copy, vlans::vlan,
};
use crate::Policy;

/// The frames that one port may send to the leader in a second, and half as many at once. A guest with a
/// wrong lease sends three in a row.
const REQUESTS_PER_S: u32 = 8;
/// How long a switch remembers that a VM has used an address. Guests that talk to each other repeat their ARP
/// messages every minute or so.
const CLAIM_S: u16 = 300;
/// The most addresses that are recorded for a port, and as many of other VMs. One is enough to name the VM.
const MAX_CLAIMS: u32 = 8;
/// See [`Ports::meter`].
const REQUEST_METER: u16 = 0x8000;

/// The most addresses that are recorded for the machines behind a gateway.
const MAX_OUTSIDE_CLAIMS: u32 = 256;

/// What a switch has recorded about the use of a subnet's addresses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Claims {
    pub guests: BTreeMap<Mac, GuestClaims>,
    /// The addresses for VMs that were used behind the uplink, each with a MAC address of no member.
    pub outside: BTreeMap<Ipv4Addr, Mac>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GuestClaims {
    /// Those of its own addresses that it has used since the switch got their flows.
    pub used: BTreeSet<Ipv4Addr>,
    /// The other addresses that it has used. Each has whether that began earlier than a switch remembers one
    /// use.
    pub others: BTreeMap<Ipv4Addr, bool>,
    /// Another MAC address from which its port has asked for an address.
    pub asks_as: Option<Mac>,
}

impl Ports {
    /// The ports that get answers, with their MAC addresses.
    fn clients(&self) -> impl Iterator<Item = (u16, Mac)> {
        let members = self.vms.iter().filter_map(|(port, it)| {
            if let Admission::Member(mac) = it { Some((*port, *mac)) } else { None }
        });
        members.take(MAX_PORTS)
    }
}

/// All flows of a bridge in a network with a subnet. `flows` are those of its firewall; without any, the
/// bridge forwards as a learning switch.
pub fn with_dhcp(
    mut flows: Vec<Flow>,
    policy: &Policy,
    addresses: &Addresses,
    has_gateway: bool,
    ports: &Ports,
) -> Vec<Flow> {
    let Some(subnet) = addresses.pinned_subnet() else { return flows };
    let (forward, owned) = (put_in_front(&mut flows, DHCP), addresses.assignments.by_owner());
    flows.push(Flow::new(OWNED, OTHERWISE, Vec::new(), forward.clone()));
    if policy.firewall.is_hardened {
        flows.extend(owned_addresses(policy, &owned, ports, &forward));
    }
    if has_gateway {
        flows.extend(outside_claims(policy, &subnet, ports.uplink));
    }
    let mut add = |table, priority, matches: &[Match], actions: &[Action]| {
        flows.push(Flow::new(table, priority, matches.to_vec(), actions.to_vec()));
    };
    // The VLANs that guests make themselves are other segments, which may have their own servers.
    let untagged = vlan(0);
    // No client listens at the port of servers, which a relay and its server both use.
    let relayed = [untagged, not(MULTICAST), Field::UdpSrc.is(V4.dhcp_server.into())];
    add(DHCP, OVERRIDE + 1, &V4.udp(V4.dhcp_server, &relayed), &forward);
    add(DHCP, OVERRIDE, &V4.udp(V4.dhcp_server, &[untagged]), &[Call(TO_LEADER)]);
    add(DHCP, OVERRIDE, &V4.udp(V4.dhcp_client, &[untagged]), &[]);
    for server in addresses.servers() {
        add(DHCP, OVERRIDE, &[untagged, ARP, ipv4(Field::ArpTpa, server)], &[Call(CLAIMS), Call(TO_LEADER)]);
    }
    add(DHCP, EXCEPTION, &[untagged, address(Field::EthDst, SERVER_MAC)], &[]);
    add(DHCP, SPECIFIC, &[untagged, ARP], &[Call(CLAIMS), Call(OWNED)]);
    add(DHCP, OTHERWISE, &[], &forward);
    for (number, mac) in ports.clients() {
        let (port, source) = (from_port(number), address(Field::EthSrc, mac));
        let ask = Action::Controller(ports.meter(number, REQUEST_METER, REQUESTS_PER_S));
        add(TO_LEADER, GENERAL, &[port, source], &[ask]);
        let asker = learn(ASKERS, number, 1, vec![copy(Field::EthSrc)]);
        add(TO_LEADER, OTHERWISE, &[port, V4.ip], &[asker]);
        let new = addresses.assignments.get(mac).and_then(new_address);
        // The counters of these flows show which of its own addresses a guest has used.
        for own in owned.get(&mac).into_iter().flatten().filter(|own| Some(**own) != new) {
            add(CLAIMS, SPECIFIC, &[port, ARP, ipv4(Field::ArpSpa, *own)], &[]);
        }
        let claim = |table| learn_claim(table, number, MAX_CLAIMS, Spec::Is(Field::EthSrc, source.value));
        add(CLAIMS, GENERAL, &[port, ARP, within(Field::ArpSpa, subnet.prefix)], &[claim(CLAIMED)]);
        add(CONTESTS, GENERAL, &[port, ARP], &[claim(CONTESTED)]);
    }
    flows
}

/// The address to which an interface is moving. Its use is recorded as a claim, since a counter can't tell
/// whether the guest had it only before an earlier change.
fn new_address(assignment: &Assignment) -> Option<Ipv4Addr> {
    let offered = assignment.offered?.address;
    assignment.earlier.iter().any(|lease| lease.address != offered).then_some(offered)
}

/// Records the machines behind a gateway that use addresses of the range, or pinned ones.
fn outside_claims(policy: &Policy, subnet: &Subnet, uplink: u16) -> Vec<Flow> {
    let port = from_port(uplink);
    let pinned = subnet.pins.values().map(|address| Prefix::from(IpAddr::from(*address)));
    let watched = subnet.dynamic_range().prefixes().chain(pinned).map(|prefix| {
        let claim = learn_claim(CLAIMED, uplink, MAX_OUTSIDE_CLAIMS, copy(Field::EthSrc));
        Flow::new(CLAIMS, GENERAL, vec![port, ARP, within(Field::ArpSpa, prefix)], vec![claim])
    });
    let of_members = policy.stations.iter().filter(|(_, station)| station.is_member);
    let ignored = of_members
        .map(|(mac, _)| Flow::new(CLAIMS, SPECIFIC, vec![port, address(Field::EthSrc, *mac)], Vec::new()));
    watched.chain(ignored).collect()
}

fn learn_claim(table: u8, port: u16, limit: u32, sender: Spec) -> Action {
    learn(table, port, limit, vec![sender, Spec::Is(Field::EthType, ARP.value), copy(Field::ArpSpa)])
}

/// Makes a record for a port.
fn learn(table: u8, port: u16, limit: u32, mut specs: Vec<Spec>) -> Action {
    specs.insert(0, copy(Field::InPort));
    let cookie = claims_cookie(port);
    Action::Learn(
        Learn { table, priority: GENERAL, cookie, limit, lifetime_s: CLAIM_S, result: None, specs }.into(),
    )
}

/// Drops the ARP messages in which a guest claims the address of another VM. Routers may claim any, and other
/// VMs those that the firewall's `addresses` give them. An address of no present VM is free for all.
fn owned_addresses(
    policy: &Policy,
    owned: &BTreeMap<Mac, BTreeSet<Ipv4Addr>>,
    ports: &Ports,
    forward: &[Action],
) -> Vec<Flow> {
    let (firewall, interfaces) = (&policy.firewall, interfaces_by_vm(policy));
    let claims = |address| ipv4(Field::ArpSpa, address);
    // The sender's host has checked what comes from the uplink.
    let mut allowed = BTreeSet::from([vec![from_port(ports.uplink)]]);
    let mut flows = Vec::new();
    let own_of = |mac: &Mac| owned.get(mac).into_iter().flatten().copied();
    for (mac, own) in firewall.members.keys().flat_map(|mac| own_of(mac).map(|own| (*mac, own))) {
        flows.push(Flow::new(OWNED, GENERAL, vec![ARP, claims(own)], vec![Call(CONTESTS)]));
        // A VM may arrive on a port that no leader has seen.
        allowed.insert(vec![ARP, address(Field::EthSrc, mac), claims(own)]);
    }
    for (number, mac) in ports.clients() {
        let port = from_port(number);
        if firewall.is_router(mac) {
            allowed.insert(vec![port]);
        }
        let siblings = firewall.members.get(&mac).and_then(|member| interfaces.get(&*member.vm));
        let own = siblings.into_iter().flatten().flat_map(own_of);
        allowed.extend(own.map(|address| vec![port, ARP, claims(address)]));
        let declared =
            firewall.selectors_for(mac).into_iter().filter_map(|it| firewall.policy().addresses.get(&it));
        let declared = declared.flatten().filter(|prefix| prefix.address().is_ipv4());
        allowed.extend(declared.map(|prefix| vec![port, ARP, within(Field::ArpSpa, *prefix)]));
    }
    flows.extend(allowed.into_iter().map(|matches| Flow::new(OWNED, SPECIFIC, matches, forward.to_vec())));
    flows
}

/// Marks the addresses that a switch has recorded for a port. It limits the learned flows of one cookie.
pub fn claims_cookie(port: u16) -> u64 {
    0xa8_0000 + u64::from(port)
}

pub fn claims(ports: &Ports, dump: &[FlowStats]) -> Claims {
    let mut all = Claims::default();
    for flow in dump.iter().filter(|flow| [CLAIMS, CLAIMED, CONTESTED, ASKERS].contains(&flow.table)) {
        let Some(port) = flow.value(Field::InPort).map(|port| port as u16) else { continue };
        let sender = flow.value(Field::EthSrc).map(|bits| Mac::from_bits(bits as u64));
        let address = flow.value(Field::ArpSpa).map(|bits| Ipv4Addr::from_bits(bits as u32));
        if port == ports.uplink && flow.table == CLAIMED {
            all.outside.extend(address.zip(sender));
        }
        let Some(&Admission::Member(mac)) = ports.vms.get(&port) else { continue };
        match (flow.table, address) {
            (CLAIMS, Some(own)) if flow.priority == SPECIFIC && flow.packets > 0 => {
                all.guests.entry(mac).or_default().used.insert(own);
            }
            // Another VM may have the port's number by now.
            (CLAIMED | CONTESTED, Some(other)) if sender == Some(mac) => {
                all.guests.entry(mac).or_default().others.insert(other, flow.age_s > CLAIM_S.into());
            }
            (ASKERS, _) => all.guests.entry(mac).or_default().asks_as = sender,
            _ => {}
        }
    }
    all
}

fn ipv4(field: Field, address: Ipv4Addr) -> Match {
    field.is(address.to_bits().into())
}
