//! The view of the path between two VMs or hosts.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{View, verification::ProblemView};
use crate::output::table::{or_none, table};

#[derive(Debug, Serialize, JsonSchema)]
pub struct TraceView {
    pub network: String,
    pub from: EndView,
    pub to: EndView,
    /// `pool/host`, in the order in which frames pass; empty if the two are not connected.
    pub path: Vec<String>,
    /// The problems on the path.
    pub problems: Vec<ProblemView>,
    /// Largest IP packet in bytes that the network carries.
    pub mtu: u32,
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
}

impl EndView {
    pub fn host(name: &str) -> Self {
        Self { name: name.into(), host: name.into(), port: String::new(), mac: String::new(), vlan: None }
    }

    fn vlan_text(&self) -> String {
        self.vlan.map_or_else(|| "no VLAN tag".to_owned(), |vlan| format!("VLAN tag {vlan}"))
    }
}

impl From<&v1::VmInterface> for EndView {
    fn from(interface: &v1::VmInterface) -> Self {
        let names = [&interface.name, &interface.vm, &interface.port];
        let name = names.into_iter().find(|name| !name.is_empty()).cloned().unwrap_or_default();
        let v1::VmInterface { host, port, mac, vlan, .. } = interface.clone();
        Self { name, host, port, mac, vlan }
    }
}

/// Reports two ports with different VLAN tags, which can't reach each other on any path.
pub fn vlan_mismatch(from: &EndView, to: &EndView) -> Option<ProblemView> {
    let is_port = !from.port.is_empty() && !to.port.is_empty();
    (is_port && from.vlan != to.vlan).then(|| {
        let (here, there) = (from.vlan_text(), to.vlan_text());
        let text = format!("port {} has {here}, and port {} {there}", from.port, to.port);
        ProblemView::broken(
            text,
            "give both the same tag: `ovs-vsctl set port PORT tag=TAG`, or `clear port PORT tag`",
        )
    })
}

impl View for TraceView {
    const KIND: &'static str = "Trace";
    const COLUMNS: &'static [&'static str] = &["NETWORK", "FROM", "TO", "PATH", "PROBLEMS"];

    fn cells(&self) -> Vec<String> {
        vec![
            self.network.clone(),
            self.from.name.clone(),
            self.to.name.clone(),
            self.path.join(" - "),
            self.problems.len().to_string(),
        ]
    }

    fn text(&self) -> String {
        let end = |end: &EndView| vec![end.name.clone(), end.host.clone(), end.port.clone(), end.mac.clone()];
        let ends = table(&["VM OR HOST", "HOST", "PORT", "MAC"], &[end(&self.from), end(&self.to)]);
        let path = or_none(&self.path.join(" - "));
        let verdict = if self.problems.is_empty() {
            format!(
                "no problem on this path. If the VMs do not reach each other, look at their addresses, firewalls and MTU \
                (at most {})\n",
                self.mtu
            )
        } else {
            let rows: Vec<Vec<String>> = self
                .problems
                .iter()
                .map(|problem| vec![problem.severity.replace('_', " "), problem.sentence()])
                .collect();
            table(&["SEVERITY", "WHAT"], &rows)
        };
        format!("network {}\n{ends}path: {path}\n{verdict}", self.network)
    }
}
