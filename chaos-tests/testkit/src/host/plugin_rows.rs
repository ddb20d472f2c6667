//! Applies the adoption and release of the plugin's rows to a host.

use std::collections::BTreeMap;

use asterism_model::{
    BondMode, BridgeOwner, HostDiff, ObservedBridge, ObservedHost, ObservedInterface, ObservedPort,
    PluginPort, PoolBridge, Shared,
};

use super::new_interface;

/// Applies claims and removes stray ports; the first part of a diff.
pub fn apply_claims(rows: &mut ObservedHost, diff: &HostDiff) -> Result<(), String> {
    for claim in &diff.claim_bridges {
        let found = rows.pool_bridges.remove(&claim.bridge).ok_or("a bridge to claim is gone")?;
        if found.name != claim.name || !found.networks.contains(&claim.uuid) {
            return Err(format!("bridge {} is another network's", found.name));
        }
        let bridge = ObservedBridge {
            name: found.name,
            network: Some(claim.network),
            owner: if claim.is_imported { BridgeOwner::Pool } else { BridgeOwner::Adopted },
            datapath_type: String::new(),
            is_secure: false,
            settings: asterism_model::BridgeSettings::default(),
            own_interface: None,
            ports: BTreeMap::new(),
            foreign_ports: found.ports.len(),
            guests: BTreeMap::new(),
            plugin_ports: found.ports,
        };
        rows.bridges.insert(claim.bridge, bridge.into());
    }
    for claim in &diff.claim_ports {
        let bridge = rows.bridges.get_mut(&claim.bridge).ok_or("a bridge with a port to claim is gone")?;
        let seen = bridge.plugin_ports.remove(&claim.port).filter(|seen| *seen == claim.seen);
        let seen = seen.ok_or("a port to claim is gone, or another one")?;
        bridge.foreign_ports -= 1;
        let port = ObservedPort {
            name: seen.name.into(),
            network: Some(claim.network),
            is_protected: claim.is_protected,
            is_blocked: false,
            needs_reset: false,
            mode: BondMode::Backup,
            active: None,
            is_stopped: false,
            interfaces: Shared::from_iter([(
                seen.interface,
                ObservedInterface { options: seen.options, ..new_interface(&claim.tunnel) },
            )]),
            announcer: None,
            has_beacon: false,
            patch: None,
        };
        bridge.ports.insert(claim.port, port);
    }
    for removal in &diff.remove_strays {
        let bridge = rows.bridges.get_mut(&removal.bridge).ok_or("a bridge with a stray is gone")?;
        bridge.plugin_ports.remove(&removal.port).ok_or("a stray is gone")?;
        bridge.foreign_ports -= 1;
    }
    Ok(())
}

/// Applies releases; the last part of a diff.
pub fn apply_releases(rows: &mut ObservedHost, diff: &HostDiff) -> Result<(), String> {
    for release in &diff.release_bridges {
        let bridge = rows.bridges.remove(&release.bridge).ok_or("a bridge to release is gone")?;
        let mut bridge = ObservedBridge::clone(&bridge);
        for released in &release.ports {
            let mut port = bridge.ports.remove(&released.port).ok_or("a port to release is gone")?;
            let interface = port.interfaces.remove(&released.interface).ok_or("an interface is gone")?;
            let seen = PluginPort {
                name: port.name.to_string(),
                is_marked: true,
                interface: released.interface,
                interface_name: port.name.into(),
                kind: released.tunnel.kind.into_str().into(),
                options: interface.options,
            };
            bridge.plugin_ports.insert(released.port, seen);
        }
        let networks = vec![asterism_model::XapiUuid(release.bridge.0)];
        let pool = PoolBridge { name: bridge.name, networks, ports: bridge.plugin_ports };
        rows.pool_bridges.insert(release.bridge, pool);
    }
    Ok(())
}
