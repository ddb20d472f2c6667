//! Derives what each guest has, from its requests and its ARP messages.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
};

use asterism_model::{
    Timestamp,
    addresses::{GuestReport, Lease, MAX_IN_USE},
    firewall::Mac,
};

use crate::{Exchange, Server, exchanges::Holding};

/// How old a change must be before evidence ends it. By then, no switch gets answers by the earlier state.
const SETTLING_MS: u64 = 2000;
/// The same for the lack of any request or ARP message. By then, the guest's switch has been read again.
const SILENCE_MS: u64 = 15_000;

/// A running interface of a VM, with all that is known of its guest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interface<'a> {
    pub mac: Mac,
    /// The VM's id. A guest may use the address of one of its interfaces on another.
    pub vm: &'a str,
    /// Those of its own addresses that it has used at any time since its switch got their flows.
    pub used: BTreeSet<Ipv4Addr>,
    /// The further addresses that it has used lately, each with whether that has lasted for longer than a
    /// switch remembers one use. While its address changes, the new one is among them.
    pub claims: BTreeMap<Ipv4Addr, bool>,
    /// Another MAC address from which its port has asked for an address lately.
    pub asks_as: Option<Mac>,
    pub exchange: Option<Exchange>,
}

impl<'a> Interface<'a> {
    /// An interface of whose guest nothing is known.
    pub fn new(mac: Mac, vm: &'a str) -> Self {
        Self { mac, vm, used: BTreeSet::new(), claims: BTreeMap::new(), asks_as: None, exchange: None }
    }

    /// The address that the guest has. `None` if it has none, or if nothing shows which.
    pub fn address_in_use(&self, server: &Server) -> Option<Ipv4Addr> {
        let is_virtual = |address: Ipv4Addr| {
            server.subnet.router == Some(address)
                || server.subnet.reserved.iter().any(|it| it.contains(IpAddr::from(address)))
        };
        let fixed = || self.claims.keys().copied().find(|address| !is_virtual(*address));
        let offered = server.lease(self.mac).map(|lease| lease.address);
        match self.holding() {
            Some(Holding::Lease(Lease { address, .. }) | Holding::Address(address)) => Some(address),
            Some(Holding::Nothing) => fixed(),
            None => (offered.filter(|it| self.claims.contains_key(it) || self.used.contains(it)))
                .or(self.used.first().copied())
                .or_else(fixed),
        }
    }

    /// The leases of which the guest has one, as far as the evidence tells them apart.
    pub(crate) fn possible_leases(&self, server: &Server) -> Vec<Lease> {
        let in_use = self.address_in_use(server);
        match self.holding() {
            Some(Holding::Lease(lease)) => vec![lease],
            Some(Holding::Nothing) => Vec::new(),
            None if self.has_never_asked() && in_use.is_none() => Vec::new(),
            None | Some(Holding::Address(_)) => {
                let all = server.earlier(self.mac).iter().copied().chain(server.lease(self.mac));
                let all = Vec::from_iter(all);
                // The address of a virtual IP says nothing about the lease.
                let is_shown = |lease: &Lease| Some(lease.address) == in_use;
                if all.iter().any(is_shown) { all.into_iter().filter(is_shown).collect() } else { all }
            }
        }
    }

    /// Whether this leader has seen the guest start, and has had no request from it.
    pub(crate) fn has_never_asked(&self) -> bool {
        self.exchange.is_some_and(|it| it.answer.is_none())
    }

    fn holding(&self) -> Option<Holding> {
        self.exchange?.holding
    }
}

/// What the state should learn of these guests. `outside` are the addresses that other machines use.
pub fn report(
    server: &Server,
    running: &[Interface<'_>],
    outside: impl Iterator<Item = Ipv4Addr>,
    now: Timestamp,
) -> GuestReport {
    let settled = running.iter().filter_map(|interface| {
        let assignment = server.assignment(interface.mac)?;
        let wait = if interface.has_never_asked() { SILENCE_MS } else { SETTLING_MS };
        let is_due = assignment.changed_at?.0.abs_diff(now.0) >= wait;
        let has_followed =
            || interface.possible_leases(server).iter().all(|it| Some(*it) == assignment.offered);
        (is_due && has_followed()).then_some((interface.mac, assignment.offered))
    });
    let claimed = running.iter().flat_map(|it| it.claims.keys().copied()).chain(outside);
    let in_range = claimed.filter(|address| server.subnet.dynamic_range().contains(*address));
    GuestReport { settled: settled.collect(), in_use: in_range.take(MAX_IN_USE).collect() }
}
