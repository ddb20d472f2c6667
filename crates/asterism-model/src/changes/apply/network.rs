//! Networks are created, updated and deleted.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::identity,
};

use super::{ApplyResult, exhausted, subnet::change_subnet};
use crate::{
    base::{
        id::{HostId, NetworkId, PoolId},
        name::{Name, TransportName},
        short_ids::bridge_name,
    },
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        networks::{
            addresses::{Addresses, interfaces},
            exclusions::{CheckedPart, NetworkOption},
            network::{PoolAttachment, PrivateNetwork, Shape, Vni},
            options::{updated, with_options},
            topology::Topology,
            trunk::{self, TunnelMode},
        },
        pools::{pool::Host, xapi::Management},
        records::event::EventKind,
        requests::{
            command::{Effect, HostRef, NetworkChange, NetworkSpec, PoolAttachmentSpec},
            refusal::Refusal,
        },
    },
};

/// The most networks: four times the largest installation that is measured (`docs/tasks/SIZING.md`).
pub const MAX_NETWORKS: usize = 4096;
/// The smallest MTU of a network. Every IPv4 host must accept packets of this size (RFC 791 §3.1).
pub(crate) const MIN_MTU: u16 = 576;
/// The longest description, in characters. Descriptions are replicated, and written to XCP-ng pools.
pub(crate) const MAX_DESCRIPTION: usize = 255;

impl NetworkState {
    pub(super) fn create_network(&mut self, spec: &NetworkSpec) -> ApplyResult {
        let id = self.insert_network(spec)?;
        self.last_network = id.0;
        self.record_event(EventKind::NetworkCreated { network: spec.name.clone() });
        Ok(Effect::Network(id))
    }

    /// Adds a network under the next free id.
    pub(super) fn insert_network(&mut self, spec: &NetworkSpec) -> Result<NetworkId, Refusal> {
        if self.network_named(&spec.name).is_some() {
            return Err(Refusal::NetworkNameTaken { name: spec.name.clone() });
        }
        if self.networks.len() >= MAX_NETWORKS {
            return Err(Refusal::TooMany { what: "networks".into(), limit: MAX_NETWORKS });
        }
        let id = self.next_network_id().ok_or_else(|| exhausted("network"))?;
        let mut pools = BTreeMap::new();
        for (name, attachment) in &spec.pools {
            pools.insert(self.find_pool(name)?, self.resolve_attachment(name, attachment)?);
        }
        let preferred_pool = spec.preferred_pool.as_ref().map(|name| self.find_pool(name)).transpose()?;
        self.check_vni(spec.vni)?;
        let mut network = with_options!(PrivateNetwork {
            id,
            name: spec.name.clone(),
            description: checked_description(&spec.description)?,
            encapsulation: spec.encapsulation,
            mtu: MIN_MTU,
            requested_vni: spec.vni,
            resilience: spec.resilience,
            detection: spec.detection,
            pools,
            preferred_pool,
            shape: spec.shape,
            adoption: None,
            gateway: spec.gateway.clone(),
            tunnels: spec.tunnels.unwrap_or_default(),
            trunk: None,
            vni_number: None,
            firewall: None,
            addresses: Addresses::new(spec.subnet.as_deref().cloned()),
            revision: self.revision.saturating_add(1),
            ..identity(spec)
        });
        if spec.tunnels.is_none() && self.can_share(&network) {
            network.tunnels = self.settings.default_tunnels;
            // The default gives way to a requested MTU that leaves no room for the tag.
            let gives_way = network.gateway.is_some() || self.level >= FeatureLevel::SHARED_BY_DEFAULT;
            if gives_way && spec.mtu.is_some_and(|mtu| !self.carries(&network, mtu)) {
                network.tunnels = TunnelMode::Own;
            }
        }
        self.check_option(NetworkOption::SharedTunnels, &network, CheckedPart::Settings)?;
        self.check_pools(&network)?;
        self.check_shape(None, &network)?;
        self.check_gateway(None, &network)?;
        self.change_interfaces(
            &mut network,
            &interfaces::changes_between(&BTreeMap::new(), &spec.interfaces),
        )?;
        self.admit_subnet(&mut network)?;
        self.check_encryption(&network)?;
        self.check_fit(&network, self.hosts_in(&network))?;
        network.mtu = spec.mtu.unwrap_or_else(|| self.largest_mtu(&network));
        self.check_fit(&network, self.hosts_in(&network))?;

        self.raise_revision();
        self.networks.insert(id, network);
        self.mark_pools_in_use();
        Ok(id)
    }

