//! Resolves the label of a gateway's network, and checks the gateway against what the hosts show.

use asterism_api::{ApiError, FieldError, labels, v1};
use asterism_model::{
    Gateway, HostRef, Listing, Name, NetworkChange, NetworkSpec, NetworkState, Operation, PrivateNetwork,
    Refusal,
};
use asterism_planner::{
    Evidence,
    gateway::{self, Obstacle, Vlan},
};

use super::Writer;
use crate::{
    admin::{pool_status, read::require_leading},
    busy::run_blocking,
};

impl Writer {
    pub(super) fn resolve_gateway_of(&self, operation: &mut Operation) -> Result<(), ApiError> {
        let (Operation::CreateNetwork(NetworkSpec { gateway: Some(gateway), .. })
        | Operation::UpdateNetwork { change: NetworkChange { gateway: Some(Some(gateway)), .. }, .. }) =
            operation
        else {
            return Ok(());
        };
        self.resolve_gateway(gateway, None)
    }

    /// Replaces a label or uuid by the network's bridge. `surveyed` has the networks of a pool that is new.
    pub fn resolve_gateway(
        &self,
        gateway: &mut Gateway,
        surveyed: Option<Vec<v1::PoolTransport>>,
    ) -> Result<(), ApiError> {
        let (state, shown, name) = (self.consensus.state(), self.view.borrow().clone(), &gateway.pool);
        let mut stored = state.networks().values().filter_map(|network| network.gateway.as_ref());
        let networks = match (surveyed, state.pool_named(name).filter(|pool| pool.xapi().is_some())) {
            _ if stored.any(|it| it.has_same_place(gateway)) => return Ok(()),
            (Some(networks), _) => networks,
            (None, None) => return Ok(()),
            (None, Some(pool)) => {
                let networks = require_leading(&shown)?.pools.get(&pool.id).and_then(pool_status::networks);
                networks
                    .ok_or_else(|| ApiError::Busy(format!("pool {name} has not reported its networks")))?
            }
        };
        let wanted = &gateway.bridge;
        if !networks.iter().any(|it| [&it.name, &it.label, &it.uuid].contains(&wanted)) {
            let known: Listing<String> =
                networks.iter().map(|it| format!("{} ({})", it.name, it.label)).collect();
            let problem = format!("pool {name} has no network `{wanted}` on a NIC; expected one of {known}");
            return Err(FieldError::new("gateway.bridge", problem).into());
        }
        gateway.bridge = labels::choose(name.as_str(), &networks, wanted)?.to_owned();
        Ok(())
    }

    /// Returns warnings about new gateways. Hosts that do not answer now are checked before they get a patch.
    pub fn check_gateways(&self, operation: &Operation) -> Result<Vec<String>, ApiError> {
        let (state, shown) = (self.consensus.state(), self.view.borrow().clone());
        if let (Operation::MoveCenter { network, host }, Some(leading)) = (operation, &shown.leading) {
            return check_move(&state, &leading.evidence, network, host).map(|()| Vec::new());
        }
        if !may_add_gateway(operation) {
            return Ok(Vec::new());
        }
        let next = match self.first_tunnel_secret(operation)? {
            Some(secret) => run_blocking(|| state.after(&secret)?.after(operation)),
            None => run_blocking(|| state.after(operation)),
        };
        // The log reports other refusals.
        let Ok(next) = next else { return Ok(Vec::new()) };
        let is_new = |it: &&PrivateNetwork| {
            it.gateway.is_some() && state.networks().get(&it.id).is_none_or(|old| old.gateway != it.gateway)
        };
        let mut warnings = Vec::new();
        for network in next.networks().values().filter(is_new) {
            let refusal = |why| Refusal::GatewayImpossible { network: network.name.clone(), why };
            warnings.extend(check_new(&next, &require_leading(&shown)?.evidence, network).map_err(refusal)?);
        }
        Ok(warnings)
    }
}

fn may_add_gateway(operation: &Operation) -> bool {
    matches!(operation, Operation::Batch(batch) if batch.steps().iter().any(|it| may_add_gateway(&it.operation)))
        || matches!(operation, Operation::CreateNetwork(spec) if spec.gateway.is_some())
        || matches!(operation, Operation::UpdateNetwork { change, .. } if change.gateway.is_some())
        || matches!(operation, Operation::RestoreNetwork { .. })
}

fn check_move(state: &NetworkState, evidence: &Evidence, name: &Name, to: &HostRef) -> Result<(), ApiError> {
    let obstacle = state.network_named(name).zip(state.host_named(to)).and_then(|(network, host)| {
        let wanted = network.gateway.as_ref().filter(|it| it.pool == to.pool)?;
        gateway::examine(network.id, wanted, host, evidence)?.err()
    });
    let Some(obstacle) = obstacle else { return Ok(()) };
    let why = format!("{to} can't be the root: {obstacle}");
    Err(Refusal::GatewayImpossible { network: name.clone(), why }.into())
}

/// Returns a warning, or why the gateway is refused.
fn check_new(
    state: &NetworkState,
    evidence: &Evidence,
    network: &PrivateNetwork,
) -> Result<Option<String>, String> {
    let found = locate(state, evidence, network);
    let is_xapi = state.gateway_of(network).is_some_and(|(pool, _)| state.pools()[&pool].xapi().is_some());
    // An XCP-ng host gets the bridge when its PIF is plugged.
    let is_awaited = |it: &Result<_, _>| is_xapi && matches!(it, Err(Obstacle::NoBridge { .. }));
    let is_possible = found.iter().any(|(_, vlan)| vlan.is_ok() || is_awaited(vlan));
    for (host, obstacle) in found.iter().filter_map(|(host, vlan)| Some((host, vlan.as_ref().err()?))) {
        if !is_possible || matches!(obstacle, Obstacle::UsedByHost { .. } | Obstacle::OtherTag { .. }) {
            return Err(format!("{host}: {obstacle}"));
        }
    }
    let vlans: Vec<Vlan> = found.into_iter().filter_map(|(_, vlan)| vlan.ok()).collect();
    let is_same = |other: Vlan| {
        vlans.iter().any(|it| it.place == other.place || it.place.tag != 0 && it.place.tag == other.place.tag)
    };
    for other in state.networks().values().filter(|other| other.id != network.id) {
        if locate(state, evidence, other).into_iter().filter_map(|(_, vlan)| vlan.ok()).any(is_same) {
            return Err(format!("network `{}` uses this VLAN under another name", other.name));
        }
    }
    Ok(vlans.iter().find_map(|vlan| gateway::mtu_shortfall(network, vlan)).map(|parts| parts.join("; ")))
}

/// The gateway's VLAN on each host of its pool that answers.
fn locate(
    state: &NetworkState,
    evidence: &Evidence,
    network: &PrivateNetwork,
) -> Vec<(String, Result<Vlan, Obstacle>)> {
    let Some((pool, wanted)) = state.gateway_of(network) else { return Vec::new() };
    let found = state.hosts_of(pool).filter_map(|host| {
        let vlan =
            gateway::locate(&gateway::wanted(network.id, wanted, host), evidence.pictures.get(&host.id)?);
        Some((state.host_label(host.id), vlan))
    });
    found.collect()
}
