//! Events for operators: what happened in the state, in order, with causes.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    base::{id::NodeId, name::Name},
    state::{
        Timestamp,
        cluster::{clocks::Gap, level::FeatureLevel, membership::MemberEvent, settings::ClusterSettings},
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
        records::role_text,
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

impl fmt::Display for TimelineCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Restored { .. } => f.write_str("a backup was restored"),
            Self::TakenOver => f.write_str("a lost cluster was restored from its configuration"),
            Self::Recovered { survivor } => {
                write!(f, "the cluster was recovered from the state of controller {survivor}")
            }
        }
    }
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

impl fmt::Display for HostReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Enabled => f.write_str("is enabled in its pool"),
            Self::Disabled => f.write_str("is disabled in its pool"),
            Self::Live => f.write_str("is live according to its pool"),
            Self::Dead => f.write_str("is not live according to its pool"),
            Self::Listed => f.write_str("is listed by its pool again"),
            Self::Unlisted => f.write_str("is no longer listed by its pool"),
            Self::Readdressed => f.write_str("has new addresses or transports"),
            Self::LeftOut(why) => write!(f, "is left out: {why}"),
        }
    }
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ClusterInitialised { name } => write!(f, "cluster {name} initialised"),
            Self::ControllerDiverged { node, index } => {
                write!(
                    f,
                    "the state of controller {node} differs from the majority's after entry {index}: it has stopped serving"
                )
            }
            Self::EpochClaimed { node, epoch } => write!(f, "controller {node} leads, epoch {epoch}"),
            Self::ClockCorrected { ahead_ms } => {
                let ahead = Gap(*ahead_ms);
                write!(
                    f,
                    "the cluster's clock was {ahead} ahead and is corrected: earlier timestamps may be wrong"
                )
            }
            Self::PoolAdded { pool } => write!(f, "pool {pool} added"),
            Self::PoolRemoved { pool } => write!(f, "pool {pool} removed"),
            Self::HostAdded { pool, host } => write!(f, "host {pool}/{host} added"),
            Self::HostUpdated { pool, host, changes } => write!(f, "host {pool}/{host} updated: {changes}"),
            Self::HostRenamed { pool, host, to } => write!(f, "host {pool}/{host} renamed to {pool}/{to}"),
            Self::PoolRenamed { pool, to } => write!(f, "pool {pool} renamed to {to}"),
            Self::HostStandingChanged { pool, host, standing } => {
                let standing = match standing {
                    Standing::Enabled => "enabled",
                    Standing::Drained => "drained",
                    Standing::Leaving => "leaving",
                };
                write!(f, "host {pool}/{host} {standing}")
            }
            Self::HostUplinksChanged { pool, host, uplinks: Uplinks::Several } => {
                write!(f, "host {pool}/{host} has active-backup bonds")
            }
            Self::HostUplinksChanged { pool, host, uplinks: Uplinks::One } => {
                write!(f, "host {pool}/{host} has no active-backup bonds, and so no backup tunnels")
            }
            Self::HostGuardChanged { pool, host, guard: Guard::Present } => {
                write!(f, "host {pool}/{host} has an active IPsec guard: it can join encrypted networks")
            }
            Self::HostGuardChanged { pool, host, guard: Guard::PartialCertificate } => {
                write!(
                    f,
                    "host {pool}/{host} has an incomplete certificate for IPsec: it leaves encrypted networks"
                )
            }
            Self::HostGuardChanged { pool, host, guard: Guard::Absent } => {
                write!(
                    f,
                    "host {pool}/{host} no longer has an active IPsec guard: it leaves encrypted networks"
                )
            }
            Self::HostCertificateChanged { pool, host, certificate: Some(name) } => {
                write!(f, "host {pool}/{host} authenticates with certificate `{name}` in encrypted networks")
            }
            Self::HostCertificateChanged { pool, host, certificate: None } => {
                write!(f, "host {pool}/{host} no longer has a certificate for IPsec")
            }
            Self::TunnelKeysTurned => f.write_str("encrypted networks have new keys"),
            Self::SettingsChanged { settings } => write!(f, "settings: {settings}"),
            Self::LevelRaised { level } => write!(f, "the cluster's feature level is {level}"),
            Self::SecretsKeyChanged { key_id } => {
                write!(f, "secrets are encrypted with cluster key {key_id}")
            }
            Self::CertificateRevoked { name, .. } => write!(f, "a certificate of `{name}` is revoked"),
            Self::TokenUsed { node: Some(node), .. } => write!(f, "controller {node} used its join token"),
            Self::TokenUsed { name: Some(name), .. } => write!(f, "{name} used a join token"),
            Self::TokenUsed { .. } => f.write_str("the first admin used its join token"),
            Self::AlarmSilenced { id, reason, .. } => write!(f, "alarm {id} silenced: {reason}"),
            Self::AlarmUnsilenced { id } => write!(f, "alarm {id} is no longer silenced"),
            Self::WebhookSet { webhook } => write!(f, "webhook {webhook} set"),
            Self::WebhookRemoved { webhook } => write!(f, "webhook {webhook} removed"),
            Self::MemberChanged { node, change } => write!(f, "controller {node} {change}"),
            Self::TimelineBegun { epoch, cause } => {
                write!(f, "{cause}: a new timeline begins, after epoch {epoch}")
            }
            Self::PoolAccessChanged { pool } => write!(f, "pool {pool}: access to its XAPI changed"),
            Self::PoolReported { pool, report } => write!(f, "pool {pool}: {report}"),
            Self::PoolLeaving { pool } => write!(f, "pool {pool} leaving"),
            Self::PoolKept { pool } => write!(f, "pool {pool} kept: its removal is cancelled"),
            Self::HostBfdLimited { pool, host, min_ms: 0 } => {
                write!(f, "BFD of host {pool}/{host} is no longer slowed down")
            }
            Self::HostBfdLimited { pool, host, min_ms } => {
                write!(f, "BFD of host {pool}/{host} is limited to one packet in {min_ms} ms")
            }
            Self::PoolLinkLossy { pool, peer, multiplier } => write!(
                f,
                "the link between pools {pool} and {peer} loses packets: BFD fails after {multiplier} in a row"
            ),
            Self::PoolLinkReset { pool, peer } => {
                write!(f, "BFD between pools {pool} and {peer} has its usual timing again")
            }
            Self::HostReported { pool, host, report } => write!(f, "host {pool}/{host} {report}"),
            Self::HostForgotten { pool, host } => write!(f, "host {pool}/{host} removed"),
            Self::NetworkCreated { network } => write!(f, "network {network} created"),
            Self::NetworkUpdated { network } => write!(f, "network {network} updated"),
            Self::NetworkExtended { network, pool } => {
                write!(f, "network {network} extended to pool {pool}, where one of its VMs has arrived")
            }
            Self::MacAddressMoved { network, mac, from, to } => write!(
                f,
                "network {network}: VM {to} takes MAC address {mac} from {from}, which is stopped or lost"
            ),
            Self::FirewallRulesLost { network, pool, host } => write!(
                f,
                "network {network}: host {pool}/{host} had lost the firewall's rules; its VMs were unfiltered or cut off"
            ),
            Self::NetworkConverted { network, shape } => write!(f, "network {network} converted to {shape}"),
            Self::NetworkDeleted { network } => write!(f, "network {network} deleted"),
            Self::NetworkRestored { network } => write!(f, "network {network} restored"),
            Self::NetworkRenamed { network, to } => write!(f, "network {network} renamed to {to}"),
            Self::NetworkAdopted { network } => write!(f, "network {network} adopted"),
            Self::NetworkReleasing { network } => write!(f, "network {network} is being released"),
            Self::NetworkReleased { network } => write!(f, "network {network} released"),
            Self::VniAllocated { network, vni } => write!(f, "network {network} has VNI {vni}"),
            Self::StarCenterElected { network, pool, from, to, cause, evidence } => {
                let change = role_text::change("star-center", from.as_ref(), to.as_ref(), *cause);
                write!(f, "network {network}, pool {pool}: {change}")?;
                evidence.iter().try_for_each(|evidence| write!(f, ": {evidence}"))
            }
            Self::StandbyChosen { network, pool, from, to } => {
                let change = role_text::change(role_text::STANDBY, from.as_ref(), to.as_ref(), None);
                write!(f, "network {network}, pool {pool}: {change}")
            }
            Self::CenterMoveBegun { network, pool, to, cause } => {
                let intent = role_text::intent("star-center", to.as_ref(), *cause);
                write!(f, "network {network}, pool {pool}: {intent}")
            }
            Self::PoolMoveBegun { network, to, cause } => {
                write!(
                    f,
                    "network {network}: {}",
                    role_text::intent(role_text::POOL_CENTER, to.as_ref(), *cause)
                )
            }
            Self::PoolCenterElected { network, from, to, cause } => {
                let change = role_text::change(role_text::POOL_CENTER, from.as_ref(), to.as_ref(), *cause);
                write!(f, "network {network}: {change}")
            }
        }
    }
}
