//! Checks a network's gateway, as far as the state can tell. The leader checks what only hosts show.

use crate::{Gateway, Name, NetworkState, PrivateNetwork, Refusal, Shape, TransportName, gateway::TAGS};

impl NetworkState {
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
        if network.shape == Shape::Mesh {
            return refuse("a mesh has no root to join to the VLAN; use `--shape stars`".into());
        }
        if network.adoption.is_some() {
            return refuse("an adopted network keeps the tunnels of Xen Orchestra; create a new one".into());
        }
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
            Some(first) if first.has_same_place(gateway) => Ok(()),
            Some(first) => refuse(format!(
                "it has one to {first}, and a second could form a loop; run `asterctl network update {name} \
                 --no-gateway` first"
            )),
            None => self.check_vlan(gateway).or_else(refuse),
        }
    }

    fn check_vlan(&self, gateway: &Gateway) -> Result<(), String> {
        let bridge: TransportName = gateway.bridge.parse().map_err(|error| format!("bridge: {error}"))?;
        if let Some(tag) = gateway.vlan.filter(|tag| !TAGS.contains(tag)) {
            return Err(format!("vlan: {tag} is out of range; expected {} to {}", TAGS.start(), TAGS.end()));
        }
        // One VLAN may reach several pools and bridges.
        let is_same = |other: &Gateway| {
            other.has_same_place(gateway) || other.vlan.is_some() && other.vlan == gateway.vlan
        };
        if let Some(other) = self.networks.values().find(|it| it.gateway.as_ref().is_some_and(is_same)) {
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

pub(super) fn check_pool_center(network: &PrivateNetwork, pool: &Name) -> Result<(), Refusal> {
    let Some(gateway) = network.gateway.as_ref().filter(|gateway| gateway.pool != *pool) else {
        return Ok(());
    };
    let why = format!("its pool `{}` must be the pool-center, so `{pool}` can't be", gateway.pool);
    Err(Refusal::GatewayImpossible { network: network.name.clone(), why })
}
