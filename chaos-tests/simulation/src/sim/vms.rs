//! VMs start, send broadcasts, migrate and stop. Most are idle: they only answer, so they correct no switch.

use asterism_model::{
    BfdState, NetworkId, ObservedBridge, ObservedGuest, RowUuid, Topology, trunk::is_trunk,
};

use super::{
    ethernet::{Frame, LOCAL, Mac, Switch, Vm},
    world::{SimEvent, World},
};

pub fn address(mac: Mac) -> String {
    format!("02:00:00:00:{:02x}:{:02x}", mac >> 8, mac & 0xff)
}

fn port_name(mac: Mac) -> String {
    format!("vm{mac}")
}

impl World {
    /// Starts or stops a VM on any network's bridge, also on one that the leader is about to delete.
    pub fn start_or_stop_vm(&mut self) {
        if self.healing.is_some() {
            return;
        }
        let (machine, place) = (self.rng.vms.index(self.machines.len()), self.rng.vms.index(8));
        let starts = self.rng.vms.chance(60);
        let bridges = &self.machines[machine].db.rows.bridges;
        let rows = bridges
            .iter()
            .filter(|(_, it)| !it.network.is_some_and(is_trunk) && !it.is_tunnel_bridge())
            .map(|(row, _)| row);
        let row = rows.cycle().nth(place).filter(|_| self.machines[machine].is_on());
        match row {
            Some(&row) if starts => self.start_vm(machine, row),
            Some(&row) => self.edit_guests(machine, row, |bridge| {
                bridge.guests.pop_last();
                bridge.foreign_ports = bridge.foreign_ports.saturating_sub(1);
            }),
            None => {}
        }
        let delay = self.rng.vms.millis(300, 5_000);
        self.later(delay, SimEvent::Vms);
    }

    /// Picks a bridge. It gets a VM if it has none. Otherwise the VM may send a broadcast, or migrate.
    pub fn use_networks(&mut self) {
        if self.healing.is_some() || !self.has_many_vms {
            return;
        }
        let delay = self.rng.frames.millis(20, 200);
        self.later(delay, SimEvent::Traffic);
        if self.rng.frames.chance(10) {
            return self.unplug_unwanted();
        }
        let networks = Vec::from_iter(self.consensus.state().networks().keys().copied());
        let Some(network) = self.rng.frames.pick(&networks) else { return };
        let machine = self.rng.frames.index(self.machines.len());
        let Some(row) = self.bridge_of(machine, network) else { return };
        let vms = &self.segments.entry(network).or_default().vms;
        match vms.iter().find(|(_, vm)| vm.machine == machine) {
            Some((&mac, &vm)) if self.rng.frames.chance(5) => self.migrate(network, mac, vm, row),
            Some((&mac, vm)) if !vm.is_idle => self.broadcast(network, mac),
            None if self.machines[machine].switches() => self.start_vm(machine, row),
            Some(_) | None => {}
        }
    }

    /// Stops a machine's VMs whose ports are gone. Its switch forgets them; other switches don't.
    pub fn stop_unplugged_vms(&mut self, machine: usize) {
        let bridges = &self.machines[machine].db.rows.bridges;
        let is_plugged = |name: String| bridges.values().any(|bridge| bridge.guests.contains_key(&name));
        for segment in self.segments.values_mut() {
            for (mac, _) in
                segment.vms.extract_if(.., |mac, vm| vm.machine == machine && !is_plugged(port_name(*mac)))
            {
                segment.learned.retain(|(_, known), entry| (*known, entry.port) != (mac, LOCAL));
            }
        }
    }

    pub fn broadcast(&mut self, network: NetworkId, mac: Mac) {
        let segment = &self.segments[&network];
        let machine = segment.vms[&mac].machine;
        if self.machines[machine].switches() {
            self.learn(network, mac, &segment.send_from(Switch::Host(machine), Frame::Flooded));
        }
    }

    pub fn is_mesh(&self, network: NetworkId) -> bool {
        self.consensus.state().topology(network).is_some_and(Topology::is_mesh)
    }

    pub fn has_gateway(&self, network: NetworkId) -> bool {
        self.consensus.state().networks().get(&network).is_some_and(|network| network.gateway.is_some())
    }

    fn start_vm(&mut self, machine: usize, row: RowUuid) {
        let Some(network) = self.machines[machine].db.rows.bridges[&row].network else { return };
        let vm =
            Vm { machine, is_idle: self.rng.frames.chance(70), is_in_inventory: self.rng.frames.chance(70) };
        self.last_mac += 1;
        self.plug(network, self.last_mac, vm, row);
        self.broadcast(network, self.last_mac);
    }

    /// Moves a VM from a running host, or restarts that of a host whose failure BFD has shown.
    fn migrate(&mut self, network: NetworkId, mac: Mac, vm: Vm, from: RowUuid) {
        let machine = self.rng.frames.index(self.machines.len());
        let can_receive = machine != vm.machine && self.machines[machine].switches();
        let Some(to) = self.bridge_of(machine, network).filter(|_| can_receive) else { return };
        let owner = self.consensus.state().owner_id(network);
        let has_failed = self.fabric.ends.iter().any(|((near, _), end)| {
            (*near, end.network, end.reported) == (machine, owner, BfdState::Down)
                && end.peer.is_some_and(|(far, _)| far == vm.machine)
        });
        if !self.machines[vm.machine].switches() && !has_failed {
            return;
        }
        self.tally.count("VMs migrated");
        self.edit_guests(vm.machine, from, |bridge| {
            bridge.guests.remove(&port_name(mac));
            bridge.foreign_ports = bridge.foreign_ports.saturating_sub(1);
        });
        self.plug(network, mac, Vm { machine, ..vm }, to);
        // The hypervisor's announcement may be missing.
        if self.rng.frames.chance(70) {
            self.broadcast(network, mac);
        }
        self.note_migration(network, mac, [vm.machine, machine]);
    }

    fn plug(&mut self, network: NetworkId, mac: Mac, vm: Vm, row: RowUuid) {
        self.trace
            .note(self.now, format_args!("vm{mac} of {network} runs on {}", self.machines[vm.machine].label));
        let shown = if vm.is_in_inventory { address(mac) } else { String::new() };
        self.edit_guests(vm.machine, row, |bridge| {
            bridge.guests.insert(port_name(mac), ObservedGuest { mac: shown, ..ObservedGuest::default() });
            bridge.foreign_ports += 1;
        });
        self.machines[vm.machine].unshown_vms.insert(mac);
        self.segments.entry(network).or_default().vms.insert(mac, vm);
    }

    fn edit_guests(&mut self, number: usize, row: RowUuid, edit: impl FnOnce(&mut ObservedBridge)) {
        let machine = &mut self.machines[number];
        machine.db.edit(|rows| {
            let bridge = rows.bridges.get_mut(&row).expect("the caller has found this bridge");
            edit(bridge);
            machine.plugged.insert(bridge.name.clone(), bridge.foreign_ports);
        });
        self.stop_unplugged_vms(number);
        self.changed(number);
    }

    fn bridge_of(&self, machine: usize, network: NetworkId) -> Option<RowUuid> {
        let mut bridges = self.machines[machine].db.rows.bridges.iter();
        bridges
            .find(|(_, bridge)| bridge.network == Some(network) && !bridge.is_tunnel_bridge())
            .map(|(row, _)| *row)
    }
}
