//! Checks that no host gets a broadcast twice over active links, and that configured tunnels form no loop,
//! whichever hosts are alive.
//!
//! A restored database may hold anything. Loops through it are tolerated until a leader has brought it to its
//! target and broken them. A loop through an unreachable host cannot be seen before the host returns.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{NetworkId, NetworkState, RowUuid};
use asterism_testkit::broadcast::{End, find_duplicate, has_missed_conversion};

use crate::sim::{Breakage, fabric::Place, world::World};

/// The input of the last check: configured links, active links and restored machines.
#[derive(PartialEq, Eq)]
pub struct Judged {
    laid: Vec<(Place, Place)>,
    used: BTreeMap<NetworkId, Vec<[End<usize>; 2]>>,
    restored: Vec<bool>,
}

/// The forwarding graph of one network: the port and the other end of each tunnel, by machine and interface.
type Laid = BTreeMap<usize, Vec<(RowUuid, Place)>>;

impl World {
    /// Checks the fabric after a change, unless the links are the same as in the last check.
    pub fn judge_fabric(&mut self) {
        let judged = Judged {
            laid: self.fabric.links_in_use(true).collect(),
            used: self.fabric.broadcast_links(false),
            restored: self.machines.iter().map(|machine| machine.is_restored).collect(),
        };
        if self.oracles.loops.as_ref() == Some(&judged) {
            return;
        }
        self.oracles.loops = Some(judged);
        let verdict = self.networks_are_apart();
        self.judge("isolation", verdict);
        let verdict = self.no_frame_comes_twice();
        self.judge("loops", verdict);
    }

    /// With only a link, a member's bridge is in no loop. So the other checks need to follow only tunnels.
    ///
    /// # Errors
    /// A bridge has both.
    pub fn no_bridge_has_link_and_tunnels(&self) -> Result<(), String> {
        let found = self.machines.iter().find_map(|it| Some((it.db.doubly_connected()?, &it.label)));
        found.map_or(Ok(()), |(network, host)| Err(format!("{network} has a link and tunnels on {host}")))
    }

    fn no_frame_comes_twice(&self) -> Result<(), String> {
        for (network, links) in self.fabric.broadcast_links(self.broken == Some(Breakage::BondsIgnored)) {
            let Some(pair) = find_duplicate(&links) else { continue };
            let machines_in = |state: &NetworkState| {
                let hosts =
                    state.network_or_trunk(network).into_iter().flat_map(|it| state.participants_of(it));
                hosts.filter_map(|host| self.machine_at(&host.ovsdb)).collect()
            };
            if !self.is_any_host_restored(network)
                && !has_missed_conversion(&self.consensus.states, network, machines_in)
            {
                let [from, to] = pair.map(|machine| &self.machines[machine].label);
                return Err(format!("a broadcast of {network} from {from} arrives twice on {to}"));
            }
        }
        Ok(())
    }

    fn is_any_host_restored(&self, network: NetworkId) -> bool {
        let its = self.fabric.ends.iter().filter(|(_, end)| end.network == network);
        its.into_iter().any(|((machine, _), _)| self.machines[*machine].is_restored)
    }

    /// Checks that no loop of complete tunnels passes through the machine, using two ports on each host.
    ///
    /// # Errors
    /// There is such a loop.
    pub fn no_cycle_through(&self, machine: usize) -> Result<(), String> {
        match self.cycles_through(machine).find(|(network, _)| !self.is_any_host_restored(*network)) {
            Some((network, way)) => {
                let names: Vec<String> =
                    way.iter().map(|machine| self.machines[*machine].label.to_string()).collect();
                Err(format!("tunnels of {network} make a loop: {}", names.join(" - ")))
            }
            None => Ok(()),
        }
    }

    /// The networks with a loop through the machine, each with the machines of one loop.
    pub fn cycles_through(&self, machine: usize) -> impl Iterator<Item = (NetworkId, Vec<usize>)> {
        let ends = self.fabric.ends.iter().filter(move |((of, _), _)| *of == machine);
        let networks: BTreeSet<NetworkId> = ends.map(|(_, end)| end.network).collect();
        networks.into_iter().filter_map(move |network| {
            let laid = self.laid(network);
            let way = |(port, next): &(RowUuid, Place)| {
                let mut way = vec![machine];
                comes_back(&laid, machine, *port, *next, &mut way).then_some(way)
            };
            Some((network, laid.get(&machine)?.iter().find_map(way)?))
        })
    }

    fn laid(&self, network: NetworkId) -> Laid {
        let mut laid = Laid::new();
        for ((machine, _), end) in self.fabric.ends.iter().filter(|(_, end)| end.network == network) {
            if let Some(peer) = end.peer {
                // No frame passes between protected ports, so they count as one.
                let port = if end.is_protected { RowUuid(0) } else { end.port };
                laid.entry(*machine).or_default().push((port, peer));
            }
        }
        laid
    }
}

/// Whether a frame that left `first` by `first_port` and comes in at `place` may come back to another port of
/// it.
fn comes_back(laid: &Laid, first: usize, first_port: RowUuid, place: Place, way: &mut Vec<usize>) -> bool {
    let (machine, _) = place;
    let before = *way.last().expect("a path is not empty");
    if machine == first {
        // Returning through the same port is not a loop.
        let port = laid
            .get(&first)
            .into_iter()
            .flatten()
            .find(|(_, (far, _))| *far == before)
            .map(|(port, _)| *port);
        return way.len() > 2 && port.is_some_and(|port| port != first_port);
    }
    if way.contains(&machine) {
        return false;
    }
    let exits = laid.get(&machine).into_iter().flatten();
    let Some(entry) = exits.clone().find(|(_, (far, _))| *far == before).map(|(port, _)| *port) else {
        return false;
    };
    way.push(machine);
    for (_, next) in exits.filter(|(port, _)| *port != entry) {
        if comes_back(laid, first, first_port, *next, way) {
            return true;
        }
    }
    way.pop();
    false
}
