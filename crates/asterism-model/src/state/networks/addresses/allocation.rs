//! Decides which address each interface should have.
//!
//! For example, in the subnet 192.168.7.0/24:
//!
//! 1. `web` is recorded. A digest of its MAC address points at .57, which is free, so `web` gets it.
//! 2. The digest of `db` also points at .57. `db` gets the next free address, .58.
//! 3. `web` is shut down on a plain host, and forgotten as a member. Its assignment stays, marked as absent.
//! 4. `web` starts again, on any host, and has .57.
//! 5. A mistyped range moves both VMs. Its correction returns .57 and .58 to them.
//!
//! Only if the range is full does a new interface take the address that has been absent for longest. The
//! digest makes it likely that a cluster which has lost an assignment makes the same one again.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use super::{AddressRange, Assignment, Assignments, Subnet, digest};
use crate::state::{
    Timestamp,
    networks::firewall::{Firewall, MAX_MEMBERS, Mac},
};

/// How long the undoing of a change returns the former addresses. Later, it would only renumber VMs again.
pub const UNDO_MS: u64 = 24 * 60 * 60 * 1000;
/// The most former addresses of an interface.
const MAX_FORMER: usize = 4;
/// The most assignments of absent interfaces. In a large range, short-lived VMs would otherwise enlarge the
/// state without end.
const MAX_ABSENT: usize = MAX_MEMBERS;

/// All that the assignments follow from, apart from the earlier ones.
#[derive(Clone, Copy)]
pub(super) struct Demands<'a> {
    /// With a pin for each declared address.
    pub subnet: &'a Subnet,
    pub record: &'a Firewall,
    pub server: Ipv4Addr,
    /// The addresses that were last seen in use without an assignment.
    pub in_use: &'a BTreeSet<Ipv4Addr>,
    pub now: Timestamp,
    /// Whether the feature level allows leases and former addresses.
    pub follows_guests: bool,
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

/// Orders the interfaces that one pin matches; the least gets its address.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum PinPreference {
    RunningHolder,
    /// It has no lease yet, so its first one has the pinned address.
    Starting,
    /// A VM that only reboots must not lose the address to a running namesake.
    HaltedHolder,
    Running,
    Halted,
}

impl Assignments {
    pub(super) fn usage(&self, subnet: &Subnet, server: Ipv4Addr, now: Timestamp) -> Usage {
        let dynamic = DynamicAddresses::of(subnet, server);
        let is_used = |it: &&Assignment| it.address.is_some_and(|it| dynamic.contains(it));
        let used = self.0.values().filter(is_used).filter(|it| !it.is_reclaimable(now));
        Usage { size: dynamic.size(), used: used.count() as u64 }
    }

    /// The assignments for these demands. An interface keeps its address unless the subnet forbids that.
    pub(super) fn updated(&self, demands: &Demands<'_>) -> Self {
        let (dynamic, pins) = (DynamicAddresses::of(demands.subnet, demands.server), self.pinned(demands));
        let mut next = self.clone();
        next.withdraw(&dynamic, &pins, demands);
        next.return_former(&dynamic, &pins);
        next.0.retain(|_, it| it.is_needed());
        let absent = next.mark_absent(demands);
        next.fill(&dynamic, absent, demands);
        if demands.follows_guests {
            next.offer(demands);
        }
        next
    }

    /// The interfaces that have a pin, with its address. A pin for a MAC address goes before one for a name.
    fn pinned(&self, Demands { subnet, record, .. }: &Demands<'_>) -> BTreeMap<Mac, Ipv4Addr> {
        let mut matches = BTreeMap::<Ipv4Addr, Vec<Mac>>::new();
        for mac in record.interfaces().filter(|_| !subnet.pins.is_empty()) {
            if let Some(&address) = record.selectors_for(mac).iter().find_map(|it| subnet.pins.get(it)) {
                matches.entry(address).or_default().push(mac);
            }
        }
        let vm_of = |mac: Mac| record.members.get(&mac).map(|member| &member.vm);
        let choose = |(address, macs): (Ipv4Addr, Vec<Mac>)| {
            let holder = macs.iter().copied().find(|mac| self.address_of(*mac) == Some(address));
            // The second interface of the holder's VM may only start a moment earlier.
            let is_starting = |mac: Mac| {
                self.get(mac).is_none_or(|it| it.offered.is_none() && holder.and_then(vm_of) != vm_of(mac))
            };
            let preference = |mac: &Mac| match (Some(*mac) == holder, record.runs(*mac)) {
                (true, true) => PinPreference::RunningHolder,
                (false, true) if is_starting(*mac) => PinPreference::Starting,
                (true, false) => PinPreference::HaltedHolder,
                (false, true) => PinPreference::Running,
                (false, false) => PinPreference::Halted,
            };
            Some((macs.iter().copied().min_by_key(preference)?, address))
        };
        matches.into_iter().filter_map(choose).collect()
    }

    /// Applies the pins, and takes away the addresses that the subnet forbids. Ends the leases of interfaces
    /// that do not run.
    fn withdraw(
        &mut self,
        dynamic: &DynamicAddresses,
        pins: &BTreeMap<Mac, Ipv4Addr>,
        demands: &Demands<'_>,
    ) {
        let Demands { record, now, follows_guests, .. } = *demands;
        pins.keys().for_each(|mac| _ = self.0.entry(*mac).or_default());
        for (mac, assignment) in &mut self.0 {
            if record.is_ready && !record.runs(*mac) {
                assignment.stop();
            }
            let allowed = pins.get(mac).copied().or(assignment.address.filter(|it| dynamic.contains(*it)));
            let lost = std::mem::replace(&mut assignment.address, allowed).filter(|_| follows_guests);
            let Assignment { former, earlier, offered, .. } = assignment;
            former.extend(lost.map(|address| (address, now)));
            let is_held = |address| earlier.iter().chain(&*offered).any(|lease| lease.address == address);
            former.retain(|&(address, since)| {
                Some(address) != allowed && (now.0.saturating_sub(since.0) < UNDO_MS || is_held(address))
            });
            if former.len() > MAX_FORMER {
                former.remove(1);
            }
        }
    }

