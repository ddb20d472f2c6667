//! Simulated XAPI pools: their masters, and their effects on hosts.
//!
//! The pool owns a network's bridge, which exists while the tunnel's PIF is plugged. Hosts listen for
//! controllers once one was introduced to the pool.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use asterism_model::{
    BridgeOwner, CallOutcome, HostInventory, Name, ObjectRef, ObservedBridge, ObservedPool, PoolId,
    PoolInventory, PoolNetworkKey, RowUuid, Transport, XapiUuid,
};
use asterism_planner::Event;
use asterism_testkit::pool::FakePool;

use super::{
    Breakage, Time,
    controller::Message,
    machine::Machine,
    maintenance::{Maintenance, move_tunnels},
    pool_calls::Call,
    world::{SimEvent, World, transport},
};

/// Number of earlier databases kept for restores.
const BACKUPS: usize = 12;

/// A XAPI pool.
pub struct XapiSide {
    pub name: Name,
    pub inventory: PoolInventory,
    pub fake: FakePool,
    /// Machines by `host.uuid`.
    pub hosts: BTreeMap<XapiUuid, usize>,
    /// Faults that make its master hang.
    pub hung: BTreeSet<usize>,
    /// Faults that keep its master away.
    pub away: BTreeSet<usize>,
    /// Faults that make it refuse.
    pub refusing: BTreeSet<usize>,
    /// Maintenance in progress, by fault.
    pub maintenance: BTreeMap<usize, Maintenance>,
    /// Networks that were lost with an earlier database.
    forgotten: BTreeSet<ObjectRef>,
    backups: Vec<ObservedPool>,
    last_row: u128,
}

/// A leader's session with a pool.
pub struct PoolLink {
    pub controller: usize,
    pub generation: u64,
    pub pool: PoolId,
    pub side: usize,
    pub is_up: bool,
    pub connection: u64,
    is_show_due: bool,
    last_delivery: Time,
}

/// What happens between leaders and pools.
#[derive(Debug, Clone)]
pub enum PoolEvent {
    Dial(u64),
    Show(u64),
    Arrives(Box<Call>),
    Answers(Box<Call>, CallOutcome),
    /// A host of the pool has started, and is put into service.
    Enables(usize),
    /// An import makes the VM's interface.
    GuestArrives {
        side: usize,
        network: ObjectRef,
        number: usize,
    },
}

impl XapiSide {
    /// Host UUIDs are numbered from `uuid`.
    pub fn new(name: Name, uuid: u128, machines: &[(usize, &Machine)]) -> Self {
        let hosts: BTreeMap<XapiUuid, usize> =
            machines.iter().map(|(number, _)| (host_uuid(uuid, *number), *number)).collect();
        let listed = machines.iter().map(|(number, machine)| {
            let listed = HostInventory {
                name: machine.label.host.clone(),
                address: IpAddr::V4(machine.address),
                is_enabled: true,
                is_live: true,
                transports: [(
                    transport(),
                    Transport { address: IpAddr::V4(machine.address), mtu: 1500, outside: None },
                )]
                .into(),
                version: "8.3.0".into(),
                fingerprint: None,
                addressed: BTreeSet::new(),
                nics: BTreeMap::new(),
            };
            (host_uuid(uuid, *number), listed)
        });
        let master = hosts.keys().next().copied().unwrap_or(XapiUuid(uuid));
        let inventory = PoolInventory {
            imported: [].into(),
            taken: [].into(),
            uuid: XapiUuid(uuid),
            master,
            hosts: listed.collect(),
            networks: BTreeMap::new(),
        };
        let mut fake = FakePool::of(&inventory);
        fake.shows.picture = 1;
        Self {
            name,
            inventory,
            fake,
            hosts,
            hung: BTreeSet::new(),
            away: BTreeSet::new(),
            refusing: BTreeSet::new(),
            maintenance: BTreeMap::new(),
            forgotten: BTreeSet::new(),
            backups: Vec::new(),
            last_row: 1 << 61,
        }
    }

    /// Whether its hosts listen for controllers.
    pub fn is_controlled(&self) -> bool {
        !self.fake.shows.controllers.is_empty()
    }

