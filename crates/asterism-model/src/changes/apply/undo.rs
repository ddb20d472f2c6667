//! Restores deleted networks, and keeps hosts and pools that are leaving.

use std::collections::BTreeSet;

use super::ApplyResult;
use crate::{
    base::{
        id::{NetworkId, PoolId},
        name::Name,
        shared::Shared,
    },
    changes::config::NetworkConfig,
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        networks::{
            deleted::DeletedNetwork,
            firewall::Policy,
            topology::{Topology, Wiring},
        },
        pools::{
            pool::{Host, Standing},
            xapi::Management,
        },
        records::event::EventKind,
        requests::{
            command::{Effect, HostRef, NetworkSpec},
            identity::NetworkIdentity,
            refusal::Refusal,
        },
    },
};

/// How many deleted networks the state remembers. Each stays in all snapshots with its settings and its
/// firewall. An export can restore networks that the state has forgotten.
const MAX_DELETED_NETWORKS: usize = 256;

impl NetworkState {
    /// Whether the feature level allows restoring networks, and keeping hosts and pools that are leaving.
    pub(super) fn can_undo(&self) -> bool {
        self.level >= FeatureLevel::UNDO
    }

    /// Stores what is needed to restore a network that is about to be deleted.
    pub(super) fn remember_deleted(&mut self, id: NetworkId) {
        let Some(network) = self.networks.get(&id).filter(|_| self.can_undo()) else { return };
        // This can't fail, since a stored network names its transports.
        let Ok(spec) = NetworkConfig::of(self, network).spec() else { return };
        let mut deleted = DeletedNetwork::new(spec, NetworkIdentity::of(self, network));
        deleted.vni_number = network.vni_number;
        deleted.firewall = network.policy().cloned();
        deleted.assignments = network.addresses.assignments.clone();
        if let Some(topology) = self.topologies.get(&id) {
            (deleted.wiring, deleted.temporary_vni) = (topology.wiring, topology.temporary_vni);
        }
        if self.deleted.len() >= MAX_DELETED_NETWORKS {
            self.deleted.remove(0);
        }
        self.deleted.push(deleted);
    }

    /// The networks that can be restored, oldest first.
    pub fn deleted(&self) -> &[DeletedNetwork] {
        &self.deleted
    }

    /// The firewall that returns with a deleted network, also if the file that restores it has none.
    pub(crate) fn deleted_policy(&self, id: NetworkId) -> Option<&Shared<Policy>> {
        self.deleted.iter().find(|it| it.identity.id == id)?.firewall.as_ref()
    }

    fn deleted_name(&self, id: NetworkId) -> Option<&Name> {
        self.deleted.iter().find(|it| it.identity.id == id).map(|it| &it.spec.name)
    }

    /// The name of a network that exists or can be restored; else its id.
    pub fn last_name(&self, id: NetworkId) -> String {
        let name = self.networks.get(&id).map(|it| &it.name).or_else(|| self.deleted_name(id));
        name.map_or_else(|| id.to_string(), Name::to_string)
    }

    /// The commands that bring a deleted network back, if the state remembers it.
    pub fn how_to_restore(&self, id: NetworkId) -> Option<String> {
        let name = self.deleted_name(id)?;
        let restore = format!("`asterctl network restore {name}`");
        Some(match self.network_named(name) {
            Some(_) => format!("`asterctl network rename {name} NAME`, then {restore}"),
            None => restore,
        })
    }

    /// A deleted network without the pools and preferred hosts that have been removed since.
    pub fn restorable(&self, deleted: &DeletedNetwork) -> DeletedNetwork {
        let mut spec = deleted.spec.clone();
        spec.pools.retain(|pool, attachment| {
            let is_there = |host: &Name| {
                self.host_named(&HostRef { pool: pool.clone(), host: host.clone() })
                    .is_some_and(Host::is_participant)
            };
            attachment.preferred_host.take_if(|host| !is_there(host));
            self.pool_named(pool).is_some()
        });
        spec.preferred_pool.take_if(|pool| !spec.pools.contains_key(pool));
        spec.gateway.take_if(|gateway| !spec.pools.contains_key(&gateway.pool));
        DeletedNetwork { spec, firewall: None, assignments: Shared::default(), ..deleted.clone() }
    }

