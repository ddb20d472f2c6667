//! The replicated state: what the controllers agree on.
//!
//! [`NetworkState`] is the whole state. The folders here hold its parts, which refer to each other.

pub(crate) mod cluster;
pub(crate) mod indexed;
pub mod invariant;
pub(crate) mod networks;
pub(crate) mod pools;
pub(crate) mod records;
pub(crate) mod requests;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt,
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    base::{
        id::{ClusterId, HostId, NetworkId, NodeId, PoolId, SessionId},
        name::Name,
        shared::Shared,
    },
    state::{
        cluster::{
            access::StoredToken, level::FeatureLevel, membership::Membership, secret::SealedSecret,
            session::Session, settings::ClusterSettings,
        },
        indexed::Indexed,
        networks::{
            bfd_address::BfdSecret,
            deleted::DeletedNetwork,
            network::{PrivateNetwork, is_default},
            topology::Topology,
        },
        pools::pool::{Host, Pool},
        records::{
            alarms::{Alarms, Webhook},
            audit::AuditEntry,
            event::Event,
            history::History,
            host_record::SicknessRecord,
        },
        requests::command::{HostRef, Reply, RequestId},
    },
};

/// Replicated time: milliseconds since the Unix epoch, read from the leader's clock when it proposed a
/// command.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Timestamp(pub u64);

impl fmt::Debug for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ms", self.0)
    }
}

/// The id and the name that `cluster init` gave to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterIdentity {
    pub id: ClusterId,
    pub name: Name,
}

/// The replicated state. Equal on all controllers that applied the same log; changed by
/// [`NetworkState::apply`] alone.
///
/// Invariants: see [`NetworkState::violations`].
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct NetworkState {
    pub(crate) cluster: Option<ClusterIdentity>,
    /// Stored before all newer fields, so that an older version reports the level instead of an unknown
    /// field.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) level: FeatureLevel,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) settings: ClusterSettings,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) tunnel_secret: Option<SealedSecret>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) bfd_secret: Option<BfdSecret>,
    pub(crate) clock: Timestamp,
    pub(crate) epoch: u64,
    pub(crate) epoch_holder: Option<NodeId>,
    pub(crate) revision: u64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) membership: Membership,
    pub(crate) pools: Shared<BTreeMap<PoolId, Pool>>,
    pub(crate) hosts: Shared<Indexed<HostId, Host>>,
    pub(crate) networks: Shared<Indexed<NetworkId, PrivateNetwork>>,
    /// The hidden networks that have shared tunnels; see [`crate::trunk`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) trunks: Shared<Indexed<NetworkId, PrivateNetwork>>,
    pub(crate) topologies: Shared<BTreeMap<NetworkId, Topology>>,
    pub(crate) sessions: BTreeMap<SessionId, Session>,
    pub(crate) events: VecDeque<Arc<Event>>,
    /// The highest pool id that was allocated or skipped. Each `last_` field is such a counter, so that no id
    /// is used twice.
    pub(crate) last_pool: u32,
    pub(crate) last_host: u32,
    pub(crate) last_network: u32,
    pub(crate) last_session: u64,
    pub(crate) last_event: u64,
    #[serde(default, skip_serializing_if = "VecDeque::is_empty")]
    pub(crate) audit: VecDeque<Arc<AuditEntry>>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) last_audit: u64,
    /// The id of the cluster key that encrypts the secrets.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) secrets_key: Option<String>,
    /// The last deleted networks, oldest first.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) deleted: Shared<Vec<DeletedNetwork>>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) certificates: Shared<BTreeMap<String, crate::state::cluster::access::KnownCertificate>>,
    /// The ids of the public keys whose certificates are revoked.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) revoked: Shared<BTreeSet<String>>,
    /// The join tokens, by id.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) tokens: Shared<BTreeMap<String, StoredToken>>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) history: Shared<History>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) unseen: Shared<crate::state::networks::unseen::Unseen>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) alarms: Shared<Alarms>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) webhooks: Shared<BTreeMap<Name, Webhook>>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) sickness: Shared<BTreeMap<HostId, SicknessRecord>>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) host_access: Shared<cluster::host_access::HostAccess>,
    /// Set by a restore onto new machines, until an operator gives up what hosts have beyond the backup.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) restored: Option<cluster::restore_point::RestorePoint>,
}

impl NetworkState {
    /// The cluster's id and name; `None` before `cluster init`.
    pub fn cluster(&self) -> Option<&ClusterIdentity> {
        self.cluster.as_ref()
    }

    pub fn settings(&self) -> &ClusterSettings {
        &self.settings
    }

    /// The secret from which the keys of encrypted networks are derived. It is created for the first such
    /// network.
    pub fn tunnel_secret(&self) -> Option<&SealedSecret> {
        self.tunnel_secret.as_ref()
    }

    /// The latest time of any command. Only a correction of the clock sets it back.
    pub fn clock(&self) -> Timestamp {
        self.clock
    }

    /// The epoch of the leader that may write to hosts; 0 before the first leader has claimed one.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The controller that claimed the current epoch.
    pub fn epoch_holder(&self) -> Option<NodeId> {
        self.epoch_holder
    }

