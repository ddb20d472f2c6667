//! The interface of a VM on a network.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::View;
use crate::output::table::pairs;

/// Texts are empty if the software that runs the VM did not write them.
#[derive(Debug, Serialize, JsonSchema)]
pub struct VmView {
    pub name: String,
    pub vm: String,
    pub network: String,
    pub host: String,
    pub port: String,
    pub mac: String,
    pub interface: String,
    /// Null where the port has no VLAN tag.
    pub vlan: Option<u32>,
}

impl From<v1::VmInterface> for VmView {
    fn from(message: v1::VmInterface) -> Self {
        let v1::VmInterface { network, host, port, mac, vm, name, interface, vlan } = message;
        Self { name, vm, network, host, port, mac, interface, vlan }
    }
}

impl View for VmView {
    const KIND: &'static str = "Vm";
    const COLUMNS: &'static [&'static str] = &["VM", "NETWORK", "HOST", "PORT", "MAC"];

    fn cells(&self) -> Vec<String> {
        let vm = if self.name.is_empty() { &self.vm } else { &self.name };
        [vm, &self.network, &self.host, &self.port, &self.mac].map(String::clone).to_vec()
    }

    fn text(&self) -> String {
        pairs(&[
            ("VM", format!("{} {}", self.name, self.vm)),
            ("network", self.network.clone()),
            ("host", self.host.clone()),
            ("port", self.port.clone()),
            ("MAC", self.mac.clone()),
        ])
    }
}
