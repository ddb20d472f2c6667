//! The interface of a VM on a network.

use asterism_api::v1;

use super::{Row, View, time_short, traffic::TrafficView};
use crate::output::table::{indent, list};

generated!("vm");

/// The most interfaces that `network show` and `host show` print.
const SHOWN: usize = 20;

impl Row for VmView {
    const COLUMNS: &'static [&'static str] =
        &["VM", "NETWORK", "HOST", "PORT", "MAC", "ADDRESSES", "SENT", "RECEIVED"];

    fn cells(&self) -> Vec<String> {
        let vm = if self.name.is_empty() { &self.vm } else { &self.name };
        let [sent, received] =
            self.traffic.as_ref().map(|it| [it.sent.text(), it.received.text()]).unwrap_or_default();
        let last_seen = self.last_seen.as_ref().map(|at| format!(" (last seen {})", time_short(at)));
        let host = self.host.clone() + &last_seen.unwrap_or_default();
        let waiting = if self.is_waiting { " (waiting)" } else { "" };
        let port = self.port.clone() + if self.error.is_empty() { waiting } else { " (no device)" };
        [vm, &self.network_text(), &host, &port, &self.mac, &self.all_addresses().join(","), &sent, &received]
            .map(String::clone)
            .to_vec()
    }
}

impl View for VmView {
    const KIND: &'static str = "Vm";

    fn text(&self) -> String {
        list(std::slice::from_ref(self))
    }
}

impl VmView {
    /// Where other VMs reach it in its subnet: at the address in use, or else at the assigned one.
    pub fn address(&self) -> Option<&String> {
        self.address_in_use.as_ref().or(self.assigned_address.as_ref())
    }

    pub(super) fn network_text(&self) -> String {
        self.deleted_network.as_ref().map_or_else(|| self.network.clone(), |name| format!("{name} (deleted)"))
    }

    /// That address, and then the others that the guest tools report.
    fn all_addresses(&self) -> Vec<String> {
        let own = match (&self.address_in_use, &self.assigned_address) {
            (Some(in_use), Some(assigned)) if in_use != assigned => {
                Some(format!("{in_use} (assigned: {assigned})"))
            }
            (None, Some(assigned)) => Some(format!("{assigned} (not seen)")),
            (in_use, _) => in_use.clone(),
        };
        own.into_iter()
            .chain(self.addresses.iter().filter(|it| Some(*it) != self.address()).cloned())
            .collect()
    }

    pub(super) fn link(interface: &v1::VmInterface) -> String {
        interface.is_link_up.map_or("unknown", |is_up| if is_up { "up" } else { "down" }).into()
    }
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
