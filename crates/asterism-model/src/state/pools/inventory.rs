//! The inventory of a pool. It is always complete, and replicated when it changes.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
};

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        id::{NetworkId, XapiUuid},
        name::{Name, TransportName},
    },
    state::{
        networks::{adoption::AdoptedNetwork, gateway::tag_text, network::is_default},
        pools::{pool::Transport, xapi::CertificateFingerprint},
        requests::refusal::Listing,
    },
};

/// A pool's hosts and networks, as its XAPI lists them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolInventory {
    /// `pool.uuid`.
    pub uuid: XapiUuid,
    /// `pool.master`.
    pub master: XapiUuid,
    /// The hosts, by `host.uuid`.
    pub hosts: BTreeMap<XapiUuid, HostInventory>,
    /// The networks on NICs, bonds and VLANs, by `network.bridge`. Empty below feature level 5.
    #[serde(default, skip_serializing_if = "is_default")]
    pub networks: BTreeMap<TransportName, SiteNetwork>,
    /// The networks that have our key, but a bridge that XAPI has named. An import of a VM makes them. Empty
    /// below feature level 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub imported: BTreeMap<NetworkId, AdoptedNetwork>,
    /// The network ids whose bridge name belongs to a foreign network of the pool, as after an earlier
    /// cluster. Empty below feature level 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub taken: BTreeSet<NetworkId>,
}

impl PoolInventory {
    /// Whether the pool's networks are recorded. Every pool has a management network, so an empty list means
    /// that they are unknown.
    pub fn has_networks(&self) -> bool {
        !self.networks.is_empty()
    }

    pub fn network(&self, bridge: &str) -> Option<&SiteNetwork> {
        self.networks.get(&bridge.parse::<TransportName>().ok()?)
    }
}

/// A network of a pool on a NIC, a bond or a VLAN.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiteNetwork {
    pub uuid: XapiUuid,
    /// `network.name_label`, as one line; need not be unique.
    pub label: String,
    /// `PIF.VLAN` of the network's PIFs, or 0 for a PIF without a VLAN. Hosts may differ.
    pub tags: BTreeSet<u16>,
}

impl fmt::Display for SiteNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.label, self.tags.iter().copied().map(tag_text).collect::<Listing<_>>())
    }
}

/// One host, as its pool's XAPI describes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostInventory {
    /// From `host.name_label`, or from `host.hostname` or the uuid if the label has no valid characters.
    pub name: Name,
    /// `host.address`: the management address, where the host's OVSDB and XAPI answer.
    pub address: IpAddr,
    /// `host.enabled`: false in maintenance, and while it starts.
    pub is_enabled: bool,
    /// `host_metrics.live`: false at once after a clean shutdown, ten minutes late after a crash.
    pub is_live: bool,
    /// The networks whose PIF on this host has an address, by the network's bridge. A bridge has the same
    /// name on all hosts of the pool, whatever the devices are called. `Transport.mtu` is `network.MTU`.
    pub transports: BTreeMap<TransportName, Transport>,
    /// `software_version:product_version` or a similar entry, shown to operators.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub version: String,
    /// The fingerprint of the certificate that the host uses on port 443 and for its OVSDB on port 6640.
    /// Absent if the pool does not report it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub fingerprint: Option<CertificateFingerprint>,
    /// The bridges of the host's management PIF, and of all its PIFs with an IPv4 or IPv6 configuration.
    /// Empty below feature level 5.
    #[serde(default, skip_serializing_if = "is_default")]
    pub addressed: BTreeSet<TransportName>,
    /// `PIF.device` of the host's NICs, by the bridge that each has while it is in no bond. Empty below
    /// feature level 5.
    #[serde(default, skip_serializing_if = "is_default")]
    pub nics: BTreeMap<TransportName, String>,
}

/// The identity and status of a host in its pool's XAPI.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct XapiHost {
    /// `host.uuid`.
    pub uuid: XapiUuid,
    /// See [`HostInventory::is_enabled`].
    pub is_enabled: bool,
    /// See [`HostInventory::is_live`].
    pub is_live: bool,
    /// Whether the pool still lists the host. An unlisted host is kept while its switch answers and has rows
    /// of ours, since the pool's database may be outdated.
    pub is_listed: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub fingerprint: Option<CertificateFingerprint>,
}

impl XapiHost {
    /// Whether the pool lists the host, and has not disabled it for maintenance.
    pub fn is_in_service(&self) -> bool {
        self.is_listed && self.is_enabled
    }
}
