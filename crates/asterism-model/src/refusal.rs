//! Why the state refused a command. Each sentence names what is wrong and what would be valid.
//!
//! The audit trail stores these sentences, so they are replicated state. Changing one would make the states
//! of replicas differ during an upgrade.

use std::{fmt, net::IpAddr};

use serde::{Deserialize, Serialize};

use crate::{
    Encapsulation, EncryptionObstacle, FeatureLevel, HostRef, Name, NodeId, OvsdbEndpoint, SessionId,
    TransportName, Vni, config::Resource, network::is_default,
};

/// A named refusal; nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Refusal {
    #[error("the cluster is not initialised: run `asterctl cluster init` first")]
    NotInitialised,
    #[error("the cluster is initialised already, as `{name}`")]
    AlreadyInitialised { name: Name },
    #[error(
        "session {session} is unknown or has expired: the outcome of its requests can't be told; look, then open a new session"
    )]
    UnknownSession { session: SessionId },
    #[error("request {sequence} is out of sequence: expected {expected}, or a retry of the one before")]
    OutOfSequence { sequence: u64, expected: u64 },
    #[error("no more than {limit} {what} are supported")]
    TooMany { what: String, limit: usize },
    #[error("the last {what} number is used up, and none is given out twice")]
    Exhausted { what: String },
    #[error(
        "{feature} needs feature level {needed}, and the cluster is at level {level}: when every replica runs a version that \
         knows it, run `asterctl upgrade finalize`"
    )]
    FeatureClosed { feature: String, needed: FeatureLevel, level: FeatureLevel },

    #[error(
        "node {node} was removed from this cluster, and its id is used up; choose one that was never used"
    )]
    NodeRetired { node: NodeId },
    #[error(
        "node {node} is to join already, at {address}; remove it first, and choose another id for the new one"
    )]
    NodeInvited { node: NodeId, address: String },
    #[error(
        "the snapshot is of another cluster, `{found}` ({id}); a cluster's state is restored from its own alone"
    )]
    OtherClustersBackup { found: Name, id: String },

    #[error("pool: there is no pool `{name}`; {}", choices(.known, "pools"))]
    UnknownPool { name: Name, known: Listing<Name> },
    #[error("pool: the name `{name}` is taken; choose another")]
    PoolNameTaken { name: Name },
    #[error("pool: `{pool}` is leaving; it can be added again once it is gone")]
    PoolIsLeaving { pool: Name },
    #[error("pool: `{pool}` is the same pool, {uuid}; a pool is added once")]
    PoolKnown { pool: Name, uuid: String },
    #[error("pool: `{pool}` is a static one, without a XAPI")]
    PoolIsStatic { pool: Name },
    #[error("pool `{pool}`: its XAPI lists its hosts; add the host to the pool there, and it appears here")]
    PoolListsHosts { pool: Name },
    #[error("pool `{pool}`: an inventory of another pool, {uuid}, is not taken for its own")]
    OtherPoolsInventory { pool: Name, uuid: String },
    #[error("addresses: a pool's XAPI needs at least one")]
    NoXapiAddress,
    #[error("pool `{pool}` still has hosts: {hosts}; remove them first")]
    PoolHasHosts { pool: Name, hosts: Listing<Name> },
    #[error("pool `{pool}` is part of networks: {networks}; delete them or remove the pool from them first")]
    PoolInUse { pool: Name, networks: Listing<Name> },

    #[error("host: there is no host `{host}`; {}", choices(.known, "hosts of that pool"))]
    UnknownHost { host: HostRef, known: Listing<Name> },
    #[error("host: the name `{host}` is taken; choose another{}", or_update(host, *.can_be_updated))]
    HostNameTaken {
        host: HostRef,
        /// Whether every replica knows how to change a host in place.
        #[serde(default, skip_serializing_if = "is_default")]
        can_be_updated: bool,
    },
    #[error(
        "host `{host}`: its pool's XAPI says where it answers and what its transports are; change them there \
         (`xe pif-reconfigure-ip`, `xe network-param-set MTU=`), and they follow here"
    )]
    HostOfXapi { host: HostRef },
    #[error(
        "ovsdb: nobody can answer at {endpoint}; expected tcp:IP[:PORT], ssl:IP[:PORT] or unix:/PATH of a host"
    )]
    EndpointInvalid { endpoint: OvsdbEndpoint },
    #[error("ovsdb: {endpoint} is the endpoint of host `{host}` already; a host is in one pool only")]
    EndpointTaken { endpoint: OvsdbEndpoint, host: HostRef },
    #[error("transport `{transport}`: the address {address} is that of host `{host}` already")]
    TransportAddressTaken { transport: TransportName, address: std::net::IpAddr, host: HostRef },
    #[error(
        "transport `{transport}`: {address} can't carry tunnels; expected the host's own unicast address"
    )]
    TransportAddressInvalid { transport: TransportName, address: IpAddr },
    #[error("transport: a host needs at least one, as NAME=ADDRESS")]
    NoTransport,
    #[error(
        "transport: host `{host}` has no `{transport}`; {}; a new one needs an address", choices(.known, "its transports")
    )]
    TransportNotOnHost { host: HostRef, transport: TransportName, known: Listing<TransportName> },
    #[error("transport: `{transport}` is to be both changed and removed; name it once")]
    TransportSetAndRemoved { transport: TransportName },
    #[error("transport `{transport}`: MTU {mtu} is out of range; expected {min} to {max} bytes")]
    TransportMtuInvalid { transport: TransportName, mtu: u16, min: u16, max: u16 },
    #[error(
        "host `{host}` is listed by its pool's XAPI; eject it from the pool there, or drain it with `asterctl host drain {host}`"
    )]
    HostListed { host: HostRef },
    #[error("host `{host}` is leaving; it can be added again once it is gone")]
    HostLeaving { host: HostRef },
    #[error("host `{host}` is the preferred center of networks: {networks}; change that first")]
    HostPreferred { host: HostRef, networks: Listing<Name> },

    #[error("network: there is no network `{name}`; {}", choices(.known, "networks"))]
    UnknownNetwork { name: Name, known: Listing<Name> },
    #[error("network: the name `{name}` is taken; choose another")]
    NetworkNameTaken { name: Name },
    #[error("pools: a network needs at least one pool")]
    NoPools,
    #[error("pool `{pool}` is not part of network `{network}`; {}", choices(.known, "its pools"))]
    PoolNotInNetwork { network: Name, pool: Name, known: Listing<Name> },
    #[error("pools: `{pool}` is to be both set and removed; name it once")]
    PoolSetAndRemoved { pool: Name },
    #[error(
        "transport: network `{network}` needs transport `{transport}`, which host `{host}` does not have; {}",
        choices(.known, "other transports")
    )]
    TransportMissing { network: Name, host: HostRef, transport: TransportName, known: Listing<TransportName> },
    #[error(
        "transport: hosts {hosts} would carry network `{network}` from one address, {address}; each needs its own"
    )]
    TransportAddressShared { network: Name, hosts: Listing<HostRef>, address: IpAddr },
    #[error(
        "transport: host `{host}` has an IPv{version} address on it and others of network `{network}` have not; \
         all need the same IP version"
    )]
    MixedIpVersions { network: Name, host: HostRef, version: u8 },
    #[error(
        "mtu: the {mtu} of network `{network}` are more than transport `{transport}` of host `{host}` carries: its MTU \
         of {transport_mtu} less {overhead} bytes of {encapsulation}{} leaves {max}",
        and_ipsec(.is_encrypted)
    )]
    MtuTooLarge {
        network: Name,
        mtu: u16,
        max: u16,
        host: HostRef,
        transport: TransportName,
        transport_mtu: u16,
        encapsulation: Encapsulation,
        overhead: u16,
        #[serde(default, skip_serializing_if = "is_default")]
        is_encrypted: bool,
    },
    #[error("encrypted: the cluster has no secret yet that the keys could come from; ask again")]
    NoTunnelSecret,
    #[error(
        "encrypted: network `{network}` was adopted from Xen Orchestra, and stays as that made it; create an encrypted one and \
         move the VMs there"
    )]
    AdoptedNotEncrypted { network: Name },
    #[error(
        "encrypted: network `{network}` would be GRE over IPv6 on host `{host}`, and hosts' IPsec encrypts GRE over IPv4 alone; \
         expected vxlan or geneve"
    )]
    GreOverIpv6NotEncrypted { network: Name, host: HostRef },
    #[error("host `{host}` can't be in network `{network}`, which is encrypted: {}", stored_text(*.obstacle))]
    HostNotEncrypting { network: Name, host: HostRef, obstacle: EncryptionObstacle },
    #[error(
        "encapsulation: pool `{pool}` is behind a XAPI, which has no tunnels of {encapsulation}; expected vxlan or gre"
    )]
    EncapsulationUnknownToXapi { pool: Name, encapsulation: Encapsulation },
    #[error(
        "transport: no host of pool `{pool}` has an address on `{transport}`; {}", choices(.known, "other transports")
    )]
    TransportUnknown { pool: Name, transport: TransportName, known: Listing<TransportName> },
    #[error("mtu: {mtu} is too small; expected {min} bytes at least")]
    MtuTooSmall { mtu: u16, min: u16 },
    #[error(
        "vni: {vni} is taken by network `{network}`; choose another, or leave it out to have one allocated"
    )]
    VniTaken { vni: Vni, network: Name },
    #[error("host `{host}` is disabled in its pool, or not listed there, and so no center")]
    HostOutOfService { host: HostRef },
    #[error(
        "host `{host}` is disabled, and so no center; `asterctl host undrain {host}` makes it one that may be"
    )]
    HostDisabled { host: HostRef },
    #[error(
        "pool `{pool}` of network `{network}` has no star-center yet; see `asterctl explain {network}` for what it waits for"
    )]
    NoStar { network: Name, pool: Name },
    #[error(
        "network `{network}` prefers star-center `{preferred}` in that pool and would go back to it; change the preference \
         with `asterctl network update` first"
    )]
    OtherHostPreferred { network: Name, preferred: HostRef },
    #[error(
        "network `{network}` prefers pool-center `{preferred}` and would go back to it; change the preference with \
         `asterctl network update` first"
    )]
    OtherPoolPreferred { network: Name, preferred: Name },
    #[error("pool `{pool}`: its network {uuid} carries network `{network}` already; each is adopted once")]
    PoolNetworkAdopted { pool: Name, uuid: String, network: Name },
    #[error(
        "pool `{pool}`: `{bridge}` is no bridge of a pool's network; expected 1 to 15 letters and digits"
    )]
    BridgeInvalid { pool: Name, bridge: String },
    #[error("pool-center: `{pool}` is not one of the pools of network `{network}`; {}", choices(.known, "its pools"))]
    PoolCenterUnknown { network: Name, pool: Name, known: Listing<Name> },
    #[error(
        "network `{network}` was not adopted from Xen Orchestra, and there is nobody to release it to; see `asterctl network delete`"
    )]
    NetworkNotAdopted { network: Name },
    #[error(
        "network `{network}` was given pools since it was adopted: {pools}; remove them with `asterctl network update` first"
    )]
    PoolsNotAdopted { network: Name, pools: Listing<Name> },
    #[error(
        "resilience: network `{network}` has two uplinks on its hosts, and Xen Orchestra knows one; run \
         `asterctl network update {network} --resilience single` first"
    )]
    NetworkIsDual { network: Name },
    #[error(
        "network `{network}` still has standbys, or a center on the move; release it when `asterctl topology {network}` shows \
         none"
    )]
    NetworkInMotion { network: Name },
    #[error(
        "network `{network}` is one star over the hosts of all of its pools; its pool-center moves only when its star has no \
         host left"
    )]
    NetworkIsOneStar { network: Name },
    #[error("network `{network}` is a mesh and has no centers")]
    NetworkIsMesh { network: Name },
    #[error("shape: network `{network}` was adopted and keeps its shape; move its VMs to a new network")]
    AdoptedShape { network: Name },
    #[error("shape: only an adopted network can be one star; expected stars or mesh")]
    OneStarRequested,
    #[error(
        "network `{network}` can't be a mesh: Open vSwitch has no protected ports on {hosts}; upgrade it to 2.7 or \
         later, or use `--shape stars`"
    )]
    NoProtectedPorts { network: Name, hosts: Listing<HostRef> },
    #[error(
        "network `{network}` would have {hosts} hosts, and a mesh has at most {limit}; use `--shape stars`"
    )]
    MeshTooLarge { network: Name, hosts: usize, limit: usize },
    #[error("network `{network}` is being released; it can't be changed any more")]
    NetworkReleasing { network: Name },
    #[error("{setting}: {value} is out of range; expected {min} to {max}")]
    SettingOutOfRange { setting: String, value: u32, min: u32, max: u32 },

    #[error("{resource}: {refusal}")]
    OfResource { resource: Resource, refusal: Box<Refusal> },
    #[error("{resource}: its configuration is not the expected one; read it again and repeat the change")]
    ConfigurationChanged { resource: Resource },
    #[error(
        "identity: the id of {resource} conflicts with the ids of the lost cluster; restore into a newly initialised cluster"
    )]
    IdentityConflict { resource: Resource },

    #[error("epoch {epoch} is not the current one, {current}: another controller leads")]
    StaleEpoch { epoch: u64, current: u64 },
    #[error("planned upon revision {based_on}, and the state is at {revision}: plan again")]
    StalePlan { based_on: u64, revision: u64 },
    #[error("the plan for network `{network}` breaks an invariant: {what}")]
    InvalidPlan { network: String, what: String },
}

