//! Decides what DHCP gives to each running interface, and remembers what its guest may still have.
//!
//! A guest learns of a change only when it next asks. For example, `db` has .58, and a pin gives it .2:
//!
//! 1. The lease of .2 is *offered*, and that of .58 becomes an *earlier* one. Both addresses are `db`'s.
//! 2. `db` renews, is refused, and takes .2.
//! 3. The leader records that. Only now can another VM get .58.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use serde::{Deserialize, Serialize};

use super::{AddressRange, Assignment, Assignments, Subnet, allocation::Demands, digest};
use crate::state::{
    Timestamp,
    networks::firewall::{Mac, Prefix},
};

/// The most earlier leases of an interface. Only a guest that misses several changes has more than one.
const MAX_EARLIER: usize = 8;

/// What one answer of DHCP gives to a guest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    pub address: Ipv4Addr,
    /// The length of its mask.
    pub length: u8,
    /// The address at which the guest renews it.
    pub server: Ipv4Addr,
    /// A digest of its routes.
    pub routes: u32,
    /// A digest of its DNS servers and its domain.
    pub resolver: u32,
}

impl Lease {
    /// The lease of this address with the subnet's settings. `routes` are those of [`Subnet::routes_for`].
    pub fn new(address: Ipv4Addr, subnet: &Subnet, server: Ipv4Addr, routes: &[(Prefix, Ipv4Addr)]) -> Self {
        let (routes, resolver) = (digest_of(&routes), digest_of(&(&subnet.dns, &subnet.domain)));
        Self { address, length: subnet.prefix.length(), server, routes, resolver }
    }

    /// The addresses that its guest reaches without a router.
    pub fn neighbours(self) -> AddressRange {
        AddressRange::of_hosts(self.address, self.length)
    }
}

impl Assignment {
    /// All leases that the guest may have, the oldest first.
    pub fn leases(&self) -> impl DoubleEndedIterator<Item = &Lease> {
        self.earlier.iter().chain(&self.offered)
    }

    /// Notes that the guest has none of its earlier leases.
    pub(super) fn settle(&mut self) {
        (self.earlier, self.changed_at) = (Vec::new(), None);
    }

    /// Notes that the guest does not run. Other VMs need not wait for its addresses then.
    pub(super) fn stop(&mut self) {
        self.dormant.extend(self.earlier.iter().copied().chain(self.offered.take()));
        self.settle();
    }

    /// `resumed` are the leases with which the guest may just have resumed.
    fn offer(&mut self, lease: Option<Lease>, resumed: Vec<Lease>, now: Timestamp) {
        if self.offered == lease && resumed.is_empty() {
            return;
        }
        self.earlier.extend(resumed.into_iter().chain(std::mem::replace(&mut self.offered, lease)));
        self.earlier.retain(|it| Some(*it) != lease);
        if self.earlier.len() > MAX_EARLIER {
            // A guest that never renews has the first, and any other one of the last.
            self.earlier.remove(1);
        }
        self.changed_at = (!self.earlier.is_empty()).then_some(now);
    }
}

impl Assignments {
    /// The addresses that all running guests reach. After a subnet has grown, some still have the old mask.
    pub fn reachable(&self, subnet: &Subnet) -> AddressRange {
        let in_subnet = self.leases().filter(|(_, lease)| subnet.usable().contains(lease.address));
        let narrowest = in_subnet.map(|(_, lease)| lease.neighbours()).min_by_key(|it| it.size());
        narrowest.filter(|it| it.size() < subnet.usable().size()).unwrap_or(subnet.usable())
    }

    /// The server addresses that guests may still ask. A router or a DNS server answers ARP itself.
    pub(super) fn servers(&self, subnet: &Subnet) -> BTreeSet<Ipv4Addr> {
        let servers = self.leases().map(|(_, lease)| lease.server);
        servers.filter(|server| !subnet.is_infrastructure(*server)).collect()
    }

    /// The interface that may have each address by a lease.
    pub fn holders(&self) -> BTreeMap<Ipv4Addr, Mac> {
        self.leases().map(|(mac, lease)| (lease.address, mac)).collect()
    }

    pub fn leases(&self) -> impl Iterator<Item = (Mac, Lease)> {
        self.iter().flat_map(|(mac, assignment)| assignment.leases().map(move |lease| (mac, *lease)))
    }

    /// Offers each running interface its address. While another guest may have that address, or can't reach
    /// it yet, the interface keeps the one that it has, or waits.
    pub(super) fn offer(&mut self, demands: &Demands<'_>) {
        let Demands { subnet, record, server, now, .. } = *demands;
        let (mut holders, servers, reachable) =
            (self.holders(), self.servers(subnet), self.reachable(subnet));
        let assigned = self.iter().filter_map(|(_, it)| it.address);
        let needed = BTreeSet::from_iter(assigned.chain(subnet.reserved(server)));
        let length = self.mask_length(subnet);
        // Nearly all interfaces have the same routes.
        let mut by_routes = BTreeMap::new();
        for (&mac, assignment) in self.0.iter_mut().filter(|(mac, _)| record.runs(**mac)) {
            let is_free = |address: &Ipv4Addr| match holders.get(address) {
                Some(holder) => *holder == mac,
                None => reachable.contains(*address) && !servers.contains(address),
            };
            let mut own = assignment.leases().rev().map(|lease| lease.address);
            let kept = own.find(|address| subnet.usable().contains(*address) && !needed.contains(address));
            drop(own);
            let lease = assignment.address.filter(is_free).or(kept).map(|address| {
                let routes = subnet.routes_for(record, mac, address);
                let lease = by_routes
                    .entry(routes)
                    .or_insert_with_key(|routes| Lease::new(address, subnet, server, routes));
                Lease { address, length, ..*lease }
            });
            // An address that another VM has got meanwhile is a duplicate, and no lease of this guest.
            let mut resumed = std::mem::take(&mut assignment.dormant);
            resumed.retain(|it| {
                let is_own = Some(it.address) == assignment.address || !needed.contains(&it.address);
                is_own && *holders.entry(it.address).or_insert(mac) == mac
            });
            assignment.offer(lease, resumed, now);
        }
    }

    /// After a subnet has shrunk, all keep the old mask until no guest is left outside of the new one.
    fn mask_length(&self, subnet: &Subnet) -> u8 {
        let hosts = subnet.usable();
        let outside = self.leases().map(|(_, lease)| lease).filter(|lease| !hosts.contains(lease.address));
        let wider = outside.filter(|lease| lease.neighbours().contains(hosts.first));
        wider.map(|lease| lease.length).fold(subnet.prefix.length(), u8::min)
    }
}

fn digest_of(value: &impl Serialize) -> u32 {
    digest(&serde_json::to_vec(value).unwrap_or_default()) as u32
}
