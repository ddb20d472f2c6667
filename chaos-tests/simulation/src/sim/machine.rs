//! Simulated hosts, each with an OVSDB and a switch, and their faults.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use asterism_model::{
    BfdState, BridgeOwner, Fence, HostDiff, HostId, HostRef, NetworkId, ObservedBridge, ObservedHost,
    ObservedPort, Outcome, OvsdbEndpoint, RowUuid, Shared, Stamp, StoredFence,
};
use asterism_planner::{ClaimOutcome, Event};
use asterism_testkit::{
    host::{FakeHost, VlanColumns, apply_diff, empty, set_vlan_link},
    vlan_probes::ProbeStates,
};

use super::{
    Breakage, Time,
    counting::Uncounted,
    session::{Order, Work},
    world::World,
};

/// The first id of manually edited rows, above all other row ids.
const BY_HAND: u128 = 1 << 60;
/// Number of earlier databases kept for restores.
const BACKUPS: usize = 24;

/// One host.
pub struct Machine {
    pub label: HostRef,
    pub pool: usize,
    pub address: Ipv4Addr,
    pub db: FakeHost,
    /// Faults that keep the machine powered off.
    pub off: BTreeSet<usize>,
    /// Faults that make its `ovsdb-server` hang.
    pub frozen: BTreeSet<usize>,
    /// Faults that make all of it hang.
    pub dark: BTreeSet<usize>,
    /// By fault: the controllers that do not reach it.
    pub management_cuts: BTreeMap<usize, Vec<usize>>,
    /// Faults that cut its transport.
    pub cut: BTreeSet<usize>,
    /// Faults that take the link of its NIC for the VLANs down.
    pub link_down: BTreeSet<usize>,
    /// Faults that block its port in the site's switch, and leave the link up.
    pub port_blocked: BTreeSet<usize>,
    pub probes: ProbeStates,
    pub is_probe_due: bool,
    pub slowed: BTreeSet<usize>,
    /// When the last message arrives that a fault has delayed.
    pub delayed_until: Time,
    /// Faults that keep its switch from connecting to its `ovsdb-server` again.
    pub switch_disconnected: BTreeSet<usize>,
    pub resets: BTreeSet<usize>,
    /// Counts the starts of `ovsdb-server`.
    pub boot: u64,
    /// Orders buffered in sockets while the server hangs.
    pub backlog: Vec<u64>,
    backups: Vec<(ObservedHost, BTreeMap<RowUuid, VlanColumns>)>,
    shown: BTreeMap<RowUuid, Shown>,
    /// VMs by bridge: ports that are not ours.
    pub plugged: BTreeMap<String, usize>,
    pub uncounted: Vec<Uncounted>,
    /// Whether the database was restored, and still differs from its target or causes a loop.
    pub is_restored: bool,
    /// Whether the database was restored after a leader had cleaned it and proposed to forget the host.
    pub is_restored_after_cleanup: bool,
    last_by_hand: u128,
}

/// A bridge as last shown, with its source row. Sessions share unchanged bridges.
struct Shown {
    row: Shared<ObservedBridge>,
    reported: Shared<ObservedBridge>,
}

