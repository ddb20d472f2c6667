//! Why the state refused a command. Each sentence names what is wrong and what would be valid.
//!
//! The audit trail stores these sentences, so they are replicated state. Before you change one, copy it to
//! [`Refusal::audit_text`].

mod audit_text;

use std::{fmt, net::IpAddr};

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        endpoint::OvsdbEndpoint,
        id::{NodeId, SessionId},
        name::{Name, TransportName},
    },
    state::{
        cluster::level::FeatureLevel,
        networks::{
            encryption::EncryptionObstacle,
            network::{Encapsulation, Vni, is_default},
        },
        requests::{command::HostRef, resource::Resource},
    },
};

/// The reason why the state refused a command. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Refusal {
    #[error("the cluster is not initialised: run `asterctl cluster init` first")]
    NotInitialised,
    #[error("the cluster is already initialised, as `{name}`")]
    AlreadyInitialised { name: Name },
    #[error(
        "session {session} is unknown or has expired, so the outcome of its requests is unknown; check \
         the state, then open a new session"
    )]
    UnknownSession { session: SessionId },
    #[error("request {sequence} is out of sequence: expected {expected}, or a retry of the one before")]
    OutOfSequence { sequence: u64, expected: u64 },
    #[error("no more than {limit} {what} are supported")]
    TooMany { what: String, limit: usize },
    #[error("all {what} numbers are used, and numbers are never reused")]
    Exhausted { what: String },
    #[error(
        "{feature} needs feature level {needed}, and the cluster is at level {level}: upgrade all \
         controllers, then run `asterctl upgrade finalize`"
    )]
    FeatureClosed { feature: String, needed: FeatureLevel, level: FeatureLevel },
    #[error(
        "network `{network}`: detection `fast` no longer exists, since it caused false failovers; expected \
         `normal`, which is the default"
    )]
    FastDetection { network: Name },

    #[error(
        "controller {node} was removed from this cluster, and its id is used up; choose one that was never used"
    )]
    NodeRetired { node: NodeId },
    #[error(
        "controller {node} is already joining, at {address}; remove it first, and choose another id for the new \
         one"
    )]
    NodeInvited { node: NodeId, address: String },
    #[error("the backup belongs to another cluster, `{found}` ({id}); expected a backup of this cluster")]
    OtherClustersBackup { found: Name, id: String },

    #[error("pool: there is no pool `{name}`; {}", choices(.known, "pools"))]
    UnknownPool { name: Name, known: Listing<Name> },
    #[error("pool: the name `{name}` is taken; choose another")]
    PoolNameTaken { name: Name },
    #[error("pool: `{pool}` is leaving; `asterctl pool add {pool}` keeps it")]
    PoolIsLeaving { pool: Name },
    #[error("pool: this pool, {uuid}, was already added as `{pool}`")]
    PoolKnown { pool: Name, uuid: String },
    #[error("pool: `{pool}` is a static pool and has no XAPI")]
    PoolIsStatic { pool: Name },
    #[error("pool `{pool}`: its XAPI lists its hosts; add the host to the pool there, and it appears here")]
    PoolListsHosts { pool: Name },
    #[error("pool `{pool}`: the inventory belongs to another pool, {uuid}")]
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
        /// Whether every controller knows how to change a host in place.
        #[serde(default, skip_serializing_if = "is_default")]
        can_be_updated: bool,
    },
    #[error(
        "host `{host}`: its pool's XAPI sets its endpoint and transports; change them there (`xe \
         pif-reconfigure-ip`, `xe network-param-set MTU=`)"
    )]
    HostOfXapi { host: HostRef },
    #[error(
        "host `{host}`: its pool's XAPI sets its name; change it there (`xe host-param-set name-label=`)"
    )]
    HostNamedByXapi { host: HostRef },
    #[error(
        "ovsdb: {endpoint} is not the address of a host; expected tcp:IP[:PORT], ssl:IP[:PORT] or \
         unix:/PATH"
    )]
    EndpointInvalid { endpoint: OvsdbEndpoint },
    #[error(
        "ovsdb: {endpoint} is already the endpoint of host `{host}`; a host can be in one pool only. For \
         another name, use `asterctl host rename` or `asterctl pool rename`"
    )]
    EndpointTaken { endpoint: OvsdbEndpoint, host: HostRef },
    #[error("transport `{transport}`: host `{host}` already has the address {address}")]
    TransportAddressTaken { transport: TransportName, address: std::net::IpAddr, host: HostRef },
    #[error(
        "transport `{transport}`: {address} can't carry tunnels; expected the host's own unicast address"
    )]
    TransportAddressInvalid { transport: TransportName, address: IpAddr },
    #[error("transport `{transport}`: outside is {outside}; expected a unicast address of its IP version")]
    OutsideAddressInvalid { transport: TransportName, outside: IpAddr },
    #[error("transport: a host needs at least one, as NAME=ADDRESS")]
    NoTransport,
    #[error(
        "transport: host `{host}` has no `{transport}`; {}; a new one needs an address", choices(.known, "its transports")
    )]
    TransportNotOnHost { host: HostRef, transport: TransportName, known: Listing<TransportName> },
    #[error("transport: `{transport}` can't be both changed and removed; name it once")]
    TransportSetAndRemoved { transport: TransportName },
    #[error("transport `{transport}`: MTU {mtu} is out of range; expected {min} to {max} bytes")]
    TransportMtuInvalid { transport: TransportName, mtu: u16, min: u16, max: u16 },
    #[error(
        "host `{host}` is listed by its pool's XAPI; eject it from the pool there, or drain it with `asterctl host drain {host}`"
    )]
    HostListed { host: HostRef },
    #[error("host `{host}` is leaving; `asterctl host undrain {host}` keeps it")]
    HostLeaving { host: HostRef },
    #[error("host `{host}` is the preferred center of networks: {networks}; change that first")]
    HostPreferred { host: HostRef, networks: Listing<Name> },

    #[error("network: there is no network `{name}`; {}", choices(.known, "networks"))]
    UnknownNetwork { name: Name, known: Listing<Name> },
    #[error("network: the name `{name}` is taken; choose another")]
    NetworkNameTaken { name: Name },
    #[error("network: there is no deleted network `{name}`; {}", choices(.known, "deleted networks"))]
    UnknownDeletedNetwork { name: Name, known: Listing<Name> },
    #[error("network: `{name}` exists; to restore an earlier network of this name, rename this one first")]
    NetworkNotDeleted { name: Name },
    #[error("description: expected one line of at most {max} characters, without control characters")]
    DescriptionInvalid { max: usize },
    #[error("encrypted: network `{network}` would span `{host}`, and IPsec through NAT is not supported")]
    NatNotEncrypted { network: Name, host: HostRef },
    #[error("pools: a network needs at least one pool")]
    NoPools,
    #[error("pool `{pool}` is not part of network `{network}`; {}", choices(.known, "its pools"))]
    PoolNotInNetwork { network: Name, pool: Name, known: Listing<Name> },
    #[error("pools: `{pool}` can't be both set and removed; name it once")]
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
        "transport: host `{host}` uses IPv{version}, and other hosts of network `{network}` do not; all \
         need the same IP version"
    )]
    MixedIpVersions { network: Name, host: HostRef, version: u8 },
    #[error(
        "mtu: {mtu} is too large for network `{network}`: on transport `{transport}` of host `{host}`, \
         the MTU of {transport_mtu} less {overhead} bytes of {encapsulation}{}{} leaves {max}",
        and_ipsec(.is_encrypted),
        if *.is_shared { " and the tag of shared tunnels" } else { "" }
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
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_shared: bool,
    },
    #[error("encrypted: the cluster has no secret for tunnel keys yet; try again")]
    NoTunnelSecret,
    #[error(
        "encrypted: network `{network}` was adopted from Xen Orchestra and can't be encrypted; create an \
         encrypted network and move the VMs there"
    )]
    AdoptedNotEncrypted { network: Name },
    #[error(
        "encrypted: network `{network}` would be GRE over IPv6 on host `{host}`, which IPsec can't \
         encrypt; expected vxlan or geneve"
    )]
    GreOverIpv6NotEncrypted { network: Name, host: HostRef },
    #[error("host `{host}` can't be in network `{network}`, which is encrypted: {obstacle}")]
    HostNotEncrypting { network: Name, host: HostRef, obstacle: EncryptionObstacle },
    #[error(
        "encapsulation: the XAPI of pool `{pool}` does not support {encapsulation}; expected vxlan or gre"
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
    #[error("host `{host}` can't be a center: its pool has disabled it, or does not list it")]
    HostOutOfService { host: HostRef },
    #[error("host `{host}` can't be a center: it is drained; run `asterctl host undrain {host}` first")]
    #[serde(rename = "host_disabled")]
    HostDrained { host: HostRef },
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
    #[error("pool `{pool}`: its network {uuid} was already adopted as `{network}`")]
    PoolNetworkAdopted { pool: Name, uuid: String, network: Name },
    #[error("pool `{pool}`: `{bridge}` is not a valid bridge name; expected 1 to 15 letters and digits")]
    BridgeInvalid { pool: Name, bridge: String },
    #[error("pool-center: `{pool}` is not one of the pools of network `{network}`; {}", choices(.known, "its pools"))]
    PoolCenterUnknown { network: Name, pool: Name, known: Listing<Name> },
    #[error(
        "network `{network}` was not adopted from Xen Orchestra, so it can't be released; see `asterctl \
         network delete`"
    )]
    NetworkNotAdopted { network: Name },
    #[error(
        "network `{network}` was given pools since it was adopted: {pools}; remove them with `asterctl network update` first"
    )]
    PoolsNotAdopted { network: Name, pools: Listing<Name> },
    #[error(
        "resilience: network `{network}` is dual, and Xen Orchestra supports only single; run `asterctl \
         network update {network} --resilience single` first"
    )]
    NetworkIsDual { network: Name },
    #[error(
        "network `{network}` still has standbys, or a center is moving; release it when `asterctl \
         topology {network}` shows neither"
    )]
    NetworkInMotion { network: Name },
    #[error(
        "network `{network}` is one star over all of its pools; its pool-center can't move while that \
         pool has a host"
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
    #[error("gateway of network `{network}`: {why}")]
    GatewayImpossible { network: Name, why: String },
    #[error("firewall of network `{network}`: {problem}")]
    Firewall { network: Name, problem: String },
    #[error("subnet of network `{network}`: {problem}")]
    Subnet { network: Name, problem: String },
    #[error("interfaces of network `{network}`: {problem}")]
    Interfaces { network: Name, problem: String },
    #[error("tunnels: network `{network}` can't share, since {why}; expected `own`")]
    CannotShare { network: Name, why: String },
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
    #[error("the plan is based on revision {based_on}, but the state is at {revision}: plan again")]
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
    /// How many further names are not shown.
    pub more: usize,
}

/// How many names a list shows. This many fit on one line of a terminal.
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

fn or_update(host: &HostRef, can_be_updated: bool) -> String {
    if can_be_updated {
        format!(", or change that host with `asterctl host update {host}`")
    } else {
        String::new()
    }
}

/// Words the names that would have been valid.
fn choices<T: fmt::Display>(known: &Listing<T>, what: &str) -> String {
    if known.is_empty() { format!("there are no {what}") } else { format!("{what}: {known}") }
}
