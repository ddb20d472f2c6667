//! Compares the links between networks and their trunks.
//!
//! A wrong link is replaced as a whole, so no repair leaves a port without its tag. A bridge gets or loses
//! its link in the same transaction as its tunnels. With only a link, it is in no loop.

use std::{cell::LazyCell, collections::BTreeSet};

use asterism_model::{
    Datapath, HostTarget, NetworkId, TargetBridge,
    firewall_rows::tunnel_bridge_name,
    trunk::{Side, is_trunk},
};

use super::HostDiffer;
use crate::{base::scope::Scope, evidence::picture::same_datapath};

impl HostDiffer<'_> {
    /// The datapath that a bridge should use. A trunk follows the bridges of its members, whose datapath a
    /// XAPI pool chooses, because patch ports work only within one datapath.
    pub(super) fn datapath_of(&self, bridge: &TargetBridge) -> Datapath {
        let mut of_pool =
            self.observed.pool_bridges.keys().filter_map(|row| self.observed.site_bridges.get(row));
        if is_trunk(bridge.network) && of_pool.any(|it| same_datapath(&it.datapath_type, Datapath::Netdev)) {
            return Datapath::Netdev;
        }
        bridge.datapath
    }

    /// Removes wrong links and adds missing ones. Runs after the bridges were compared, since a link needs
    /// both of its bridges.
    pub(super) fn compare_trunk_links(&mut self, scope: &Scope, target: &HostTarget) {
        let observed = self.observed;
        for (member, link) in observed.trunk_links.iter().filter(|(member, _)| scope.contains(**member)) {
            let wanted = target.bridges.get(member).and_then(|bridge| bridge.trunk);
            if wanted.is_none() || wanted != link.trunk {
                self.result.scope.add(*member);
                self.result.diff.remove_ports.extend(link.ends.iter().cloned());
            }
        }
        let added = Vec::from_iter(self.result.diff.add_bridges.iter().map(|bridge| bridge.network));
        let bridges = LazyCell::new(|| -> BTreeSet<NetworkId> {
            observed.bridges.values().filter_map(|it| it.main_of()).chain(added).collect()
        });
        for (&network, bridge) in &target.bridges {
            let shown = observed.trunk_links.get(&network).and_then(|link| link.trunk);
            let Some(trunk) = bridge.trunk.filter(|trunk| shown != Some(*trunk)) else { continue };
            let has_bridges = if trunk == network {
                self.will_have_bridge(network, &bridge.name)
                    && self.will_have_bridge(network, &tunnel_bridge_name(network))
            } else {
                [network, trunk].iter().all(|id| bridges.contains(id))
            };
            if has_bridges
                && Side::BOTH.iter().all(|side| self.check_name_is_free(network, &side.name(network, trunk)))
            {
                self.result.scope.add(network);
                self.result.diff.add_trunk_links.push((network, trunk));
            }
        }
    }
}
