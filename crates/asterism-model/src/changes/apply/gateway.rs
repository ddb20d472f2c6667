//! Checks a network's gateway, as far as the state can tell. The leader checks what only hosts show.

use super::ApplyResult;
use crate::{
    base::{
        id::NetworkId,
        name::{Name, TransportName},
    },
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        networks::{
            exclusions::{CheckedPart, NetworkOption},
            gateway::{Gateway, TAGS},
            network::PrivateNetwork,
        },
        records::event::EventKind,
        requests::{command::Effect, refusal::Refusal},
    },
};

impl NetworkState {
    /// Checks the gateway of a new or changed network. `before` is the network's earlier record, if it has
    /// one.
    pub(super) fn check_gateway(
        &self,
        before: Option<&PrivateNetwork>,
        network: &PrivateNetwork,
    ) -> Result<(), Refusal> {
        let Some(gateway) = &network.gateway else { return Ok(()) };
        let (name, pool) = (&network.name, self.find_pool(&gateway.pool)?);
        let refuse = |why: String| Err(Refusal::GatewayImpossible { network: name.clone(), why });
        if !network.pools.contains_key(&pool) {
            return refuse(format!("its pool `{}` must be one of the network's pools", gateway.pool));
        }
        self.check_option(NetworkOption::Gateway, network, CheckedPart::Settings)?;
        if network.is_encrypted && !gateway.allow_unencrypted {
            return refuse(
                "frames of this encrypted network would cross the VLAN in clear; to accept that, add \
                 `allow-unencrypted` to --gateway, or `allow_unencrypted: true` to the file"
                    .into(),
            );
        }
        if let Some(preferred) = network.preferred_pool {
            check_pool_center(network, &self.pool_name(preferred))?;
        }
        match before.and_then(|before| before.gateway.as_ref()) {
            Some(first) if first.has_same_place(gateway) && first.tag() == gateway.tag() => Ok(()),
            Some(first) if !self.may_replace(first, gateway) => refuse(format!(
                "it has one to {first}, and a second could form a loop; run `asterctl network update {name} \
                 --no-gateway` first"
            )),
            Some(_) | None => self.check_vlan(network.id, gateway).or_else(refuse),
        }
    }

    /// Confirms the VLAN that the leader has seen for a gateway. If another network uses that VLAN, the
    /// gateway gets an empty confirmation. Does nothing if an operator has changed the gateway in the
    /// meantime.
    pub(super) fn bind_gateway(&mut self, id: NetworkId, epoch: u64, seen: &Gateway) -> ApplyResult {
        self.require_epoch(epoch)?;
        let Some(mut network) = self.networks.get(&id).cloned() else { return Ok(Effect::Done) };
        let unbound = network.gateway.as_mut().filter(|it| it.confirmed.is_none() && it.has_same_name(seen));
        let Some(gateway) = unbound else { return Ok(Effect::Done) };
        let is_free = self.other_network_on_vlan(id, seen).is_none();
        gateway.confirmed = Some(seen.confirmed.clone().filter(|_| is_free).unwrap_or_default());
        network.revision = self.raise_revision();
        self.record_event(EventKind::NetworkUpdated { network: network.name.clone() });
        self.networks.insert(id, network);
        Ok(Effect::Done)
    }

    /// Whether `next` only confirms the network's gateway anew, and is not a second gateway.
    fn may_replace(&self, first: &Gateway, next: &Gateway) -> bool {
        self.level >= FeatureLevel::BOUND_GATEWAYS
            && first.pool == next.pool
            && (first.bridge == next.bridge || self.change_of(first).is_some())
    }

    /// Finds another network with a gateway to the same VLAN. Equal tags count as the same VLAN, since one
    /// VLAN may reach several pools and bridges.
    fn other_network_on_vlan(&self, own: NetworkId, gateway: &Gateway) -> Option<&PrivateNetwork> {
        let tag = gateway.tag().filter(|tag| *tag != 0);
        let is_same = |other: &Gateway| other.has_same_place(gateway) || tag.is_some() && other.tag() == tag;
        self.networks.values().find(|it| it.id != own && it.gateway.as_ref().is_some_and(is_same))
    }

    /// Checks that a gateway's bridge and tag are valid, and that neither another network nor a transport
    /// uses the VLAN.
    fn check_vlan(&self, network: NetworkId, gateway: &Gateway) -> Result<(), String> {
        let bridge: TransportName = gateway.bridge.parse().map_err(|error| format!("bridge: {error}"))?;
        let tag = gateway.vlan.or(gateway.tag().filter(|tag| *tag != 0));
        if let Some(tag) = tag.filter(|tag| !TAGS.contains(tag)) {
            return Err(format!("vlan: {tag} is out of range; expected {} to {}", TAGS.start(), TAGS.end()));
        }
        if let Some(other) = self.other_network_on_vlan(network, gateway) {
            return Err(format!(
                "network `{}` uses this VLAN; expected one network for each VLAN",
                other.name
            ));
        }
        let mut hosts = self.pool_named(&gateway.pool).into_iter().flat_map(|pool| self.hosts_of(pool.id));
        if gateway.vlan.is_none() && hosts.any(|host| host.transports.contains_key(&bridge)) {
            return Err(format!("hosts use {bridge} for management or as a transport; choose another VLAN"));
        }
        Ok(())
    }
}

/// Refuses `pool` as the pool-center if the network has a gateway in another pool.
pub(super) fn check_pool_center(network: &PrivateNetwork, pool: &Name) -> Result<(), Refusal> {
    let Some(gateway) = network.gateway.as_ref().filter(|gateway| gateway.pool != *pool) else {
        return Ok(());
    };
    let why = format!("its pool `{}` must be the pool-center, so `{pool}` can't be", gateway.pool);
    Err(Refusal::GatewayImpossible { network: network.name.clone(), why })
}
