//! Events for operators: what happened in the state, in order, with causes.

use serde::{Deserialize, Serialize};

use crate::{
    base::{id::NodeId, name::Name},
    state::{
        Timestamp,
        cluster::{level::FeatureLevel, membership::MemberEvent, settings::ClusterSettings},
        networks::{
            encryption::Guard,
            firewall::Mac,
            network::{Shape, Vni},
            topology::Cause,
            trunk::SharedEvent,
        },
        pools::{
            pool::{Standing, Uplinks},
            pool_report::PoolReport,
        },
    },
};

/// How many events the state keeps; older ones are dropped. More would enlarge each snapshot.
pub const MAX_EVENTS: usize = 1000;

/// One event. Objects have their names of that time; an object that was already removed appears by its id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Counts up by one with every event of a timeline.
    pub sequence: u64,
    pub at: Timestamp,
    /// Set if the event concerns shared tunnels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared: Option<SharedEvent>,
    /// The old and new values, if `kind` lacks them.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub difference: String,
    #[serde(flatten)]
    pub kind: EventKind,
}

/// What happened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum EventKind {
    ClusterInitialised {
        name: Name,
    },
    EpochClaimed {
        node: NodeId,
        epoch: u64,
    },
    /// A controller's state differed from the majority's after the log entry `index`.
    #[serde(rename = "replica_diverged")]
    ControllerDiverged {
        node: NodeId,
        index: u64,
    },
    /// The replicated clock had run ahead by `ahead_ms`, and was set back. Earlier records may have dates in
    /// the future.
    ClockCorrected {
        ahead_ms: u64,
    },
    PoolAdded {
        pool: Name,
    },
    PoolRemoved {
        pool: Name,
    },
    HostAdded {
        pool: Name,
        host: Name,
    },
    /// An operator changed a host's addresses, transports or OVSDB endpoint.
    HostUpdated {
        pool: Name,
        host: Name,
        /// The old and new values.
        changes: String,
    },
    HostRenamed {
        pool: Name,
        host: Name,
        to: Name,
    },
    PoolRenamed {
        pool: Name,
        to: Name,
    },
    HostStandingChanged {
        pool: Name,
        host: Name,
        standing: Standing,
    },
    /// The leader set the host's shortest BFD interval; 0 ends the limit.
    HostBfdLimited {
        pool: Name,
        host: Name,
        min_ms: u32,
    },
    PoolLinkLossy {
        pool: Name,
        peer: Name,
        multiplier: u32,
    },
    PoolLinkReset {
        pool: Name,
        peer: Name,
    },
    /// The host's Open vSwitch has gained or lost support for active-backup bonds.
    HostUplinksChanged {
        pool: Name,
        host: Name,
        uplinks: Uplinks,
    },
    /// The host's guard became active or inactive.
    HostGuardChanged {
        pool: Name,
        host: Name,
        guard: Guard,
    },
    /// The host has a first or another certificate for IPsec, or no longer has one.
    HostCertificateChanged {
        pool: Name,
        host: Name,
        /// The name in the certificate.
        certificate: Option<Name>,
    },
    /// The keys of encrypted networks come from another secret.
    TunnelKeysTurned,
    SettingsChanged {
        settings: ClusterSettings,
    },
    /// The features of this level are enabled, since every controller supports them. This can't be undone.
    LevelRaised {
        level: FeatureLevel,
    },
    /// Secrets are sealed with another of the cluster's keys.
    SecretsKeyChanged {
        key_id: String,
    },
    CertificateRevoked {
        name: String,
        key_id: String,
    },
    TokenUsed {
        node: Option<NodeId>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        name: Option<String>,
    },
    AlarmSilenced {
        id: String,
        until: Timestamp,
        reason: String,
    },
    AlarmUnsilenced {
        id: String,
    },
    WebhookSet {
        webhook: Name,
    },
    WebhookRemoved {
        webhook: Name,
    },
    /// A change of the controllers' membership.
    MemberChanged {
        node: NodeId,
        change: MemberEvent,
    },
    /// The cluster was restored, recovered or taken over. All later epochs are greater than `epoch`.
    TimelineBegun {
        epoch: u64,
        cause: TimelineCause,
    },
    /// The access data of the pool's XAPI changed.
    PoolAccessChanged {
        pool: Name,
    },
    /// The pool trusts the cluster, or does so no longer.
    PoolReported {
        pool: Name,
        report: PoolReport,
    },
    /// The pool is being removed with its hosts.
    PoolLeaving {
        pool: Name,
    },
    /// The pool's removal was cancelled.
    PoolKept {
        pool: Name,
    },
    /// The pool's XAPI reported a change of a host.
    HostReported {
        pool: Name,
        host: Name,
        report: HostReport,
    },
    HostForgotten {
        pool: Name,
        host: Name,
    },
    NetworkCreated {
        network: Name,
    },
    NetworkUpdated {
        network: Name,
    },
    NetworkExtended {
        network: Name,
        pool: Name,
    },
    /// A running VM gets another IP address, since a pin has begun or ceased to match it.
    AddressChanged {
        network: Name,
        vm: String,
        from: std::net::Ipv4Addr,
        to: std::net::Ipv4Addr,
    },
    /// A firewall gave a MAC address to another VM. `from` and `to` name the two VMs.
    MacAddressMoved {
        network: Name,
        mac: Mac,
        from: String,
        to: String,
    },
    /// The leader found a bridge with VMs and without the flows of its enforced firewall.
    FirewallRulesLost {
        network: Name,
        pool: Name,
        host: Name,
    },
    /// The network's traffic has switched to the tunnels of this shape.
    NetworkConverted {
        network: Name,
        shape: Shape,
    },
    NetworkDeleted {
        network: Name,
    },
    NetworkRestored {
        network: Name,
    },
    NetworkRenamed {
        network: Name,
        to: Name,
    },
    /// The network was taken over from Xen Orchestra's plugin.
    NetworkAdopted {
        network: Name,
    },
    /// The network is being returned to the plugin.
    NetworkReleasing {
        network: Name,
    },
    /// The network was returned to the plugin, and deleted from the state.
    NetworkReleased {
        network: Name,
    },
    VniAllocated {
        network: Name,
        vni: Vni,
    },
    /// A pool has another star-center. `from` and `to` are hosts; `to` is absent if none is available.
    StarCenterElected {
        network: Name,
        pool: Name,
        from: Option<Name>,
        to: Option<Name>,
        cause: Option<Cause>,
        /// The evidence against `from`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        evidence: Option<String>,
    },
    StandbyChosen {
        network: Name,
        pool: Name,
        from: Option<Name>,
        to: Option<Name>,
    },
    /// A planned move of the star-center began, or was cancelled if `to` is absent.
    CenterMoveBegun {
        network: Name,
        pool: Name,
        to: Option<Name>,
        cause: Option<Cause>,
    },
    /// A planned move of the pool-center began, or was cancelled if `to` is absent.
    PoolMoveBegun {
        network: Name,
        to: Option<Name>,
        cause: Option<Cause>,
    },
    /// The network has another pool-center. `from` and `to` are pools.
    PoolCenterElected {
        network: Name,
        from: Option<Name>,
        to: Option<Name>,
        cause: Option<Cause>,
    },
}

/// Why a timeline began.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TimelineCause {
    /// A backup was restored.
    Restored {
        /// When the backup's state was saved.
        taken_at: Timestamp,
    },
    /// All other controllers, or changes that hosts still had, were permanently abandoned.
    Recovered { survivor: NodeId },
    /// A new cluster replaced a lost one, from its exported configuration.
    TakenOver,
}

/// A change of a host that its pool's XAPI reported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HostReport {
    Enabled,
    Disabled,
    Live,
    Dead,
    Listed,
    Unlisted,
    /// The host's addresses or transports have changed.
    Readdressed,
    /// The reason why the host can't be used, or only in part.
    LeftOut(String),
}
