//! Checks a firewall against what XCP-ng pools show, and against the leader's certificate.

use asterism_api::ApiError;
use asterism_model::{NetworkState, Operation, OvsdbEndpoint, PrivateNetwork, Refusal};
use asterism_planner::vms::admit_firewalls;

use super::Writer;
use crate::{admin::read::require_leading, leader::firewall::CLIENT_ONLY};

impl Writer {
    /// Returns warnings about firewalls that reach a pool.
    pub fn check_firewalls(&self, operation: &Operation) -> Result<Vec<String>, ApiError> {
        let (state, shown) = (self.consensus.state(), self.view.borrow().clone());
        let is_client_only = shown.leading.as_ref().is_some_and(|it| it.firewalls.is_client_only);
        if !is_client_only && state.pools().values().all(|pool| pool.xapi().is_none())
            || !may_start_firewall(&state, operation)
        {
            return Ok(Vec::new());
        }
        let Some(next) = self.state_after(&state, operation)? else { return Ok(Vec::new()) };
        let starts_tls = |it: &&PrivateNetwork| {
            needs_tls(&next, it) && !state.networks().get(&it.id).is_some_and(|old| needs_tls(&state, old))
        };
        if is_client_only && let Some(network) = next.networks().values().find(starts_tls) {
            return Err(
                Refusal::Firewall { network: network.name.clone(), problem: CLIENT_ONLY.into() }.into()
            );
        }
        Ok(admit_firewalls(&state, &next, &require_leading(&shown)?.pool_pictures())?)
    }
}

fn needs_tls(state: &NetworkState, network: &PrivateNetwork) -> bool {
    network.active_firewall().is_some()
        && state.participants_of(network).any(|host| matches!(host.ovsdb, OvsdbEndpoint::Ssl(_)))
}

fn may_start_firewall(state: &NetworkState, operation: &Operation) -> bool {
    if let Operation::Batch(batch) = operation {
        batch.steps().iter().any(|step| may_start_firewall(state, &step.operation))
    } else if let Operation::UpdateNetwork { network, change } = operation {
        !change.set_pools.is_empty() && state.network_named(network).is_some_and(|it| it.firewall.is_some())
    } else {
        matches!(operation, Operation::ChangeFirewall(_) | Operation::RestoreNetwork { .. })
    }
}