impl Machine {
    pub fn new(number: usize, label: HostRef, pool: usize, address: Ipv4Addr) -> Self {
        let id = u32::try_from(number + 1).unwrap_or(u32::MAX);
        let mut db = FakeHost::new(HostId(id));
        db.rows.foreign_names.extend(["xenbr0".to_owned(), "eth0".to_owned()]);
        // Simulated sessions take their own pictures, each with its own lag.
        db.lag = 0;
        // Some hosts lack the VLANs, or would pass guests' BPDUs to them, until they are installed again.
        match number % 10 {
            1 => db.rows.site_bridges.values_mut().for_each(|bridge| bridge.accepts_bpdus = true),
            6 => db.rows.site_bridges.clear(),
            _ => {}
        }
        Self {
            label,
            pool,
            address,
            db,
            off: BTreeSet::new(),
            frozen: BTreeSet::new(),
            dark: BTreeSet::new(),
            management_cuts: BTreeMap::new(),
            cut: BTreeSet::new(),
            link_down: BTreeSet::new(),
            port_blocked: BTreeSet::new(),
            probes: ProbeStates::default(),
            is_probe_due: false,
            slowed: BTreeSet::new(),
            delayed_until: Time(0),
            switch_disconnected: BTreeSet::new(),
            resets: BTreeSet::new(),
            boot: 1,
            backlog: Vec::new(),
            backups: Vec::new(),
            shown: BTreeMap::new(),
            plugged: BTreeMap::new(),
            uncounted: Vec::new(),
            is_restored: false,
            is_restored_after_cleanup: false,
            last_by_hand: BY_HAND,
        }
    }

    pub fn endpoint(&self) -> OvsdbEndpoint {
        OvsdbEndpoint::Tcp(SocketAddr::new(IpAddr::V4(self.address), 6640))
    }

    pub fn is_on(&self) -> bool {
        self.off.is_empty()
    }

    /// Whether `ovsdb-server` answers requests.
    pub fn serves(&self) -> bool {
        self.is_on() && self.frozen.is_empty() && self.dark.is_empty()
    }

    /// Whether its switch forwards.
    pub fn switches(&self) -> bool {
        self.is_on() && self.dark.is_empty() && !self.db.is_stalled
    }

    fn next_row(&mut self) -> RowUuid {
        self.last_by_hand += 1;
        RowUuid(self.last_by_hand)
    }
}

impl World {
    pub fn machine_at(&self, endpoint: &OvsdbEndpoint) -> Option<usize> {
        let (OvsdbEndpoint::Tcp(address) | OvsdbEndpoint::Ssl(address)) = endpoint else { return None };
        self.machines.iter().position(|machine| IpAddr::V4(machine.address) == address.ip())
    }

    /// Executes an order and runs the oracles.
    pub fn execute(&mut self, order: &Order) -> Event {
        let machine = order.machine;
        let host = order.host;
        let before = self.machines[machine].db.rows.clone();
        let (event, fence, what) = match &order.work {
            Work::Claim { root, stamp } => {
                let outcome = self.claim(machine, *root, *stamp);
                let what = format!("claim {host}: {outcome:?}");
                (Event::Claimed { host, fence: stamp.fence, outcome }, stamp.fence, what)
            }
            Work::Transact { stored, stamp, diff } => {
                let outcome = self.transact(machine, *stored, *stamp, diff);
                let what = format!("write {} rows of {host}: {outcome:?}", diff.len());
                (Event::Transacted { host, fence: stamp.fence, outcome }, stamp.fence, what)
            }
        };
        let after = &self.machines[machine].db.rows;
        self.trace.note(
            self.now,
            format_args!("c{} {}:{} {what}", order.controller + 1, fence.epoch, fence.revision),
        );
        if before == *after {
            return event;
        }
        let has_rows = before.bridges != after.bridges || before.trunk_links != after.trunk_links;
        let has_vlan_ports =
            before.vlan_ports != after.vlan_ports || before.trunk_gateways != after.trunk_gateways;
        let applied = match (&order.work, &event) {
            (Work::Transact { diff, .. }, Event::Transacted { outcome: Outcome::Applied, .. }) => diff,
            _ => &HostDiff::empty(host, 0),
        };
        self.break_links(machine, applied);
        self.apply_flushes(machine, applied);
        if has_rows {
            self.tally.count("transactions applied");
            self.rewire();
        } else if has_vlan_ports {
            self.follow_paths();
        }
        self.expect_probe_turns();
        self.apply_announcements(machine, applied);
        self.judge_write(order, &before, has_rows);
        self.clear_restored();
        self.remember(machine, before);
        self.changed(machine);
        event
    }

