//! The view of the path between two VMs or hosts.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    View, firewall::FirewallVerdictView, topology::PathMeasurementView, verification::ProblemView, vm::VmView,
};
use crate::output::table::{or_none, table};

#[derive(Debug, Serialize, JsonSchema)]
pub struct TraceView {
    pub network: String,
    pub from: EndView,
    pub to: EndView,
    /// `pool/host`, in the order in which frames pass; empty if the two are not connected.
    pub path: Vec<String>,
    /// The tunnels of the path; if there is no path, those that should connect the two.
    pub tunnels: Vec<TunnelView>,
    /// The problems on the path, causes before their effects.
    pub problems: Vec<ProblemView>,
    /// Largest IP packet in bytes that the network carries.
    pub mtu: u32,
    /// Omitted if the network has no firewall.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub firewall: Option<FirewallVerdictView>,
}

/// A VM's interface, or a host. A host has an empty port and MAC address.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct EndView {
    pub name: String,
    pub host: String,
    pub port: String,
    pub mac: String,
    /// Null where the port has no VLAN tag.
    pub vlan: Option<u32>,
    /// The MTU of the port; null if it is unknown.
    pub mtu: Option<u32>,
    /// The link state of the port: `up`, `down` or `unknown`.
    pub link: String,
}

/// A tunnel with the BFD state at each end: `up`, `down`, `drained` or `unknown`.
#[derive(Debug, Serialize, JsonSchema)]
pub struct TunnelView {
    pub from: String,
    pub to: String,
    pub state_at_from: String,
    pub state_at_to: String,
    /// Omitted if its path is not measured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub measurement: Option<PathMeasurementView>,
}

impl TunnelView {
    fn cells(&self, is_any_measured: bool) -> Vec<String> {
        let mut cells = vec![
            format!("{} - {}", self.from, self.to),
            format!("{} - {}", self.state_at_from, self.state_at_to),
        ];
        cells.extend(
            is_any_measured.then(|| self.measurement.as_ref().map_or("not measured", |it| &it.text).into()),
        );
        cells
    }
}

impl EndView {
    fn cells(&self) -> Vec<String> {
        let Self { name, host, port, mac, vlan, mtu, link } = self.clone();
        let number = |number: Option<u32>| number.map(|number| number.to_string()).unwrap_or_default();
        let link = if port.is_empty() { String::new() } else { link };
        vec![name, host, port, mac, link, number(mtu), number(vlan)]
    }
}

impl From<&v1::VmInterface> for EndView {
    fn from(interface: &v1::VmInterface) -> Self {
        let names = [&interface.name, &interface.vm, &interface.port];
        let name = names.into_iter().find(|name| !name.is_empty()).cloned().unwrap_or_default();
        let v1::VmInterface { host, port, mac, vlan, mtu, .. } = interface.clone();
        Self { name, host, port, mac, vlan, mtu, link: VmView::link(interface) }
    }
}

impl View for TraceView {
    const KIND: &'static str = "Trace";

    fn text(&self) -> String {
        let columns = ["VM OR HOST", "HOST", "PORT", "MAC", "LINK", "MTU", "VLAN"];
        let ends = table(&columns, &[self.from.cells(), self.to.cells()]);
        let is_any_measured = self.tunnels.iter().any(|it| it.measurement.is_some());
        let tunnels = Vec::from_iter(self.tunnels.iter().map(|it| it.cells(is_any_measured)));
        let columns =
            Vec::from_iter(["TUNNEL", "BFD"].into_iter().chain(is_any_measured.then_some("TEST PACKETS")));
        let tunnels = if tunnels.is_empty() { String::new() } else { table(&columns, &tunnels) };
        let path = or_none(&self.path.join(" - "));
        let is_undecided = self.firewall.as_ref().is_some_and(FirewallVerdictView::is_undecided);
        let verdict = if self.problems.is_empty() && is_undecided {
            "the path works, but the firewall may refuse all traffic on it\n".to_owned()
        } else if self.problems.is_empty() {
            format!(
                "no problem on this path. If the VMs do not reach each other, check their addresses, \
                 firewalls and MTU (at most {}; {} with a VLAN tag)\n",
                self.mtu,
                self.mtu.saturating_sub(4)
            )
        } else {
            let rows: Vec<Vec<String>> = self
                .problems
                .iter()
                .map(|problem| vec![problem.severity.replace('_', " "), problem.sentence()])
                .collect();
            table(&["SEVERITY", "WHAT"], &rows)
        };
        // A refusal is among the problems.
        let firewall = self.firewall.iter().filter(|it| !it.refuses());
        let firewall: String = firewall.map(|it| format!("firewall: {}\n", or_none(&it.text))).collect();
        format!("network {}\n{ends}path: {path}\n{tunnels}{firewall}{verdict}", self.network)
    }
}
