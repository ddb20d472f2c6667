//! The ground truth: which pairs of VMs lose frames of full size, and through which fault. It follows frames
//! through the simulated switches, and reads nothing that a leader knows.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use asterism_model::NetworkId;
use asterism_testkit::broadcast::{End, flood};

use super::trouble::{Culprit, Trouble};
use crate::sim::{Time, world::World};

/// The time after which the first law demands an alarm, and in which a sick center must hand over.
const MINUTE: Duration = Duration::from_secs(60);

/// Two VMs of one network, by their machines. Both machines have power.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pair {
    pub network: NetworkId,
    pub machines: [usize; 2],
}

/// One reason why a pair loses frames. No fault explains the loss if `cause` is `None`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Loss {
    pub pair: Pair,
    pub cause: Option<Trouble>,
}

/// The present losses.
#[derive(Default)]
pub struct Traffic {
    /// Each loss with the time since which a leader could have found it; `None` while its fault is hidden.
    losses: BTreeMap<Loss, Option<Time>>,
}

impl Traffic {
    pub fn update(&mut self, world: &World, troubles: &[Trouble]) {
        let since = |loss: Loss| {
            let is_hidden = loss.cause.is_some_and(|fault| troubles.iter().any(|it| it.hides(fault)));
            let known = self.losses.get(&loss).copied().flatten();
            (loss, known.or(Some(world.now)).filter(|_| !is_hidden))
        };
        self.losses = losses(world, troubles).into_iter().map(since).collect();
    }

    pub fn all(&self) -> impl Iterator<Item = Loss> {
        self.losses.keys().copied()
    }

    /// The losses that have lasted for a minute in which a leader could have found them.
    pub fn overdue(&self, now: Time) -> impl Iterator<Item = Loss> {
        let is_overdue = move |since: &Option<Time>| since.is_some_and(|since| since + MINUTE <= now);
        self.losses.iter().filter(move |(_, since)| is_overdue(since)).map(|(loss, _)| *loss)
    }
}

impl Loss {
    pub fn describe(&self, world: &World) -> String {
        let Pair { network, machines } = self.pair;
        let [one, other] = machines.map(|machine| &world.machines[machine].label);
        let cause = self.cause.map_or("no fault".into(), |cause| format!("{cause:?}"));
        format!("the VMs of {network} on {one} and {other} lose frames through {cause}")
    }
}

fn losses(world: &World, troubles: &[Trouble]) -> Vec<Loss> {
    let (links, mut losses) = (world.fabric.broadcast_links(false), Vec::new());
    for (&network, segment) in &world.segments {
        let links = links.get(&world.consensus.state().owner_id(network)).map_or(&[][..], Vec::as_slice);
        let machines = segment.vms.values().map(|vm| vm.machine).filter(|it| world.machines[*it].is_on());
        let machines = BTreeSet::from_iter(machines);
        for &from in &machines {
            for &to in machines.range(from + 1..) {
                let pair = Pair { network, machines: [from, to] };
                let causes = causes(world, troubles, links, pair.machines);
                losses.extend(causes.into_iter().map(|cause| Loss { pair, cause }));
            }
        }
    }
    losses
}

/// Why frames between two machines get lost; empty if none does.
fn causes(
    world: &World,
    troubles: &[Trouble],
    links: &[[End<usize>; 2]],
    [from, to]: [usize; 2],
) -> Vec<Option<Trouble>> {
    let reaches = |links: &[[End<usize>; 2]]| flood(links, from).is_ok_and(|reached| reached.contains(&to));
    let faults = troubles.iter().copied().filter(|it| !it.takes_evidence());
    let (defects, breaks): (Vec<Trouble>, Vec<Trouble>) = faults.partition(|it| it.needs_test_packets());
    if !reaches(links) {
        // The failure of a third host is no cause, since the pair should have failed over.
        let is_own = |fault: &Trouble| match fault.culprit() {
            Some(Culprit::Host(machine)) => machine == from || machine == to,
            Some(Culprit::AllHosts | Culprit::Link) | None => true,
        };
        let own = Vec::from_iter(breaks.into_iter().filter(is_own).map(Some));
        return if own.is_empty() { vec![None] } else { own };
    }
    let is_on_the_way = |defect: &Trouble| {
        let avoids = |[one, other]: &[End<usize>; 2]| match defect.culprit() {
            Some(Culprit::Host(machine)) => one.host != machine && other.host != machine,
            Some(Culprit::Link) => world.machines[one.host].pool == world.machines[other.host].pool,
            Some(Culprit::AllHosts) | None => false,
        };
        !reaches(&Vec::from_iter(links.iter().copied().filter(avoids)))
    };
    defects.into_iter().filter(is_on_the_way).map(Some).collect()
}
