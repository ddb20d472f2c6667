//! Derives events of VMs from successive pictures of hosts.
//!
//! In a migration, the new port may appear before or after the old one is removed. A second port and a
//! missing port are therefore reported only after a delay, and as one move if the other half follows.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{HostId, NetworkId, NetworkState, ObservedHost, PoolId, observed::is_local_id};

use super::{DuplicateMac, VmChange, VmEvent, VmPort, bridge_ports};
use crate::{LaneStatus, Tick, timing};

/// Follows the VMs during one leadership. The first picture of a host causes no events.
#[derive(Debug, Default)]
pub struct VmTracker {
    /// The last picture of each host that has answered; `None` while it does not answer.
    pictures: BTreeMap<HostId, Option<Arc<ObservedHost>>>,
    pools: BTreeMap<HostId, PoolId>,
    interfaces: BTreeMap<Key, Interface>,
    /// The interfaces that are not simply on one port, and when each is examined next.
    unsettled: BTreeMap<Key, Option<Tick>>,
}

type Key = (NetworkId, Identity);

/// The best available identifier of an interface.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    Mac(String),
    /// The ids of the VM and of its interface, and the pool if other pools may have the same ids.
    Ids(Option<PoolId>, String, String),
    /// A port name means nothing on another host.
    Port(HostId, String),
}

#[derive(Debug, Default)]
struct Interface {
    places: Vec<Place>,
    is_duplicate: bool,
}

/// A port that the interface has, or had a moment ago.
#[derive(Debug, Clone)]
struct Place {
    host: HostId,
    port: String,
    vm: String,
    presence: Presence,
    since: Tick,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Presence {
    /// The port exists, and no event has reported it yet.
    New,
    Reported,
    /// The port is gone, or its host does not answer.
    Missing,
}

impl VmTracker {
    /// Compares the hosts with the last call. `lanes` are ordered by host id. Only changed bridges are read.
    pub fn update(&mut self, state: &NetworkState, lanes: &[LaneStatus], now: Tick) -> Vec<VmEvent> {
        let is_removed = |host: &HostId| lanes.binary_search_by_key(host, |lane| lane.host).is_err();
        for host in self.pictures.keys().copied().filter(is_removed).collect::<Vec<_>>() {
            self.compare(host, None, now);
            self.pictures.remove(&host);
            self.pools.remove(&host);
        }
        for lane in lanes {
            self.pools.extend(state.hosts().get(&lane.host).map(|host| (host.id, host.pool)));
            self.compare(lane.host, lane.picture.as_ref().filter(|_| lane.evidence.answers()), now);
        }
        let silent = self.pictures.iter().filter(|(_, picture)| picture.is_none());
        let silent: BTreeSet<HostId> = silent.map(|(host, _)| *host).collect();
        let mut events = Vec::new();
        self.unsettled.retain(|key, deadline| {
            let Some(interface) = self.interfaces.get_mut(key) else { return false };
            let mut report = |change, place: &Place| events.push(event(key, change, place));
            interface.report_moves(&mut report);
            let arrival = interface.report_arrivals(key.1.mac().is_some(), now, &mut report);
            let departure = interface.report_departures(&silent, now, &mut report);
            *deadline = arrival.into_iter().chain(departure).min();
            match interface.places.as_slice() {
                [] => {
                    self.interfaces.remove(key);
                    false
                }
                [only] => only.presence != Presence::Reported,
                _ => true,
            }
        });
        events
    }

    /// When [`Self::update`] has something to report even if no host changes.
    pub fn deadline(&self) -> Option<Tick> {
        self.unsettled.values().flatten().min().copied()
    }

    pub fn duplicates(&self) -> Vec<DuplicateMac> {
        let duplicate = |key: &Key| {
            let interface = self.interfaces.get(key).filter(|interface| interface.is_duplicate)?;
            let ports = interface.present().map(|place| (place.host, place.port.clone())).collect();
            Some(DuplicateMac { network: key.0, mac: key.1.mac()?.to_owned(), ports })
        };
        self.unsettled.keys().filter_map(duplicate).collect()
    }

    fn compare(&mut self, host: HostId, new: Option<&Arc<ObservedHost>>, now: Tick) {
        if self.pictures.get(&host).and_then(Option::as_ref).map(Arc::as_ptr) == new.map(Arc::as_ptr) {
            return;
        }
        let old = self.pictures.insert(host, new.cloned());
        let presence = if old.is_none() { Presence::Reported } else { Presence::New };
        let old = old.flatten();
        let (old, new) = (old.as_deref(), new.map(Arc::as_ref));
        let pool = self.pools.get(&host).copied();
        let (before, after) = (changed_ports(pool, host, old, new), changed_ports(pool, host, new, old));
        for (key, port, _) in before.difference(&after) {
            self.edit(key).remove(host, port, now);
        }
        for (key, port, vm) in after.difference(&before) {
            let places = &mut self.edit(key).places;
            // Nearly all interfaces have one port.
            places.reserve_exact(1);
            places.push(Place { host, port: (*port).into(), vm: (*vm).into(), presence, since: now });
        }
    }

