//! External changes to networks and PIFs: addresses, plugging and deletion.

use std::net::IpAddr;

use super::{InterfaceSpec, Simulator, rows};
use crate::{
    calls::{destroy_tunnel, pif, vif::local_pif},
    failure::Failure,
};

impl Simulator {
    /// The reference of a network.
    ///
    /// # Panics
    /// If the pool has no network of that name.
    pub fn network(&self, label: &str) -> String {
        let found = self.database().find_by_name("network", label);
        found.unwrap_or_else(|| panic!("the pool has no network {label}"))
    }

    /// The reference of a host's PIF of a network.
    ///
    /// # Panics
    /// If there is none.
    pub fn pif(&self, host: &str, network: &str) -> String {
        let (host_ref, network_ref) = (self.host(host), self.network(network));
        let found = local_pif(&self.database(), &network_ref, &host_ref);
        found.unwrap_or_else(|| panic!("host {host} has no PIF of network {network}"))
    }

    /// A host gets a further interface, unplugged.
    pub fn add_interface(&self, host: &str, interface: &InterfaceSpec) {
        let host = self.host(host);
        self.edit(|database| rows::add_interface(database, &host, interface, false));
    }

    /// A PIF gets another address, or loses it.
    pub fn set_address(&self, host: &str, network: &str, address: Option<(IpAddr, u8)>) {
        let pif = self.pif(host, network);
        self.edit(|database| rows::set_address(database, &pif, address));
    }

    /// Unplugs a PIF, which removes its bridge and all ports.
    ///
    /// # Errors
    /// The error of `PIF.unplug`.
    pub fn unplug_pif(&self, host: &str, network: &str) -> Result<(), Failure> {
        pif::unplug(&self.0.pool, &self.pif(host, network))
    }

    /// Deletes a network with its tunnels and unattached VIFs, bypassing the controller.
    ///
    /// # Errors
    /// What `tunnel.destroy` answers for one of them.
    pub fn destroy_network(&self, label: &str) -> Result<(), Failure> {
        let network = self.network(label);
        let tunnels: Vec<String> = {
            let database = self.database();
            let pifs = database.texts("network", &network, "PIFs");
            pifs.iter().filter_map(|pif| pif::tunnel_of(&database, pif)).collect()
        };
        for tunnel in tunnels {
            destroy_tunnel(&self.0.pool, &tunnel)?;
        }
        self.edit(|database| {
            for vif in database.texts("network", &network, "VIFs") {
                database.destroy("VIF", &vif);
            }
            database.destroy("network", &network);
        });
        Ok(())
    }

    /// Makes the next two `tunnel.create` overlap, so that neither sees the tunnel of the other.
    pub fn race_tunnel_creations(&self) {
        self.0.pool.change(|state| state.racers = 2);
    }

    /// Sets or removes a key of a network's `other_config`.
    pub fn set_network_key(&self, label: &str, key: &str, value: Option<&str>) {
        let network = self.network(label);
        self.edit(|database| database.set_key("network", &network, key, value));
    }
}
