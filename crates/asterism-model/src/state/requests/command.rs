//! Commands: the entries of the Raft log.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use super::arguments::{
    HostChange, HostRef, HostSpec, NetworkChange, NetworkSpec, PoolAttachmentSpec, TransportChange,
};
use crate::{
    base::{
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
            encryption::Guard,
            firewall::{FirewallChange, MemberReport},
            gateway::Gateway,
            network::is_default,
            topology::TopologyPlan,
        },
        pools::{
            inventory::PoolInventory, pool::Uplinks, pool_link::PoolLink, pool_report::PoolReport,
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
    #[serde(rename = "enable_host")]
    UndrainHost {
        host: HostRef,
    },
    #[serde(rename = "disable_host")]
    DrainHost {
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
    /// Records that a host is sick or recovers. `None` removes its record.
    RecordSickness {
        host: HostId,
        epoch: u64,
        record: Option<crate::state::records::host_record::SicknessRecord>,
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
    /// Records that a controller's state differs from the majority's.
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
    /// Enables the features of a newer version. Older controllers stop at this entry.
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
    /// Gives a host of a static pool another name in that pool.
    RenameHost {
        host: HostRef,
        to: Name,
    },
    RenamePool {
        pool: Name,
        to: Name,
    },
    ChangeFirewall(FirewallChange),
    /// Records changes of the VMs in networks with a firewall or a subnet, and assigns their addresses.
    RecordMembers(MemberReport),
    /// Frees addresses of absent VMs at once, and those that running VMs have only by an earlier lease.
    ReleaseAddresses {
        network: Name,
        addresses: BTreeSet<std::net::Ipv4Addr>,
    },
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
    /// Controllers refuse all certificates with this public key from now on.
    RevokeCertificate {
        name: String,
        key_id: String,
    },
    ReplaceHostCa(crate::state::cluster::host_access::HostCaReplacement),
    RecordHostAccess(crate::state::cluster::host_access::HostAccessReport),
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
    /// Starts a new timeline from this state. The operation is applied to a survivor's disk while no
    /// controller runs. It is also proposed, without lost members, when an operator accepts the loss of
    /// changes.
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
