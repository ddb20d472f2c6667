//! Converts networks and requests for networks.

use std::collections::BTreeMap;

use asterism_model::{
    HostId, Name, NetworkChange, NetworkSpec, NetworkState, PoolAttachmentSpec, PrivateNetwork, Shape, Vni,
};

use super::{
    FieldError, bytes_of_packet, enums::known, firewall, gateway, parse, parse_map, parse_name,
    parse_optional, shape, sharing, subnet,
};
use crate::{ApiError, v1};

pub(super) fn spec_from_proto(message: &v1::CreateNetwork) -> Result<NetworkSpec, FieldError> {
    Ok(NetworkSpec {
        name: parse("name", &message.name)?,
        description: message.description.clone(),
        encapsulation: known::<v1::Encapsulation>("encapsulation", message.encapsulation)?
            .unwrap_or_default(),
        mtu: message.mtu.map(|mtu| bytes_of_packet("mtu", mtu)).transpose()?,
        vni: message.vni.map(vni_from_proto).transpose()?,
        resilience: known::<v1::Resilience>("resilience", message.resilience)?.unwrap_or_default(),
        detection: known::<v1::Detection>("detection", message.detection)?.unwrap_or_default(),
        tunnels: known::<v1::TunnelMode>("tunnels", message.tunnels)?,
        shape: shape::from_proto(message.shape)?.unwrap_or_default(),
        pools: parse_map("pools", &message.pools, attachment_from_proto)?,
        preferred_pool: parse_optional("preferred_pool", message.preferred_pool.as_ref())?,
        gateway: message.gateway.as_ref().map(gateway::from_proto).transpose()?,
        subnet: message.subnet.as_ref().map(subnet::from_proto).transpose()?.map(Box::new),
        is_encrypted: message.is_encrypted,
        authentication: known::<v1::Authentication>("authentication", message.authentication)?
            .unwrap_or_default(),
    })
}

pub fn spec_to_proto(spec: &NetworkSpec) -> v1::CreateNetwork {
    v1::CreateNetwork {
        name: spec.name.to_string(),
        description: spec.description.clone(),
        encapsulation: v1::Encapsulation::from(spec.encapsulation).into(),
        mtu: spec.mtu.map(u32::from),
        vni: spec.vni.map(Vni::get),
        resilience: v1::Resilience::from(spec.resilience).into(),
        pools: attachments_to_proto(&spec.pools),
        preferred_pool: spec.preferred_pool.as_ref().map(Name::to_string),
        gateway: spec.gateway.as_ref().map(gateway::to_proto),
        subnet: spec.subnet.as_deref().map(subnet::to_proto),
        detection: v1::Detection::from(spec.detection).into(),
        tunnels: sharing::to_proto(spec.tunnels),
        shape: shape::to_proto(spec.shape),
        is_encrypted: spec.is_encrypted,
        authentication: v1::Authentication::from(spec.authentication).into(),
        xapi_networks: BTreeMap::new(),
    }
}

pub(super) fn change_from_proto(message: &v1::UpdateNetwork) -> Result<NetworkChange, FieldError> {
    let remove_pools = message.remove_pools.iter().enumerate();
    Ok(NetworkChange {
        description: message.description.clone(),
        mtu: message.mtu.map(|mtu| bytes_of_packet("mtu", mtu)).transpose()?,
        resilience: known::<v1::Resilience>("resilience", message.resilience)?,
        detection: known::<v1::Detection>("detection", message.detection)?,
        is_encrypted: message.is_encrypted,
        authentication: known::<v1::Authentication>("authentication", message.authentication)?,
        tunnels: known::<v1::TunnelMode>("tunnels", message.tunnels)?,
        shape: shape::from_proto(message.shape)?,
        set_pools: parse_map("set_pools", &message.set_pools, attachment_from_proto)?,
        remove_pools: remove_pools
            .map(|(index, name)| parse(&format!("remove_pools[{index}]"), name))
            .collect::<Result<_, _>>()?,
        gateway: gateway::change_from_proto(message)?,
        subnet: subnet::change_from_proto(message)?,
        prefer_hosts: parse_map("prefer_hosts", &message.prefer_hosts, preference_from_proto)?,
        prefer_pool: match &message.prefer_pool {
            Some(preference) => {
                Some(super::Within::within(preference_from_proto(preference), "prefer_pool")?)
            }
            None => None,
        },
    })
}

pub fn change_to_proto(network: &Name, change: &NetworkChange) -> v1::UpdateNetwork {
    let preferences = change.prefer_hosts.iter();
    v1::UpdateNetwork {
        network: network.to_string(),
        description: change.description.clone(),
        mtu: change.mtu.map(u32::from),
        resilience: change.resilience.map_or(v1::Resilience::Unspecified, v1::Resilience::from).into(),
        set_pools: attachments_to_proto(&change.set_pools),
        remove_pools: change.remove_pools.iter().map(Name::to_string).collect(),
        prefer_hosts: preferences
            .map(|(pool, host)| (pool.to_string(), preference_to_proto(host.as_ref())))
            .collect(),
        prefer_pool: change.prefer_pool.as_ref().map(|pool| preference_to_proto(pool.as_ref())),
        detection: change.detection.map_or(v1::Detection::Unspecified, v1::Detection::from).into(),
        tunnels: sharing::to_proto(change.tunnels),
        shape: change.shape.map(shape::to_proto).unwrap_or_default(),
        is_encrypted: change.is_encrypted,
        gateway: change.gateway.as_ref().and_then(Option::as_ref).map(gateway::to_proto),
        remove_gateway: change.gateway == Some(None),
        subnet: change.subnet.as_ref().and_then(Option::as_deref).map(subnet::change_to_proto),
        remove_subnet: change.subnet == Some(None),
        authentication: change
            .authentication
            .map_or(v1::Authentication::Unspecified, v1::Authentication::from)
            .into(),
        xapi_networks: BTreeMap::new(),
    }
}

