//! Pools, their hosts, and the transports that carry tunnels.

use std::{collections::BTreeMap, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    base::{
        endpoint::OvsdbEndpoint,
        id::{HostId, PoolId},
        name::{Name, TransportName},
    },
    state::{
        cluster::level::FeatureLevel,
        networks::{encryption::Guard, network::is_default},
        pools::{
            inventory::XapiHost,
            xapi::{Management, XapiPool},
        },
    },
};

/// The usual MTU of Ethernet, which VMs and most transports have.
pub const ETHERNET_MTU: u16 = 1500;

/// A set of hosts that are managed together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    pub id: PoolId,
    /// Unique in the cluster.
    pub name: Name,
    #[serde(default, skip_serializing_if = "is_default")]
    pub management: Management,
    /// Whether this static pool was removed together with its hosts, and waits for them to be cleaned up.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_removed: bool,
    /// The BFD multiplier toward each pool with a higher id whose link loses packets; see
    /// [`crate::NetworkState::bfd_multiplier`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub bfd_multipliers: BTreeMap<PoolId, u32>,
}

impl Pool {
    /// Whether the pool is being removed. Such a pool is deleted from the state with its last host.
    pub fn is_leaving(&self) -> bool {
        self.is_removed || self.xapi().is_some_and(|xapi| xapi.is_leaving)
    }

    /// The pool's XAPI; `None` for a static pool.
    pub fn xapi(&self) -> Option<&XapiPool> {
        match &self.management {
            Management::Static => None,
            Management::Xapi(xapi) => Some(xapi),
        }
    }
}

/// A hypervisor that runs Open vSwitch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    pub id: HostId,
    pub pool: PoolId,
    /// Unique in its pool; written `pool/host`.
    pub name: Name,
    /// The host's OVSDB. The endpoint is unique in the cluster, since a host is in one pool only.
    pub ovsdb: OvsdbEndpoint,
    pub datapath: Datapath,
    /// The host's transports, by the name of the underlay network. No two hosts share an address on one
    /// transport.
    pub transports: BTreeMap<TransportName, Transport>,
    pub standing: Standing,
    /// Whether a leaving host was drained before its removal.
    #[serde(default, skip_serializing_if = "is_default")]
    pub was_drained: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub uplinks: Uplinks,
    /// Whether the host's Open vSwitch lacked `Port.protected`. Only old logs record this.
    #[serde(default, skip_serializing_if = "is_default")]
    pub lacks_protected_ports: bool,
    /// The shortest BFD interval that the host's switch keeps up with; 0 unless the leader has slowed it
    /// down.
    #[serde(default, skip_serializing_if = "is_default")]
    pub min_bfd_ms: u32,
    #[serde(default, skip_serializing_if = "is_default")]
    pub guard: Guard,
    /// The name in the host's IPsec certificate, if it has one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub certificate: Option<Name>,
    /// The host's record in its pool's XAPI; absent in a static pool.
    #[serde(default, skip_serializing_if = "is_default")]
    pub xapi: Option<XapiHost>,
    /// The state's revision when this record last changed.
    pub revision: u64,
}

impl Host {
    /// Whether the host may be elected star-center.
    pub fn is_eligible(&self) -> bool {
        self.standing == Standing::Enabled && self.xapi.as_ref().is_none_or(XapiHost::is_in_service)
    }

    /// Whether an operator has drained the host, or its pool has disabled or ejected it.
    pub fn is_in_maintenance(&self) -> bool {
        self.is_participant() && !self.is_eligible()
    }

    /// Whether the host takes part in its pool's networks.
    pub fn is_participant(&self) -> bool {
        self.standing != Standing::Leaving
    }

    /// Whether the host is removed from the state once it has no row of ours: it is leaving, or its pool no
    /// longer lists it.
    pub fn may_be_forgotten(&self) -> bool {
        !self.is_participant() || self.xapi.as_ref().is_some_and(|xapi| !xapi.is_listed)
    }

    /// Changes the standing. A host that begins to leave remembers whether it was drained.
    pub(crate) fn set_standing(&mut self, standing: Standing, level: FeatureLevel) {
        self.was_drained = standing == Standing::Leaving
            && self.standing_if_kept() == Standing::Drained
            && level >= FeatureLevel::KEPT_DRAINS;
        self.standing = standing;
    }

    /// The standing that the host has once its removal, if any, is undone.
    pub(crate) fn standing_if_kept(&self) -> Standing {
        match self.standing {
            Standing::Leaving if self.was_drained => Standing::Drained,
            Standing::Leaving => Standing::Enabled,
            Standing::Enabled | Standing::Drained => self.standing,
        }
    }
}

/// What the operator wants of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// Carries networks and may be a center.
    Enabled,
    /// Drained for maintenance: the host carries networks, so its VMs stay connected, but is not a center.
    #[serde(rename = "disabled")]
    Drained,
    /// Being removed: its target is empty, and it is removed from the state once its OVSDB has no row of
    /// ours.
    Leaving,
}

/// How many uplinks a host could have in one network. Only old logs record this, and it has no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[derive(strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum Uplinks {
    #[default]
    Several,
    One,
}

/// One NIC, bond or VLAN of a host whose address carries tunnels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transport {
    pub address: IpAddr,
    /// Largest IP packet in bytes, headers of the tunnel included.
    pub mtu: u16,
    /// The address at which other hosts reach the transport, if it is behind 1:1 NAT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside: Option<IpAddr>,
}

impl Transport {
    /// The address to which peers send.
    pub fn reached_at(&self) -> IpAddr {
        self.outside.unwrap_or(self.address)
    }

    /// The address in which two hosts' transports conflict, if any. Behind different NATs, inside addresses
    /// may repeat.
    pub(crate) fn conflicting_address(&self, other: &Self) -> Option<IpAddr> {
        let taken = |one: &Self, other: &Self| {
            Some(one.reached_at()).filter(|it| [other.address, other.reached_at()].contains(it))
        };
        taken(self, other).or(taken(other, self))
    }
}

/// Which of Open vSwitch's datapaths a host's bridges run on (schema: `Bridge.datapath_type`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[derive(strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case", const_into_str)]
pub enum Datapath {
    /// Kernel module.
    #[default]
    System,
    /// Userspace, with or without DPDK.
    Netdev,
}
