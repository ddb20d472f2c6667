//! The sentence of each event.

use std::fmt;

use super::{
    event::{EventKind, HostReport, TimelineCause},
    role_text,
};
use crate::state::{
    cluster::clocks::Gap,
    networks::encryption::Guard,
    pools::pool::{Standing, Uplinks},
};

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
            Self::AddressChanged { network, vm, from, to } => write!(
                f,
                "network {network}: VM {vm} gets {to} instead of {from}, since a pin has begun or ceased to match it"
            ),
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