    /// The next id whose bridge name ends in a digit. XCP-ng's plugin for traffic rules accepts no other
    /// names. Skipping ids, instead of naming bridges differently, lets existing bridges keep their names.
    /// An id whose bridge name is taken in any pool is skipped too.
    fn next_network_id(&self) -> Option<NetworkId> {
        let is_numbered = |id: &NetworkId| bridge_name(*id).ends_with(|last: char| last.is_ascii_digit());
        let is_taken = |id: &NetworkId| self.pools.keys().any(|pool| self.has_taken_bridge(*pool, *id));
        let unused = (self.last_network.saturating_add(1)..trunk::FIRST_TRUNK_ID).map(NetworkId);
        let mut free = unused.filter(|id| !is_taken(id));
        free.find(|id| self.level < FeatureLevel::NUMBERED_BRIDGES || is_numbered(id))
    }

    pub(super) fn update_network(&mut self, name: &Name, change: &NetworkChange) -> ApplyResult {
        let before = self.find_active_network(name)?;
        let mut network = before.clone();
        if let Some(description) = &change.description {
            network.description = checked_description(description)?;
        }
        if let Some(mtu) = change.mtu {
            network.mtu = mtu;
        }
        if let Some(resilience) = change.resilience {
            network.resilience = resilience;
        }
        if let Some(detection) = change.detection {
            network.detection = detection;
        }
        if let Some(shape) = change.shape {
            network.shape = shape;
        }
        with_options!(network = updated(network, change));
        network.tunnels = change.tunnels.unwrap_or(network.tunnels);
        if let Some(gateway) = &change.gateway {
            network.gateway.clone_from(gateway);
        }
        if let Some(subnet) = &change.subnet {
            change_subnet(&mut network, subnet.as_deref())?;
        }
        self.change_interfaces(&mut network, &change.interfaces)?;
        for pool in &change.remove_pools.iter().collect::<BTreeSet<_>>() {
            if change.set_pools.contains_key(*pool) {
                return Err(Refusal::PoolSetAndRemoved { pool: (*pool).clone() });
            }
            let id = self.find_attached_pool(&network, pool)?;
            network.pools.remove(&id);
            // A preference for a pool that is taken out goes with it.
            network.preferred_pool = network.preferred_pool.filter(|preferred| *preferred != id);
        }
        for (pool, attachment) in &change.set_pools {
            let id = self.find_pool(pool)?;
            let adopted = network.pools.get(&id).and_then(|attachment| attachment.adopted.clone());
            let attachment = self.resolve_attachment(pool, attachment)?;
            network.pools.insert(id, PoolAttachment { adopted, ..attachment });
        }
        for (pool, host) in &change.prefer_hosts {
            let id = self.find_attached_pool(&network, pool)?;
            let host = self.resolve_preferred_host(pool, host.as_ref())?;
            if let Some(attachment) = network.pools.get_mut(&id) {
                attachment.preferred_host = host;
            }
        }
        if let Some(preferred) = &change.prefer_pool {
            self.check_not_one_star(&network)?;
            network.preferred_pool = preferred.as_ref().map(|name| self.find_pool(name)).transpose()?;
        }
        if network == *before {
            return Ok(Effect::Done);
        }
        self.check_option(NetworkOption::SharedTunnels, &network, CheckedPart::Settings)?;
        self.check_pools(&network)?;
        self.check_shape(Some(before), &network)?;
        self.check_gateway(Some(before), &network)?;
        self.admit_subnet(&mut network)?;
        self.check_encryption(&network)?;
        self.check_fit(&network, self.hosts_in(&network))?;
        network.revision = self.raise_revision();
        self.networks.insert(network.id, network);
        self.mark_pools_in_use();
        self.record_event(EventKind::NetworkUpdated { network: name.clone() });
        Ok(Effect::Done)
    }

    /// Adds a pool for `auto_extend`, unless the setting, the network or the pool has changed meanwhile.
    pub(super) fn extend_network(
        &mut self,
        network: NetworkId,
        pool: PoolId,
        transport: &TransportName,
        epoch: u64,
    ) -> ApplyResult {
        self.require_epoch(epoch)?;
        let network = self.networks.get(&network).filter(|network| !network.pools.contains_key(&pool));
        let (true, Some(network), Some(pool)) = (self.settings.auto_extend, network, self.pools.get(&pool))
        else {
            return Ok(Effect::Done);
        };
        let (network, pool) = (network.name.clone(), pool.name.clone());
        let attachment = PoolAttachmentSpec { transport: transport.clone(), preferred_host: None };
        let change = NetworkChange { set_pools: [(pool.clone(), attachment)].into(), ..Default::default() };
        self.update_network(&network, &change)?;
        self.record_event(EventKind::NetworkExtended { network, pool });
        Ok(Effect::Done)
    }

