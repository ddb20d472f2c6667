//! Commands: the entries of the Raft log.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
};

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        endpoint::OvsdbEndpoint,
        id::{ClusterId, HostId, NetworkId, NodeId, PoolId, SessionId, XapiUuid},
        name::{Name, TransportName},
    },
    state::{
        NetworkState, Timestamp,
        cluster::{
            access::StoredToken,
            caller::Caller,
            level::FeatureLevel,
            membership::MemberChange,
            secret::{ReencryptedSecret, SealedSecret},
            settings::SettingsChange,
        },
        networks::{
            adoption::AdoptionSpec,
            bfd_address::BfdSecret,
            deleted::DeletedNetwork,
            encryption::{Authentication, Guard},
            firewall::{FirewallChange, MemberReport},
            gateway::Gateway,
            network::{Detection, Encapsulation, Resilience, Shape, Vni, is_default},
            topology::TopologyPlan,
            trunk::TunnelMode,
        },
        pools::{
            inventory::PoolInventory,
            pool::{Datapath, Transport, Uplinks},
            pool_link::PoolLink,
            pool_report::PoolReport,
            xapi::XapiAccess,
        },
        records::{
            alarms::{AlarmReport, Delivery, SilenceChange, WebhookChange},
            history::Report,
        },
        requests::{batch::Batch, refusal::Refusal},
    },
};

/// One entry of the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The operator who requested the command; absent for commands of the controllers themselves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<Caller>,
    /// Makes a retry take effect once; absent for commands of the controllers themselves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<RequestId>,
    /// The proposing leader's clock. Only [`Operation::CorrectClock`] turns the state's time back.
    pub at: Timestamp,
    pub operation: Operation,
}

/// A request's place in its session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestId {
    pub session: SessionId,
    /// 1 for the first request of the session, one more for each next.
    pub sequence: u64,
}