    pub(super) fn restore_network(&mut self, name: &Name, from: Option<&DeletedNetwork>) -> ApplyResult {
        let is_restored = |it: &DeletedNetwork| self.networks.contains_key(&it.identity.id);
        if self.network_named(name).is_some() || from.is_some_and(is_restored) {
            return Err(Refusal::NetworkNotDeleted { name: name.clone() });
        }
        let deleted = from.cloned().or_else(|| Some(self.restorable(self.deleted_named(name).next()?)));
        let Some(DeletedNetwork { mut spec, mut identity, .. }) =
            deleted.filter(|it| self.has_known(it.identity.id))
        else {
            let known: BTreeSet<Name> = self.deleted.iter().map(|it| it.spec.name.clone()).collect();
            return Err(Refusal::UnknownDeletedNetwork {
                name: name.clone(),
                known: known.into_iter().collect(),
            });
        };
        // The planner allocates the VNI again. It also knows the keys that other software has taken since.
        identity.vni = None;
        identity.trunk = None;
        spec.tunnels.get_or_insert_default();
        let mut next = self.clone();
        let created = next.insert_network(&spec)?;
        next.restore_network_ids(&identity, created)?;
        if let Some(network) = next.networks.get_mut(&identity.id) {
            let record = self.deleted.iter().find(|it| it.identity.id == identity.id);
            network.vni_number = record.and_then(|it| it.vni_number);
            network.addresses.assignments = record.map(|it| it.assignments.clone()).unwrap_or_default();
            network.set_policy(self.deleted_policy(identity.id).map(|it| Policy::clone(it)), self.moment());
        }
        next.topologies
            .extend(self.conversion_of(identity.id, &spec).map(|topology| (identity.id, topology)));
        next.deleted.retain(|deleted| deleted.identity.id != identity.id);
        next.record_event(EventKind::NetworkRestored { network: name.clone() });
        *self = next;
        Ok(Effect::Network(identity.id))
    }

    /// The topology from which a restored network is converted, if hosts may still have it in another shape.
    /// Two shapes under one VNI would deliver frames twice.
    fn conversion_of(&self, id: NetworkId, spec: &NetworkSpec) -> Option<Topology> {
        let &DeletedNetwork { ref identity, wiring, temporary_vni, .. } =
            self.deleted.iter().find(|it| it.identity.id == id && it.identity.trunk.is_none())?;
        let vni = identity.vni.filter(|vni| spec.vni.is_none_or(|requested| requested == *vni))?;
        self.check_vni(Some(vni)).and(self.check_vni(temporary_vni)).ok()?;
        (wiring != Wiring::of(spec.shape) || temporary_vni.is_some()).then(|| Topology {
            wiring,
            temporary_vni,
            revision: self.revision,
            ..Topology::empty(vni, spec.shape)
        })
    }

    /// Cancels the removal of a host, and replaces its record. Networks may have changed meanwhile, so a
    /// static host is checked like a new one.
    pub(super) fn keep_host(&mut self, mut host: Host, standing: Standing) -> ApplyResult {
        self.check_not_leaving(host.pool)?;
        if host.xapi.is_none() {
            self.check_endpoint(&host.ovsdb, Some(host.id))?;
            self.check_transports(&host.transports, Some(host.id))?;
            self.check_fit_of_newcomer(&host)?;
            self.check_room_in_meshes(&host)?;
        }
        let (id, HostRef { pool, host: name }) = (host.id, self.host_ref(&host));
        host.set_standing(standing, self.level);
        host.revision = self.raise_revision();
        self.hosts.insert(id, host);
        self.record_event(EventKind::HostStandingChanged { pool, host: name, standing });
        Ok(Effect::Host(id))
    }

    /// The pool of this name, if it is leaving and can be kept.
    pub fn pool_to_keep(&self, name: &Name) -> Option<PoolId> {
        self.pool_named(name).filter(|pool| pool.is_leaving() && self.can_undo()).map(|pool| pool.id)
    }

    /// Cancels the removal of a pool. An XCP-ng pool gets all its hosts back. The hosts of a static pool must
    /// be kept one by one.
    pub(super) fn keep_pool(&mut self, id: PoolId) -> ApplyResult {
        let revision = self.raise_revision();
        self.record_event(EventKind::PoolKept { pool: self.pool_name(id) });
        let Some(pool) = self.pools.get_mut(&id) else { return Ok(Effect::Done) };
        pool.is_removed = false;
        if let Management::Xapi(xapi) = &mut pool.management {
            xapi.is_leaving = false;
            for host in self.hosts.values_mut().filter(|host| host.pool == id) {
                host.set_standing(host.standing_if_kept(), self.level);
                host.revision = revision;
            }
            if let Some(inventory) = xapi.inventory.take() {
                self.record_inventory(id, self.epoch, &inventory)?;
            }
        }
        Ok(Effect::Pool(id))
    }
}
