//! Finds the addresses of a subnet that several running VMs use.
//!
//! The state never assigns an address twice, but a guest may use one that is not its own. It may have a fixed
//! address, or keep an old one after a change of a pin, a restored backup or a long suspension. Its switch
//! records such an address from the guest's ARP messages.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use asterism_model::firewall::Mac;

use crate::{Interface, Server};

/// An address that at least one interface uses although it belongs to somebody else.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Duplicate {
    pub address: Ipv4Addr,
    /// The running interface to which the address is assigned.
    pub owner: Option<Mac>,
    /// The other interfaces that use it. Never empty.
    pub others: BTreeSet<Mac>,
}

/// The duplicates among these interfaces, ordered by address.
pub fn duplicates(server: &Server, running: &[Interface<'_>]) -> Vec<Duplicate> {
    let mut users = BTreeMap::<Ipv4Addr, Vec<&Interface<'_>>>::new();
    for interface in running {
        interface.claims.keys().for_each(|address| users.entry(*address).or_default().push(interface));
    }
    if users.is_empty() {
        return Vec::new();
    }
    let by_mac = BTreeMap::from_iter(running.iter().map(|it| (it.mac, it)));
    let (owners, subnet) = (server.addresses.assignments.owners(), &server.subnet);
    let named = BTreeSet::from_iter(subnet.named_addresses());
    let found = users.into_iter().filter_map(|(address, mut users)| {
        let owner = owners.get(&address).and_then(|mac| by_mac.get(mac));
        users.retain(|it| owner.is_none_or(|owner| owner.vm != it.vm));
        // An address that DHCP does not hand out may be a virtual one that has just moved. If two claims have
        // lasted, each VM has used it after the other began to.
        let may_be_virtual = !subnet.dynamic_range().contains(address) || named.contains(&address);
        let certain = users.iter().filter(|it| !may_be_virtual || it.claims[&address]);
        let is_duplicate = match owner.is_some() || address == server.address {
            true => !users.is_empty(),
            false => BTreeSet::from_iter(certain.map(|it| it.vm)).len() > 1,
        };
        let others = users.iter().map(|it| it.mac).collect();
        is_duplicate.then(|| Duplicate { address, owner: owner.map(|it| it.mac), others })
    });
    found.collect()
}
