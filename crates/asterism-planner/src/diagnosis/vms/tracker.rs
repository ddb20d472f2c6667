//! Follows the interfaces of VMs through successive pictures of hosts, and derives their events.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{
    HostId, NetworkId, NetworkState, ObservedGuest, ObservedHost, PoolId, observed::is_local_id,
};

use super::{
    DuplicateMac, VmChange, VmEvent, VmPort, bridge_ports,
    interface::Interface,
    place::{Place, Presence},
};
use crate::{base::tick::Tick, reconciler::LaneStatus};

/// Follows the VMs during one leadership. The first picture of a host causes no events.
#[derive(Debug, Default)]
pub struct VmTracker {
    /// The last picture of each host that has answered; `None` while it does not answer.
    pictures: BTreeMap<HostId, Option<Arc<ObservedHost>>>,
    pools: BTreeMap<HostId, PoolId>,
    interfaces: BTreeMap<Key, Interface>,
    /// The MAC addresses of interfaces with local ids. On Proxmox VE, a new port gets its address later.
    addresses: BTreeMap<Key, Key>,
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
        let (mut events, known) = (Vec::new(), self.interfaces.len());
        self.unsettled.retain(|key, deadline| {
            let Some(interface) = self.interfaces.get_mut(key) else { return false };
            let mut report = |change, place: &Place| events.push(event(key, change, place));
            *deadline = interface.report(key.1.mac().is_some(), &silent, now, &mut report);
            match interface.places.as_slice() {
                [] => {
                    self.interfaces.remove(key);
                    false
                }
                [only] => only.presence != Presence::Reported,
                _ => true,
            }
        });
        if self.interfaces.len() < known {
            self.addresses.retain(|_, key| self.interfaces.contains_key(key));
        }
        events
    }

    /// The ports whose counters [`Self::count`] needs.
    pub fn questions(&self) -> BTreeMap<HostId, BTreeSet<String>> {
        let mut questions = BTreeMap::<_, BTreeSet<_>>::new();
        for place in self.unsettled().flat_map(|(_, interface)| interface.in_question()) {
            questions.entry(place.host).or_default().insert(place.port.clone());
        }
        questions
    }

    /// Reads how many frames the VMs on ports have sent, for the next [`Self::update`].
    pub fn count(&mut self, frames: impl Fn(HostId, &str) -> Option<u64>) {
        for key in self.unsettled.keys() {
            for place in self.interfaces.get_mut(key).into_iter().flat_map(|it| &mut it.places) {
                place.count(frames(place.host, &place.port));
            }
        }
    }

    /// Sets [`LaneStatus::waiting_ports`].
    pub fn mark(&self, lanes: &mut [LaneStatus]) {
        lanes.iter_mut().for_each(|lane| lane.waiting_ports.clear());
        for (place, why) in self.unsettled().flat_map(|(_, interface)| interface.waiting()) {
            if let Ok(at) = lanes.binary_search_by_key(&place.host, |lane| lane.host) {
                lanes[at].waiting_ports.insert(place.port.clone(), why);
            }
        }
    }

    /// When [`Self::update`] has something to report even if no host changes.
    pub fn deadline(&self) -> Option<Tick> {
        self.unsettled.values().flatten().min().copied()
    }

    pub fn duplicates(&self) -> Vec<DuplicateMac> {
        let duplicates = self.unsettled().filter(|(_, interface)| interface.is_duplicate);
        let duplicates = duplicates.filter_map(|((network, identity), interface)| {
            let ports = interface.active().map(|place| (place.host, place.port.clone())).collect();
            Some(DuplicateMac { network: *network, mac: identity.mac()?.to_owned(), ports })
        });
        duplicates.collect()
    }

    fn unsettled(&self) -> impl Iterator<Item = (&Key, &Interface)> {
        self.unsettled.keys().filter_map(|key| self.interfaces.get_key_value(key))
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
        for (key, port, _) in before.keys().filter(|id| !after.contains_key(*id)) {
            self.edit(key).remove(host, port, now);
        }
        for (id @ (key, port, vm), guest) in &after {
            let has_link = guest.is_link_up != Some(false);
            match before.get(id) {
                Some(old) if old.is_link_up == guest.is_link_up => {}
                Some(_) => {
                    let places = self.edit(key).places.iter_mut();
                    places
                        .filter(|it| it.host == host && it.port == *port)
                        .for_each(|it| it.has_link = has_link);
                }
                None => {
                    self.learn_address(key, pool, guest);
                    let places = &mut self.edit(key).places;
                    // Nearly all interfaces have one port.
                    places.reserve_exact(1);
                    places.push(Place {
                        host,
                        port: (*port).into(),
                        vm: (*vm).into(),
                        known_as: guest.mac.is_empty().then(|| guest.interface.clone()),
                        presence,
                        since: now,
                        has_link,
                        frames: None,
                        growths: 0,
                    });
                }
            }
        }
    }

    /// The ports of this interface that lack its MAC address count as having it.
    fn learn_address(&mut self, key: &Key, pool: Option<PoolId>, guest: &ObservedGuest) {
        if guest.mac.is_empty() || !is_local_id(&guest.vm) {
            return;
        }
        let ids = (key.0, Identity::Ids(pool, guest.vm.clone(), guest.interface.clone()));
        let former = self.addresses.insert(ids.clone(), key.clone()).unwrap_or(ids);
        if former != *key && self.interfaces.contains_key(&former) {
            let lacks_it = |it: &mut Place| {
                (self.pools.get(&it.host).copied(), &it.vm, it.known_as.as_ref())
                    == (pool, &guest.vm, Some(&guest.interface))
            };
            let places = self.interfaces.get_mut(&former).map(|it| it.places.extract_if(.., lacks_it));
            let places = Vec::from_iter(places.into_iter().flatten());
            self.unsettled.insert(former, None);
            self.edit(key).places.extend(places);
        }
    }

    fn edit(&mut self, key: &Key) -> &mut Interface {
        let key = self.addresses.get(key).unwrap_or(key);
        self.unsettled.insert(key.clone(), None);
        self.interfaces.entry(key.clone()).or_default()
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
) -> BTreeMap<(Key, &'a str, &'a str), &'a ObservedGuest> {
    let changed = picture.into_iter().flat_map(|picture| &picture.bridges).filter(|(uuid, bridge)| {
        !other.and_then(|other| other.bridges.get(uuid)).is_some_and(|other| {
            other.is_one_with(bridge) || (other.network, &other.guests) == (bridge.network, &bridge.guests)
        })
    });
    let ports = changed.flat_map(|(_, bridge)| bridge_ports(host, bridge)).filter(VmPort::has_device);
    ports
        .map(|it| (((it.network, Identity::of(pool, it)), it.port, it.guest.vm.as_str()), it.guest))
        .collect()
}

fn event((network, identity): &Key, change: VmChange, place: &Place) -> VmEvent {
    let Place { host, port, vm, .. } = place.clone();
    VmEvent { change, network: *network, host, port, vm, mac: identity.mac().unwrap_or_default().into() }
}
