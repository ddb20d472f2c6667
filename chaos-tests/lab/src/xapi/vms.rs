//! Starts, stops and moves VMs through a pool's XAPI, which also manages their ports.

use std::collections::BTreeMap;

use asterism_model::{NetworkId, POOL_NETWORK_KEY, PoolNetworkKey, bridge_name};
use asterism_xapi_sim::{Arrival, Database, Failure, Value};

use super::XapiPool;
use crate::{
    address::HostName,
    error::{LabError, Result},
    host::BridgeRef,
    vm::{BRIDGE_DEADLINE, Vm},
    wait::until,
};

impl XapiPool {
    /// Starts a VM on a host, with its VIF in the network of its bridge; leaves one that runs there alone.
    /// Waits until the network reaches the host.
    ///
    /// # Errors
    /// When the network does not reach the host within 60 s, or the VM does not start.
    pub(crate) fn start_vm(&self, vm: &Vm, host: HostName) -> Result<()> {
        let network = self.wait_for_network(vm, host)?;
        self.agent.learn_nic(vm.nic());
        self.register(vm, &network);
        let (database, name) = (self.simulator.database(), host.host_name());
        let record = self.simulator.vm(vm.name());
        let state = database.text("VM", &record, "power_state");
        if state == "Running" && database.text("VM", &record, "resident_on") == self.simulator.host(&name) {
            return Ok(());
        }
        let started = self.simulator.start_vm(vm.name(), &name);
        started.map_err(|failure| failed(vm, "starting", failure))
    }

    /// Stops a VM, if it runs, and takes its VIF away: a pool keeps a network for as long as a VM has an
    /// interface on it.
    ///
    /// # Errors
    /// When the port or the VIF cannot be removed.
    pub(crate) fn unplug_vm(&self, vm: &Vm) -> Result<()> {
        let record = self.simulator.vm(vm.name());
        let database = self.simulator.database();
        if database.text("VM", &record, "power_state") == "Running" {
            self.simulator.stop_vm(vm.name()).map_err(|failure| failed(vm, "stopping", failure))?;
        }
        database.texts("VM", &record, "VIFs").into_iter().try_for_each(|vif| {
            let gone = self.simulator.call("VIF.destroy", vec![Value::text(vif)]);
            gone.map(drop).map_err(|failure| failed(vm, "unplugging", failure))
        })
    }

    /// Gives a migrating VM a waiting port. A VM of another XAPI pool brings its records along, with the
    /// `networks` for its VIFs, all by uuid. By default, they keep the network of the VM's bridge.
    ///
    /// # Errors
    /// The error from XAPI.
    pub(crate) fn receive_vm(
        &self,
        vm: &Vm,
        host: HostName,
        source: Option<&Self>,
        networks: Option<BTreeMap<String, String>>,
    ) -> Result<Arrival> {
        let network = self.wait_for_network(vm, host)?;
        self.agent.learn_nic(vm.nic());
        if let Some(source) = source.filter(|_| !self.has_vm(vm.name())) {
            let networks = networks.unwrap_or_else(|| {
                let (here, there) = (self.simulator.database(), source.simulator.database());
                let uuid = here.text("network", &network, "uuid");
                there.rows("VIF").map(|(_, vif)| (vif.text("uuid").to_owned(), uuid.to_owned())).collect()
            });
            let sent = source.simulator.send_records(vm.name(), &self.simulator, &networks);
            sent.map_err(|failure| failed(vm, "migrating", failure))?;
        } else {
            self.register(vm, &network);
        }
        let received = self.simulator.receive_vm(vm.name(), &host.host_name());
        received.map_err(|failure| failed(vm, "migrating", failure))
    }

    /// Ends a migration in the pool's records. The pool forgets a VM that does not stay.
    pub(crate) fn end_migration(&self, name: &str, stays: bool) {
        match (self.has_vm(name), stays) {
            (true, true) => self.simulator.end_migration(name),
            (true, false) => self.simulator.destroy_vm(name),
            (false, _) => {}
        }
    }

    fn has_vm(&self, name: &str) -> bool {
        self.simulator.database().find_by_name("VM", name).is_some()
    }

    /// Waits until the pool has the VM's network, with a PIF on the host, and returns the network's
    /// reference.
    ///
    /// # Errors
    /// After a timeout of 60 s.
    fn wait_for_network(&self, vm: &Vm, host: HostName) -> Result<String> {
        until(format!("the network of {} on {host}", vm.name()), BRIDGE_DEADLINE, || {
            self.find_network(vm, host)
        })
    }

    /// The VM's network, if the pool has it, with a PIF on the host; else what is missing.
    pub(crate) fn find_network(&self, vm: &Vm, host: HostName) -> Result<String, String> {
        let bridge = match &vm.spec().bridge {
            BridgeRef::Named(name) => name.clone(),
            BridgeRef::OfNetwork(id) => bridge_name(NetworkId(*id)),
        };
        let database = self.simulator.database();
        // An imported network has only its key.
        let has_key = |network: &String| {
            let key = database.get("network", network, "other_config").get(POOL_NETWORK_KEY);
            let key = key.and_then(|key| key.as_text().parse::<PoolNetworkKey>().ok());
            key.is_some_and(|key| bridge_name(key.network) == bridge)
        };
        let network = database.find("network", "bridge", &Value::text(&bridge));
        let network = network.or_else(|| database.refs("network").into_iter().find(has_key));
        let network = network.ok_or_else(|| format!("p{} has no network {bridge}", host.pool))?;
        let (record, pifs) =
            (self.simulator.host(&host.host_name()), database.texts("network", &network, "PIFs"));
        let is_local = |pif: &String| database.text("PIF", pif, "host") == record;
        if pifs.iter().any(is_local) { Ok(network) } else { Err(format!("{bridge} has no PIF there")) }
    }

    /// Ensures that the pool has a record of the VM with a VIF in this network. The VIF of a copy gets a new
    /// MAC from XAPI, so it is reset to the NIC's MAC.
    fn register(&self, vm: &Vm, network: &str) {
        if !self.has_vm(vm.name()) {
            self.simulator.create_vm(vm.name(), &[]);
        }
        let record = self.simulator.vm(vm.name());
        let find = |database: &Database| {
            let mut vifs = database.texts("VM", &record, "VIFs").into_iter();
            vifs.find(|vif| database.text("VIF", vif, "network") == network)
        };
        let found = find(&self.simulator.database());
        match found {
            Some(vif) => {
                self.simulator.edit(|database| database.set("VIF", &vif, "MAC", Value::text(vm.nic().mac())));
            }
            None => drop(self.simulator.create_vif(&record, network, Some(vm.nic().mac()))),
        }
    }
}

fn failed(vm: &Vm, doing: &str, failure: Failure) -> LabError {
    LabError::Xapi { what: format!("{doing} {}", vm.name()), source: Box::new(failure) }
}
