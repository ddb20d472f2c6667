//! A VM's port as a host shows it. For a host that does not answer, the state keeps the ports that were last
//! seen.

use serde::{Deserialize, Serialize};

/// An `Interface` and its `Port` that other software has plugged into a network's bridge. A text is empty if
/// that software did not write it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ObservedGuest {
    /// `Interface.mtu`, if the device has the MTU of the VM's interface.
    pub mtu: Option<u16>,
    /// The MAC address of the VM's interface, in lower case.
    pub mac: String,
    /// The id of the VM in the software that runs it.
    pub vm: String,
    /// The id of the VM's interface in the software that runs the VM.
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