    /// Whether a network went with an earlier database, and not by a call.
    pub fn has_forgotten(&self, network: &ObjectRef) -> bool {
        self.forgotten.contains(network)
    }

    /// Keeps the database as it was before a call.
    pub fn back_up(&mut self, before: ObservedPool) {
        self.backups.push(before);
        if self.backups.len() > BACKUPS {
            self.backups.remove(0);
        }
    }

    pub fn answers(&self) -> bool {
        self.hung.is_empty() && self.away.is_empty()
    }
}

fn host_uuid(pool: u128, machine: usize) -> XapiUuid {
    XapiUuid(pool + 1 + u128::try_from(machine).unwrap_or(0))
}

impl World {
    pub fn open_pool_session(&mut self, controller: usize, generation: u64, pool: PoolId) {
        self.close_pool_session(controller, pool);
        let state = &self.controllers[controller].state;
        let uuid = state.pools().get(&pool).and_then(|pool| pool.xapi()).map(|xapi| xapi.uuid);
        let Some(side) = self.sides.iter().position(|side| Some(side.inventory.uuid) == uuid) else { return };
        self.last_session += 1;
        let id = self.last_session;
        let link = PoolLink {
            controller,
            generation,
            pool,
            side,
            is_up: false,
            connection: 0,
            is_show_due: false,
            last_delivery: self.now,
        };
        self.pool_sessions.insert(id, link);
        if let Some(leading) = self.leading(controller, generation) {
            leading.pools.insert(pool, id);
        }
        let delay = self.rng.network.millis(2, 80);
        self.later(delay, SimEvent::Pool(PoolEvent::Dial(id)));
    }

    pub fn close_pool_session(&mut self, controller: usize, pool: PoolId) {
        let super::leader_state::LeaderState::Leading(leading) =
            &mut self.controllers[controller].leader_state
        else {
            return;
        };
        if let Some(id) = leading.pools.remove(&pool) {
            self.pool_sessions.remove(&id);
        }
    }

    pub fn pool_event(&mut self, news: PoolEvent) {
        match news {
            PoolEvent::Dial(id) => self.dial_pool(id),
            PoolEvent::Show(id) => self.show_pool(id),
            PoolEvent::Arrives(call) => self.call_arrives(*call),
            PoolEvent::Answers(call, outcome) => self.call_answers(&call, outcome),
            PoolEvent::Enables(machine) => self.enable_in_pool(machine),
            PoolEvent::GuestArrives { side, network, number } => self.guest_arrives(side, &network, number),
        }
    }

    fn dial_pool(&mut self, id: u64) {
        let Some(link) = self.pool_sessions.get_mut(&id) else { return };
        if !self.controllers[link.controller].is_running() {
            return self.later(Duration::from_millis(20), SimEvent::Pool(PoolEvent::Dial(id)));
        }
        if !self.sides[link.side].answers() {
            let (controller, generation, pool) = (link.controller, link.generation, link.pool);
            let event = Event::PoolLost { pool, why: "no answer".into() };
            self.inform_of_pool(id, controller, generation, event);
            let delay = self.rng.network.millis(500, 3_000);
            return self.later(delay, SimEvent::Pool(PoolEvent::Dial(id)));
        }
        link.is_up = true;
        link.connection += 1;
        link.is_show_due = true;
        let delay = self.rng.network.millis(1, 40);
        self.later(delay, SimEvent::Pool(PoolEvent::Show(id)));
    }

    pub fn inform_of_pool(&mut self, id: u64, controller: usize, generation: u64, event: Event) {
        let delay = self.rng.network.micros(50, 2_000);
        let mut at = self.now + delay;
        if let Some(link) = self.pool_sessions.get_mut(&id) {
            at = at.max(link.last_delivery);
            link.last_delivery = at;
        }
        let incarnation = self.controllers[controller].incarnation;
        self.send(at.since(self.now), controller, incarnation, Message::Notify { generation, event });
    }

    /// Something in the pool's database has changed.
    pub fn pool_changed(&mut self, side: usize) {
        let ids: Vec<u64> =
            self.pool_sessions.iter().filter(|(_, link)| link.side == side).map(|(id, _)| *id).collect();
        for id in ids {
            let Some(link) = self.pool_sessions.get_mut(&id) else { continue };
            if link.is_up && !std::mem::replace(&mut link.is_show_due, true) {
                let delay = self.rng.network.millis(1, 300);
                self.later(delay, SimEvent::Pool(PoolEvent::Show(id)));
            }
        }
    }