impl Refusal {
    /// Names the resource of a configuration that was refused.
    pub(crate) fn of(self, resource: &Resource) -> Self {
        Self::OfResource { resource: resource.clone(), refusal: Box::new(self) }
    }
}

/// The first names of a list, for a message. The other names are only counted, because a refusal is stored in
/// its client's session, which is part of the state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing<T> {
    pub shown: Box<[T]>,
    /// How many are not shown.
    pub more: usize,
}

/// This many names fit on one line of a terminal.
const SHOWN: usize = 8;

impl<T> Listing<T> {
    pub fn is_empty(&self) -> bool {
        self.shown.is_empty()
    }
}

impl<T> FromIterator<T> for Listing<T> {
    fn from_iter<I: IntoIterator<Item = T>>(all: I) -> Self {
        let mut all = all.into_iter();
        let shown = all.by_ref().take(SHOWN).collect();
        Self { shown, more: all.count() }
    }
}

impl<T: fmt::Display> fmt::Display for Listing<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, name) in self.shown.iter().enumerate() {
            let separator = if index == 0 { "" } else { ", " };
            write!(f, "{separator}{name}")?;
        }
        if self.more > 0 { write!(f, " and {} more", self.more) } else { Ok(()) }
    }
}

fn and_ipsec(is_encrypted: &bool) -> &'static str {
    if *is_encrypted { " and IPsec" } else { "" }
}

