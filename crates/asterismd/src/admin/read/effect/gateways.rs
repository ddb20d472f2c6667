//! Warns of a gateway that would be down on shared tunnels, although a host has its VLAN.

use std::collections::BTreeMap;

use asterism_api::v1;
use asterism_model::NetworkState;
use asterism_planner::{Evidence, gateway::out_of_reach};

pub(super) fn add_warnings(
    state: &NetworkState,
    next: &NetworkState,
    evidence: &Evidence,
    effect: &mut v1::AppliedConfiguration,
) {
    let mut by_trunk = BTreeMap::new();
    for new in next.networks().values().filter(|it| it.gateway.is_some()) {
        let old = state.networks().get(&new.id);
        let is_changed = old.is_none_or(|old| old.trunk != new.trunk || old.gateway != new.gateway);
        let Some(trunk) = new.trunk.filter(|_| is_changed) else { continue };
        if by_trunk.entry(trunk).or_insert_with(|| out_of_reach(next, evidence, trunk)).contains(&new.id) {
            effect.disconnects |= old.is_some_and(|old| old.gateway.is_some());
            effect.warnings.push(format!(
                "network/{}: its gateway will be down: no host has both its VLAN and those of the other networks \
                on its tunnels; give the hosts all VLANs, or use --tunnels own",
                new.name
            ));
        }
    }
}