    pub(super) fn rename_network(&mut self, name: &Name, to: &Name) -> ApplyResult {
        let before = self.find_active_network(name)?.clone();
        if name == to {
            return Ok(Effect::Done);
        }
        if self.network_named(to).is_some() {
            return Err(Refusal::NetworkNameTaken { name: to.clone() });
        }
        let network = PrivateNetwork { name: to.clone(), revision: self.raise_revision(), ..before };
        self.networks.insert(network.id, network);
        self.record_event(EventKind::NetworkRenamed { network: name.clone(), to: to.clone() });
        Ok(Effect::Done)
    }

    pub(super) fn delete_network(&mut self, name: &Name) -> ApplyResult {
        let id = self.find_active_network(name)?.id;
        self.remember_deleted(id);
        self.raise_revision();
        self.networks.remove(&id);
        self.topologies.remove(&id);
        self.record_event(EventKind::NetworkDeleted { network: name.clone() });
        Ok(Effect::Done)
    }

    /// Notes which pools carry networks; see [`XapiPool::has_carried`](crate::XapiPool::has_carried).
    pub(super) fn mark_pools_in_use(&mut self) {
        if self.level < FeatureLevel::POOLS_REMEMBER {
            return;
        }
        let unmarked = self.pools.values().filter(|pool| pool.xapi().is_some_and(|xapi| !xapi.has_carried));
        let in_use = unmarked.map(|pool| pool.id).filter(|pool| self.networks_in(*pool).next().is_some());
        for pool in Vec::from_iter(in_use) {
            if let Some(Management::Xapi(xapi)) = self.pools.get_mut(&pool).map(|pool| &mut pool.management) {
                xapi.has_carried = true;
            }
        }
    }