/// The wording that the audit trail stores. Unlike the obstacle's own text, it must not change.
fn stored_text(obstacle: EncryptionObstacle) -> &'static str {
    match obstacle {
        EncryptionObstacle::Datapath => {
            "its bridges run in userspace, where no IPsec reaches; it needs the datapath `system`"
        }
        EncryptionObstacle::Guard => {
            "it does not say that its guard is in force; install IPsec and the guard there \
             (`cluster-config/host/README.md`)"
        }
        EncryptionObstacle::PartialCertificate => {
            "it has a part of a certificate for IPsec, which rules keys out too; set all of \
             `other_config:certificate`, `private_key` and `ca_cert` and `external_ids:system-id` in its \
             root row, or none of the first three"
        }
        EncryptionObstacle::NoCertificate => {
            "it has no certificate for IPsec; install one there (`cluster-config/host/README.md`)"
        }
        EncryptionObstacle::Certificate => {
            "it has a certificate for IPsec, and takes no keys beside it; when all hosts of the network have \
             one, `asterctl network update NETWORK --authentication certificates`"
        }
    }
}

fn or_update(host: &HostRef, can_be_updated: bool) -> String {
    if can_be_updated {
        format!(", or change that host with `asterctl host update {host}`")
    } else {
        String::new()
    }
}

/// What would have been valid.
fn choices<T: fmt::Display>(known: &Listing<T>, what: &str) -> String {
    if known.is_empty() { format!("there are no {what}") } else { format!("{what}: {known}") }
}
