//! The bridge of an adopted network: takes over the rows of Xen Orchestra's plugin, removes stray tunnels,
//! and hands the bridge back on release.
//!
//! A wanted tunnel of the plugin is taken over in place, since two tunnels can't have the same ends. Stray
//! ports are removed last.

use asterism_model::{
    BridgeClaim, BridgeOwner, BridgeRelease, ObservedBridge, ObservedHost, PluginPort, PoolBridge, PortClaim,
    PortRelease, PortRemoval, PortRole, RowUuid, TargetBridge, TargetPort, XapiUuid,
};

use super::{Conflict, HostDiffer};

impl HostDiffer<'_> {
    /// Compares an adopted bridge that already has our mark. Once its tunnels are complete, removes stray
    /// ports, or hands the bridge back if the network is being released.
    pub(super) fn compare_adopted(&mut self, uuid: RowUuid, bridge: &ObservedBridge, target: &TargetBridge) {
        let Some(adoption) = &target.adoption else { return };
        let before = self.result.diff.len();
        self.claim_ports(uuid, bridge, target);
        if self.result.diff.len() != before || self.lacks_tunnels(bridge, target) {
            return;
        }
        if adoption.is_releasing {
            return self.release(uuid, bridge, target);
        }
        let is_known =
            |port: &PluginPort| adoption.tunnels.iter().any(|tunnel| tunnel.is_at(&port.kind, &port.options));
        for (port_uuid, port) in bridge.plugin_ports.iter().filter(|(_, port)| !is_known(port)) {
            self.result.scope.add(target.network);
            self.result.diff.remove_strays.push(PortRemoval {
                bridge: uuid,
                bridge_name: bridge.name.clone(),
                port: *port_uuid,
                name: port.name.clone(),
            });
        }
    }

    /// Whether the host still lacks some of its tunnels.
    fn lacks_tunnels(&self, bridge: &ObservedBridge, target: &TargetBridge) -> bool {
        let Some(adoption) = &target.adoption else { return false };
        let shown: usize = bridge.ports.values().map(|port| port.interfaces.len()).sum();
        shown < adoption.tunnels.len()
    }

    /// Waits for a bridge of the pool. An imported one gets its mark first, and its ports in a later diff.
    pub(super) fn await_bridge(&mut self, target: &TargetBridge) {
        let (network, name) = (target.network, target.name.clone());
        match target.imported.and_then(|uuid| Some((*unmarked(self.observed, target, uuid)?.0, uuid))) {
            Some((bridge, uuid)) => {
                self.result.scope.add(network);
                self.result.diff.claim_bridges.push(BridgeClaim {
                    bridge,
                    name,
                    network,
                    uuid,
                    is_imported: true,
                });
            }
            None => _ = self.result.conflicts.insert(Conflict::BridgeAwaited { network, name }),
        }
    }

    /// Marks a wanted bridge that is not ours yet, and adds what it lacks, in one step.
    pub(super) fn claim_bridge(&mut self, target: &TargetBridge) {
        let Some(adoption) = &target.adoption else { return };
        let Some((uuid, found)) = unmarked(self.observed, target, adoption.uuid) else {
            // A bridge that is being released is no longer managed.
            if !adoption.is_releasing {
                let (network, name) = (target.network, target.name.clone());
                self.result.conflicts.insert(Conflict::BridgeAwaited { network, name });
            }
            return;
        };
        if adoption.is_releasing {
            return;
        }
        self.result.scope.add(target.network);
        self.result.diff.claim_bridges.push(BridgeClaim {
            bridge: *uuid,
            name: found.name.clone(),
            network: target.network,
            uuid: adoption.uuid,
            is_imported: false,
        });
        let bridge = ObservedBridge {
            name: found.name.clone(),
            network: Some(target.network),
            owner: BridgeOwner::Adopted,
            datapath_type: String::new(),
            is_secure: false,
            settings: asterism_model::BridgeSettings::default(),
            own_interface: None,
            ports: std::collections::BTreeMap::new(),
            plugin_ports: found.ports.clone(),
            foreign_ports: found.ports.len(),
            guests: std::collections::BTreeMap::new(),
        };
        self.claim_ports(*uuid, &bridge, target);
    }

    /// Takes over the plugin's matching ports, then compares all ports.
    fn claim_ports(&mut self, uuid: RowUuid, bridge: &ObservedBridge, target: &TargetBridge) {
        let mut rest = target.clone();
        for (name, port) in &target.ports {
            let Some((row, seen, tunnel)) = matching_plugin_port(bridge, port) else { continue };
            self.result.scope.add(target.network);
            self.result.diff.claim_ports.push(PortClaim {
                bridge: uuid,
                bridge_name: bridge.name.clone(),
                port: row,
                seen: seen.clone(),
                network: target.network,
                is_protected: port.role == PortRole::Uplink,
                tunnel: tunnel.clone(),
            });
            // The port gets its other members in a later diff, when it is ours.
            rest.ports.remove(name);
        }
        self.compare_ports(uuid, bridge, &rest);
    }

    /// Hands a bridge and its tunnels back to the plugin.
    fn release(&mut self, uuid: RowUuid, bridge: &ObservedBridge, target: &TargetBridge) {
        let Some(adoption) = &target.adoption else { return };
        let ports = bridge.ports.iter().filter_map(|(port_uuid, port)| {
            let (interface, observed) = port.interfaces.first_key_value()?;
            let tunnel = adoption.tunnels.iter().find(|tunnel| tunnel.name == observed.name)?;
            Some(PortRelease {
                port: *port_uuid,
                name: port.name.to_string(),
                interface: *interface,
                tunnel: tunnel.clone(),
            })
        });
        let release = BridgeRelease {
            bridge: uuid,
            name: bridge.name.clone(),
            network: target.network,
            plugin: Some(adoption.plugin),
            ports: ports.collect(),
        };
        self.result.scope.add(target.network);
        self.result.diff.release_bridges.push(release);
    }

    /// Clears an adopted bridge that no target wants: first our ports, and in a later diff our mark.
    pub(super) fn clear_adopted(
        &mut self,
        uuid: RowUuid,
        network: asterism_model::NetworkId,
        bridge: &ObservedBridge,
    ) {
        self.clear_bridge(uuid, network, bridge);
        if bridge.ports.is_empty() {
            let (name, ports) = (bridge.name.clone(), Vec::new());
            self.result.scope.add(network);
            let release = BridgeRelease { bridge: uuid, name, network, plugin: None, ports };
            self.result.diff.release_bridges.push(release);
        }
    }
}

/// The bridge that the pool has made for its network `uuid`, while it lacks our mark.
fn unmarked<'a>(
    observed: &'a ObservedHost,
    target: &TargetBridge,
    uuid: XapiUuid,
) -> Option<(&'a RowUuid, &'a PoolBridge)> {
    observed.pool_bridges.iter().find(|(_, it)| it.name == target.name && it.networks.contains(&uuid))
}

/// The plugin's port that contains a tunnel of this port, and that tunnel. `None` if one of our ports already
/// contains such a tunnel.
fn matching_plugin_port<'a>(
    bridge: &'a ObservedBridge,
    port: &'a TargetPort,
) -> Option<(RowUuid, &'a PluginPort, &'a asterism_model::Tunnel)> {
    let mut ours = bridge.ports.values().flat_map(|port| port.interfaces.values());
    if ours.any(|interface| port.tunnels.iter().any(|tunnel| tunnel.name == interface.name)) {
        return None;
    }
    port.tunnels.iter().find_map(|tunnel| {
        let mut plugins = bridge.plugin_ports.iter();
        let (row, seen) = plugins.find(|(_, seen)| tunnel.is_at(&seen.kind, &seen.options))?;
        Some((*row, seen, tunnel))
    })
}
