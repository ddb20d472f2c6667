//! The interface through which the simulated XAPI operates on hosts.
//!
//! The simulator only maintains records. A [`HostAgent`] applies them to real hosts, such as the
//! laboratory's. Its methods run on the XAPI call's thread without a lock, so they may block.

use std::{collections::BTreeMap, sync::Mutex};

/// Identifies a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgentHost {
    /// The uuid of the host's record, also `external_ids:system-id` in its OVSDB.
    pub uuid: String,
    /// The name label that the host was made with.
    pub name: String,
    /// The address that its XAPI answers on.
    pub address: String,
}

/// The desired configuration of a bridge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bridge {
    /// Its name, the same on all hosts of the pool.
    pub name: String,
    /// `external_ids:xs-network-uuids`.
    pub network_uuid: String,
    /// `other_config:hwaddr`.
    pub hwaddr: String,
    /// `mtu_request` of the bridge's internal interface.
    pub mtu: i64,
    /// `standalone` or `secure`.
    pub fail_mode: &'static str,
    /// The kind of uplink of a bridge.
    pub kind: BridgeKind,
}

/// The kind of uplink of a bridge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BridgeKind {
    /// A network interface of the host, or a bond of several.
    Uplink {
        /// The device of the PIF, `eth0` or `bond0`.
        device: String,
    },
    /// A VLAN of another bridge.
    Vlan {
        /// The bridge of the tagged PIF.
        parent: String,
        /// The VLAN's tag.
        tag: i64,
    },
    /// Tunnels, which the SDN controller adds.
    Tunnel,
    /// Nothing: an internal network of one host.
    Internal,
}

/// A VM's interface on a host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VifPort {
    /// The port's name, `vif<domid>.<device>`.
    pub name: String,
    /// The bridge that it is plugged into.
    pub bridge: String,
    /// `external_ids:xs-vif-uuid`.
    pub vif_uuid: String,
    /// `external_ids:xs-vm-uuid`.
    pub vm_uuid: String,
    /// `external_ids:xs-network-uuid`.
    pub network_uuid: String,
    /// `external_ids:attached-mac`.
    pub mac: String,
    /// The MTU of the interface.
    pub mtu: i64,
}

/// The SDN controller settings of a host's Open vSwitch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SdnController {
    /// The direction of the connection.
    pub mode: SdnMode,
    /// The text of `sdn-controller-ca.pem`, if the host has that file.
    pub authority: Option<String>,
}

/// The direction of the connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SdnMode {
    /// Controllers connect to the host: `set-manager pssl:6640`.
    Passive,
    /// The host connects to the one controller: `set-manager ssl:<address>:<port>`.
    Active {
        /// An IPv4 address.
        address: String,
        /// A TCP port.
        port: i64,
    },
}

/// A failed host operation. The XAPI call fails with INTERNAL_ERROR and this text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct AgentError(pub String);

/// Executes operations on hosts. They must be idempotent, because the simulator repeats them as xapi does.
pub trait HostAgent: Send + Sync + 'static {
    /// Creates or updates a bridge.
    ///
    /// # Errors
    /// On failure the PIF stays unplugged.
    fn bridge_up(&self, _host: &AgentHost, _bridge: &Bridge) -> Result<(), AgentError> {
        Ok(())
    }

    /// Destroys a bridge with all its ports.
    ///
    /// # Errors
    /// On failure the PIF stays plugged.
    fn bridge_down(&self, _host: &AgentHost, _bridge: &str) -> Result<(), AgentError> {
        Ok(())
    }

    /// Adds the port of a VM that migrates to the host. Its link stays down until the VM runs there.
    ///
    /// # Errors
    /// On failure the migration fails.
    fn vif_receive(&self, _host: &AgentHost, _vif: &VifPort) -> Result<(), AgentError> {
        Ok(())
    }

    /// Plugs a VM's interface into its bridge.
    ///
    /// # Errors
    /// On failure the VIF stays unplugged.
    fn vif_up(&self, _host: &AgentHost, _vif: &VifPort) -> Result<(), AgentError> {
        Ok(())
    }

    /// Unplugs a VM's interface.
    ///
    /// # Errors
    /// On failure the VIF stays plugged.
    fn vif_down(&self, _host: &AgentHost, _vif: &VifPort) -> Result<(), AgentError> {
        Ok(())
    }

    /// Sets or clears the controller in Open vSwitch.
    ///
    /// # Errors
    /// XAPI logs a failure and does not report it to the caller.
    fn sdn_controller(
        &self,
        _host: &AgentHost,
        _controller: Option<&SdnController>,
    ) -> Result<(), AgentError> {
        Ok(())
    }

    /// Installs or removes `sdn-controller-ca.pem`. Open vSwitch reads the file again when it changes.
    ///
    /// # Errors
    /// XAPI logs a failure and does not report it to the caller.
    fn sdn_authority(&self, _host: &AgentHost, _pem: Option<&str>) -> Result<(), AgentError> {
        Ok(())
    }
}

/// An agent that always succeeds, and only records which bridges go down.
#[derive(Debug, Default)]
pub struct RecordingAgent(Mutex<BTreeMap<String, Vec<String>>>);

impl RecordingAgent {
    /// The calls for one host, in order, such as `bridge down xapi0`.
    pub fn calls_to(&self, host: &str) -> Vec<String> {
        self.0.lock().expect("no thread panics while recording").get(host).cloned().unwrap_or_default()
    }

    /// Clears the recorded calls.
    pub fn clear(&self) {
        self.0.lock().expect("no thread panics while recording").clear();
    }
}

impl HostAgent for RecordingAgent {
    fn bridge_down(&self, host: &AgentHost, bridge: &str) -> Result<(), AgentError> {
        let mut calls = self.0.lock().expect("no thread panics while recording");
        calls.entry(host.name.clone()).or_default().push(format!("bridge down {bridge}"));
        Ok(())
    }
}
