//! The flows of a network with a subnet. They come before those of its firewall, if it has one.
//!
//! Requests go to the leader, each port through its own meter, and never to another port. The switch also
//! records which VMs use addresses that are not theirs.

use std::{collections::BTreeMap, net::Ipv4Addr};

use asterism_model::{
    addresses::{Assignments, SERVER_MAC, Subnet},
    firewall::{Admission, Mac},
};
use asterism_openflow::{
    Action::{self, Call},
    Field, Flow, FlowStats, Learn, Match, Meter, Spec,
};

use super::{MAX_PORTS, Ports, layout::*, packet::*, records::copy, vlans::vlan};

/// The frames that one port may send to the leader in a second, and half as many at once. A guest with a
/// wrong lease sends three in a row.
const REQUESTS_PER_S: u32 = 8;
/// How long a switch remembers that a VM has used an address. Guests that talk to each other repeat their ARP
/// messages every minute or so.
const CLAIM_S: u16 = 300;
/// The most addresses that are recorded for a port. One is enough to name the VM.
const MAX_CLAIMS: u32 = 8;
/// A port's meter for requests has this much more than the port's number, which is the id of its meter for
/// limits. A switch numbers its ports below this, and old switches have no more than twice as many meters.
const METER_OFFSET: u32 = 0x8000;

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

    fn request_meter(&self, port: u16) -> Meter {
        let id = METER_OFFSET + u32::from(port);
        let is_taken = u16::try_from(id).is_ok_and(|other| self.vms.contains_key(&other));
        Meter { id: if is_taken { id + 0x1_0000 } else { id }, packets_per_s: REQUESTS_PER_S }
    }
}

/// All flows of a bridge in a network with a subnet. `flows` are those of its firewall; without any, the
/// bridge forwards as a learning switch.
pub fn with_dhcp(
    mut flows: Vec<Flow>,
    subnet: &Subnet,
    assignments: &Assignments,
    ports: &Ports,
) -> Vec<Flow> {
    let entry = flows.extract_if(.., |flow| flow.table() == ENTRY).last();
    let forward = entry.map_or_else(|| vec![Action::Normal], |flow| flow.actions().to_vec());
    flows.push(Flow::new(ENTRY, HIGHEST, Vec::new(), vec![Call(DHCP)]).reporting_removal());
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
    add(DHCP, SPECIFIC, &[untagged, ARP], &[&[Call(CLAIMS)], &forward[..]].concat());
    add(DHCP, OTHERWISE, &[], &forward);
    for (number, mac) in ports.clients() {
        let (port, source) = (from_port(number), address(Field::EthSrc, mac));
        add(TO_LEADER, GENERAL, &[port, source], &[Action::Controller(ports.request_meter(number))]);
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
