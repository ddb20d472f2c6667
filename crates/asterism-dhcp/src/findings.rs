//! Finds the running guests that lack what they should have.

use std::{collections::BTreeMap, net::Ipv4Addr};

use asterism_model::{
    Timestamp,
    addresses::{AddressRange, Lease},
    firewall::Mac,
};

use crate::{Interface, RENEWAL_S, Server};

/// A guest that has not followed a change after so long has missed a renewal, or never renews.
pub const OVERDUE_S: u32 = 2 * RENEWAL_S;
/// How long a declined address stays a finding. Clients ask again within a minute.
const DECLINE_S: u32 = 120;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Finding {
    /// The interface gets no address.
    NoAddress(Obstacle),
    /// It keeps its present address, since it can't have the one that it should.
    Kept(Obstacle),
    /// Its guest may have an earlier lease, with which it can't reach all others.
    Apart,
    /// Its guest may have an earlier lease, and will renew it soon.
    Outdated,
    /// Its guest has kept an earlier address or mask for too long.
    KeepsAddress,
    /// Its guest has kept an earlier server for too long, whose address belongs to the site behind the
    /// gateway.
    KeepsServer(Ipv4Addr),
    /// Its guest has kept only earlier routes or DNS settings for too long.
    KeepsSettings,
    /// Its guest refuses this address, since another machine answers there.
    Declined(Ipv4Addr),
    /// Its guest has no address, and asks from this MAC address, which gets no answer.
    AsksAs(Mac),
    /// The same for a guest that has its own address too.
    AlsoAsksAs(Mac),
    /// Its guest uses this address, and not the assigned one.
    OtherAddress(Ipv4Addr),
    /// Its guest started long ago, and has neither asked for its address nor used it.
    Silent,
}

/// Why an interface does not get the address that it should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// The range has none left.
    Full,
    /// The guest of this interface may still have it.
    HeldBy(Mac),
    /// Other guests can't reach it with their earlier masks, or still renew their leases there.
    Neighbours,
}

/// The findings of each interface.
pub fn findings(server: &Server, running: &[Interface<'_>], now: Timestamp) -> Vec<(Mac, Finding)> {
    let leases = Vec::from_iter(running.iter().map(|it| it.possible_leases(server)));
    let (holders, spread) = (server.addresses.assignments.holders(), Spread::of(&leases));
    let is_older = |at: Timestamp, seconds: u32| now.0.saturating_sub(at.0) >= u64::from(seconds) * 1000;
    let mut found = Vec::new();
    for (interface, leases) in running.iter().zip(&leases) {
        let (mac, exchange, in_use) = (interface.mac, interface.exchange, interface.address_in_use(server));
        let mut add = |finding: Option<Finding>| found.extend(finding.map(|it| (mac, it)));
        let offered = server.lease(mac);
        add(lacking_address(server, &holders, mac));

        let outdated = Vec::from_iter(leases.iter().filter(|it| Some(**it) != offered));
        let since = server.assignment(mac).and_then(|it| it.changed_at).or(exchange.map(|it| it.at));
        let moves =
            |old: &&Lease| offered.is_none_or(|new| (new.address, new.length) != (old.address, old.length));
        add(if outdated.is_empty() {
            None
        } else if outdated.iter().any(|lease| spread.is_some_and(|it| it.separates(**lease))) {
            Some(Finding::Apart)
        } else if !since.is_some_and(|at| is_older(at, OVERDUE_S)) {
            Some(Finding::Outdated)
        } else if outdated.iter().any(moves) {
            Some(Finding::KeepsAddress)
        } else {
            let hidden = outdated.iter().map(|lease| lease.server).find(|it| server.hides(*it));
            Some(hidden.map_or(Finding::KeepsSettings, Finding::KeepsServer))
        });

        let declined = exchange.and_then(|it| it.declined).filter(|(_, at)| !is_older(*at, DECLINE_S));
        add(declined
            .filter(|(it, _)| offered.is_some_and(|lease| lease.address == *it))
            .map(|(it, _)| Finding::Declined(it)));
        add(interface.asks_as.map(if in_use.is_some() { Finding::AlsoAsksAs } else { Finding::AsksAs }));
        add(in_use
            .filter(|address| leases.iter().all(|it| it.address != *address))
            .map(Finding::OtherAddress));
        let is_silent = interface.has_never_asked() && in_use.is_none() && interface.asks_as.is_none();
        add(exchange.filter(|it| is_silent && is_older(it.at, OVERDUE_S)).map(|_| Finding::Silent));
    }
    found
}

fn lacking_address(server: &Server, holders: &BTreeMap<Ipv4Addr, Mac>, mac: Mac) -> Option<Finding> {
    let offered = server.lease(mac).map(|lease| lease.address);
    let obstacle = match server.addresses.assignments.address_of(mac) {
        None => Obstacle::Full,
        assigned if assigned == offered => return None,
        Some(assigned) => holders.get(&assigned).copied().map_or(Obstacle::Neighbours, Obstacle::HeldBy),
    };
    Some(if offered.is_some() { Finding::Kept(obstacle) } else { Finding::NoAddress(obstacle) })
}

/// Where the leases of all guests lie.
#[derive(Clone, Copy)]
struct Spread {
    /// From the lowest address to the highest.
    addresses: AddressRange,
    /// The addresses that all of them reach. It may be empty.
    reached_by_all: AddressRange,
}

impl Spread {
    /// `None` unless at least two guests have a lease.
    fn of(leases: &[Vec<Lease>]) -> Option<Self> {
        leases.iter().filter(|of_guest| !of_guest.is_empty()).nth(1)?;
        let addresses = || leases.iter().flatten().map(|lease| lease.address);
        let reached = || leases.iter().flatten().map(|lease| lease.neighbours());
        Some(Self {
            addresses: AddressRange { first: addresses().min()?, last: addresses().max()? },
            reached_by_all: AddressRange {
                first: reached().map(|it| it.first).max()?,
                last: reached().map(|it| it.last).min()?,
            },
        })
    }

    /// Whether a guest with this lease misses some other guest, or is missed by one.
    fn separates(self, lease: Lease) -> bool {
        let AddressRange { first, last } = self.addresses;
        let reaches_all = lease.neighbours().contains(first) && lease.neighbours().contains(last);
        !reaches_all || !self.reached_by_all.contains(lease.address)
    }
}
