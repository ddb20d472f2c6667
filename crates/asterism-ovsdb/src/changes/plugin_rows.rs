//! Adopts rows of Xen Orchestra's plugin, and releases them. The rows change in place, so traffic continues.

use asterism_model::{
    BridgeClaim, BridgeRelease, DSCP_OPTION, IMPORT_KEY, NETWORK_KEY, OLD_PLUGIN_PORT_KEYS,
    PLUGIN_NETWORK_KEY, PortClaim, PortRelease, PortRemoval, TUNNEL_KEY,
};
use serde_json::json;

use super::{Builder, ChangeRefusal, mark, port::BACKUP};
use crate::{
    fencing::this,
    observe::{FALLBACK_KEY, FORGETTING_KEY, PRIMARY_KEY, is_ours},
    plugin::{known_name, plugin_ports, pool_networks},
    schema::Table,
    transaction::wait,
    value::{map_json, uuid_json},
};

impl Builder<'_> {
    /// Marks a bridge that its pool made for an adopted or imported network.
    pub(super) fn claim_bridge(&mut self, claim: &BridgeClaim) -> Result<(), ChangeRefusal> {
        let what = format!("bridge {}", claim.name);
        let row = self.existing(Table::Bridge, claim.bridge, &what)?;
        if is_ours(row) || row.text("name") != claim.name || !pool_networks(row).contains(&claim.uuid) {
            return Err(ChangeRefusal::Foreign { what });
        }
        // Require an unmarked bridge of that pool's network, unchanged since it was read.
        let ids = map_json(row.pairs("external_ids").map(|(key, value)| (key, value.to_owned())));
        self.check(
            format!("that {what} is unchanged"),
            wait(Table::Bridge, this(claim.bridge), json!({ "name": claim.name, "external_ids": ids })),
        );
        self.claimed.insert(claim.bridge);
        let marking = if claim.is_imported {
            let key = map_json([(IMPORT_KEY, format!("{}/{}", claim.uuid, claim.network.0))]);
            json!([["external_ids", "delete", ["set", [IMPORT_KEY]]], ["external_ids", "insert", key]])
        } else {
            json!([["external_ids", "insert", mark(claim.network)]])
        };
        self.mutate(format!("marking {what}"), Table::Bridge, claim.bridge, marking);
        Ok(())
    }

    /// Adopts a port of the plugin, and configures its tunnel for the network.
    pub(super) fn claim_port(&mut self, claim: &PortClaim) -> Result<(), ChangeRefusal> {
        let (seen, what) = (&claim.seen, format!("port {}", claim.seen.name));
        self.require_adopted(claim.bridge, &claim.bridge_name)?;
        let bridge = self.replica.row(Table::Bridge, claim.bridge);
        let there = bridge.map(|bridge| plugin_ports(self.replica, bridge)).unwrap_or_default();
        if there.get(&claim.port) != Some(seen) {
            return Err(ChangeRefusal::Foreign { what });
        }
        self.check_held(claim.bridge, &claim.bridge_name, claim.port, &what);
        self.check(
            format!("that {what} has its interface"),
            wait(
                Table::Port,
                this(claim.port),
                json!({ "name": seen.name, "interfaces": ["set", [uuid_json(seen.interface)]] }),
            ),
        );
        let options = map_json(seen.options.iter());
        self.check(
            format!("that interface {} is unchanged", seen.interface_name),
            wait(
                Table::Interface,
                this(seen.interface),
                json!({ "name": seen.interface_name, "type": seen.kind, "options": options }),
            ),
        );
        let row = json!({ "protected": claim.is_protected, "bond_mode": BACKUP });
        self.update(format!("changing {what}"), Table::Port, claim.port, row);
        let marking = vec![
            json!(["external_ids", "insert", mark(claim.network)]),
            json!(["other_config", "delete", ["set", plugin_keys()]]),
        ];
        self.mutate(format!("marking {what}"), Table::Port, claim.port, marking.into());
        // The options stay unchanged; otherwise the switch would rebuild the tunnel.
        let row = json!({ "bfd": map_json(claim.tunnel.to_bfd().iter()) });
        let what = format!("interface {}", seen.interface_name);
        self.update(format!("changing {what}"), Table::Interface, seen.interface, row);
        let marks = map_json([
            (NETWORK_KEY, claim.network.0.to_string()),
            (TUNNEL_KEY, claim.tunnel.name.to_string()),
        ]);
        let marking = json!([["external_ids", "insert", marks]]);
        self.mutate(format!("marking {what}"), Table::Interface, seen.interface, marking);
        Ok(())
    }

    /// Takes a port of the plugin's off an adopted bridge.
    pub(super) fn remove_stray(&mut self, removal: &PortRemoval) -> Result<(), ChangeRefusal> {
        let what = format!("port {}", removal.name);
        self.require_adopted(removal.bridge, &removal.bridge_name)?;
        let bridge = self.replica.row(Table::Bridge, removal.bridge);
        let there = bridge.map(|bridge| plugin_ports(self.replica, bridge)).unwrap_or_default();
        if !there.contains_key(&removal.port) {
            return Err(ChangeRefusal::Foreign { what });
        }
        self.check_held(removal.bridge, &removal.bridge_name, removal.port, &what);
        let removing = json!([["ports", "delete", uuid_json(removal.port)]]);
        self.mutate(format!("removing {what}"), Table::Bridge, removal.bridge, removing);
        Ok(())
    }

    /// Gives ports the plugin's mark, and takes ours off them and off their bridge.
    pub(super) fn release_bridge(&mut self, release: &BridgeRelease) -> Result<(), ChangeRefusal> {
        self.require_adopted(release.bridge, &release.name)?;
        self.check_network(Table::Bridge, release.bridge, &release.name, release.network);
        for port in &release.ports {
            self.release_port(release, port)?;
        }
        let unmarking = json!([["external_ids", "delete", ["set", [NETWORK_KEY]]]]);
        let what = format!("unmarking bridge {}", release.name);
        self.mutate(what, Table::Bridge, release.bridge, unmarking);
        Ok(())
    }

    fn release_port(&mut self, release: &BridgeRelease, port: &PortRelease) -> Result<(), ChangeRefusal> {
        let what = format!("port {}", port.name);
        self.ours(Table::Port, port.port, &what)?;
        self.check_network(Table::Port, port.port, &port.name, release.network);
        self.check(
            format!("that {what} has its interface"),
            wait(Table::Port, this(port.port), json!({ "interfaces": ["set", [uuid_json(port.interface)]] })),
        );
        let mut marking = vec![json!(["external_ids", "delete", ["set", [NETWORK_KEY]]])];
        if let Some(uuid) = release.plugin {
            let uuid = uuid.to_string();
            let ours = [FALLBACK_KEY, FORGETTING_KEY, PRIMARY_KEY];
            marking.push(json!(["other_config", "delete", ["set", ours]]));
            marking.push(json!(["other_config", "insert", map_json([(PLUGIN_NETWORK_KEY, uuid)])]));
        }
        self.mutate(format!("marking {what}"), Table::Port, port.port, marking.into());
        let row =
            json!({ "protected": false, "bond_mode": ["set", []], "lacp": ["set", []], "bond_downdelay": 0 });
        self.update(format!("changing {what}"), Table::Port, port.port, row);
        // The plugin has no BFD. It identifies a tunnel by its remote end, and ignores the other options.
        let what = format!("interface {}", port.tunnel.name);
        let row = json!({ "bfd": ["map", []] });
        self.update(format!("changing {what}"), Table::Interface, port.interface, row);
        let unmarking = json!([
            ["external_ids", "delete", ["set", [NETWORK_KEY, TUNNEL_KEY]]],
            ["options", "delete", ["set", [DSCP_OPTION]]]
        ]);
        self.mutate(format!("unmarking {what}"), Table::Interface, port.interface, unmarking);
        Ok(())
    }

    /// Demands that the bridge is an adopted one, or made one by this transaction.
    fn require_adopted(&self, bridge: asterism_model::RowUuid, name: &str) -> Result<(), ChangeRefusal> {
        let what = || format!("bridge {name}");
        let row = self.existing(Table::Bridge, bridge, &what())?;
        let is_adopted = is_ours(row) && !pool_networks(row).is_empty();
        if is_adopted || self.claimed.contains(&bridge) {
            Ok(())
        } else {
            Err(ChangeRefusal::Foreign { what: what() })
        }
    }

    /// Requires that an interface exists with the name of its row.
    pub(super) fn check_interface(&mut self, interface: asterism_model::RowUuid, name: &str) {
        let row = self.replica.row(Table::Interface, interface);
        let of_row = row.filter(|row| known_name(row) == name).map_or(name, |row| row.text("name"));
        let of_row = of_row.to_owned();
        self.check_name(Table::Interface, interface, &of_row);
    }
}

fn plugin_keys() -> Vec<&'static str> {
    OLD_PLUGIN_PORT_KEYS.into_iter().chain([PLUGIN_NETWORK_KEY]).collect()
}
