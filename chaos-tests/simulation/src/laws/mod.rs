//! The laws of verdicts, under each pair of faults on one small cluster.
//!
//! | law | oracle |
//! |---|---|
//! | After a minute of loss, `verify` fails, and a critical alarm names the right host or link. | `told` |
//! | Taking evidence away never improves a verdict, and never ends an alarm. | `evidence` |
//! | A wait succeeds exactly if the list of problems has nothing against its change. | `waits` |
//! | A sick center loses its role within a minute, and does not get it back. | `roles` |
//!
//! A trial injects two faults, one after the other, repairs neither, and changes the leader. Every two
//! seconds it compares what the leader says (`report`) with what the frames of VMs suffer (`traffic`). The
//! other oracles of the simulation run too, except those that need a repair.

mod alarms;
mod cluster;
mod evidence;
mod report;
mod roles;
mod told;
mod traffic;
mod trouble;
mod waits;

use std::{fmt, time::Duration};

pub use trouble::Trouble;

use self::{alarms::Recorder, evidence::Floor, roles::Roles, traffic::Traffic};
use crate::sim::{Options, Tally, Violation, world::World};

/// The interval at which the product's leader looks for alarms.
const LOOK: Duration = Duration::from_secs(2);
/// The time from the first fault to the second. The first one has its alarm by then.
const FIRST_ALONE: Duration = Duration::from_secs(46);
/// In half of the trials, the leader also changes so soon after the second fault, while it examines that.
const EARLY_CHANGE: Duration = Duration::from_secs(6);
/// The time from the second fault to the last change of leader. It exceeds the minute of the first law, and
/// the minute for which a result of test packets counts.
const BOTH: Duration = Duration::from_secs(70);
/// How long the last leader is watched. It exceeds the 40 s in which a new leader measures all paths.
const LAST_LEADER: Duration = Duration::from_secs(50);

/// Two faults in this order, with the changes of leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Trial {
    /// The number of the trial in the table. It also decides the delays of messages.
    pub seed: u64,
    pub troubles: [Trouble; 2],
    has_early_change: bool,
    shares_tunnels: bool,
}

/// The result of a trial.
#[derive(Debug)]
pub struct Outcome {
    pub violation: Option<Violation>,
    pub tally: Tally,
    /// Empty unless the options ask for the trace.
    pub lines: Vec<String>,
}

/// Each ordered pair of faults of which at least one is a real fault. Each pair has an early change of leader
/// in one of its two orders.
pub fn trials() -> Vec<Trial> {
    let all = || Trouble::ALL.into_iter().enumerate();
    let pairs = all().flat_map(|first| all().map(move |second| (first, second)));
    let pairs = pairs.filter(|((_, first), (_, second))| {
        first != second && !(first.takes_evidence() && second.takes_evidence())
    });
    let trial = |(((one, first), (other, second)), seed): (((usize, _), (usize, _)), _)| Trial {
        seed,
        troubles: [first, second],
        has_early_change: (one < other) == (one + other).is_multiple_of(2),
        shares_tunnels: (one + other / 2).is_multiple_of(2),
    };
    pairs.zip(1..).map(trial).collect()
}

impl Trial {
    /// Of the options, only the planted bug and the trace count.
    pub fn run(&self, options: &Options) -> Outcome {
        let mut run = Run::new(cluster::build(self.seed, self.shares_tunnels, options));
        let [first, second] = self.troubles;
        run.inject(first, FIRST_ALONE);
        if self.has_early_change {
            run.inject(second, EARLY_CHANGE);
            run.inject(Trouble::NewLeader, BOTH.saturating_sub(EARLY_CHANGE));
        } else {
            run.inject(second, BOTH);
        }
        run.inject(Trouble::NewLeader, LAST_LEADER);
        let mut world = run.world;
        Outcome { violation: world.violation().cloned(), lines: world.trace.take_lines(), tally: world.tally }
    }
}

impl fmt::Display for Trial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, troubles: [first, second], .. } = self;
        write!(f, "trial {seed}: {first:?}, then {second:?}")
    }
}

/// A trial in progress, with the memory of each oracle.
struct Run {
    world: World,
    troubles: Vec<Trouble>,
    recorder: Recorder,
    traffic: Traffic,
    floor: Floor,
    roles: Roles,
}

impl Run {
    fn new(world: World) -> Self {
        let is_well = report::ask(&world).is_some_and(|report| report.passes());
        assert!(is_well, "a `verify` that fails without a fault would keep the laws by accident");
        Self {
            world,
            troubles: Vec::new(),
            recorder: Recorder::default(),
            traffic: Traffic::default(),
            floor: Floor::default(),
            roles: Roles::default(),
        }
    }

    /// Injects a fault, and judges the time that follows.
    fn inject(&mut self, trouble: Trouble, watched: Duration) {
        if self.world.is_over() {
            return;
        }
        self.floor.before(trouble, &self.world, &self.troubles);
        trouble.inject(&mut self.world);
        self.troubles.push(trouble);
        let end = self.world.now + watched;
        while self.world.now < end && !self.world.is_over() {
            self.world.run_until(self.world.now + LOOK);
            self.look();
        }
    }

    fn look(&mut self) {
        let Self { world, troubles, traffic, .. } = self;
        traffic.update(world, troubles);
        let Some(report) = report::ask(world) else { return };
        self.recorder.record(world, &report);
        let verdicts = [
            ("told", told::judge(world, traffic, &report)),
            ("evidence", self.floor.judge(world, traffic, &report)),
            ("waits", waits::judge(world, &report)),
            ("roles", self.roles.judge(world, traffic)),
        ];
        for (oracle, verdict) in verdicts {
            world.judge(oracle, verdict.map_err(|why| format!("{why}; the leader lists {report}")));
        }
    }
}