/// A change of the state. Operators' operations use names, which `apply` resolves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// Gives the cluster its id and name; refused if it already has others.
    InitCluster {
        cluster: ClusterId,
        name: Name,
    },
    OpenSession,
    /// A new leader's first entry: raises the epoch of the fence.
    ClaimEpoch {
        node: NodeId,
    },
    AddPool {
        name: Name,
    },
    /// Adds a XAPI pool. Its hosts come from its inventory.
    AddXapiPool {
        name: Name,
        /// `pool.uuid`, as it was seen when the operator's password was tried.
        uuid: XapiUuid,
        access: Box<XapiAccess>,
    },
    /// Sets another password, address or certificate for a pool's XAPI.
    ChangeXapiAccess {
        pool: Name,
        access: Box<XapiAccess>,
    },
    /// A static pool must be empty. The hosts of a XAPI pool are removed with it; `force` does not wait for
    /// their cleanup.
    RemovePool {
        pool: Name,
        #[serde(default, skip_serializing_if = "is_default")]
        force: bool,
    },
    /// Records the hosts and networks that a pool's XAPI lists.
    RecordInventory {
        pool: PoolId,
        epoch: u64,
        inventory: PoolInventory,
    },
    /// Records whether a pool trusts the cluster.
    RecordPoolReport {
        pool: PoolId,
        epoch: u64,
        report: PoolReport,
    },
    AddHost {
        pool: Name,
        host: HostSpec,
    },
    /// Changes the address, MTU or endpoint of a host in place.
    UpdateHost {
        host: HostRef,
        change: HostChange,
    },
    EnableHost {
        host: HostRef,
    },
    DisableHost {
        host: HostRef,
    },
    /// Empties the host's target. The host is forgotten when its OVSDB is clean, or at once if `force`.
    RemoveHost {
        host: HostRef,
        force: bool,
    },
    /// The leader has seen that a leaving host has no row of ours.
    ForgetHost {
        host: HostId,
        epoch: u64,
    },
    /// Records whether a host's Open vSwitch has active-backup bonds.
    RecordUplinks {
        host: HostId,
        epoch: u64,
        uplinks: Uplinks,
    },
    /// Records whether a host's Open vSwitch has protected ports.
    RecordProtectedPorts {
        host: HostId,
        epoch: u64,
        are_missing: bool,
    },
    /// Slows down the BFD of a host whose tunnels keep failing briefly. A `min_ms` of 0 ends the limit.
    LimitBfd {
        host: HostId,
        epoch: u64,
        min_ms: u32,
    },
    /// Sets the BFD multiplier between two pools whose tunnels keep failing briefly. `None` resets it.
    SetBfdMultiplier {
        link: PoolLink,
        epoch: u64,
        multiplier: Option<u32>,
    },
    /// Records whether a host reports an active guard, and whether it has a certificate for IPsec.
    RecordGuard {
        host: HostId,
        epoch: u64,
        guard: Guard,
        /// See [`crate::Host::certificate`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        certificate: Option<Name>,
    },
    /// Replaces the secret from which the keys of encrypted networks are derived.
    TurnTunnelKeys {
        secret: SealedSecret,
        /// Whether to keep a secret that the state already has.
        #[serde(default, skip_serializing_if = "is_default")]
        is_first: bool,
    },
    /// Records that a replica's state differs from the majority's.
    ReportDivergence {
        node: NodeId,
        epoch: u64,
        /// The log index at which the states were compared.
        index: u64,
    },
    /// Sets the replicated clock back, because it is ahead of the voters' clocks.
    CorrectClock {
        epoch: u64,
        to: Timestamp,
    },
    ChangeSettings(SettingsChange),
    /// Sets the secret for BFD addresses, unless the state already has one.
    SetBfdSecret {
        secret: BfdSecret,
    },
    /// Enables the features of a newer version. Older replicas stop at this entry.
    RaiseLevel {
        level: FeatureLevel,
    },
    /// Switches to another cluster key, and replaces `secrets` with their newly encrypted forms. A secret
    /// that was changed meanwhile is not replaced.
    ResealSecrets {
        key_id: String,
        secrets: Vec<ReencryptedSecret>,
    },
    CreateNetwork(NetworkSpec),
    UpdateNetwork {
        network: Name,
        change: NetworkChange,
    },
    DeleteNetwork {
        network: Name,
    },
    /// Creates a deleted network again under its id, so that it has the same bridges.
    RestoreNetwork {
        network: Name,
        /// Absent: the last network of this name that was deleted.
        #[serde(default, skip_serializing_if = "is_default")]
        from: Option<Box<DeletedNetwork>>,
    },
    RenameNetwork {
        network: Name,
        to: Name,
    },
    ChangeFirewall(FirewallChange),
    /// Records changes of the VMs in networks with a firewall.
    RecordMembers(MemberReport),
    /// The leader found a bridge without the flows of its firewall.
    RecordLostRules {
        epoch: u64,
        network: NetworkId,
        host: HostId,
    },
    /// Several changes of the configuration: all of them, or none.
    Batch(Box<Batch>),
    /// Takes over networks that Xen Orchestra's plugin made: all of them, or none.
    AdoptNetworks {
        networks: Vec<AdoptionSpec>,
    },
    /// Releases an adopted network. It is removed from the state when none of our keys is left on it.
    ReleaseNetwork {
        network: Name,
    },
    /// The leader has seen that a released network has none of our keys any more.
    ForgetNetwork {
        network: NetworkId,
        epoch: u64,
    },
    /// Confirms the VLAN that the leader has seen for a gateway that was stored by name only.
    BindGateway {
        network: NetworkId,
        epoch: u64,
        gateway: Gateway,
    },
    /// Adds a pool to a network, because the leader has seen one of the network's VMs arrive there.
    ExtendNetwork {
        network: NetworkId,
        pool: PoolId,
        transport: TransportName,
        epoch: u64,
    },
    /// Makes a host the star-center of its pool, make before break. The host keeps the role until it becomes
    /// unavailable.
    MoveCenter {
        network: Name,
        host: HostRef,
    },
    /// Makes a pool the pool-center, make before break. The pool keeps the role until it becomes unavailable.
    MovePoolCenter {
        network: Name,
        pool: Name,
    },
    /// Records a denied call in the audit trail.
    RecordDenied {
        /// The called method, such as `Write`.
        method: String,
        #[serde(default, skip_serializing_if = "is_default")]
        subject: String,
        #[serde(default, skip_serializing_if = "is_default")]
        details: String,
    },
    RecordCertificate(crate::state::cluster::access::KnownCertificate),
    /// Replicas refuse all certificates with this public key from now on.
    RevokeCertificate {
        name: String,
        key_id: String,
    },
    IssueToken {
        id: String,
        token: StoredToken,
    },
    UseToken {
        id: String,
        attempt: String,
        now: Timestamp,
    },
    RecordHistory {
        epoch: u64,
        report: Box<Report>,
    },
    RecordAlarms(Box<AlarmReport>),
    SilenceAlarm(SilenceChange),
    ChangeWebhook(WebhookChange),
    RecordDelivery(Delivery),
    RecordSeen(crate::state::networks::unseen::Seen),
    /// Changes the members of the controllers' cluster.
    ChangeMembers(MemberChange),
    /// Replaces the state with an earlier one of this cluster, and starts a new timeline.
    RestoreState {
        /// The earlier state, without its sessions and events.
        state: Box<NetworkState>,
        /// The current members.
        members: BTreeSet<NodeId>,
    },
    /// Starts a new timeline from this state. The operation is applied to a survivor's disk while no replica
    /// runs. It is also proposed, without lost members, when an operator accepts the loss of changes.
    RecoverCluster {
        survivor: NodeId,
        /// All other members.
        lost: BTreeSet<NodeId>,
    },
    /// The planner's choices. Refused when the state has changed since `based_on`, or a newer leader has
    /// claimed an epoch: then plan again.
    AdoptTopology {
        epoch: u64,
        /// The [`crate::NetworkState::revision`] that the plan is based on.
        based_on: u64,
        changes: BTreeMap<NetworkId, TopologyPlan>,
    },
}

