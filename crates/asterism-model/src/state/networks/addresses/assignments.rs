//! Decides which address each interface of a VM has. An interface is known by its MAC address.
//!
//! For example, in the subnet 192.168.7.0/24:
//!
//! 1. `web` is recorded. A digest of its MAC address points at .57, which is free, so `web` gets it.
//! 2. The digest of `db` also points at .57. `db` gets the next free address, .58.
//! 3. `web` is shut down on a plain host, and forgotten as a member. Its assignment stays, marked as absent.
//! 4. `web` starts again, on any host, and has .57.
//!
//! Only if the range is full does a new interface take the address that has been absent for longest. The
//! digest makes it likely that a cluster which has lost an assignment makes the same one again.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{AddressRange, Subnet};
use crate::state::{
    Timestamp,
    networks::{
        firewall::{Firewall, MAX_MEMBERS, Mac, Member},
        network::is_default,
    },
};

/// How long an interface must be absent before another may get its address. A plain host does not show a
/// halted VM, so this lets a VM stay off for a day even in a full range.
pub const RECLAIM_AFTER_MS: u64 = 24 * 60 * 60 * 1000;
/// The most assignments of absent interfaces. In a large range, short-lived VMs would otherwise enlarge the
/// state without end.
const MAX_ABSENT: usize = MAX_MEMBERS;

/// The address of each interface, by its MAC address. No two have the same.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Assignments(BTreeMap<Mac, Assignment>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    pub address: Ipv4Addr,
    /// Since when the interface is no member of the network.
    #[serde(default, skip_serializing_if = "is_default")]
    pub absent_since: Option<Timestamp>,
}

/// How full the range of a subnet is. Pins and other reserved addresses do not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    pub size: u64,
    /// The addresses that a new interface can't get: those of members, and of interfaces that left recently.
    pub used: u64,
}

/// The addresses of a subnet that interfaces without a pin can get.
struct DynamicAddresses {
    range: AddressRange,
    reserved: BTreeSet<Ipv4Addr>,
}

impl Assignments {
    pub fn address_of(&self, mac: Mac) -> Option<Ipv4Addr> {
        self.0.get(&mac).map(|it| it.address)
    }

    pub fn iter(&self) -> impl Iterator<Item = (Mac, Assignment)> {
        self.0.iter().map(|(mac, assignment)| (*mac, *assignment))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn usage(&self, subnet: &Subnet, now: Timestamp) -> Usage {
        let dynamic = DynamicAddresses::of(subnet);
        let used = self.0.values().filter(|it| dynamic.contains(it.address) && !it.is_reclaimable(now));
        Usage { size: dynamic.size(), used: used.count() as u64 }
    }

    /// The assignments for these members. An interface keeps its address unless the subnet forbids that.
    pub(super) fn updated(&self, subnet: &Subnet, record: &Firewall, now: Timestamp) -> Self {
        let (dynamic, members) = (DynamicAddresses::of(subnet), &*record.members);
        let mut next = self.0.clone();
        next.retain(|_, it| dynamic.contains(it.address));
        next.extend(self.pinned(subnet, record).map(|(mac, address)| (mac, Assignment::new(address))));
        for (mac, assignment) in &mut next {
            assignment.absent_since =
                (!members.contains_key(mac)).then(|| assignment.absent_since.unwrap_or(now).min(now));
        }
        // The one that has been absent for longest is the last.
        let mut absent = Vec::from_iter(next.iter().filter_map(|(mac, it)| Some((it.absent_since?, *mac))));
        absent.sort_unstable_by(|one, other| other.cmp(one));
        for (_, mac) in absent.drain(absent.len().min(MAX_ABSENT)..) {
            next.remove(&mac);
        }
        let waiting = Vec::from_iter(members.keys().copied().filter(|mac| !next.contains_key(mac)));
        if waiting.is_empty() {
            return Self(next);
        }
        let mut taken =
            BTreeSet::from_iter(next.values().map(|it| it.address).filter(|it| dynamic.contains(*it)));
        let size = dynamic.size();
        for mac in waiting {
            let address = if (taken.len() as u64) < size {
                dynamic.first_free(mac, &taken)
            } else {
                let oldest = absent.pop_if(|(_, mac)| next.get(mac).is_some_and(|it| it.is_reclaimable(now)));
                oldest.and_then(|(_, mac)| next.remove(&mac)).map(|it| it.address)
            };
            let Some(address) = address else { break };
            taken.insert(address);
            next.insert(mac, Assignment::new(address));
        }
        Self(next)
    }

    /// These assignments, and those of `older` whose interface and address are both free here.
    pub(super) fn completed_by(&self, older: &Self) -> Self {
        let taken = BTreeSet::from_iter(self.0.values().map(|it| it.address));
        Self(older.iter().filter(|(_, it)| !taken.contains(&it.address)).chain(self.iter()).collect())
    }

    pub(super) fn next_reclaim(&self, members: &BTreeMap<Mac, Member>) -> Option<Timestamp> {
        members.keys().find(|mac| !self.0.contains_key(mac))?;
        self.0.values().filter_map(Assignment::reclaimable_at).min()
    }

    /// The members that have a pin, with its address. A pin for a MAC address goes before one for a name. If
    /// a name matches several interfaces, the one that has the address keeps it.
    fn pinned(&self, subnet: &Subnet, record: &Firewall) -> impl Iterator<Item = (Mac, Ipv4Addr)> {
        let mut holders = BTreeMap::new();
        for &mac in record.members.keys().filter(|_| !subnet.pins.is_empty()) {
            let selectors = record.selectors_for(mac);
            let Some(&address) = selectors.iter().find_map(|it| subnet.pins.get(it)) else { continue };
            if !holders.contains_key(&address) || self.address_of(mac) == Some(address) {
                holders.insert(address, mac);
            }
        }
        holders.into_iter().map(|(address, mac)| (mac, address))
    }
}

impl Assignment {
    fn new(address: Ipv4Addr) -> Self {
        Self { address, absent_since: None }
    }

    fn reclaimable_at(&self) -> Option<Timestamp> {
        self.absent_since.map(|since| Timestamp(since.0.saturating_add(RECLAIM_AFTER_MS)))
    }

    fn is_reclaimable(&self, now: Timestamp) -> bool {
        self.reclaimable_at().is_some_and(|at| at <= now)
    }
}

impl DynamicAddresses {
    fn of(subnet: &Subnet) -> Self {
        let range = subnet.dynamic_range();
        Self { range, reserved: subnet.reserved().filter(|it| range.contains(*it)).collect() }
    }

    fn contains(&self, address: Ipv4Addr) -> bool {
        self.range.contains(address) && !self.reserved.contains(&address)
    }

    fn size(&self) -> u64 {
        self.range.size().saturating_sub(self.reserved.len() as u64)
    }

    /// Searches upwards from the address that the digest of `mac` points at, and then from the range's start.
    fn first_free(&self, mac: Mac, taken: &BTreeSet<Ipv4Addr>) -> Option<Ipv4Addr> {
        let digest = Sha256::digest(mac.0).iter().take(8).fold(0, |all, byte| (all << 8) | u64::from(*byte));
        let AddressRange { first, last } = self.range;
        let start = Ipv4Addr::from_bits(first.to_bits().saturating_add((digest % self.range.size()) as u32));
        (start..=last).chain(first..start).find(|it| !taken.contains(it) && !self.reserved.contains(it))
    }
}
