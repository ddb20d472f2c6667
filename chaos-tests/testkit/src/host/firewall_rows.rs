//! The rows of firewalls in the model of a host's OVSDB. It has no flows, no OpenFlow ports and no seals.

use asterism_model::{
    HostDiff, NetworkId, ObservedHost,
    firewall_rows::{ControllerChange, ControllerStep, ObservedFirewall},
};

use super::FakeHost;

impl FakeHost {
    /// Whether the switch has a network's tunnels apart from its VMs.
    pub fn has_tunnel_bridge(&self, network: NetworkId) -> bool {
        let rows = self.carried_out();
        rows.tunnel_bridge(network).is_some()
            || rows.bridges.values().any(|it| it.network == Some(network) && it.is_tunnel_bridge())
    }

    /// A real switch may crash on such rows, or refuse a tunnel.
    pub(super) fn assert_no_port_moves(&self, next: &ObservedHost) {
        let now = self.carried_out();
        for &network in now.firewalls.keys().chain(next.firewalls.keys()) {
            let [from, to] = [now, next].map(|rows| {
                let mut bridges = rows.bridges.values().filter(|it| it.network == Some(network));
                let bridge = bridges.find(|it| !it.ports.is_empty())?;
                Some(bridge.is_tunnel_bridge() || rows.tunnel_bridge(network).is_some())
            });
            assert!(
                from.zip(to).is_none_or(|(from, to)| from == to),
                "the ports of {network} change their bridge"
            );
        }
    }
}

/// Runs last, on rows that list each bridge by itself.
pub(super) fn apply(rows: &mut ObservedHost, diff: &HostDiff) -> Result<(), String> {
    rows.firewalls.retain(|_, it| rows.bridges.contains_key(&it.bridge));
    for ControllerChange { network, bridge_name, step } in &diff.change_controllers {
        let found =
            rows.bridges.iter().find(|(_, it)| it.network == Some(*network) && it.name == *bridge_name);
        let marked = ObservedFirewall::of(*found.ok_or("the bridge of a firewall is gone")?.0);
        match step.clone() {
            ControllerStep::Attach { controller, datapath_id, is_secure, is_sealed } => {
                let datapath_id = Some(datapath_id);
                rows.firewalls.insert(
                    *network,
                    ObservedFirewall { controller, datapath_id, is_secure, is_sealed, ..marked },
                );
            }
            ControllerStep::Detach => {
                rows.firewalls.entry(*network).and_modify(|it| {
                    *it = ObservedFirewall { is_secure: true, is_sealed: it.is_sealed, ..marked }
                });
            }
            ControllerStep::Release => {
                let is_emptied = rows.firewalls.remove(network).is_none_or(|it| it.is_secure && !rows.lags);
                assert!(is_emptied, "bridge {bridge_name} keeps its flows");
            }
        }
    }
    rows.join_bridges();
    Ok(())
}

/// A tunnel bridge outlives the VMs' bridge. An edit of the joined rows has removed its ports.
pub(super) fn follow_bridges(rows: &mut ObservedHost) {
    let gone = rows.firewalls.extract_if(.., |_, it| !rows.bridges.contains_key(&it.bridge));
    let left = Vec::from_iter(gone.filter_map(|(_, it)| it.tunnel_bridge));
    rows.bridges.extend(left.into_iter().map(|it| (it.row, it.without_ports.into())));
}
