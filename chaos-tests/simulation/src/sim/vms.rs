//! VMs start, send broadcasts and stop. Most are idle: they only answer, so they correct no switch.

use asterism_model::{NetworkId, ObservedBridge, ObservedGuest, RowUuid, Topology, trunk::is_trunk};

use super::{
    ethernet::{Frame, LOCAL, Mac, Switch, Vm},
    migration::Migration,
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
            Some((&mac, &vm)) if vm.migration.is_none() && self.rng.frames.chance(10) => {
                self.move_vm(network, mac, vm);
            }
            Some((&mac, vm)) if !vm.is_idle => self.broadcast(network, mac),
            None if self.machines[machine].switches() => self.start_vm(machine, row),
            Some(_) | None => {}
        }
    }

    /// Stops a machine's VMs whose ports are gone. Its switch forgets these ports; other switches don't.
    pub fn stop_unplugged_vms(&mut self, machine: usize) {
        let bridges = &self.machines[machine].db.rows.bridges;
        let is_plugged =
            |mac: Mac| bridges.values().any(|bridge| bridge.guests.contains_key(&port_name(mac)));
        for segment in self.segments.values_mut() {
            segment.vms.retain(|mac, vm| vm.machine != machine || is_plugged(*mac));
            segment.learned.retain(|(switch, mac), entry| {
                (*switch, entry.port) != (Switch::Host(machine), LOCAL) || is_plugged(*mac)
            });
        }
    }

    /// Lets a VM send a broadcast, unless it has stopped or paused.
    pub fn broadcast(&mut self, network: NetworkId, mac: Mac) {
        let segment = &self.segments[&network];
        let Some(&Vm { machine, migration, .. }) = segment.vms.get(&mac) else { return };
        if self.machines[machine].switches() && !matches!(migration, Some(Migration::Paused { .. })) {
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
        let [is_idle, is_in_inventory, has_id] = [70, 70, 50].map(|percent| self.rng.frames.chance(percent));
        self.last_mac += 1;
        self.plug(network, self.last_mac, Vm { machine, is_idle, is_in_inventory, has_id, migration: None });
        self.broadcast(network, self.last_mac);
    }

    /// Lets a VM run on its machine, which has the network's bridge.
    pub(crate) fn plug(&mut self, network: NetworkId, mac: Mac, vm: Vm) {
        self.add_port(vm.machine, network, mac, vm);
        self.segments.entry(network).or_default().vms.insert(mac, vm);
    }

    pub(super) fn can_plug(&self, machine: usize, network: NetworkId, mac: Mac) -> bool {
        self.machines[machine].switches()
            && self.bridge_of(machine, network).is_some()
            && !self.has_port(machine, mac)
    }

    pub(super) fn has_port(&self, machine: usize, mac: Mac) -> bool {
        self.bridge_with_port(machine, mac).is_some()
    }

    pub(super) fn add_port(&mut self, machine: usize, network: NetworkId, mac: Mac, vm: Vm) {
        let row = self.bridge_of(machine, network).expect("the caller has found this bridge");
        let label = &self.machines[machine].label;
        self.trace.note(self.now, format_args!("vm{mac} of {network} gets a port on {label}"));
        let guest = ObservedGuest {
            mac: if vm.is_in_inventory { address(mac) } else { String::new() },
            vm: if vm.has_id { mac.to_string() } else { String::new() },
            ..ObservedGuest::default()
        };
        self.note_new_port(machine, mac);
        self.edit_guests(machine, row, |bridge| {
            bridge.guests.insert(port_name(mac), guest);
            bridge.foreign_ports += 1;
        });
    }

    pub(super) fn remove_port(&mut self, machine: usize, mac: Mac) {
        let Some(row) = self.bridge_with_port(machine, mac) else { return };
        self.trace.note(self.now, format_args!("vm{mac} loses its port on {}", self.machines[machine].label));
        self.edit_guests(machine, row, |bridge| {
            bridge.guests.remove(&port_name(mac));
            bridge.foreign_ports = bridge.foreign_ports.saturating_sub(1);
        });
    }

    fn bridge_with_port(&self, machine: usize, mac: Mac) -> Option<RowUuid> {
        let mut bridges = self.machines[machine].db.rows.bridges.iter();
        bridges.find(|(_, bridge)| bridge.guests.contains_key(&port_name(mac))).map(|(row, _)| *row)
    }

    fn edit_guests(&mut self, number: usize, row: RowUuid, edit: impl FnOnce(&mut ObservedBridge)) {
        let machine = &mut self.machines[number];
        machine.db.edit(|rows| {
            let bridge = rows.bridges.get_mut(&row).expect("the caller has found this bridge");
            edit(bridge);
            machine.plugged.insert(bridge.name.clone(), bridge.foreign_ports);
        });
        self.stop_unplugged_vms(number);
        self.wake_revalidators(number);
        self.changed(number);
    }

    fn bridge_of(&self, machine: usize, network: NetworkId) -> Option<RowUuid> {
        let mut bridges = self.machines[machine].db.rows.bridges.iter();
        bridges
            .find(|(_, bridge)| bridge.network == Some(network) && !bridge.is_tunnel_bridge())
            .map(|(row, _)| *row)
    }
}