    fn remember(&mut self, machine: usize, rows: ObservedHost) {
        let Machine { backups, db, .. } = &mut self.machines[machine];
        backups.push((rows, db.edited_columns.clone()));
        if backups.len() > BACKUPS {
            backups.remove(0);
        }
    }

    fn claim(&mut self, machine: usize, root: RowUuid, stamp: Stamp) -> ClaimOutcome {
        let it = &mut self.machines[machine].db;
        if it.rows.root != root {
            return ClaimOutcome::Unknown("the database was replaced since it was read".into());
        }
        if self.broken == Some(Breakage::GuardIgnored) {
            it.edit(|rows| rows.fence = StoredFence::Present(stamp.fence));
            return ClaimOutcome::Claimed;
        }
        it.claim(stamp)
    }

    fn transact(&mut self, machine: usize, stored: Fence, stamp: Stamp, diff: &HostDiff) -> Outcome {
        let it = &mut self.machines[machine];
        let mut diff = Cow::Borrowed(diff);
        let mut fence = stamp.fence;
        match self.broken {
            Some(Breakage::GuardIgnored) => {
                let (rows, mut last) = (it.db.rows.clone(), it.next_row().0 + (1 << 50));
                return match apply_diff(&rows, &diff, &mut last) {
                    Ok(rows) => {
                        it.db.edit(|old| *old = ObservedHost { fence: StoredFence::Present(fence), ..rows });
                        Outcome::Applied
                    }
                    Err(why) => Outcome::Rejected(why),
                };
            }
            Some(Breakage::KeptPorts) => diff.to_mut().remove_ports.clear(),
            Some(Breakage::TunnelsKept) if !diff.add_trunk_links.is_empty() => {
                diff.to_mut().remove_ports.retain(|port| !port.name.starts_with("at"));
            }
            Some(Breakage::WrongTunnels) => misdirect(diff.to_mut()),
            Some(Breakage::FenceFalls) => fence.revision = fence.revision.max(stored.revision),
            _ => {}
        }
        if it.db.rows.fence != StoredFence::Present(stored) {
            self.tally.count("writes refused by the fence");
            return Outcome::Fenced;
        }
        let outcome = it.db.transact(Stamp { fence, ..stamp }, &diff);
        match (self.broken, &outcome) {
            (Some(Breakage::FenceFalls), Outcome::Applied) => it.db.edit(|rows| {
                let revision = fence.revision.saturating_sub(3);
                rows.fence = StoredFence::Present(Fence { revision, ..fence });
            }),
            (Some(Breakage::BpdusPassed), Outcome::Applied) if !diff.add_vlan_ports.is_empty() => {
                it.db.edit(|rows| rows.site_bridges.values_mut().for_each(|it| it.accepts_bpdus = true));
            }
            (Some(Breakage::ForeignTouched), Outcome::Applied) => it.db.edit(|rows| {
                for bridge in rows.bridges.values_mut() {
                    bridge.foreign_ports = bridge.foreign_ports.saturating_sub(1);
                }
            }),
            _ => {}
        }
        outcome
    }

    /// What a session shows: the rows, and what the switch says of its tunnels.
    pub fn picture(&mut self, machine: usize) -> ObservedHost {
        let fabric = &self.fabric;
        let is_reporting = self.machines[machine].switch_disconnected.is_empty();
        let state = |uuid| if is_reporting { fabric.bfd_state(machine, uuid) } else { BfdState::Unreported };
        let active = |row: &RowUuid, port: &ObservedPort| {
            fabric.active_member(machine, *row, port).filter(|_| is_reporting)
        };
        let is_as_before = |(row, port): (&RowUuid, &ObservedPort)| {
            port.active == active(row, port)
                && port.interfaces.iter().all(|(uuid, it)| it.bfd_state == state(*uuid))
        };
        let it = &mut self.machines[machine];
        let mut picture = it.db.rows.clone();
        set_vlan_link(&mut picture, it.link_down.is_empty());
        if is_reporting {
            it.probes.report(&mut picture);
        }
        for (uuid, bridge) in &mut picture.bridges {
            let known = it.shown.get(uuid).filter(|known| known.row.is_one_with(bridge));
            if let Some(known) = known.filter(|known| known.reported.ports.iter().all(is_as_before)) {
                bridge.clone_from(&known.reported);
                continue;
            }
            let row = bridge.clone();
            for (row, port) in &mut bridge.ports {
                port.active = active(row, port);
                for (uuid, interface) in port.interfaces.iter_mut() {
                    interface.bfd_state = state(*uuid);
                }
            }
            it.shown.insert(*uuid, Shown { row, reported: bridge.clone() });
        }
        picture
    }

