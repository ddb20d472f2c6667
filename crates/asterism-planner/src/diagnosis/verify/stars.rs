//! Whether each pool of a network has its star, whether traffic follows it, and which hosts are left out.

use asterism_model::{Host, LeftOut, PrivateNetwork, Resilience};

use super::{Harm, Inspector, Kind, Place};
use crate::{
    evidence::detour::{Detour, WayBack, detour},
    layout::links::Fabric,
};

impl Inspector<'_> {
    pub(super) fn inspect_stars(&mut self, network: &PrivateNetwork) {
        let name = self.checked.label(network);
        let topology = self.state.topologies().get(&network.id);
        for pool in network.pools.keys() {
            let (label, hosts) =
                (self.state.pool_label(*pool), self.targets.members().of_star(network, *pool));
            let place = Place::network(network.id).in_pool(*pool);
            match topology.and_then(|topology| topology.stars.get(pool)) {
                None => {
                    let is_coming = |host: &&Host| {
                        self.pool_delay(host.id, network.id) == Some(Harm::Pending)
                            || self.awaits_first_contact(host.id)
                    };
                    let (harm, what) = if self.state.hosts_of(*pool).next().is_none() {
                        (Harm::Risk, "has no hosts yet")
                    } else if hosts.iter().any(is_coming) {
                        (Harm::Pending, "has no star-center yet")
                    } else if hosts.is_empty() {
                        (Harm::Risk, "has no star-center")
                    } else {
                        (Harm::Loss, "has no star-center")
                    };
                    let text = format!("network {name}: pool {label} {what}");
                    self.report(harm, Kind::NoCenter, place, text);
                }
                Some(star)
                    if network.resilience == Resilience::Dual
                        && hosts.len() > 1
                        && star.standby.is_none() =>
                {
                    let text = format!("network {name}: pool {label} has no standby");
                    self.report(Harm::Risk, Kind::NoStandby, place, text);
                }
                Some(_) => {}
            }
        }
    }

    /// Reports hosts that don't send through their first uplink. A planned move does that on purpose, and has
    /// its own note.
    pub(super) fn inspect_detours(&mut self, network: &PrivateNetwork, fabric: &Fabric<'_>) {
        let (evidence, targets) = (self.view.evidence, self.targets);
        let view = |host| evidence.view(network.id, host);
        for host in targets.members().of_network(network).filter(|_| fabric.is_calm()) {
            let Some(Detour { over, first, way_back }) = detour(fabric, &view, host) else { continue };
            let [label, over, first] = [host.id, over, first].map(|host| self.label(host));
            let text = format!(
                "network {}: {label} takes a detour through {over} instead of {first}",
                self.checked.label(network)
            );
            let remedy = match way_back {
                WayBack::To(_) => String::new(),
                WayBack::Silent(silent) => format!("it returns when {} answers", self.label(silent)),
                WayBack::None => format!("it returns when the path through {first} works"),
            };
            self.report_detour(Place::network(network.id).at(host.id), text, remedy);
        }
    }

    /// Reports the hosts that are in the network's pools, but not in the network.
    pub(super) fn inspect_left_out(&mut self, network: &PrivateNetwork) {
        for host in self.state.hosts_in_pools_of(network) {
            let Some(why) = network.left_out(host) else { continue };
            let place = Place::network(network.id).at(host.id);
            let text = format!(
                "network {}: {} is left out: {why}",
                self.checked.label(network),
                self.label(host.id)
            );
            let problem = match why {
                LeftOut::NotEncrypting(_) => {
                    place.problem(Harm::Loss, Kind::NotEncrypting, text, String::new())
                }
                LeftOut::NoAddress(transport) => {
                    let remedy =
                        format!("give it an address on {transport}: it joins the network automatically");
                    place.problem(Harm::Loss, Kind::LeftOut, text, remedy)
                }
            };
            self.verification.problems.push(problem);
        }
    }
}
