//! The wording of refusals in the audit trail, where it differs from the message for users.
//!
//! These texts must not change: controllers of two versions would have different states during an upgrade.

use super::{Refusal, and_ipsec};
use crate::state::networks::encryption::EncryptionObstacle;

impl Refusal {
    /// The text that the replicated state stores for the refusal. The text is the same in all versions.
    #[allow(clippy::wildcard_enum_match_arm)] // new refusals have one wording
    pub fn audit_text(&self) -> String {
        match self {
            Self::AlreadyInitialised { name } => format!("the cluster is initialised already, as `{name}`"),
            Self::UnknownSession { session } => format!(
                "session {session} is unknown or has expired: the outcome of its requests can't be told; \
                 look, then open a new session"
            ),
            Self::Exhausted { what } => {
                format!("the last {what} number is used up, and none is given out twice")
            }
            Self::FeatureClosed { feature, needed, level } => format!(
                "{feature} needs feature level {needed}, and the cluster is at level {level}: when every \
                 replica runs a version that knows it, run `asterctl upgrade finalize`"
            ),
            Self::NodeRetired { node } => format!(
                "node c{node} was removed from this cluster, and its id is used up; choose one that was never used"
            ),
            Self::NodeInvited { node, address } => format!(
                "node c{node} is to join already, at {address}; remove it first, and choose another id for \
                 the new one"
            ),
            Self::OtherClustersBackup { found, id } => format!(
                "the snapshot is of another cluster, `{found}` ({id}); a cluster's state is restored from \
                 its own alone"
            ),
            Self::PoolKnown { pool, uuid } => {
                format!("pool: `{pool}` is the same pool, {uuid}; a pool is added once")
            }
            Self::PoolIsLeaving { pool } => {
                format!("pool: `{pool}` is leaving; it can be added again once it is gone")
            }
            Self::HostLeaving { host } => {
                format!("host `{host}` is leaving; it can be added again once it is gone")
            }
            Self::PoolIsStatic { pool } => format!("pool: `{pool}` is a static one, without a XAPI"),
            Self::OtherPoolsInventory { pool, uuid } => {
                format!("pool `{pool}`: an inventory of another pool, {uuid}, is not taken for its own")
            }
            Self::HostNamedByXapi { host } => format!("host `{host}`: its pool's XAPI sets its name"),
            Self::HostOfXapi { host } => format!(
                "host `{host}`: its pool's XAPI says where it answers and what its transports are; change \
                 them there (`xe pif-reconfigure-ip`, `xe network-param-set MTU=`), and they follow here"
            ),
            Self::EndpointInvalid { endpoint } => format!(
                "ovsdb: nobody can answer at {endpoint}; expected tcp:IP[:PORT], ssl:IP[:PORT] or \
                 unix:/PATH of a host"
            ),
            Self::EndpointTaken { endpoint, host } => format!(
                "ovsdb: {endpoint} is the endpoint of host `{host}` already; a host is in one pool only"
            ),
            Self::TransportAddressTaken { transport, address, host } => {
                format!("transport `{transport}`: the address {address} is that of host `{host}` already")
            }
            Self::TransportSetAndRemoved { transport } => {
                format!("transport: `{transport}` is to be both changed and removed; name it once")
            }
            Self::PoolSetAndRemoved { pool } => {
                format!("pools: `{pool}` is to be both set and removed; name it once")
            }
            Self::MixedIpVersions { host, version, network } => format!(
                "transport: host `{host}` has an IPv{version} address on it and others of network \
                 `{network}` have not; all need the same IP version"
            ),
            Self::MtuTooLarge {
                mtu,
                network,
                transport,
                host,
                transport_mtu,
                overhead,
                encapsulation,
                max,
                is_encrypted,
                is_shared: false,
            } => format!(
                "mtu: the {mtu} of network `{network}` are more than transport `{transport}` of host \
                 `{host}` carries: its MTU of {transport_mtu} less {overhead} bytes of {encapsulation}{} \
                 leaves {max}",
                and_ipsec(is_encrypted)
            ),
            Self::NoTunnelSecret => {
                "encrypted: the cluster has no secret yet that the keys could come from; ask again".into()
            }
            Self::AdoptedNotEncrypted { network } => format!(
                "encrypted: network `{network}` was adopted from Xen Orchestra, and stays as that made \
                 it; create an encrypted one and move the VMs there"
            ),
            Self::GreOverIpv6NotEncrypted { network, host } => format!(
                "encrypted: network `{network}` would be GRE over IPv6 on host `{host}`, and hosts' IPsec \
                 encrypts GRE over IPv4 alone; expected vxlan or geneve"
            ),
            Self::HostNotEncrypting { host, network, obstacle } => format!(
                "host `{host}` can't be in network `{network}`, which is encrypted: {}",
                obstacle_text(*obstacle)
            ),
            Self::EncapsulationUnknownToXapi { pool, encapsulation } => format!(
                "encapsulation: pool `{pool}` is behind a XAPI, which has no tunnels of {encapsulation}; \
                 expected vxlan or gre"
            ),
            Self::HostOutOfService { host } => {
                format!("host `{host}` is disabled in its pool, or not listed there, and so no center")
            }
            Self::HostDrained { host } => format!(
                "host `{host}` is disabled, and so no center; `asterctl host undrain {host}` makes it one \
                 that may be"
            ),
            Self::PoolNetworkAdopted { pool, uuid, network } => format!(
                "pool `{pool}`: its network {uuid} carries network `{network}` already; each is adopted \
                 once"
            ),
            Self::BridgeInvalid { pool, bridge } => format!(
                "pool `{pool}`: `{bridge}` is no bridge of a pool's network; expected 1 to 15 letters and \
                 digits"
            ),
            Self::NetworkNotAdopted { network } => format!(
                "network `{network}` was not adopted from Xen Orchestra, and there is nobody to release \
                 it to; see `asterctl network delete`"
            ),
            Self::NetworkIsDual { network } => format!(
                "resilience: network `{network}` has two uplinks on its hosts, and Xen Orchestra knows \
                 one; run `asterctl network update {network} --resilience single` first"
            ),
            Self::NetworkInMotion { network } => format!(
                "network `{network}` still has standbys, or a center on the move; release it when \
                 `asterctl topology {network}` shows none"
            ),
            Self::NetworkIsOneStar { network } => format!(
                "network `{network}` is one star over the hosts of all of its pools; its pool-center \
                 moves only when its star has no host left"
            ),
            Self::StalePlan { based_on, revision } => {
                format!("planned upon revision {based_on}, and the state is at {revision}: plan again")
            }
            Self::OfResource { resource, refusal } => format!("{resource}: {}", refusal.audit_text()),
            _ => self.to_string(),
        }
    }
}

fn obstacle_text(obstacle: EncryptionObstacle) -> &'static str {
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