    fn show_pool(&mut self, id: u64) {
        let Some(link) = self.pool_sessions.get_mut(&id).filter(|link| link.is_up) else { return };
        let side = &self.sides[link.side];
        if !side.answers() {
            return self.later(Duration::from_millis(200), SimEvent::Pool(PoolEvent::Show(id)));
        }
        link.is_show_due = false;
        let (controller, generation, pool) = (link.controller, link.generation, link.pool);
        let inventory = Arc::new(side.inventory.clone());
        let mut picture = side.fake.shows.clone();
        if self.broken == Some(Breakage::GuestsHidden) {
            picture.networks.values_mut().for_each(|network| network.vms.clear());
        }
        let picture = Arc::new(picture);
        self.inform_of_pool(id, controller, generation, Event::PoolPicture { pool, inventory, picture });
    }

    /// Ends the sessions after the master stops or changes.
    pub fn lose_pool(&mut self, side: usize) {
        let ids: Vec<u64> =
            self.pool_sessions.iter().filter(|(_, link)| link.side == side).map(|(id, _)| *id).collect();
        for id in ids {
            let Some(link) = self.pool_sessions.get_mut(&id).filter(|link| link.is_up) else { continue };
            link.is_up = false;
            link.is_show_due = false;
            let (controller, generation, pool) = (link.controller, link.generation, link.pool);
            let event = Event::PoolLost { pool, why: "the connection was closed".into() };
            self.inform_of_pool(id, controller, generation, event);
            let delay = self.rng.network.millis(100, 1_500);
            self.later(delay, SimEvent::Pool(PoolEvent::Dial(id)));
        }
    }

    /// Bridges on the pool's hosts follow what is plugged there.
    pub fn match_bridges(&mut self, side: usize) {
        let cluster = self.consensus.state().cluster().map(|cluster| cluster.id);
        let mut changed = Vec::new();
        let it = &mut self.sides[side];
        for (uuid, machine) in &it.hosts {
            let host = &mut self.machines[*machine];
            if !host.switches() {
                continue;
            }
            let wanted: BTreeMap<String, PoolNetworkKey> = it
                .fake
                .shows
                .networks
                .values()
                .filter(|network| network.tunnels.get(uuid).is_some_and(|tunnel| tunnel.is_attached))
                .filter_map(|network| Some((network.bridge.clone(), network.key.parse().ok()?)))
                .filter(|(_, key): &(_, PoolNetworkKey)| Some(key.cluster) == cluster)
                .collect();
            let known: BTreeSet<String> =
                it.fake.shows.networks.values().map(|network| network.bridge.clone()).collect();
            let rows = &host.db.rows;
            let has: BTreeSet<&String> = rows.bridges.values().map(|bridge| &bridge.name).collect();
            let missing: Vec<(String, PoolNetworkKey)> = wanted
                .iter()
                .filter(|(name, _)| !has.contains(name))
                .map(|(name, key)| (name.clone(), *key))
                .collect();
            // The pool leaves bridges alone that its database no longer lists.
            let surplus: BTreeSet<RowUuid> = rows
                .bridges
                .iter()
                .filter(|(_, bridge)| bridge.owner == BridgeOwner::Pool && known.contains(&bridge.name))
                .filter(|(_, bridge)| !wanted.contains_key(&bridge.name))
                .map(|(row, _)| *row)
                .collect();
            if missing.is_empty() && surplus.is_empty() {
                continue;
            }
            let gone = rows.bridges.iter().filter(|(row, _)| surplus.contains(row));
            for (_, bridge) in gone {
                host.plugged.remove(&bridge.name);
            }
            host.db.edit(|rows| {
                rows.bridges.retain(|row, _| !surplus.contains(row));
                for (name, key) in missing {
                    it.last_row += 1;
                    let bridge = ObservedBridge {
                        name,
                        network: Some(key.network),
                        owner: BridgeOwner::Pool,
                        datapath_type: String::new(),
                        is_secure: false,
                        settings: asterism_model::BridgeSettings {
                            forwards_bpdus: false,
                            ..Default::default()
                        },
                        own_interface: None,
                        ports: BTreeMap::new(),
                        plugin_ports: BTreeMap::new(),
                        foreign_ports: 0,
                        guests: BTreeMap::new(),
                    };
                    rows.bridges.insert(RowUuid(it.last_row), bridge.into());
                }
            });
            changed.push(*machine);
        }
        for machine in &changed {
            self.stop_unplugged_vms(*machine);
            self.changed(*machine);
        }
        if !changed.is_empty() {
            self.rewire();
        }
    }

