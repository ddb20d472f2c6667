//! Converts a network's subnet, its declared interfaces and its addresses.

use std::collections::BTreeMap;

use asterism_model::{PrivateNetwork, Timestamp, addresses::Usage};

use crate::v1;

pub(super) fn of_network(network: &PrivateNetwork, now: Timestamp) -> Option<v1::Subnet> {
    let subnet = network.subnet()?;
    let Usage { size, used } = network.addresses.usage(now)?;
    Some(v1::Subnet {
        prefix: subnet.prefix.to_string(),
        range: subnet.range.map(|it| it.to_string()),
        router: subnet.router.map(|it| it.to_string()),
        dns: subnet.dns.iter().map(ToString::to_string).collect(),
        pins: subnet.pins.iter().map(|(vm, address)| (vm.to_string(), address.to_string())).collect(),
        domain: subnet.domain.clone(),
        routes: subnet
            .routes
            .iter()
            .map(|(prefix, router)| (prefix.to_string(), router.to_string()))
            .collect(),
        unrouted: subnet.unrouted.iter().map(ToString::to_string).collect(),
        reserved: subnet.reserved.iter().map(ToString::to_string).collect(),
        boot_file: subnet.boot_file.clone(),
        boot_server: subnet.boot_server.map(|it| it.to_string()),
        server: network.addresses.server()?.to_string(),
        size,
        used,
    })
}

pub(super) fn interfaces(network: &PrivateNetwork) -> BTreeMap<String, v1::DeclaredInterface> {
    let all = network.addresses.interfaces.iter().map(|(mac, interface)| {
        let declared = v1::DeclaredInterface {
            mac: mac.to_string(),
            address: interface.address.map(|it| it.to_string()),
            tags: interface.tags.iter().cloned().collect(),
            assigned_address: network.assigned_address(*mac).map(|it| it.to_string()),
        };
        (interface.name.to_string(), declared)
    });
    all.collect()
}

/// Each assigned address, and each that a guest may still have, in order.
pub fn held_addresses(network: &PrivateNetwork) -> Vec<v1::HeldAddress> {
    let Some((subnet, record)) = network.subnet().zip(network.member_record()) else { return Vec::new() };
    let pins = BTreeMap::from_iter(subnet.pins.iter().map(|(selector, address)| (*address, selector)));
    let mut all = BTreeMap::new();
    for (mac, assignment) in network.addresses.assignments.iter() {
        let name = if assignment.absent_since.is_some() { String::new() } else { record.label(mac) };
        let mut add = |address: std::net::Ipv4Addr, state: &str, since: Option<Timestamp>| {
            let pin =
                pins.get(&address).filter(|_| assignment.address == Some(address)).map(ToString::to_string);
            let (name, state, since_ms) = (name.clone(), state.into(), since.map(|at| at.0));
            let held = v1::HeldAddress {
                address: address.to_string(),
                name,
                mac: mac.to_string(),
                state,
                since_ms,
                pin,
            };
            all.insert((address, mac), held);
        };
        assignment.earlier.iter().for_each(|lease| add(lease.address, "outdated", assignment.changed_at));
        assignment.offered.iter().for_each(|lease| add(lease.address, "running", None));
        let Some(address) = assignment.address else { continue };
        let state = match record.members.get(&mac) {
            None if assignment.absent_since.is_some() => "absent",
            None => "declared",
            Some(member) if member.is_halted => "halted",
            Some(_) if !network.addresses.has_leases() => "running",
            Some(_) if assignment.offered.is_some_and(|lease| lease.address == address) => continue,
            Some(_) => "waiting",
        };
        add(address, state, assignment.absent_since);
    }
    all.into_values().collect()
}
