//! The VIF map for migrating a VM, in the formats of `xe` and Xen Orchestra.

use std::collections::BTreeMap;

use asterism_api::v1;

use super::View;
use crate::output::table::{pairs, table};

generated!("vif_map");

impl VifMapView {
    fn map(message: &v1::VifMap) -> BTreeMap<String, String> {
        let mapped = message.vifs.iter().filter(|vif| !vif.to_network.is_empty());
        mapped.map(|vif| (vif.uuid.clone(), vif.to_network.clone())).collect()
    }

    fn xe(message: &v1::VifMap) -> String {
        Vec::from_iter(Self::map(message).iter().map(|(vif, network)| format!("vif:{vif}={network}")))
            .join(" ")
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
