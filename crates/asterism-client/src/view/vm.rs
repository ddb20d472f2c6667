//! The interface of a VM on a network.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{View, time, time_short, traffic::TrafficView};
use crate::output::table::{indent, list, names, pairs};

/// The most interfaces that `network show` and `host show` print.
const SHOWN: usize = 20;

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
    /// The IP addresses that the guest tools report, in XCP-ng pools.
    pub addresses: Vec<String>,
    /// The MTU of the port; null if the switch does not report it.
    pub mtu: Option<u32>,
    /// The link state of the port: `up`, `down` or `unknown`.
    pub link: String,
    /// Why the switch could not open the port's device.
    pub error: String,
    /// When its host stopped answering; null while it answers.
    pub last_seen: Option<String>,
    /// What the VM sends and receives; omitted until it is measured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traffic: Option<TrafficView>,
}

impl From<v1::VmInterface> for VmView {
    fn from(message: v1::VmInterface) -> Self {
        let (link, traffic) = (link_word(&message), message.traffic.map(TrafficView::from));
        let last_seen = message.last_seen_ms.map(time);
        let v1::VmInterface {
            network,
            host,
            port,
            mac,
            vm,
            name,
            interface,
            vlan,
            addresses,
            mtu,
            error,
            ..
        } = message;
        Self {
            name,
            vm,
            network,
            host,
            port,
            mac,
            interface,
            vlan,
            addresses,
            mtu,
            link,
            error,
            last_seen,
            traffic,
        }
    }
}

impl View for VmView {
    const KIND: &'static str = "Vm";
    const COLUMNS: &'static [&'static str] =
        &["VM", "NETWORK", "HOST", "PORT", "MAC", "ADDRESSES", "SENT", "RECEIVED"];

    fn cells(&self) -> Vec<String> {
        let vm = if self.name.is_empty() { &self.vm } else { &self.name };
        let [sent, received] =
            self.traffic.map(|it| [it.sent.text(), it.received.text()]).unwrap_or_default();
        let last_seen = self.last_seen.as_ref().map(|at| format!(" (last seen {})", time_short(at)));
        let host = self.host.clone() + &last_seen.unwrap_or_default();
        let port = self.port.clone() + if self.error.is_empty() { "" } else { " (no device)" };
        [vm, &self.network, &host, &port, &self.mac, &self.addresses.join(","), &sent, &received]
            .map(String::clone)
            .to_vec()
    }

    fn text(&self) -> String {
        pairs(&[
            ("VM", format!("{} {}", self.name, self.vm)),
            ("network", self.network.clone()),
            ("host", self.host.clone()),
            ("port", self.port.clone()),
            ("MAC", self.mac.clone()),
            ("addresses", names(&self.addresses)),
        ])
    }
}

pub(super) fn link_word(interface: &v1::VmInterface) -> String {
    interface.is_link_up.map_or("unknown", |is_up| if is_up { "up" } else { "down" }).into()
}

/// The table of the first interfaces, for `network show` and `host show`. `filter` is the option of `vm list`
/// that shows all.
pub(super) fn section(interfaces: &[VmView], filter: &str) -> String {
    if interfaces.is_empty() {
        return String::new();
    }
    let (shown, more) = interfaces.split_at(interfaces.len().min(SHOWN));
    let mut table = list(shown);
    if !more.is_empty() {
        table += &format!("and {} more: `asterctl vm list {filter}`\n", more.len());
    }
    format!("running VMs:\n{}", indent(&table))
}
