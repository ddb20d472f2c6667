//! Checks that active links form no loop, which would duplicate frames. Configured tunnels must form no loop
//! either, whichever hosts are alive.
//!
//! A restored database may hold anything. Loops through it are tolerated until a leader has brought it to its
//! target and broken them. A loop through an unreachable host cannot be seen before the host returns.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{NetworkId, RowUuid};

use crate::sim::{
    Breakage,
    fabric::{Groups, Place},
    world::World,
};

/// The input of the last check: configured links, active links and restored machines.
#[derive(PartialEq, Eq)]
pub struct Judged {
    laid: Vec<(Place, Place)>,
    used: Vec<(Place, Place)>,
    restored: Vec<bool>,
}

/// The forwarding graph of one network: the port and the other end of each tunnel, by machine and interface.
type Laid = BTreeMap<usize, Vec<(RowUuid, Place)>>;

impl World {
    /// Checks the fabric after a change, unless the links are the same as in the last check.
    pub fn judge_fabric(&mut self) {
        let judged = Judged {
            laid: self.fabric.links_in_use(true).collect(),
            used: self.fabric.links_in_use(false).collect(),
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

    /// A broadcast crosses each active link once, so it is duplicated exactly if these links form a loop.
    fn no_frame_comes_twice(&self) -> Result<(), String> {
        let mut groups: Groups<(NetworkId, usize)> = Groups::new();
        for (one, other) in self.fabric.links_in_use(self.broken == Some(Breakage::BondsIgnored)) {
            let Some(end) = self.fabric.ends.get(&one) else { continue };
            let network = end.network;
            if !groups.join((network, one.0), (network, other.0)) && !self.is_any_host_restored(network) {
                let (from, to) = (&self.machines[one.0].label, &self.machines[other.0].label);
                return Err(format!(
                    "a broadcast of {network} arrives twice: {from}-{to} closes a loop of links in use"
                ));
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
                laid.entry(*machine).or_default().push((end.port, peer));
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
