//! Compares the [gateway bridges](asterism_model::gateway_bridge) of trunks.
//!
//! A wrong bridge or branch is removed, and added again when the switch has applied that. In one step, the
//! switch would often leave the patches unconnected.

use std::collections::BTreeMap;

use asterism_model::{
    Datapath, HostTarget, NetworkId,
    gateway_bridge::{BranchId, GatewayBridgeChange, TrunkGateways, gateway_bridge_name},
};

use super::{Conflict, HostDiffer, gateway::VlanPlaces};
use crate::{base::scope::Scope, evidence::picture::same_datapath};

impl HostDiffer<'_> {
    pub(super) fn compare_gateway_bridges(
        &mut self,
        scope: &Scope,
        target: &HostTarget,
        mut wanted: BTreeMap<NetworkId, VlanPlaces>,
    ) {
        let observed = self.observed;
        for (&trunk, shown) in observed.trunk_gateways.iter().filter(|(trunk, _)| scope.contains(**trunk)) {
            let datapath = target.bridges.get(&trunk).map(|bridge| self.datapath_of(bridge));
            let is_right = shown.bridge.as_ref().zip(datapath).is_some_and(|(bridge, datapath)| {
                bridge.is_correct && same_datapath(&bridge.datapath_type, datapath)
            });
            match wanted.remove(&trunk).filter(|_| is_right) {
                Some(places) => self.compare_branches(trunk, shown, places),
                None => self.drop_gateway_bridge(trunk, shown),
            }
        }
        for (trunk, places) in wanted.into_iter().filter(|_| !observed.lags) {
            let datapath =
                target.bridges.get(&trunk).map_or(Datapath::System, |bridge| self.datapath_of(bridge));
            self.change_gateway_bridge(trunk, GatewayBridgeChange::AddBridge { trunk, datapath });
            self.compare_branches(trunk, &TrunkGateways::default(), places);
        }
    }

    fn compare_branches(&mut self, trunk: NetworkId, shown: &TrunkGateways, mut wanted: VlanPlaces) {
        for (member, branch) in &shown.branches {
            let place = branch.patch.and(branch.vlan_port.as_ref()).map(|port| &port.place);
            if wanted.remove(member).is_none_or(|wanted| place != Some(&wanted)) {
                self.result.scope.add(trunk);
                self.result.diff.remove_ports.extend(branch.ends.iter().cloned());
            } else if !branch.is_flooded {
                self.change_gateway_bridge(
                    trunk,
                    GatewayBridgeChange::Flood(BranchId { trunk, member: *member }),
                );
            }
        }
        if self.observed.lags {
            return;
        }
        for (member, place) in wanted {
            self.change_gateway_bridge(
                trunk,
                GatewayBridgeChange::AddBranch(BranchId { trunk, member }, place),
            );
        }
    }

    fn drop_gateway_bridge(&mut self, trunk: NetworkId, shown: &TrunkGateways) {
        self.compare_branches(trunk, shown, VlanPlaces::new());
        let Some(bridge) = &shown.bridge else { return };
        if bridge.foreign_ports == 0 {
            self.change_gateway_bridge(trunk, GatewayBridgeChange::RemoveBridge { trunk, row: bridge.row });
        } else {
            let (name, foreign_ports) = (gateway_bridge_name(trunk), bridge.foreign_ports);
            self.result.conflicts.insert(Conflict::BridgeInUse { network: trunk, name, foreign_ports });
        }
    }

    fn change_gateway_bridge(&mut self, trunk: NetworkId, change: GatewayBridgeChange) {
        self.result.scope.add(trunk);
        self.result.diff.change_gateway_bridges.push(change);
    }
}
