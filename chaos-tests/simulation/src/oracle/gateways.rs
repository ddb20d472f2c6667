//! Checks that no BPDU and no frame from a VLAN can enter one, and that gateways work after all repairs.

use asterism_model::{Host, ObservedHost};
use asterism_testkit::host::vlan_ports;

use crate::sim::world::World;

impl World {
    /// Unlike other loops, one through a VLAN is not tolerated on restored databases.
    pub fn judge_vlans(&mut self) {
        if let Some(machine) = self.machines.iter().find(|machine| passes_bpdus(&machine.db.rows)) {
            let why = format!("guests' BPDUs reach a VLAN through {}", machine.label);
            self.judge("isolation", Err(why));
        }
        let Some((network, machine)) = self.fabric.vlan_loop() else { return };
        let why =
            format!("a frame of {network} can return to a VLAN through {}", self.machines[machine].label);
        self.judge("loops", Err(why));
    }

    /// # Errors
    /// A root has no patch, although an enabled host has the VLAN.
    pub fn gateways_work(&self) -> Result<(), String> {
        let state = self.consensus.state();
        let rows = |host: &Host| Some(&self.machines[self.machine_at(&host.ovsdb)?].db.rows);
        for network in state.networks().values() {
            let Some(((pool, _), topology)) = state
                .gateway_of(network)
                .filter(|(_, it)| !self.has_changed(it))
                .zip(state.topology(network.id))
            else {
                continue;
            };
            let candidates =
                state.participants_of(network).filter(|host| host.pool == pool && host.is_eligible());
            let mut bridges = candidates.filter_map(rows).flat_map(|it| it.site_bridges.values());
            let is_possible = !topology.is_mesh() && bridges.any(|bridge| !bridge.accepts_bpdus);
            let root = topology.root().and_then(|root| rows(state.hosts().get(&root)?));
            if is_possible
                && root.and_then(|root| root.vlan_port(state.owner_id(network.id), network.id)).is_none()
            {
                return Err(format!("the root of {} is not joined to its VLAN", network.id));
            }
        }
        Ok(())
    }
}

fn passes_bpdus(rows: &ObservedHost) -> bool {
    let mut joined = vlan_ports(rows).filter_map(|(_, port)| rows.site_bridges.get(&port.place.bridge));
    joined.any(|bridge| bridge.accepts_bpdus)
}