    /// The wanted membership of the controllers.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// A counter that each change of intent, inventory or topology raises. Nothing else raises it.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The stored reply to a request; `None` if it was not applied, or its session no longer has the reply.
    pub fn answered(&self, request: RequestId) -> Option<&Reply> {
        let (sequence, reply) = self.sessions.get(&request.session)?.last.as_ref()?;
        (*sequence == request.sequence).then_some(reply)
    }

    pub fn pools(&self) -> &BTreeMap<PoolId, Pool> {
        &self.pools
    }

    pub fn hosts(&self) -> &BTreeMap<HostId, Host> {
        &self.hosts
    }

    pub fn networks(&self) -> &BTreeMap<NetworkId, PrivateNetwork> {
        &self.networks
    }

    /// Whether this id was ever allocated or skipped, and so may belong to an existing or a deleted network.
    pub fn has_known(&self, network: NetworkId) -> bool {
        (1..=self.last_network).contains(&network.0)
    }

    /// The topologies, by the id of each [owner of tunnels](Self::tunnel_owners).
    pub fn topologies(&self) -> &BTreeMap<NetworkId, Topology> {
        &self.topologies
    }

    /// The most recent events, oldest first.
    pub fn events(&self) -> &VecDeque<Arc<Event>> {
        &self.events
    }

    /// The sequence number of the newest event or observation.
    pub fn last_event(&self) -> u64 {
        self.last_event
    }

    /// The most recent audit entries, oldest first.
    pub fn audit(&self) -> &VecDeque<Arc<AuditEntry>> {
        &self.audit
    }

    pub fn pool_named(&self, name: &Name) -> Option<&Pool> {
        self.pools.values().find(|pool| pool.name == *name)
    }

    pub fn host_named(&self, host: &HostRef) -> Option<&Host> {
        let pool = self.pool_named(&host.pool)?.id;
        self.hosts_of(pool).find(|candidate| candidate.name == host.host)
    }

    pub fn network_named(&self, name: &Name) -> Option<&PrivateNetwork> {
        self.networks.named(name)
    }

    /// The deleted networks of this name that can be restored, newest first.
    pub fn deleted_named(&self, name: &Name) -> impl Iterator<Item = &DeletedNetwork> {
        self.deleted.iter().rev().filter(move |network| network.spec.name == *name)
    }

    /// The hosts of a pool in order of their ids, leaving ones included.
    pub fn hosts_of(&self, pool: PoolId) -> impl Iterator<Item = &Host> {
        self.hosts.in_pool(pool)
    }

    /// All hosts of a network's pools, ordered by id. This includes the hosts that the network
    /// [leaves out](PrivateNetwork::left_out), and leaving ones.
    pub fn hosts_in_pools_of(&self, network: &PrivateNetwork) -> Vec<&Host> {
        let mut hosts = Vec::from_iter(network.pools.keys().flat_map(|pool| self.hosts_of(*pool)));
        hosts.sort_by_key(|host| host.id);
        hosts
    }

    /// The networks that span a pool, ordered by id.
    pub fn networks_in(&self, pool: PoolId) -> impl Iterator<Item = &PrivateNetwork> + Clone {
        self.networks.in_pool(pool)
    }

    /// The networks and trunks of a host's pool, including those that leave the host out.
    pub fn networks_and_trunks_at(&self, host: HostId) -> impl Iterator<Item = &PrivateNetwork> + Clone {
        self.pool_of(host)
            .into_iter()
            .flat_map(|pool| self.networks_in(pool).chain(self.trunks.in_pool(pool)))
    }

    /// The trunks and the networks with their own tunnels in a host's pool, including those that leave the
    /// host out.
    pub fn tunnel_owners_at(&self, host: HostId) -> impl Iterator<Item = &PrivateNetwork> + Clone {
        self.networks_and_trunks_at(host).filter(|network| network.trunk.is_none())
    }

    /// The hosts that a network [spans](PrivateNetwork::spans), ordered by id. Leaving hosts are not among
    /// them.
    pub fn participants_of<'a>(&'a self, network: &'a PrivateNetwork) -> impl Iterator<Item = &'a Host> {
        self.hosts_in_pools_of(network).into_iter().filter(|host| network.spans(host))
    }

    /// A host's name for operators, as `pool/host`. A forgotten host is written by its id.
    pub fn host_label(&self, id: HostId) -> String {
        match self.hosts.get(&id) {
            Some(host) => self.host_ref(host).to_string(),
            None => id.to_string(),
        }
    }

    /// A pool's name for operators. A removed pool is written by its id.
    pub fn pool_label(&self, id: PoolId) -> String {
        self.pool_name(id).to_string()
    }

    /// The name of a pool, or its id for one that is removed.
    pub(crate) fn pool_name(&self, id: PoolId) -> Name {
        self.pools.get(&id).map_or_else(|| Name::from(id), |pool| pool.name.clone())
    }

    /// The name of a host, or its id for one that is forgotten.
    pub(crate) fn host_name(&self, id: HostId) -> Name {
        self.hosts.get(&id).map_or_else(|| Name::from(id), |host| host.name.clone())
    }

    pub(crate) fn host_ref(&self, host: &Host) -> HostRef {
        HostRef { pool: self.pool_name(host.pool), host: host.name.clone() }
    }
}