    /// Returns to each interface the first of its former addresses that is allowed again. Another interface
    /// can have that address only by a pin that is gone, and gives it back.
    fn return_former(&mut self, dynamic: &DynamicAddresses, pins: &BTreeMap<Mac, Ipv4Addr>) {
        let unpinned = self.iter().filter(|(mac, _)| !pins.contains_key(mac));
        let former = unpinned.flat_map(|(mac, it)| it.former.iter().map(move |former| (mac, *former)));
        let mut former = Vec::from_iter(former.filter(|(_, (address, _))| dynamic.contains(*address)));
        former.sort_by_key(|(_, (_, since))| *since);
        let (mut returning, mut returned) = (BTreeMap::new(), BTreeSet::new());
        for (mac, (address, _)) in former {
            if !returning.contains_key(&mac) && returned.insert(address) {
                returning.insert(mac, address);
            }
        }
        for (mac, assignment) in &mut self.0 {
            let (back, former) = (returning.get(mac).copied(), &mut assignment.former);
            assignment.address = back.or(assignment.address.filter(|it| !returned.contains(it)));
            former.truncate(former.iter().position(|(it, _)| Some(*it) == back).unwrap_or(former.len()));
            former.retain(|(address, _)| !returned.contains(address));
        }
    }

    /// Returns the absent interfaces. The one that has been absent for longest is the last.
    fn mark_absent(&mut self, &Demands { record, now, .. }: &Demands<'_>) -> Vec<Mac> {
        for (mac, assignment) in &mut self.0 {
            let is_present = record.members.contains_key(mac) || record.declared.contains_key(mac);
            assignment.absent_since = (!is_present).then(|| assignment.absent_since.unwrap_or(now).min(now));
        }
        let mut absent = Vec::from_iter(self.iter().filter_map(|(mac, it)| Some((it.absent_since?, mac))));
        absent.sort_unstable_by(|one, other| other.cmp(one));
        for (_, mac) in absent.drain(absent.len().min(MAX_ABSENT)..) {
            self.0.remove(&mac);
        }
        absent.into_iter().map(|(_, mac)| mac).filter(|mac| self.address_of(*mac).is_some()).collect()
    }

    /// Gives an address to each interface that has none, as far as the range allows.
    fn fill(&mut self, dynamic: &DynamicAddresses, mut absent: Vec<Mac>, demands: &Demands<'_>) {
        let Demands { subnet, record, in_use, now, .. } = *demands;
        let waiting = Vec::from_iter(record.interfaces().filter(|mac| self.address_of(*mac).is_none()));
        if waiting.is_empty() {
            return;
        }
        let mut taken = BTreeSet::from_iter(self.owners().into_keys().chain(self.servers(subnet)));
        // A guest that claims addresses must not use the range up, so these are the last resort.
        let former = self.0.values().flat_map(|it| &it.former).map(|(address, _)| *address);
        let avoided = BTreeSet::from_iter(former.chain(in_use.iter().copied()));
        // The best source is the last. One that has no address left is dropped.
        let mut sources = vec![(dynamic.range, false), (dynamic.range, true)];
        sources.extend(dynamic.range.within(self.reachable(subnet)).map(|range| (range, true)));
        let mut given = BTreeSet::new();
        for mac in waiting {
            let mut address = None;
            while let (None, Some(&(range, is_picky))) = (address, sources.last()) {
                address = search(range, mac).find(|it| {
                    dynamic.contains(*it) && !taken.contains(it) && !(is_picky && avoided.contains(it))
                });
                sources.pop_if(|_| address.is_none());
            }
            let address = address.or_else(|| {
                let oldest = absent.pop_if(|mac| self.get(*mac).is_some_and(|it| it.is_reclaimable(now)))?;
                self.0.remove(&oldest)?.address
            });
            if let Some(address) = address {
                taken.insert(address);
                given.insert(address);
                self.0.entry(mac).or_default().address = Some(address);
            }
        }
        self.0.values_mut().for_each(|it| it.former.retain(|(address, _)| !given.contains(address)));
    }
}

impl Assignment {
    fn is_needed(&self) -> bool {
        self.address.is_some()
            || !self.former.is_empty()
            || self.leases().chain(&self.dormant).next().is_some()
    }
}

impl DynamicAddresses {
    fn of(subnet: &Subnet, server: Ipv4Addr) -> Self {
        let range = subnet.dynamic_range();
        Self { range, reserved: subnet.reserved(server).filter(|it| range.contains(*it)).collect() }
    }

    fn contains(&self, address: Ipv4Addr) -> bool {
        self.range.contains(address) && !self.reserved.contains(&address)
    }

    fn size(&self) -> u64 {
        self.range.size().saturating_sub(self.reserved.len() as u64)
    }
}

/// The addresses of a range: upwards from the one that the digest of `mac` points at, and then from its
/// start.
fn search(range: AddressRange, mac: Mac) -> impl Iterator<Item = Ipv4Addr> {
    let AddressRange { first, last } = range;
    let start = Ipv4Addr::from_bits(first.to_bits().saturating_add((digest(&mac.0) % range.size()) as u32));
    (start..=last).chain(first..start)
}
