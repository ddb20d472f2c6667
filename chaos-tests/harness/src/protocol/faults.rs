//! The plan of faults, drawn before the run, so that it can be shrunk.

use std::{collections::BTreeSet, fmt, time::Duration};

use super::{distance::Distance, network::LinkQuality};
use crate::sim::Rng;

/// A fault and its time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// Since the beginning.
    pub at: Duration,
    pub kind: FaultKind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FaultKind {
    /// These lose power (or, without `power`, their processes are killed), and boot again later.
    Crash {
        nodes: BTreeSet<u64>,
        power: bool,
        back_after: Duration,
    },
    /// A disk fails from the next write or sync on; the machine is booted again a second after it stopped.
    Disk {
        node: u64,
        on_sync: bool,
    },
    /// Messages go no longer from the first to the second of each pair. Replaces what was cut before.
    Cut {
        ways: BTreeSet<(u64, u64)>,
        shape: &'static str,
    },
    /// Restores all links.
    Join,
    Storm(LinkQuality),
    Calm,
    /// The replicas move to sites.
    Distance(Distance),
    /// The same after all faults are repaired. The leader must stay, until it loses power.
    DistanceAlone(Distance),
    /// Transfers leadership to the node.
    Transfer {
        to: u64,
    },
    /// The node takes a snapshot.
    Snapshot {
        node: u64,
    },
    /// A running machine is backed up.
    Backup {
        node: u64,
    },
    /// The machine is reverted to its last backup.
    Revert {
        node: u64,
    },
    /// The machine comes back with an empty disk.
    Wipe {
        node: u64,
    },
    /// Further machines run for a while on copies of these disks.
    Clone {
        nodes: BTreeSet<u64>,
        stopped_after: Duration,
    },
    /// A crash loop.
    Restarts {
        node: u64,
        times: u64,
    },
    /// Comes after the checks of all other faults; see `disaster.rs`.
    Disaster,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>6} ms {:?}", self.at.as_millis(), self.kind)
    }
}

/// Generates the faults for a first phase of the given length.
pub(super) fn plan(rng: &mut Rng, replicas: u64, phase: Duration) -> Vec<Fault> {
    let mut plan = Vec::new();
    let mut at = Duration::from_millis(1_500);
    loop {
        at += rng.millis(50, 2_500);
        if at >= phase {
            plan.extend(rng.chance(50).then_some(Fault { at: phase, kind: FaultKind::Disaster }));
            return plan;
        }
        plan.push(Fault { at, kind: draw(rng, replicas) });
    }
}

/// Generates the faults that need sites.
pub(super) fn of_sites(rng: &mut Rng, replicas: u64, phase: Duration) -> Vec<Fault> {
    if replicas < 3 || !rng.chance(33) {
        return Vec::new();
    }
    let distance = Distance::draw(rng, replicas);
    let site = rng.below(distance.sites);
    let is_there = |node| distance.site_of(node) == site;
    let pairs = (1..=replicas).flat_map(|from| (1..=replicas).map(move |to| (from, to)));
    let ways = pairs.filter(|(from, to)| is_there(*from) != is_there(*to)).collect();
    let moved = rng.millis(4_000, 10_000);
    let cut = moved + rng.millis(0, 5_000);
    vec![
        Fault { at: moved, kind: FaultKind::Distance(distance) },
        Fault { at: cut, kind: FaultKind::Cut { ways, shape: "a site" } },
        Fault { at: cut + rng.millis(500, 4_500), kind: FaultKind::Join },
        Fault { at: phase, kind: FaultKind::DistanceAlone(distance) },
    ]
}

fn draw(rng: &mut Rng, replicas: u64) -> FaultKind {
    let node = rng.between(1, replicas);
    let back_after = rng.millis(100, 4_000);
    match rng.choose(&[
        (4, 0),
        (2, 1),
        (2, 2),
        (1, 3),
        (5, 4),
        (3, 5),
        (3, 6),
        (2, 7),
        (2, 8),
        (2, 9),
        (6, 10),
        (3, 11),
        (1, 12),
        (1, 13),
        (1, 14),
    ]) {
        0 => FaultKind::Crash { nodes: [node].into(), power: true, back_after },
        1 => FaultKind::Crash { nodes: [node].into(), power: false, back_after },
        2 => {
            let nodes = (1..=replicas).filter(|_| rng.chance(50)).collect();
            FaultKind::Crash { nodes, power: rng.chance(70), back_after }
        }
        3 => FaultKind::Crash { nodes: (1..=replicas).collect(), power: true, back_after },
        4 => cut(rng, replicas),
        5 => FaultKind::Join,
        6 => FaultKind::Storm(LinkQuality {
            lost_percent: rng.between(0, 30),
            twice_percent: rng.between(0, 10),
            slow_ms: rng.between(4, 400),
        }),
        7 => FaultKind::Calm,
        8 => {
            if rng.chance(50) {
                FaultKind::Transfer { to: node }
            } else {
                FaultKind::Snapshot { node }
            }
        }
        9 => FaultKind::Disk { node, on_sync: rng.chance(50) },
        10 => FaultKind::Backup { node },
        11 => FaultKind::Revert { node },
        12 => FaultKind::Wipe { node },
        13 => FaultKind::Restarts { node, times: rng.between(60, 130) },
        _ => {
            let nodes = (1..=replicas).filter(|other| *other == node || rng.chance(50)).collect();
            FaultKind::Clone { nodes, stopped_after: rng.millis(500, 5_000) }
        }
    }
}

fn cut(rng: &mut Rng, replicas: u64) -> FaultKind {
    let all: Vec<u64> = (1..=replicas).collect();
    let one = rng.between(1, replicas);
    let pairs = |is_cut: &dyn Fn(u64, u64) -> bool| -> BTreeSet<(u64, u64)> {
        let all = all.iter().flat_map(|from| all.iter().map(|to| (*from, *to)));
        all.filter(|(from, to)| from != to && is_cut(*from, *to)).collect()
    };
    let (ways, shape) = match rng.below(5) {
        0 => (pairs(&|from, to| from == one || to == one), "one is isolated"),
        1 => (pairs(&|from, _| from == one), "one can't send"),
        2 => (pairs(&|_, to| to == one), "one can't receive"),
        3 => {
            let side: BTreeSet<u64> = all.iter().copied().filter(|_| rng.chance(50)).collect();
            (pairs(&|from, to| side.contains(&from) != side.contains(&to)), "two sides")
        }
        // Two sides share one node. Without probing, this keeps a deposed leader's lease alive forever.
        _ => {
            let side: BTreeSet<u64> = all.iter().copied().filter(|_| rng.chance(50)).collect();
            let is_cut =
                |from: u64, to: u64| from != one && to != one && side.contains(&from) != side.contains(&to);
            (pairs(&is_cut), "a bridge")
        }
    };
    FaultKind::Cut { ways, shape }
}
