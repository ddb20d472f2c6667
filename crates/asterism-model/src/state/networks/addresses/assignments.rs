//! The address of each interface of a VM. An interface is known by its MAC address.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use serde::{Deserialize, Serialize};

use super::Lease;
use crate::state::{
    Timestamp,
    networks::{
        firewall::{Mac, Member},
        network::is_default,
    },
};

/// How long an interface must be absent before another may get its address. A plain host does not show a
/// halted VM, so this lets a VM stay off for a day even in a full range.
pub const RECLAIM_AFTER_MS: u64 = 24 * 60 * 60 * 1000;

/// The assignment of each interface, by its MAC address. No two have the same address.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Assignments(pub(super) BTreeMap<Mac, Assignment>);

/// Below feature level 8, only `address` and `absent_since` are set.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Assignment {
    /// The address that the interface should have. `None` while the range is full.
    #[serde(default, skip_serializing_if = "is_default")]
    pub address: Option<Ipv4Addr>,
    /// Since when the interface is no member of the network.
    #[serde(default, skip_serializing_if = "is_default")]
    pub absent_since: Option<Timestamp>,
    /// What DHCP gives to the interface now. `None` unless it runs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub offered: Option<Lease>,
    /// The other leases that its guest may still have, the oldest first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub earlier: Vec<Lease>,
    /// When `offered` last changed, while there are earlier leases.
    #[serde(default, skip_serializing_if = "is_default")]
    pub changed_at: Option<Timestamp>,
    /// The leases that its guest had when it stopped. A VM that was only suspended resumes with one of them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) dormant: Vec<Lease>,
    /// The addresses that recent changes took from it, each with the time. It returns to the first that is
    /// allowed again.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(super) former: Vec<(Ipv4Addr, Timestamp)>,
}

impl Assignments {
    pub fn get(&self, mac: Mac) -> Option<&Assignment> {
        self.0.get(&mac)
    }

    pub fn address_of(&self, mac: Mac) -> Option<Ipv4Addr> {
        self.0.get(&mac)?.address
    }

    pub fn iter(&self) -> impl Iterator<Item = (Mac, &Assignment)> {
        self.0.iter().map(|(mac, assignment)| (*mac, assignment))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The one interface that may use each address: the one whose guest may have it, or else the one that it
    /// is assigned to.
    pub fn owners(&self) -> BTreeMap<Ipv4Addr, Mac> {
        self.iter().filter_map(|(mac, it)| Some((it.address?, mac))).chain(self.holders()).collect()
    }

    /// The addresses that each interface may use.
    pub fn by_owner(&self) -> BTreeMap<Mac, BTreeSet<Ipv4Addr>> {
        let mut all = BTreeMap::<_, BTreeSet<_>>::new();
        for (address, mac) in self.owners() {
            all.entry(mac).or_default().insert(address);
        }
        all
    }

    /// These assignments, and those of `older` whose interface and address are both free here.
    pub(super) fn completed_by(&self, older: &Self) -> Self {
        let taken = self.owners();
        let free = older.iter().filter(|(_, it)| it.address.is_some_and(|it| !taken.contains_key(&it)));
        // What guests had at that time is long outdated.
        let free = free.map(|(mac, &Assignment { address, absent_since, .. })| {
            (mac, Assignment { address, absent_since, ..Assignment::default() })
        });
        Self(free.chain(self.0.clone()).collect())
    }

    pub(super) fn next_reclaim(&self, members: &BTreeMap<Mac, Member>) -> Option<Timestamp> {
        members.keys().find(|mac| self.address_of(**mac).is_none())?;
        self.0.values().filter_map(Assignment::reclaimable_at).min()
    }

    /// Frees an address of an absent interface, or one that only an earlier lease has. Returns whether it was
    /// such an address.
    pub(super) fn release(&mut self, address: Ipv4Addr) -> bool {
        let count = self.0.len();
        self.0.retain(|_, it| it.absent_since.is_none() || it.address != Some(address));
        let is_earlier = |it: &&mut Assignment| it.earlier.iter().any(|lease| lease.address == address);
        let holder = self.0.values_mut().find(is_earlier).map(Assignment::settle);
        holder.is_some() || self.0.len() < count
    }
}

impl Assignment {
    fn reclaimable_at(&self) -> Option<Timestamp> {
        self.address.and(self.absent_since).map(|since| Timestamp(since.0.saturating_add(RECLAIM_AFTER_MS)))
    }

    pub(super) fn is_reclaimable(&self, now: Timestamp) -> bool {
        self.reclaimable_at().is_some_and(|at| at <= now)
    }
}
