//! Gives a new cluster the ids of a lost one, so that it finds its bridges and tunnels on the hosts.

use super::timeline::{EPOCHS_PER_TIMELINE, SKIPPED_IDS, first_epoch_of_next_timeline};
use crate::{
    base::id::{HostId, NetworkId},
    state::{
        NetworkState,
        networks::{
            adoption::Adoption,
            exclusions::{CheckedPart, NetworkOption},
            topology::Topology,
            trunk::TunnelMode,
        },
        pools::pool::Host,
        records::event::TimelineCause,
        requests::{
            command::Effect,
            identity::{Identity, NetworkIdentity},
            refusal::Refusal,
            resource::Resource,
        },
    },
};

impl NetworkState {
    /// Whether the cluster has never had a host or a network.
    pub(crate) fn is_unused(&self) -> bool {
        self.last_host == 0 && self.last_network == 0
    }

    /// Skips the ids that the other cluster may have allocated, also after its export. A take-over also
    /// starts a timeline under that cluster's id, so hosts accept this cluster and refuse the other.
    pub(super) fn reserve_ids(&mut self, identity: &Identity, takes_over: bool) -> Result<(), Refusal> {
        let last_host = identity.last_host_id.saturating_add(SKIPPED_IDS);
        let last_network = identity.last_network_id.saturating_add(SKIPPED_IDS);
        let hosts = self.hosts.values().filter(|host| {
            let recorded = identity.hosts.get(&self.host_label(host.id));
            recorded.map_or(host.id.0 <= last_host, |id| *id != host.id)
        });
        let networks = self.networks.values().filter(|network| {
            let recorded = identity.networks.get(&network.name);
            recorded.map_or(network.id.0 <= last_network, |recorded| recorded.id != network.id)
        });
        let hosts = hosts.map(|host| Resource::Host(self.host_ref(host)));
        if let Some(resource) = hosts.chain(networks.map(|it| Resource::Network(it.name.clone()))).next() {
            return Err(Refusal::IdentityConflict { resource });
        }
        self.last_host = self.last_host.max(last_host);
        self.last_network = self.last_network.max(last_network);
        if takes_over {
            let epoch = first_epoch_of_next_timeline(
                self.epoch.max(identity.timeline.saturating_mul(EPOCHS_PER_TIMELINE)),
            )?;
            self.cluster.as_mut().ok_or(Refusal::NotInitialised)?.id = identity.cluster_id;
            self.epoch_holder = None;
            self.raise_revision();
            self.begin_timeline(epoch, TimelineCause::TakenOver);
        }
        Ok(())
    }

    /// Gives the hosts or the network that a step has just created their exported ids. Nothing refers to the
    /// new ids yet.
    pub(super) fn restore_ids(&mut self, identity: &Identity, created: Effect) -> Result<(), Refusal> {
        match created {
            Effect::Pool(pool) => {
                for host in self.hosts_of(pool).map(|host| host.id).collect::<Vec<_>>() {
                    self.restore_host_id(identity, host);
                }
            }
            Effect::Host(host) => self.restore_host_id(identity, host),
            Effect::Network(network) => {
                if let Some(recorded) =
                    self.networks.get(&network).and_then(|it| identity.networks.get(&it.name))
                {
                    self.restore_network_ids(recorded, network)?;
                }
            }
            Effect::Done | Effect::Session(_) | Effect::Epoch(_) => {}
        }
        Ok(())
    }

    fn restore_host_id(&mut self, identity: &Identity, created: HostId) {
        if let Some(&id) = identity.hosts.get(&self.host_label(created))
            && let Some(host) = self.hosts.remove(&created)
        {
            self.hosts.insert(id, Host { id, ..host });
        }
    }

    /// Gives a network that was just created its recorded id, adoption, trunk and VNI.
    pub(super) fn restore_network_ids(
        &mut self,
        recorded: &NetworkIdentity,
        created: NetworkId,
    ) -> Result<(), Refusal> {
        let Some(mut network) = self.networks.remove(&created) else { return Ok(()) };
        network.id = recorded.id;
        if let Some(adoption) = &recorded.adoption {
            network.adoption = Some(Adoption { plugin: adoption.uuid, is_releasing: false });
            network.shape = adoption.shape;
            for (pool, attachment) in &mut network.pools {
                let pool = self.pool_name(*pool);
                attachment.adopted = adoption.pools.get(&pool).cloned();
                attachment.adopted.iter().try_for_each(|adopted| self.check_adopted(&pool, adopted))?;
            }
            self.check_encryption(&network)?;
            self.check_option(NetworkOption::SharedTunnels, &network, CheckedPart::Settings)?;
        }
        // The file may have been edited since the export.
        let is_shared = network.tunnels == TunnelMode::Shared;
        network.trunk = recorded.trunk.filter(|_| is_shared);
        let owner = network.trunk.unwrap_or(network.id);
        let is_needed = is_shared == recorded.trunk.is_some() && !self.topologies.contains_key(&owner);
        if let Some(vni) = recorded.vni.filter(|_| is_needed && network.requested_vni.is_none()) {
            self.check_vni(Some(vni))?;
            let revision = self.revision;
            self.topologies.insert(owner, Topology { revision, ..Topology::empty(vni, network.shape) });
        }
        self.networks.insert(network.id, network);
        Ok(())
    }
}
