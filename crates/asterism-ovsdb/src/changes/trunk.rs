//! Writes the links between networks and their trunks.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    HostDiff, LinkEnd, NetworkId,
    target::bridge_name,
    trunk::{Side, tag_of},
};
use serde_json::{Value, json};

use super::{Builder, ChangeRefusal, gateway::patch, mark};
use crate::{
    forwarding::SNOOPING_KEYS, observe::carried, schema::Table, transaction::mutate, trunk::TAGGING_MODE,
    value::map_json,
};

/// A change of this key of `Port.other_config` flushes the port. The key for tunnels would change the tag's
/// type here. This one only keeps a priority tag, which the next port removes.
const FLUSH_KEY: &str = "priority-tags";

impl Builder<'_> {
    /// Runs after new bridges are inserted, and finds all bridges by name.
    pub(super) fn add_trunk_links(&mut self, diff: &HostDiff) -> Result<(), ChangeRefusal> {
        let mut ports: BTreeMap<NetworkId, Vec<Value>> = BTreeMap::new();
        for &(member, trunk) in &diff.add_trunk_links {
            let ([inner, outer], tag) = (Side::BOTH.map(|side| side.name(member, trunk)), tag_of(member));
            // In this mode, `trunks` has no effect. It limits the port if someone clears the other columns.
            let tagging = json!({ "tag": tag, "vlan_mode": TAGGING_MODE, "trunks": tag });
            ports.entry(member).or_default().push(self.insert_end(member, &inner, &outer, json!({})));
            ports.entry(trunk).or_default().push(self.insert_end(member, &outer, &inner, tagging));
        }
        if ports.is_empty() {
            return Ok(());
        }
        let new = BTreeSet::from_iter(diff.add_bridges.iter().map(|bridge| bridge.network));
        let bridges = self.replica.rows(Table::Bridge);
        let known: BTreeMap<_, _> =
            bridges.filter_map(|(uuid, row)| Some(((carried(row)?.0, row.text("name")), uuid))).collect();
        for (network, ports) in ports {
            let name = bridge_name(network);
            if !new.contains(&network) {
                let gone = || ChangeRefusal::Gone { what: format!("bridge {name}") };
                self.check_name(
                    Table::Bridge,
                    *known.get(&(network, name.as_str())).ok_or_else(gone)?,
                    &name,
                );
            }
            let adding = json!([["ports", "insert", ["set", ports]]]);
            let write = mutate(Table::Bridge, json!([["name", "==", name]]), adding);
            self.writes.push((format!("adding patch ports to bridge {name}"), write));
        }
        Ok(())
    }

    pub(super) fn flush_link_end(&mut self, member: NetworkId, end: &LinkEnd) -> Result<(), ChangeRefusal> {
        let what = format!("port {}", end.name);
        let is_set = self.ours(Table::Port, end.port, &what)?.get("other_config", FLUSH_KEY).is_some();
        self.check_network(Table::Port, end.port, &end.name, member);
        let what = format!("clearing learned addresses on {what}");
        self.configure(Table::Port, end.port, FLUSH_KEY, (!is_set).then_some("true"), what);
        Ok(())
    }

    fn insert_end(&mut self, member: NetworkId, name: &str, peer: &str, mut row: Value) -> Value {
        row["name"] = json!(name);
        row["interfaces"] = self.insert(Table::Interface, name, patch(member, name, peer));
        row["external_ids"] = mark(member);
        row["other_config"] = map_json(SNOOPING_KEYS.map(|key| (key, "true")));
        self.insert(Table::Port, name, row)
    }
}
