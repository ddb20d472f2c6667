//! A VM's port as a host shows it. The state keeps the last ones of a host that does not answer.

use serde::{Deserialize, Serialize};

/// Schema: `Interface` and its `Port`, plugged into a network's bridge and not ours. Texts are empty if the
/// software that plugged it in did not write them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ObservedGuest {
    /// `Interface.mtu`, if the device has the MTU of the VM's interface.
    pub mtu: Option<u16>,
    /// The MAC address of the VM's interface, in lower case.
    pub mac: String,
    /// The id of the VM in the software that runs it.
    pub vm: String,
    /// The id of the VM's interface there.
    pub interface: String,
    /// `Port.tag`: only ports with the same VLAN tag, or none, exchange frames.
    #[serde(default)]
    pub vlan: Option<u16>,
    /// `Port.protected`: no frames pass to other protected ports, such as uplinks and mesh tunnels.
    #[serde(default)]
    pub is_protected: bool,
    /// `Interface.link_state`; `None` if the switch does not report it.
    #[serde(default)]
    pub is_link_up: Option<bool>,
    /// `Interface.error`: why the switch could not open the device.
    #[serde(default)]
    pub error: Option<String>,
}
