//! Resolves the label of a gateway's network, and checks the gateway against what the hosts show.

use asterism_api::{ApiError, FieldError, labels, v1};
use asterism_model::{Gateway, Listing, NetworkChange, NetworkSpec, Operation, PrivateNetwork};
use asterism_planner::gateway::{Admission, check_move};
use tokio::sync::MutexGuard;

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

    /// Checks new gateways again, and delays others until the guard is dropped. The log can't tell that two
    /// names mean one VLAN.
    pub(super) async fn admit_gateways(
        &self,
        operation: &Operation,
    ) -> Result<Option<MutexGuard<'_, ()>>, ApiError> {
        if !may_add_gateway(operation) {
            return Ok(None);
        }
        let lock = self.gateway_lock.lock().await;
        self.check_gateways(operation)?;
        Ok(Some(lock))
    }

    /// Returns warnings about new gateways.
    pub fn check_gateways(&self, operation: &Operation) -> Result<Vec<String>, ApiError> {
        let (state, shown) = (self.consensus.state(), self.view.borrow().clone());
        if let (Operation::MoveCenter { network, host }, Some(leading)) = (operation, &shown.leading) {
            check_move(&state, &leading.evidence, network, host)?;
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
            let leading = require_leading(&shown)?;
            let tag_in_pool = &|it: &Gateway| {
                Some(
                    pool_status::name_of(leading.pools.get(&state.pool_named(&it.pool)?.id)?, &it.bridge)?
                        .tag,
                )
            };
            warnings
                .extend(Admission { state: &next, evidence: &leading.evidence, tag_in_pool }.check(network)?);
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