    // Faults.

    /// The machine loses power; its switch and its connections are gone.
    pub fn power_off(&mut self, machine: usize) {
        let it = &mut self.machines[machine];
        it.backlog.clear();
        it.boot += 1;
        it.probes = ProbeStates::default();
        self.fabric.forget(machine);
        for segment in self.segments.values_mut() {
            segment.learned.retain(|(switch, _), _| switch.machine() != Some(machine));
        }
        self.orders.retain(|_, order| order.machine != machine || order.is_awaited);
        self.watch_silence(machine);
        self.rewire();
    }

    /// Starts the machine and resets stale connections.
    pub fn power_on(&mut self, machine: usize, is_empty: bool) {
        if is_empty {
            self.wipe(machine);
        }
        self.replug(machine);
        self.break_sessions(machine);
        self.rewire();
    }

    /// Resumes the server, which executes the buffered orders of all senders.
    pub fn thaw(&mut self, machine: usize) {
        for number in std::mem::take(&mut self.machines[machine].backlog) {
            self.executes(number);
        }
        self.changed(machine);
        self.rewire();
    }

    /// Recreates the database.
    pub fn wipe(&mut self, machine: usize) {
        let it = &mut self.machines[machine];
        it.boot += 1;
        it.backlog.clear();
        let root = it.next_row();
        let rows = ObservedHost { root, picture: it.db.rows.picture + 1, ..empty() };
        it.db.edit(|old| {
            let foreign_names = ["xenbr0".to_owned(), "eth0".to_owned()].into();
            *old = ObservedHost { foreign_names, ..rows };
        });
        it.plugged.clear();
        it.is_restored = false;
        it.is_restored_after_cleanup = false;
        it.backups.clear();
        self.oracles.fences.renewed(machine);
        self.stop_unplugged_vms(machine);
        self.break_sessions(machine);
        self.rewire();
    }

    /// Restarts the database server while the switch keeps running.
    pub fn restart_database(&mut self, machine: usize) {
        let it = &mut self.machines[machine];
        it.boot += 1;
        it.backlog.clear();
        self.break_sessions(machine);
        self.changed(machine);
    }

    /// Restores an earlier database and restarts the server.
    pub fn put_back(&mut self, machine: usize, place: usize) {
        let it = &mut self.machines[machine];
        let place = place.checked_rem(it.backups.len()).unwrap_or(0);
        let Some((mut earlier, columns)) = it.backups.get(place).cloned() else {
            return;
        };
        it.boot += 1;
        it.backlog.clear();
        let picture = it.db.rows.picture + 1;
        // A VM that has left does not return with its row.
        for bridge in earlier.bridges.values_mut() {
            bridge
                .guests
                .retain(|name, _| it.db.rows.bridges.values().any(|now| now.guests.contains_key(name)));
        }
        it.db.edit(|rows| *rows = ObservedHost { picture, ..earlier });
        it.db.edited_columns = columns;
        it.is_restored = true;
        let bridges = it.db.rows.bridges.values().filter(|bridge| bridge.foreign_ports > 0);
        it.plugged = bridges.map(|bridge| (bridge.name.clone(), bridge.foreign_ports)).collect();
        let fence = it.db.rows.fence.clone();
        let is_cleaned =
            self.consensus.hosts_to_forget().any(|host| self.machine_at(&host.ovsdb) == Some(machine));
        self.machines[machine].is_restored_after_cleanup = is_cleaned;
        self.oracles.fences.put_back(machine, &fence);
        self.stop_unplugged_vms(machine);
        self.break_sessions(machine);
        self.rewire();
    }

