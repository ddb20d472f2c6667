//! The parts of a comparison that concern only [firewalls](asterism_model::firewall_rows).
//!
//! A network with a firewall has one bridge for its VMs and one for its tunnels. Picture and target are split
//! into these two bridges, which are then compared like any others.

use std::{borrow::Cow, collections::BTreeMap};

use asterism_model::{
    BridgeOwner, Datapath, HostTarget, NetworkId, ObservedBridge, ObservedHost, RowUuid, TargetBridge,
    firewall_rows::{ControllerChange, ControllerStep, datapath_id, tunnel_bridge_name},
};

use super::{HostDiffer, barriers::must_be_sealed};
use crate::{base::scope::Scope, evidence::picture::same_datapath};

/// The picture in which each network in `scope` that has a firewall shows its two bridges separately: the
/// bridge of its VMs, and its tunnel bridge.
pub(super) fn split_picture<'a>(scope: &Scope, observed: &'a ObservedHost) -> Cow<'a, ObservedHost> {
    let mut split = Cow::Borrowed(observed);
    if observed.firewalls.iter().any(|(network, it)| it.tunnel_bridge.is_some() && scope.contains(*network)) {
        split.to_mut().split_bridges(|network| scope.contains(network));
    }
    split
}

impl HostDiffer<'_> {
    /// Removes the firewalls from the target whose bridge the host's pool has not created yet.
    pub(super) fn leave_out_firewalls(&self, target: &mut HostTarget) {
        for bridge in target.bridges.values_mut().filter(|bridge| bridge.owner != BridgeOwner::Ours) {
            if self.observed_bridge(bridge.network, &bridge.name).is_none() {
                bridge.firewall = None;
            }
        }
    }

    /// Removes the ports that the switch may still have in the other bridge. If it moved them in one step, it
    /// could refuse a tunnel as a duplicate, or crash on a gateway's patch.
    pub(super) fn leave_out_moving_ports(&self, target: &mut Cow<'_, HostTarget>) {
        let observed = self.observed;
        let wired =
            || observed.bridges.values().filter(|it| !it.ports.is_empty() || !it.plugin_ports.is_empty());
        let misplaced = wired().filter_map(|bridge| {
            let wanted = target.bridges.get(&bridge.network?)?;
            (bridge.is_tunnel_bridge() != wanted.firewall.is_some()).then_some(wanted.network)
        });
        let unapplied = observed.firewalls.keys().copied().filter(|network| {
            observed.lags
                && target.bridges.get(network).is_some_and(|it| !it.ports.is_empty())
                && wired().all(|bridge| bridge.network != Some(*network))
        });
        let moving = Vec::from_iter(misplaced.chain(unapplied));
        for network in moving {
            if let Some(wanted) = target.to_mut().bridges.get_mut(&network) {
                wanted.ports.clear();
                wanted.vlans.clear();
            }
        }
    }

    /// Moves the ports of networks with a firewall out of the target. Returns their tunnel bridges.
    pub(super) fn split_target(&self, target: &mut HostTarget) -> BTreeMap<NetworkId, TargetBridge> {
        let own = target.bridges.values_mut().filter(|it| it.firewall.is_some() && it.trunk.is_none());
        let split = own.map(|vms| {
            let (network, ports) = (vms.network, std::mem::take(&mut vms.ports));
            // Patch ports work only within one datapath, and a pool chooses that of its bridge.
            let datapath =
                match self.observed_bridge(network, &vms.name).filter(|it| it.owner != BridgeOwner::Ours) {
                    Some(it) if same_datapath(&it.datapath_type, Datapath::Netdev) => Datapath::Netdev,
                    Some(_) => Datapath::System,
                    None => vms.datapath,
                };
            let (name, owner) = (tunnel_bridge_name(network), BridgeOwner::Ours);
            let tunnels = TargetBridge {
                name,
                owner,
                datapath,
                ports,
                adoption: None,
                imported: None,
                firewall: None,
                ..vms.clone()
            };
            vms.trunk = Some(network);
            vms.adoption.iter_mut().for_each(|adoption| adoption.tunnels.clear());
            (network, tunnels)
        });
        split.collect()
    }

    pub(super) fn compare_tunnel_bridge(
        &mut self,
        uuid: RowUuid,
        network: NetworkId,
        bridge: &ObservedBridge,
        wanted: Option<&TargetBridge>,
    ) {
        if let Some(wanted) = wanted {
            self.compare_bridge(uuid, bridge, wanted);
            return self.compare_ports(uuid, bridge, wanted);
        }
        // The reconciler knows these ports as those of a bridge that stays, so the diff names each.
        if bridge.foreign_ports == 0 {
            self.clear_bridge(uuid, network, bridge);
        }
        self.drop_bridge(uuid, network, bridge);
    }

    /// Compares the OpenFlow controller, datapath id and fail mode of each bridge with what its firewall
    /// needs. Runs after the bridges were compared.
    pub(super) fn compare_controllers(&mut self, scope: &Scope, target: &HostTarget) {
        let observed = self.observed;
        for (&network, bridge) in &target.bridges {
            let Some(wanted) = bridge.firewall else { continue };
            let (datapath_id, is_secure) = (datapath_id(target.host, network), wanted.is_secure);
            let shown = observed.firewalls.get(&network);
            let is_sealed = must_be_sealed(target, network, shown);
            // A leader that does not listen yet leaves a correct row as it is.
            let kept = shown.and_then(|it| it.controller.as_ref()).filter(|it| !it.is_empty());
            let controller = observed.callback.as_ref().or(kept).cloned();
            let is_right = shown.is_some_and(|it| {
                (&it.controller, it.datapath_id, it.is_secure, it.is_sealed)
                    == (&controller, Some(datapath_id), is_secure, is_sealed)
            });
            if !is_right && self.will_have_bridge(network, &bridge.name) {
                self.push_controller_step(
                    network,
                    &bridge.name,
                    ControllerStep::Attach { controller, datapath_id, is_secure, is_sealed },
                );
            }
        }
        for (&network, shown) in observed.firewalls.iter().filter(|(network, _)| scope.contains(**network)) {
            let Some(bridge) = observed.bridges.get(&shown.bridge) else { continue };
            if target.bridges.get(&network).is_some_and(|it| it.firewall.is_some())
                || self.result.diff.remove_bridges.iter().any(|removal| removal.bridge == shown.bridge)
            {
                continue;
            }
            // A released bridge would keep its flows.
            self.result.diff.release_bridges.retain(|release| release.network != network);
            if shown.controller.is_some() || shown.datapath_id.is_some() || !shown.is_secure {
                self.push_controller_step(network, &bridge.name, ControllerStep::Detach);
            } else if !observed.lags && !must_be_sealed(target, network, Some(shown)) {
                self.push_controller_step(network, &bridge.name, ControllerStep::Release);
            }
        }
    }

    /// Whether a wanted bridge exists after the transaction.
    pub(super) fn will_have_bridge(&self, network: NetworkId, name: &str) -> bool {
        self.observed_bridge(network, name).is_some()
            || self.result.diff.add_bridges.iter().any(|it| it.name == name)
    }

    fn observed_bridge(&self, network: NetworkId, name: &str) -> Option<&ObservedBridge> {
        let mut bridges = self.observed.bridges.values().map(|bridge| &**bridge);
        bridges.find(|bridge| bridge.network == Some(network) && bridge.name == name)
    }

    fn push_controller_step(&mut self, network: NetworkId, name: &str, step: ControllerStep) {
        self.result.scope.add(network);
        self.result.diff.change_controllers.push(ControllerChange {
            network,
            bridge_name: name.into(),
            step,
        });
    }
}
