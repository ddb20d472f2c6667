//! The flows of a network with a subnet. They come before those of its firewall, if it has one.
//!
//! Requests go to the leader, each port through its own meter, and never to another port. The switch also
//! records which VMs use addresses that are not theirs, and lets none claim that of another VM.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use asterism_model::{
    addresses::{Assignments, SERVER_MAC, Subnet},
    firewall::{Admission, Mac},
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
/// The most addresses that are recorded for a port. One is enough to name the VM.
const MAX_CLAIMS: u32 = 8;
/// See [`Ports::meter`].
const REQUEST_METER: u16 = 0x8000;

/// The addresses that each interface has used, although they were not assigned to it. Each has whether that
/// began earlier than a switch remembers one use.
pub type Claims = BTreeMap<Mac, BTreeMap<Ipv4Addr, bool>>;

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
    subnet: &Subnet,
    assignments: &Assignments,
    ports: &Ports,
) -> Vec<Flow> {
    let forward = put_in_front(&mut flows, DHCP);
    flows.push(Flow::new(OWNED, OTHERWISE, Vec::new(), forward.clone()));
    if policy.firewall.is_hardened {
        flows.extend(owned_addresses(policy, assignments, ports, &forward));
    }
    let mut add = |table, priority, matches: &[Match], actions: &[Action]| {
        flows.push(Flow::new(table, priority, matches.to_vec(), actions.to_vec()));
    };
    // The VLANs that guests make themselves are other segments, which may have their own servers.
    let untagged = vlan(0);
    add(DHCP, OVERRIDE, &V4.udp(V4.dhcp_server, &[untagged]), &[Call(TO_LEADER)]);
    add(DHCP, OVERRIDE, &V4.udp(V4.dhcp_client, &[untagged]), &[]);
    add(
        DHCP,
        OVERRIDE,
        &[untagged, ARP, ipv4(Field::ArpTpa, subnet.server())],
        &[Call(CLAIMS), Call(TO_LEADER)],
    );
    add(DHCP, EXCEPTION, &[untagged, address(Field::EthDst, SERVER_MAC)], &[]);
    add(DHCP, SPECIFIC, &[untagged, ARP], &[Call(CLAIMS), Call(OWNED)]);
    add(DHCP, OTHERWISE, &[], &forward);
    for (number, mac) in ports.clients() {
        let (port, source) = (from_port(number), address(Field::EthSrc, mac));
        add(
            TO_LEADER,
            GENERAL,
            &[port, source],
            &[Action::Controller(ports.meter(number, REQUEST_METER, REQUESTS_PER_S))],
        );
        if let Some(own) = assignments.address_of(mac) {
            add(CLAIMS, SPECIFIC, &[port, ARP, ipv4(Field::ArpSpa, own)], &[]);
        }
        let claim = Learn {
            table: CLAIMED,
            priority: GENERAL,
            cookie: claims_cookie(number),
            limit: MAX_CLAIMS,
            lifetime_s: CLAIM_S,
            result: None,
            specs: vec![
                copy(Field::InPort),
                Spec::Is(Field::EthSrc, source.value),
                Spec::Is(Field::EthType, ARP.value),
                copy(Field::ArpSpa),
            ],
        };
        add(
            CLAIMS,
            GENERAL,
            &[port, ARP, within(Field::ArpSpa, subnet.prefix)],
            &[Action::Learn(claim.into())],
        );
    }
    flows
}

/// Drops the ARP messages in which a guest claims the address of another VM. Routers may claim any, and other
/// VMs those that the firewall's `addresses` give them. An address of no present VM is free for all.
fn owned_addresses(
    policy: &Policy,
    assignments: &Assignments,
    ports: &Ports,
    forward: &[Action],
) -> Vec<Flow> {
    let (firewall, interfaces) = (&policy.firewall, interfaces_by_vm(policy));
    let claims = |address| ipv4(Field::ArpSpa, address);
    // The sender's host has checked what comes from the uplink.
    let mut allowed = BTreeSet::from([vec![from_port(ports.uplink)]]);
    let mut flows = Vec::new();
    for (mac, own) in firewall.members.keys().filter_map(|mac| Some((*mac, assignments.address_of(*mac)?))) {
        flows.push(Flow::new(OWNED, GENERAL, vec![ARP, claims(own)], Vec::new()));
        // A VM may arrive on a port that no leader has seen.
        allowed.insert(vec![ARP, address(Field::EthSrc, mac), claims(own)]);
    }
    for (number, mac) in ports.clients() {
        let port = from_port(number);
        if firewall.is_router(mac) {
            allowed.insert(vec![port]);
        }
        let siblings = firewall.members.get(&mac).and_then(|member| interfaces.get(&*member.vm));
        let own = siblings.into_iter().flatten().filter_map(|mac| assignments.address_of(*mac));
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
    let mut all = Claims::new();
    for flow in dump.iter().filter(|flow| flow.table == CLAIMED) {
        let [Some(port), Some(mac), Some(address)] =
            [Field::InPort, Field::EthSrc, Field::ArpSpa].map(|it| flow.value(it))
        else {
            continue;
        };
        // Another VM may have the port's number by now.
        let mac = Mac::from_bits(mac as u64);
        if ports.vms.get(&(port as u16)) == Some(&Admission::Member(mac)) {
            all.entry(mac)
                .or_default()
                .insert(Ipv4Addr::from_bits(address as u32), flow.age_s > CLAIM_S.into());
        }
    }
    all
}

fn ipv4(field: Field, address: Ipv4Addr) -> Match {
    field.is(address.to_bits().into())
}
