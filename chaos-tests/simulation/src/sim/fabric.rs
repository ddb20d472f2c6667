//! The data plane: tunnel matching, BFD and bonds, which work without a controller.
//!
//! A tunnel's two ends match by type, key and addresses, as on the wire, and not by name. A plain port
//! forwards whatever BFD says; of a bond's members one is in use, and frames that arrive on another are
//! dropped.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use asterism_model::{BfdState, Encapsulation, NetworkId, ObservedBridge, RowUuid, Shared};
use asterism_testkit::broadcast;

use super::{
    Breakage,
    machine::Machine,
    world::{SimEvent, World},
};

/// A tunnel end's location: machine and interface row.
pub type Place = (usize, RowUuid);

/// All tunnels' ends, and which bond's member is in use.
#[derive(Default)]
pub struct Fabric {
    pub ends: BTreeMap<Place, End>,
    /// By machine and port.
    active: BTreeMap<Place, RowUuid>,
    /// The bridges from which `ends` was derived, by machine.
    surveyed: BTreeMap<usize, Bridges>,
}

type Bridges = BTreeMap<RowUuid, Shared<ObservedBridge>>;

/// One end of a tunnel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct End {
    pub network: NetworkId,
    /// The port that contains the interface.
    pub port: RowUuid,
    /// Whether the port has other interfaces.
    pub is_bonded: bool,
    pub is_protected: bool,
    is_blocked: bool,
    wire: Wire,
    interval_ms: u64,
    is_draining: bool,
    /// The interface that matches at the other end, if one does.
    pub peer: Option<Place>,
    /// Whether frames pass now.
    pub is_live: bool,
    reported: BfdState,
    was_up: bool,
    /// Generation of the pending BFD transition. A newer change cancels it.
    turn: u64,
    coming: BfdState,
}

/// The attributes by which two ends match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Wire {
    kind: Option<Encapsulation>,
    key: Option<u32>,
    local: Option<IpAddr>,
    remote: Option<IpAddr>,
}

impl Wire {
    fn seen_from_there(self) -> Self {
        Self { local: self.remote, remote: self.local, ..self }
    }
}

impl Fabric {
    pub fn bfd_state(&self, machine: usize, row: RowUuid) -> BfdState {
        self.ends.get(&(machine, row)).map_or(BfdState::Unknown, |end| end.reported)
    }

    /// Whether no switch is about to notice that a tunnel has come up or gone down.
    pub fn is_at_rest(&self) -> bool {
        self.ends.values().all(|end| end.coming == end.reported)
    }

    /// Whether the interface is its bond's active member.
    pub fn is_active(&self, machine: usize, row: RowUuid) -> bool {
        self.ends.get(&(machine, row)).is_some_and(|end| self.active.get(&(machine, end.port)) == Some(&row))
    }

    /// Clears the state of a restarted switch.
    pub fn forget(&mut self, machine: usize) {
        self.ends.retain(|(of, _), _| *of != machine);
        self.active.retain(|(of, _), _| *of != machine);
        self.surveyed.remove(&machine);
    }

    /// Updates a machine's tunnel ends if its bridges have changed.
    fn survey(&mut self, machine: usize, bridges: &Bridges, ignores_keys: bool) {
        if self.surveyed.get(&machine) == Some(bridges) {
            return;
        }
        let mut ends = BTreeMap::new();
        survey(machine, bridges, ignores_keys, &mut ends);
        let known = self.ends.extract_if((machine, RowUuid(0))..=(machine, RowUuid(u128::MAX)), |_, _| true);
        for (place, known) in known {
            if let Some(end) = ends.get_mut(&place) {
                (end.reported, end.was_up, end.turn, end.coming) =
                    (known.reported, known.was_up, known.turn, known.coming);
            }
        }
        self.ends.extend(ends);
        self.surveyed.insert(machine, bridges.clone());
    }