    fn edit(&mut self, key: &Key) -> &mut Interface {
        self.unsettled.insert(key.clone(), None);
        self.interfaces.entry(key.clone()).or_default()
    }
}

impl Interface {
    fn present(&self) -> impl Iterator<Item = &Place> {
        self.places.iter().filter(|place| place.presence != Presence::Missing)
    }

    fn remove(&mut self, host: HostId, port: &str, now: Tick) {
        let is_it = |place: &Place| place.host == host && place.port == port;
        // An aborted migration is no event.
        self.places.retain(|place| !(is_it(place) && place.presence == Presence::New));
        for place in self.places.iter_mut().filter(|place| is_it(place)) {
            (place.presence, place.since) = (Presence::Missing, now);
        }
    }

    /// Pairs each missing port with its successor. One on the same host, as after a reboot, is no move.
    fn report_moves(&mut self, report: &mut impl FnMut(VmChange, &Place)) {
        let missing: Vec<Place> = self.places.extract_if(.., |it| it.presence == Presence::Missing).collect();
        for old in missing {
            let successors =
                self.places.iter_mut().filter(|it| it.presence == Presence::New && it.vm == old.vm);
            let Some(new) = successors.min_by_key(|new| new.host != old.host) else {
                self.places.push(old);
                continue;
            };
            new.presence = Presence::Reported;
            if new.host != old.host {
                report(VmChange::Moved { from: old.host }, new);
            }
        }
    }

    /// Reports new ports and duplicates. While they may be a migration, returns the end of that time.
    fn report_arrivals(
        &mut self,
        has_mac: bool,
        now: Tick,
        report: &mut impl FnMut(VmChange, &Place),
    ) -> Option<Tick> {
        if let Some(end) = self.migration_end().filter(|end| now < *end && !self.is_duplicate) {
            return Some(end);
        }
        for place in self.places.iter_mut().filter(|place| place.presence == Presence::New) {
            place.presence = Presence::Reported;
            report(VmChange::Appeared, place);
        }
        let (first, second) = (self.present().next(), self.present().nth(1).filter(|_| has_mac));
        match (first.or(self.places.first()), second) {
            (Some(first), Some(second)) if !self.is_duplicate => {
                report(VmChange::DuplicateMac { other: first.host }, second);
            }
            (Some(first), None) if self.is_duplicate => report(VmChange::DuplicateMacResolved, first),
            _ => {}
        }
        self.is_duplicate = second.is_some();
        None
    }

    /// Until when a migration explains several ports. Ports of different VMs get only a short delay, for
    /// hosts that report late.
    fn migration_end(&self) -> Option<Tick> {
        let second = self.present().nth(1)?;
        let is_one_vm = self.present().all(|place| place.vm == second.vm);
        Some(second.since + if is_one_vm { timing::MIGRATION_OVERLAP } else { timing::MIGRATION_GAP })
    }

    /// Reports ports that stay missing, and returns when the next is due. VMs of silent hosts may still run.
    fn report_departures(
        &mut self,
        silent: &BTreeSet<HostId>,
        now: Tick,
        report: &mut impl FnMut(VmChange, &Place),
    ) -> Option<Tick> {
        let due = |place: &Place| {
            (place.presence == Presence::Missing && !silent.contains(&place.host))
                .then_some(place.since + timing::MIGRATION_GAP)
        };
        for place in self.places.extract_if(.., |place| due(place).is_some_and(|due| due <= now)) {
            report(VmChange::Disappeared, &place);
        }
        self.places.iter().filter_map(due).min()
    }
}

impl Identity {
    fn of(pool: Option<PoolId>, VmPort { host, port, guest, .. }: VmPort<'_>) -> Self {
        match (guest.mac.as_str(), guest.vm.as_str(), guest.interface.as_str()) {
            ("", "", "") => Self::Port(host, port.into()),
            ("", vm, interface) => Self::Ids(pool.filter(|_| is_local_id(vm)), vm.into(), interface.into()),
            (mac, ..) => Self::Mac(mac.into()),
        }
    }

    fn mac(&self) -> Option<&str> {
        if let Self::Mac(mac) = self { Some(mac) } else { None }
    }
}

/// The key, name and VM of the ports on those bridges of `picture` whose guests differ in `other`.
fn changed_ports<'a>(
    pool: Option<PoolId>,
    host: HostId,
    picture: Option<&'a ObservedHost>,
    other: Option<&ObservedHost>,
) -> BTreeSet<(Key, &'a str, &'a str)> {
    let changed = picture.into_iter().flat_map(|picture| &picture.bridges).filter(|(uuid, bridge)| {
        !other.and_then(|other| other.bridges.get(uuid)).is_some_and(|other| {
            other.is_one_with(bridge) || (other.network, &other.guests) == (bridge.network, &bridge.guests)
        })
    });
    let ports = changed.flat_map(|(_, bridge)| bridge_ports(host, bridge)).filter(VmPort::has_device);
    ports.map(|port| ((port.network, Identity::of(pool, port)), port.port, port.guest.vm.as_str())).collect()
}

fn event((network, identity): &Key, change: VmChange, place: &Place) -> VmEvent {
    let Place { host, port, vm, .. } = place.clone();
    VmEvent { change, network: *network, host, port, vm, mac: identity.mac().unwrap_or_default().into() }
}
