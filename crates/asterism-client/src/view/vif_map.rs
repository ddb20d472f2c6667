//! The VIF map for migrating a VM, in the formats of `xe` and Xen Orchestra.

use std::collections::BTreeMap;

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::View;
use crate::output::table::{pairs, table};

#[derive(Debug, Serialize, JsonSchema)]
pub struct VifMapView {
    pub vm: String,
    pub uuid: String,
    pub pool: String,
    pub to: String,
    pub vifs: Vec<MappedVifView>,
    /// The uuid of the target network, by interface uuid.
    pub map: BTreeMap<String, String>,
    /// The map as arguments for `xe vm-migrate`.
    pub xe: String,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct MappedVifView {
    pub uuid: String,
    pub device: String,
    /// The snapshot that owns the interface; empty if the VM owns it.
    pub snapshot: String,
    pub network: String,
    /// The uuid of the target network; empty if there is a problem.
    pub to_network: String,
    pub problem: String,
}

impl From<v1::VifMap> for VifMapView {
    fn from(map: v1::VifMap) -> Self {
        let vifs: Vec<MappedVifView> = map
            .vifs
            .into_iter()
            .map(|v1::MappedVif { uuid, device, snapshot, network, to_network, problem }| MappedVifView {
                uuid,
                device,
                snapshot,
                network,
                to_network,
                problem,
            })
            .collect();
        let mapped = vifs.iter().filter(|vif| !vif.to_network.is_empty());
        let entries: BTreeMap<String, String> =
            mapped.map(|vif| (vif.uuid.clone(), vif.to_network.clone())).collect();
        let xe: Vec<String> = entries.iter().map(|(vif, network)| format!("vif:{vif}={network}")).collect();
        Self { vm: map.vm, uuid: map.uuid, pool: map.pool, to: map.to, vifs, map: entries, xe: xe.join(" ") }
    }
}

impl View for VifMapView {
    const KIND: &'static str = "VifMap";

    fn text(&self) -> String {
        let rows: Vec<Vec<String>> = self
            .vifs
            .iter()
            .map(|vif| {
                let there = if vif.problem.is_empty() { &vif.to_network } else { &vif.problem };
                let device = if vif.snapshot.is_empty() {
                    vif.device.clone()
                } else {
                    format!("{} of snapshot {}", vif.device, vif.snapshot)
                };
                vec![device, vif.network.clone(), vif.uuid.clone(), there.clone()]
            })
            .collect();
        let head = pairs(&[
            ("VM", format!("{} ({})", self.vm, self.uuid)),
            ("from", self.pool.clone()),
            ("to", self.to.clone()),
        ]);
        let vifs = table(&["DEVICE", "NETWORK", "VIF", "TARGET NETWORK"], &rows);
        let xe =
            if self.xe.is_empty() { String::new() } else { format!("for `xe vm-migrate`:\n{}\n", self.xe) };
        format!("{head}{vifs}{xe}")
    }
}