fn vni_from_proto(number: u32) -> Result<Vni, FieldError> {
    Vni::try_from(number).map_err(|problem| FieldError::new("vni", problem))
}

fn attachment_from_proto(message: &v1::PoolAttachment) -> Result<PoolAttachmentSpec, FieldError> {
    Ok(PoolAttachmentSpec {
        transport: parse("transport", &message.transport)?,
        preferred_host: parse_optional("preferred_host", message.preferred_host.as_ref())?,
    })
}

fn attachments_to_proto(
    attachments: &BTreeMap<Name, PoolAttachmentSpec>,
) -> BTreeMap<String, v1::PoolAttachment> {
    attachments
        .iter()
        .map(|(pool, attachment)| {
            let message = v1::PoolAttachment {
                transport: attachment.transport.to_string(),
                preferred_host: attachment.preferred_host.as_ref().map(Name::to_string),
            };
            (pool.to_string(), message)
        })
        .collect()
}

fn preference_from_proto(message: &v1::Preference) -> Result<Option<Name>, FieldError> {
    parse_optional("name", message.name.as_ref())
}

fn preference_to_proto(name: Option<&Name>) -> v1::Preference {
    v1::Preference { name: name.map(Name::to_string) }
}

/// A network as the state has it, without the leader's status and what [`super::Sharers`] adds.
pub fn network(state: &NetworkState, network: &PrivateNetwork) -> v1::Network {
    let topology = state.topology(network.id);
    let attachments = network.pools.iter().map(|(pool, attachment)| {
        let message = v1::PoolAttachment {
            transport: attachment.transport.to_string(),
            preferred_host: attachment.preferred_host.map(|host| host_name(state, host)),
        };
        (state.pool_label(*pool), message)
    });
    let bridges = network.pools.keys().map(|pool| (state.pool_label(*pool), network.bridge(*pool)));
    let pool_center = topology.and_then(|topology| topology.pool_center.as_ref());
    let left_out = state.hosts_in_pools_of(network).into_iter().filter_map(|host| {
        let why = network.left_out(host)?.to_string();
        Some(v1::LeftOutHost { host: state.host_label(host.id), why })
    });
    v1::Network {
        id: network.id.0,
        name: network.name.to_string(),
        description: network.description.clone(),
        encapsulation: v1::Encapsulation::from(network.encapsulation).into(),
        mtu: network.mtu.into(),
        vni: topology.map(|topology| topology.vni.get()),
        requested_vni: network.requested_vni.map(Vni::get),
        resilience: v1::Resilience::from(network.resilience).into(),
        pools: attachments.collect(),
        preferred_pool: network.preferred_pool.map(|pool| state.pool_label(pool)),
        pool_center: pool_center.map(|choice| state.pool_label(choice.holder)),
        root: topology.and_then(|topology| topology.root()).map(|host| state.host_label(host)),
        revision: network.revision,
        status: None,
        detection: v1::Detection::from(network.detection).into(),
        shape: shape::to_proto(network.shape),
        conversion: shape::conversion(state, network),
        tunnels: v1::TunnelMode::from(network.tunnels).into(),
        sharing: None,
        adoption: network.adoption.map(|adoption| v1::NetworkAdoption {
            uuid: adoption.plugin.to_string(),
            is_releasing: adoption.is_releasing,
            is_one_star: network.shape == Shape::OneStar,
        }),
        is_encrypted: network.is_encrypted,
        gateway: network.gateway.as_ref().map(gateway::to_proto),
        authentication: v1::Authentication::from(network.authentication).into(),
        left_out: left_out.collect(),
        vms: Vec::new(),
        silent_pools: Vec::new(),
        firewall: network.policy().map(|policy| firewall::summary(policy)),
        subnet: subnet::of_network(network, state.clock()),
        still_open: Vec::new(),
        failover_risks: Vec::new(),
        bridges: bridges.collect(),
        xapi_uuids: BTreeMap::new(),
        vm_count: None,
        vm_interfaces: Vec::new(),
    }
}

/// A host's name in its pool; a forgotten one is written by its id.
fn host_name(state: &NetworkState, id: HostId) -> String {
    state.hosts().get(&id).map_or_else(|| id.to_string(), |host| host.name.to_string())
}

/// The networks that a request asks for, by name.
///
/// # Errors
/// The name is unknown or malformed.
pub fn list_networks<'a>(
    state: &'a NetworkState,
    name: Option<&String>,
) -> Result<Vec<&'a PrivateNetwork>, ApiError> {
    let mut networks = match name {
        Some(name) => vec![state.find_network(&parse_name("network", name)?)?],
        None => state.networks().values().collect(),
    };
    networks.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(networks)
}
