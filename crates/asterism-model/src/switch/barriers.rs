//! Columns of ports that keep frames from passing, whatever flows a switch has (ADR 65).
//!
//! A *blocked* port is limited to a VLAN that no frame has. That keeps a host out of its networks. A *sealed*
//! port is `protected`, like all others of its bridge, so that only a firewall's flows can send to it.

use serde::{Deserialize, Serialize};

use crate::base::id::RowUuid;

/// A port of a network's bridge that leads into the host: the bridge's own, or another of type `internal`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostPort {
    pub port: RowUuid,
    /// Whether it is described as a VM's. That does not count beside tunnels, where no VM belongs.
    pub is_declared: bool,
    pub is_blocked: bool,
}

/// A change of one port, which may be foreign. It has no effect if the port has gone meanwhile.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BarrierChange {
    /// `None` for the own port of a bridge that the same transaction adds.
    pub port: Option<RowUuid>,
    pub name: String,
    pub step: BarrierStep,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BarrierStep {
    Block,
    Unblock,
    Seal,
    Unseal,
}
