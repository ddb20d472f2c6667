//! Reports a host whose own interface takes part in a private network.

use asterism_model::{ObservedHost, firewall::FirewallMode, observed::JoinedInterface};

use super::{Harm, Inspector, Kind, Place};

impl Inspector<'_> {
    pub(super) fn inspect_joined(&mut self, label: &str, picture: &ObservedHost, place: Place) {
        for JoinedInterface { network: id, name, is_beside_tunnels } in &picture.joined_interfaces {
            let Some(network) = self.state.network_or_trunk(*id).filter(|_| self.scope.contains(*id)) else {
                continue;
            };
            // An enforced firewall cuts off each port of the VMs' bridge that is no VM's.
            let is_enforced = network.policy().is_some_and(|policy| policy.mode == FirewallMode::Enforce);
            if is_enforced && picture.firewalls.contains_key(id) && !is_beside_tunnels {
                continue;
            }
            let text = format!(
                "network {}: not isolated on {label}: VMs and the host can reach each other, since its interface \
                {name} is up and has sent frames",
                self.checked.label(network)
            );
            let mut remedy = format!("run `ip link set {name} down` on {label}, and find what has set it up");
            if !is_beside_tunnels {
                remedy += &format!(
                    "; if the host belongs in the network, run `ovs-vsctl set Interface {name} \
                    external_ids:vm-id=host` there"
                );
            }
            self.report_with(Harm::Loss, Kind::Exposed, place.in_network(*id), text, remedy);
        }
    }
}