    /// A host of a pool starts: nothing is plugged, and it is not in service yet.
    pub fn replug(&mut self, machine: usize) {
        let Some(side) = self.side_of(machine) else { return };
        let it = &mut self.sides[side];
        let Some(uuid) = it.hosts.iter().find(|(_, of)| **of == machine).map(|(uuid, _)| *uuid) else {
            return;
        };
        let has: BTreeSet<&String> =
            self.machines[machine].db.rows.bridges.values().map(|bridge| &bridge.name).collect();
        for network in it.fake.shows.networks.values_mut() {
            let is_there = has.contains(&network.bridge);
            if let Some(tunnel) = network.tunnels.get_mut(&uuid) {
                tunnel.is_attached = is_there;
            }
        }
        set_enabled(it, uuid, false);
        self.pool_changed(side);
        let delay = self.rng.network.millis(500, 6_000);
        self.later(delay, SimEvent::Pool(PoolEvent::Enables(machine)));
    }

    pub fn enable_in_pool(&mut self, machine: usize) {
        let Some(side) = self.side_of(machine).filter(|_| self.machines[machine].is_on()) else { return };
        let it = &mut self.sides[side];
        let Some(uuid) = it.hosts.iter().find(|(_, of)| **of == machine).map(|(uuid, _)| *uuid) else {
            return;
        };
        set_enabled(it, uuid, true);
        self.pool_changed(side);
    }

    pub fn side_of(&self, machine: usize) -> Option<usize> {
        self.sides.iter().position(|side| side.hosts.values().any(|of| *of == machine))
    }

    /// A slave takes over, with a database of an earlier time.
    pub fn put_pool_back(&mut self, side: usize, place: usize) {
        let it = &mut self.sides[side];
        if let Some(earlier) = it.backups.get(place.checked_rem(it.backups.len()).unwrap_or(0)).cloned() {
            let present = it.fake.shows.clone();
            let (picture, hosts, protection) = (present.picture + 1, present.hosts, present.protection);
            let is_lost = |network: &ObjectRef| !earlier.networks.contains_key(network);
            it.forgotten.extend(present.networks.into_keys().filter(is_lost));
            it.fake.shows = ObservedPool { picture, hosts, protection, ..earlier };
            let hosts: Vec<XapiUuid> = it.hosts.keys().copied().collect();
            hosts.into_iter().for_each(|host| move_tunnels(it, host));
            self.attach_what_is_there(side);
        }
        self.lose_pool(side);
    }

    /// Hosts tell a new master which of their bridges are there.
    fn attach_what_is_there(&mut self, side: usize) {
        let it = &mut self.sides[side];
        for network in it.fake.shows.networks.values_mut() {
            for (uuid, tunnel) in &mut network.tunnels {
                let Some(machine) = it.hosts.get(uuid) else { continue };
                let bridges = self.machines[*machine].db.rows.bridges.values();
                tunnel.is_attached = bridges.into_iter().any(|bridge| bridge.name == network.bridge);
            }
        }
    }

    /// Whether a machine's server listens for controllers.
    pub fn listens(&self, machine: usize) -> bool {
        self.side_of(machine).is_none_or(|side| self.sides[side].is_controlled())
    }
}

pub fn set_enabled(side: &mut XapiSide, uuid: XapiUuid, is_enabled: bool) {
    side.fake.shows.picture += 1;
    if let Some(host) = side.fake.shows.hosts.get_mut(&uuid) {
        host.is_enabled = is_enabled;
    }
    if let Some(host) = side.inventory.hosts.get_mut(&uuid) {
        host.is_enabled = is_enabled;
    }
}