    /// Finds the other end of each tunnel.
    fn match_ends(&mut self, owners: &BTreeMap<IpAddr, usize>) {
        let wires: BTreeMap<(usize, Wire), RowUuid> =
            self.ends.iter().map(|((machine, row), end)| ((*machine, end.wire), *row)).collect();
        let owner = |address: Option<IpAddr>| owners.get(&address?);
        for ((machine, _), end) in &mut self.ends {
            let far = owner(end.wire.remote);
            let far = far.filter(|_| owner(end.wire.local) == Some(machine));
            end.peer = far.and_then(|far| Some((*far, *wires.get(&(*far, end.wire.seen_from_there()))?)));
        }
    }

    /// Whether the end takes frames and sends them.
    fn is_used(&self, place: Place) -> bool {
        self.ends
            .get(&place)
            .filter(|end| !end.is_blocked)
            .is_some_and(|end| !end.is_bonded || self.active.get(&(place.0, end.port)) == Some(&place.1))
    }

    /// The links over which a broadcast goes, each once.
    pub fn links_in_use(&self, all_members: bool) -> impl Iterator<Item = (Place, Place)> {
        self.ends.iter().filter_map(move |(place, end)| {
            let peer = end.peer.filter(|peer| end.is_live && *place < *peer)?;
            (all_members || self.is_used(*place) && self.is_used(peer)).then_some((*place, peer))
        })
    }

    /// The same links by network, between machines.
    pub fn broadcast_links(&self, all_members: bool) -> BTreeMap<NetworkId, Vec<[broadcast::End<usize>; 2]>> {
        let mut links: BTreeMap<NetworkId, Vec<_>> = BTreeMap::new();
        let end =
            |place: Place| broadcast::End { host: place.0, is_protected: self.ends[&place].is_protected };
        for (one, other) in self.links_in_use(all_members) {
            links.entry(self.ends[&one].network).or_default().push([end(one), end(other)]);
        }
        links
    }
}

impl World {
    /// Re-evaluates all tunnels after a change of rows, power or links.
    pub fn rewire(&mut self) {
        let ignores_keys = self.broken == Some(Breakage::KeysIgnored);
        for (number, machine) in self.machines.iter().enumerate() {
            self.fabric.survey(number, &machine.db.rows.bridges, ignores_keys);
        }
        self.fabric.match_ends(&self.addresses);
        let mut ends = std::mem::take(&mut self.fabric.ends);
        for ((machine, _), end) in &mut ends {
            end.is_live = end.peer.is_some_and(|(far, _)| self.passes(*machine, far));
        }
        self.fabric.ends = ends;
        self.expect_turns();
        self.follow_bonds();
        self.judge_fabric();
    }

    /// Operators give a host its new address when they tell the controllers. The old one stays until another
    /// host gets it.
    pub fn follow_addresses(&mut self) {
        let state = self.consensus.state().clone();
        let mut have_moved = false;
        for host in state.hosts().values() {
            let Some(machine) = self.machine_at(&host.ovsdb) else { continue };
            for transport in host.transports.values() {
                have_moved |= self.addresses.insert(transport.address, machine) != Some(machine);
            }
        }
        if have_moved {
            self.rewire();
        }
    }

    /// Whether frames pass between two machines, which both forward.
    fn passes(&self, one: usize, other: usize) -> bool {
        let carries = |machine: &Machine| machine.switches() && machine.cut.is_empty();
        let is_cut =
            self.cut_links.get(&(one.min(other), one.max(other))).is_some_and(|cuts| !cuts.is_empty());
        carries(&self.machines[one]) && carries(&self.machines[other]) && !is_cut
    }

    /// Schedules BFD transitions, which take several intervals.
    fn expect_turns(&mut self) {
        let expected = |end: &End| {
            let is_drained =
                end.peer.and_then(|peer| self.fabric.ends.get(&peer)).is_some_and(|far| far.is_draining);
            match (end.is_live, is_drained) {
                (true, false) => BfdState::Up,
                (true, true) => BfdState::Drained,
                (false, _) if end.was_up => BfdState::Down,
                (false, _) => BfdState::Unknown,
            }
        };
        let ends = self.fabric.ends.iter().filter(|((machine, _), _)| self.machines[*machine].switches());
        let turning: Vec<(Place, BfdState)> = ends
            .map(|(place, end)| (*place, end, expected(end)))
            .filter(|(_, end, should)| *should != end.coming)
            .map(|(place, _, should)| (place, should))
            .collect();
        for (place, should) in turning {
            let Some(end) = self.fabric.ends.get(&place) else { continue };
            let (interval, reported) = (end.interval_ms, end.reported);
            let delay = match should {
                BfdState::Down | BfdState::Unknown | BfdState::Unreported => {
                    self.rng.network.millis(interval * 2, interval * 4)
                }
                BfdState::Up | BfdState::Drained => self.rng.network.millis(interval, interval * 3),
            };
            let Some(end) = self.fabric.ends.get_mut(&place) else { continue };
            end.coming = should;
            end.turn += 1;
            if should != reported {
                let turn = end.turn;
                self.later(delay, SimEvent::BfdTurns(place, turn));
            }
        }
    }

