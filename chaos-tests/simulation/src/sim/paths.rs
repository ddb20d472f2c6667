//! Switch ports that lose packets although BFD stays up, and the test packets that find them.

use std::time::Duration;

use asterism_model::{HostId, path_bridge::TrafficLevel};
use asterism_planner::{
    Event,
    paths::{Counted, Direction, PathNews, Round, Test},
};
use asterism_testkit::paths::{Defect, count};

use super::{Breakage, Fault, FaultKind, controller::Message, firewalls::callback, world::World};

/// The duration of the one fault that outlasts all others. [`crate::oracle::sickness`] ends it.
pub const LASTING: Duration = Duration::from_secs(3600);

/// One run in ten has such faults. Small seeds have none, since tests rely on what happens in their runs.
pub fn has_sick_ports(seed: u64) -> bool {
    seed > 1000 && matches!(seed % 20, 6 | 17)
}

impl Fault {
    pub fn defect(&self) -> Option<Defect> {
        let defect = match self.kind == FaultKind::PortLoss {
            true => Defect::Loses([20, 50, 200][self.other % 3]),
            false => Defect::Limit(600 + u16::try_from(self.other % 600).unwrap_or(0)),
        };
        self.kind.is_of_paths().then_some(defect)
    }
}

impl World {
    pub fn defects_of(&self, machine: usize) -> impl Iterator<Item = Defect> {
        let faults = self.on.iter().map(|number| self.plan[*number]);
        faults.filter(move |it| it.place % self.machines.len() == machine).filter_map(|it| it.defect())
    }

    /// The defects that a packet between two machines passes.
    pub fn defects_between(&self, one: usize, other: usize) -> impl Iterator<Item = Defect> {
        let of_link = self.link_defect.filter(|_| self.machines[one].pool != self.machines[other].pool);
        self.defects_of(one).chain(self.defects_of(other)).chain(of_link)
    }

    /// Whether a machine's bridge is connected to a controller.
    pub fn calls(&self, machine: usize, controller: usize) -> bool {
        let it = &self.machines[machine];
        let settings = it.db.rows.path_bridge.as_ref().and_then(|bridge| bridge.settings.as_ref());
        self.measures_paths
            && (!self.are_calls_filtered || self.broken == Some(Breakage::UnmeasuredIsClean))
            && it.switches()
            && settings.is_some_and(|it| it.controller == callback(controller))
            && !it.management_cuts.values().any(|controllers| controllers.contains(&controller))
    }

    pub(super) fn test_paths(&mut self, controller: usize, generation: u64, round: &Round) {
        let arrived = round.tests.iter().map(|test| self.run_test(controller, test)).collect();
        let traffic = round.traffic_of.iter().map(|host| (*host, TrafficLevel::Quiet)).collect();
        let event = Event::Paths(PathNews::Counted(Counted { began: round.began, arrived, traffic }));
        for _ in 0..=self.twice.len() {
            let (delay, event) = (self.rng.frames.millis(700, 2000), event.clone());
            self.send(
                delay,
                controller,
                self.controllers[controller].incarnation,
                Message::Notify { generation, event },
            );
        }
    }

    fn run_test(&mut self, controller: usize, test: &Test) -> Option<[Vec<u32>; 2]> {
        let machine = |host: HostId| {
            self.machine_at(&self.consensus.state().hosts().get(&host)?.ovsdb)
                .filter(|it| self.calls(*it, controller))
        };
        let Direction { from, to, .. } = test.directions[0];
        let (one, other) = (machine(from.host)?, machine(to.host)?);
        let is_joined = self.is_joined(one, other);
        let is_blind = self.broken == Some(Breakage::DefectsUnseen)
            || self.broken == Some(Breakage::UnmeasuredIsClean) && self.are_calls_filtered;
        let defects = Vec::from_iter(self.defects_between(one, other).filter(|_| !is_blind));
        self.tally.count("tests of paths");
        Some(count(test, |_, size| {
            is_joined && !defects.iter().any(|it| it.drops(size, || self.rng.frames.below(1000)))
        }))
    }
}
