//! A model of the bridges for test packets, and of switch ports that lose some.

use asterism_model::{
    HostDiff, ObservedHost,
    path_bridge::{ObservedPathBridge, PathBridgeChange},
};
use asterism_planner::paths::{Direction, Test, Volley};

/// What is wrong with a port or a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    /// In parts of a thousand.
    Loses(u64),
    /// The largest payload that passes.
    Limit(u16),
}

impl Defect {
    /// `draw` gives a random number below 1,000.
    pub fn drops(self, size: u16, draw: impl FnOnce() -> u64) -> bool {
        match self {
            Self::Loses(per_mille) => draw() < per_mille,
            Self::Limit(largest) => size > largest,
        }
    }
}

/// What the receivers of a test count. `passes` decides about each frame, by its payload.
pub fn count(test: &Test, mut passes: impl FnMut(&Direction, u16) -> bool) -> [Vec<u32>; 2] {
    test.directions.each_ref().map(|direction| {
        let arrived =
            |volley: &Volley| (0..volley.copies).map(|_| u32::from(passes(direction, volley.size))).sum();
        test.counters(direction).iter().map(arrived).collect()
    })
}

pub(crate) fn apply(rows: &mut ObservedHost, diff: &HostDiff) {
    match diff.change_path_bridge.clone() {
        Some(PathBridgeChange::Write(settings)) => {
            rows.path_bridge =
                Some(ObservedPathBridge { settings: Some(settings), has_foreign_ports: false });
        }
        Some(PathBridgeChange::Remove) => rows.path_bridge = None,
        None => {}
    }
}