    fn check_pools(&self, network: &PrivateNetwork) -> Result<(), Refusal> {
        if network.pools.is_empty() {
            return Err(Refusal::NoPools);
        }
        for (pool, attachment) in &network.pools {
            self.check_not_leaving(*pool)?;
            self.check_xapi_pool(*pool, attachment, network)?;
        }
        match network.preferred_pool {
            Some(preferred) if !network.pools.contains_key(&preferred) => {
                Err(self.pool_not_in_network(network, &self.pool_name(preferred)))
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn check_encryption(&self, network: &PrivateNetwork) -> Result<(), Refusal> {
        if !network.is_encrypted {
            return Ok(());
        }
        self.check_option(NetworkOption::Encryption, network, CheckedPart::Settings)?;
        if self.tunnel_secret.is_none() {
            return Err(Refusal::NoTunnelSecret);
        }
        self.hosts_in(network).try_for_each(|host| self.check_ipsec(network, host))
    }

    /// Checks that IPsec can encrypt the network's kind of tunnel on a host.
    pub(super) fn check_ipsec(&self, network: &PrivateNetwork, host: &Host) -> Result<(), Refusal> {
        self.check_option(NetworkOption::Encryption, network, CheckedPart::Host(host))
    }

    /// Checks that the pool, if it is a XAPI pool, supports such a network.
    fn check_xapi_pool(
        &self,
        pool: PoolId,
        attachment: &PoolAttachment,
        network: &PrivateNetwork,
    ) -> Result<(), Refusal> {
        let Some(record) = self.pools.get(&pool) else { return Ok(()) };
        self.check_option(NetworkOption::Geneve, network, CheckedPart::Pool(record))?;
        let Some(xapi) = record.xapi() else { return Ok(()) };
        let name = self.pool_name(pool);
        let transports = || self.hosts_of(pool).flat_map(|host| host.transports.keys());
        if xapi.inventory.is_none() || transports().any(|transport| *transport == attachment.transport) {
            return Ok(());
        }
        let known: BTreeSet<&TransportName> = transports().collect();
        let known = known.into_iter().cloned().collect();
        Err(Refusal::TransportUnknown { pool: name, transport: attachment.transport.clone(), known })
    }

    /// Checks that a host has the network's transport, and can encrypt if the network needs it.
    pub(super) fn check_spanned(&self, network: &Name, host: HostId) -> Result<(), Refusal> {
        let network = self.find_network(network)?;
        let host = self.hosts.get(&host).filter(|host| !network.spans(host));
        match host.and_then(|host| Some((host, network.pools.get(&host.pool)?))) {
            Some((host, _)) if network.transport_of(host).is_some() => match network.obstacle_on(host) {
                Some(obstacle) => {
                    let (network, host) = (network.name.clone(), self.host_ref(host));
                    Err(Refusal::HostNotEncrypting { network, host, obstacle })
                }
                None => Ok(()),
            },
            Some((host, attachment)) => Err(self.transport_missing(network, host, attachment)),
            None => Ok(()),
        }
    }

    pub(super) fn transport_missing(
        &self,
        network: &PrivateNetwork,
        host: &Host,
        attachment: &PoolAttachment,
    ) -> Refusal {
        Refusal::TransportMissing {
            network: network.name.clone(),
            host: self.host_ref(host),
            transport: attachment.transport.clone(),
            known: host.transports.keys().cloned().collect(),
        }
    }

    /// The hosts of a network's pools, with or without its transport, except leaving ones.
    pub(super) fn hosts_in<'a>(&'a self, network: &'a PrivateNetwork) -> impl Iterator<Item = &'a Host> {
        self.hosts_in_pools_of(network).into_iter().filter(|host| host.is_participant())
    }

    pub(super) fn check_vni(&self, requested: Option<Vni>) -> Result<(), Refusal> {
        let Some(vni) = requested else { return Ok(()) };
        match self.networks.values().find(|network| self.vnis_of(network).any(|used| used == vni)) {
            Some(network) => Err(Refusal::VniTaken { vni, network: network.name.clone() }),
            None => Ok(()),
        }
    }

    /// The VNI that a network has, or else the one that the operator requested.
    pub(crate) fn vni_of(&self, network: &PrivateNetwork) -> Option<Vni> {
        self.topology(network.id).map(|topology| topology.vni).or(network.requested_vni)
    }

    /// All tunnel keys that a network holds, or else the VNI that the operator requested.
    pub(crate) fn vnis_of(&self, network: &PrivateNetwork) -> impl Iterator<Item = Vni> {
        let topology = self.topology(network.id);
        let promised = network.requested_vni.filter(|_| topology.is_none());
        topology.into_iter().flat_map(Topology::vnis).chain(promised)
    }

    fn resolve_attachment(&self, pool: &Name, spec: &PoolAttachmentSpec) -> Result<PoolAttachment, Refusal> {
        let preferred_host = self.resolve_preferred_host(pool, spec.preferred_host.as_ref())?;
        Ok(PoolAttachment { transport: spec.transport.clone(), preferred_host, adopted: None })
    }

    fn resolve_preferred_host(&self, pool: &Name, host: Option<&Name>) -> Result<Option<HostId>, Refusal> {
        let Some(host) = host else { return Ok(None) };
        let label = HostRef { pool: pool.clone(), host: host.clone() };
        let id = self.find_host(&label)?;
        match self.hosts.get(&id) {
            Some(host) if host.is_participant() => Ok(Some(id)),
            Some(_) | None => Err(Refusal::HostLeaving { host: label }),
        }
    }

    pub(super) fn find_attached_pool(
        &self,
        network: &PrivateNetwork,
        pool: &Name,
    ) -> Result<PoolId, Refusal> {
        let id = self.find_pool(pool)?;
        if network.pools.contains_key(&id) { Ok(id) } else { Err(self.pool_not_in_network(network, pool)) }
    }

    fn pool_not_in_network(&self, network: &PrivateNetwork, pool: &Name) -> Refusal {
        let known = network.pools.keys().map(|id| self.pool_name(*id)).collect();
        Refusal::PoolNotInNetwork { network: network.name.clone(), pool: pool.clone(), known }
    }

    /// Refuses a network that is one star, since its pool-center can't be moved to another pool.
    pub(super) fn check_not_one_star(&self, network: &PrivateNetwork) -> Result<(), Refusal> {
        match network.shape {
            Shape::Stars | Shape::Mesh => Ok(()),
            Shape::OneStar => Err(Refusal::NetworkIsOneStar { network: network.name.clone() }),
        }
    }

    /// Finds a network, and refuses one that is being released.
    pub(super) fn find_active_network(&self, name: &Name) -> Result<&PrivateNetwork, Refusal> {
        let network = self.find_network(name)?;
        match network.is_releasing() {
            true => Err(Refusal::NetworkReleasing { network: name.clone() }),
            false => Ok(network),
        }
    }

    pub fn find_network(&self, name: &Name) -> Result<&PrivateNetwork, Refusal> {
        self.network_named(name).ok_or_else(|| Refusal::UnknownNetwork {
            name: name.clone(),
            known: self.networks.values().map(|network| network.name.clone()).collect(),
        })
    }
}

fn checked_description(text: &str) -> Result<String, Refusal> {
    let is_valid = text.chars().count() <= MAX_DESCRIPTION && !text.contains(char::is_control);
    is_valid.then(|| text.to_owned()).ok_or(Refusal::DescriptionInvalid { max: MAX_DESCRIPTION })
}