    /// Edits Asterism's rows as an administrator might.
    pub fn edit_by_hand(&mut self, machine: usize, what: usize) {
        let it = &mut self.machines[machine];
        if !it.is_on() {
            return;
        }
        it.db.edit(|rows| {
            let ours = |owner: BridgeOwner, network: Option<NetworkId>| {
                owner == BridgeOwner::Ours && network.is_some()
            };
            // As `emer-reset` does.
            for it in rows.firewalls.values_mut().filter(|it| it.controller.is_some()) {
                (it.controller, it.datapath_id, it.is_secure) = (None, None, false);
            }
            match what % 4 {
                0 => {
                    let bridges = rows.bridges.values_mut().filter(|bridge| !bridge.ports.is_empty());
                    if let Some(bridge) = bridges.last() {
                        bridge.ports.pop_last();
                    }
                }
                1 => {
                    let is_free = |bridge: &asterism_model::ObservedBridge| {
                        ours(bridge.owner, bridge.network) && bridge.foreign_ports == 0
                    };
                    rows.bridges.retain(|_, bridge| !is_free(bridge));
                }
                2 => {
                    for interface in interfaces(rows) {
                        interface.options.insert("remote_ip", "192.0.2.1");
                    }
                }
                _ => {
                    for interface in interfaces(rows) {
                        interface.bfd.clear();
                    }
                }
            }
        });
        self.changed(machine);
        self.rewire();
    }

    /// Detaches all VMs from bridges that are no longer wanted.
    pub fn unplug_unwanted(&mut self) {
        let state = self.consensus.state().clone();
        for machine in 0..self.machines.len() {
            let it = &mut self.machines[machine];
            let is_wanted = |network: Option<NetworkId>| {
                network.and_then(|network| state.networks().get(&network)).is_some_and(|network| {
                    let mut hosts = state.participants_of(network);
                    hosts.any(|host| host.ovsdb == it.endpoint())
                })
            };
            let gone: BTreeSet<String> = it
                .db
                .rows
                .bridges
                .values()
                .filter(|bridge| !is_wanted(bridge.network))
                .map(|bridge| bridge.name.clone())
                .collect();
            it.plugged.retain(|name, _| !gone.contains(name));
            let has_any = it
                .db
                .rows
                .bridges
                .values()
                .any(|bridge| gone.contains(&bridge.name) && bridge.foreign_ports > 0);
            if has_any {
                it.db.edit(|rows| {
                    for bridge in rows.bridges.values_mut().filter(|bridge| gone.contains(&bridge.name)) {
                        bridge.foreign_ports = 0;
                        bridge.guests.clear();
                    }
                });
                self.stop_unplugged_vms(machine);
                self.changed(machine);
            }
        }
    }
}

fn interfaces(rows: &mut ObservedHost) -> impl Iterator<Item = &mut asterism_model::ObservedInterface> {
    let bridges = rows.bridges.values_mut().filter(|bridge| !bridge.ports.is_empty());
    let ports = bridges.flat_map(|bridge| bridge.ports.values_mut());
    ports.flat_map(|port| port.interfaces.values_mut())
}

/// A breakage: every new tunnel leads elsewhere.
fn misdirect(diff: &mut HostDiff) {
    let bridges = diff.add_bridges.iter_mut().flat_map(|bridge| bridge.ports.values_mut());
    let ports = diff.add_ports.iter_mut().map(|addition| &mut addition.port);
    for port in bridges.chain(ports) {
        for tunnel in &mut port.tunnels {
            tunnel.remote_ip = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 7));
        }
    }
}