/// A host as operators write it: `pool/host`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HostRef {
    pub pool: Name,
    pub host: Name,
}

impl fmt::Display for HostRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.pool, self.host)
    }
}

impl std::str::FromStr for HostRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (pool, host) =
            text.split_once('/').ok_or_else(|| format!("`{text}` is not a host: expected POOL/HOST"))?;
        let parse = |part: &str| part.parse::<Name>().map_err(|error| error.to_string());
        Ok(Self { pool: parse(pool)?, host: parse(host)? })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostSpec {
    pub name: Name,
    pub ovsdb: OvsdbEndpoint,
    pub datapath: Datapath,
    pub transports: BTreeMap<TransportName, Transport>,
}

/// A change of a host; absent fields keep their values.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ovsdb: Option<OvsdbEndpoint>,
    /// Transports to change, or to add.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set_transports: BTreeMap<TransportName, TransportChange>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remove_transports: Vec<TransportName>,
}

/// The changes of a transport; absent fields stay as they are. A new transport needs an address; its MTU is
/// that of Ethernet unless given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TransportChange {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtu: Option<u16>,
    /// `Some(None)` takes the outside address away.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub outside: Option<Option<IpAddr>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkSpec {
    pub name: Name,
    #[serde(default, skip_serializing_if = "is_default")]
    pub description: String,
    pub encapsulation: Encapsulation,
    /// In bytes. The default is the largest MTU that fits all transports, at most 1500. Without hosts, it is
    /// the MTU that fits Ethernet over IPv6.
    pub mtu: Option<u16>,
    /// If absent, the planner allocates a VNI.
    pub vni: Option<Vni>,
    pub resilience: Resilience,
    #[serde(default, skip_serializing_if = "is_default")]
    pub detection: Detection,
    #[serde(default, skip_serializing_if = "is_default")]
    pub shape: Shape,
    pub pools: BTreeMap<Name, PoolAttachmentSpec>,
    pub preferred_pool: Option<Name>,
    /// See [`crate::PrivateNetwork::is_encrypted`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_encrypted: bool,
    /// See [`crate::PrivateNetwork::authentication`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub authentication: Authentication,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<Gateway>,
    /// If absent, a network that can share tunnels gets the cluster's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tunnels: Option<TunnelMode>,
}

/// How a pool takes part in a network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolAttachmentSpec {
    pub transport: TransportName,
    pub preferred_host: Option<Name>,
}

/// A change of a network; absent fields keep their values.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NetworkChange {
    #[serde(default, skip_serializing_if = "is_default")]
    pub description: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mtu: Option<u16>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resilience: Option<Resilience>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detection: Option<Detection>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shape: Option<Shape>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_encrypted: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authentication: Option<Authentication>,
    /// Pools to add, or whose attachment to replace.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set_pools: BTreeMap<Name, PoolAttachmentSpec>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remove_pools: Vec<Name>,
    /// The hosts to prefer, by pool; no host takes the preference away.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub prefer_hosts: BTreeMap<Name, Option<Name>>,
    /// The pool to prefer; `Some(None)` takes the preference away.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub prefer_pool: Option<Option<Name>>,
    /// `Some(None)` removes the gateway.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "double_option")]
    pub gateway: Option<Option<Gateway>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tunnels: Option<TunnelMode>,
}

/// The answer of `apply` to one command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The command took effect.
    Applied {
        /// The state's [revision](crate::NetworkState::revision) after the command.
        revision: u64,
        effect: Effect,
    },
    /// Nothing was changed.
    Refused(Refusal),
}

/// What an applied command created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// The operation changed existing objects, or found them correct.
    Done,
    Session(SessionId),
    Epoch(u64),
    Pool(PoolId),
    Host(HostId),
    Network(NetworkId),
}

/// Distinguishes "keep" from "remove" in JSON: an absent field from null.
mod double_option {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    // The signature is serde's: it passes a reference to the field.
    #[allow(clippy::ref_option)]
    pub fn serialize<S: Serializer, T: Serialize>(
        value: &Option<Option<T>>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        value.as_ref().and_then(Option::as_ref).serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
        deserializer: D,
    ) -> Result<Option<Option<T>>, D::Error> {
        Option::deserialize(deserializer).map(Some)
    }
}