    /// Applies a scheduled BFD transition.
    pub fn bfd_turns(&mut self, place: Place, turn: u64) {
        let Some(end) = self.fabric.ends.get_mut(&place).filter(|end| end.turn == turn) else { return };
        if !self.machines[place.0].switches() {
            // BFD resumes when the machine does.
            end.coming = end.reported;
            return;
        }
        end.reported = end.coming;
        end.was_up |= matches!(end.reported, BfdState::Up | BfdState::Drained);
        self.trace.note(
            self.now,
            format_args!("bfd {} {} {:?}", self.machines[place.0].label, end.network, end.reported),
        );
        self.tally.count("BFD changes");
        self.follow_bonds();
        self.changed(place.0);
        self.judge_fabric();
    }

    /// Fails each bond over from an unusable member to a usable one.
    fn follow_bonds(&mut self) {
        let mut bonds: BTreeMap<Place, Vec<(RowUuid, bool)>> = BTreeMap::new();
        for ((machine, row), end) in self.fabric.ends.iter().filter(|(_, end)| end.is_bonded) {
            bonds.entry((*machine, end.port)).or_default().push((*row, end.reported == BfdState::Up));
        }
        let mut changed: BTreeSet<usize> = BTreeSet::new();
        self.fabric.active.retain(|bond, _| bonds.contains_key(bond));
        for (bond, members) in bonds {
            if !self.machines[bond.0].switches() {
                continue;
            }
            let known = self.fabric.active.get(&bond).copied();
            if members.iter().any(|(row, is_up)| Some(*row) == known && *is_up) {
                continue;
            }
            let up: Vec<RowUuid> = members.iter().filter(|(_, is_up)| *is_up).map(|(row, _)| *row).collect();
            let next = self.rng.network.pick(&up);
            if next != known {
                changed.insert(bond.0);
                self.tally.count("bond switchovers");
                match next {
                    Some(next) => self.fabric.active.insert(bond, next),
                    None => self.fabric.active.remove(&bond),
                };
            }
        }
        for machine in changed {
            self.changed(machine);
        }
    }
}

/// The ends of a machine's rows, not matched yet.
fn survey(number: usize, bridges: &Bridges, ignores_keys: bool, ends: &mut BTreeMap<Place, End>) {
    for bridge in bridges.values() {
        let Some(network) = bridge.network else { continue };
        for (port_row, port) in &bridge.ports {
            for (row, interface) in port.interfaces.iter() {
                let option = |key: &str| interface.options.get(key).unwrap_or_default();
                let interval = interface.bfd.get("min_tx").and_then(|text| text.parse().ok());
                let end = End {
                    network,
                    port: *port_row,
                    is_bonded: port.interfaces.len() > 1,
                    is_protected: port.is_protected == Some(true),
                    is_blocked: port.is_blocked,
                    wire: Wire {
                        kind: interface.kind.parse().ok(),
                        key: option("key").parse().ok().filter(|_| !ignores_keys),
                        local: option("local_ip").parse().ok(),
                        remote: option("remote_ip").parse().ok(),
                    },
                    interval_ms: interval.unwrap_or(100),
                    is_draining: interface.bfd.get("cpath_down").is_some_and(|value| value == "true"),
                    peer: None,
                    is_live: false,
                    reported: BfdState::Unknown,
                    was_up: false,
                    turn: 0,
                    coming: BfdState::Unknown,
                };
                ends.insert((number, *row), end);
            }
        }
    }
}
