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

use crate::Server;

/// A running interface of a VM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interface<'a> {
    pub mac: Mac,
    /// The VM's id. A guest may use the address of one of its interfaces on another.
    pub vm: &'a str,
    /// The addresses that it was seen with, each with whether that has lasted for longer than a switch
    /// remembers one use.
    pub claims: BTreeMap<Ipv4Addr, bool>,
}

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
    let owners = running.iter().filter_map(|it| Some((server.assignments.address_of(it.mac)?, it)));
    let (owners, subnet) = (BTreeMap::from_iter(owners), &server.subnet);
    let found = users.into_iter().filter_map(|(address, mut users)| {
        let owner = owners.get(&address);
        users.retain(|it| owner.is_none_or(|owner| owner.vm != it.vm));
        // An address that DHCP does not hand out may be a virtual one that has just moved. If two claims have
        // lasted, each VM has used it after the other began to.
        let may_be_virtual = !subnet.dynamic_range().contains(address) || subnet.router == Some(address);
        let certain = users.iter().filter(|it| !may_be_virtual || it.claims[&address]);
        let is_duplicate = match owner.is_some() || address == subnet.server() {
            true => !users.is_empty(),
            false => BTreeSet::from_iter(certain.map(|it| it.vm)).len() > 1,
        };
        let others = users.iter().map(|it| it.mac).collect();
        is_duplicate.then(|| Duplicate { address, owner: owner.map(|it| it.mac), others })
    });
    found.collect()
}
