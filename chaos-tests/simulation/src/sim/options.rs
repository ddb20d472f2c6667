//! The options and the report of a run.

use std::collections::BTreeMap;

use super::{Breakage, Fault, FaultKind};

/// The size and faults of a run. Unset values are derived from the seed.
#[derive(Debug, Clone, Default)]
pub struct Options {
    pub controllers: Option<usize>,
    pub pools: Option<usize>,
    /// Number of hosts per pool.
    pub hosts: Option<usize>,
    /// Kinds to plan with; absent: all.
    pub faults: Option<Vec<FaultKind>>,
    /// Positions in the plan to keep; `None` for all.
    pub only: Option<Vec<usize>>,
    pub broken: Option<Breakage>,
    /// Leaves out firewalls, test packets, shared tunnels and their faults, with their random choices.
    pub has_own_tunnels_only: bool,
    /// Whether the trace's lines are kept.
    pub is_traced: bool,
}

impl Options {
    pub fn kinds(&self) -> Vec<FaultKind> {
        if self.broken == Some(Breakage::DefectsUnseen) {
            return vec![FaultKind::PortLoss, FaultKind::PortMtu];
        }
        let kinds = self.faults.as_deref().unwrap_or(FaultKind::ALL).iter().copied();
        kinds
            .filter(|kind| !(self.has_own_tunnels_only && (kind.is_of_sharing() || kind.is_of_paths())))
            .collect()
    }
}

/// A failed check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Name of the check.
    pub oracle: &'static str,
    pub at: String,
    pub what: String,
}

/// Activity counters, which show whether a run exercised anything.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tally {
    pub counts: BTreeMap<&'static str, u64>,
    /// Faults that really happened.
    pub faults: BTreeMap<FaultKind, u64>,
}

impl Tally {
    pub fn count(&mut self, what: &'static str) {
        self.add(what, 1);
    }

    pub fn add(&mut self, what: &'static str, many: u64) {
        *self.counts.entry(what).or_default() += many;
    }

    pub fn merge(&mut self, other: &Self) {
        for (what, many) in &other.counts {
            *self.counts.entry(what).or_default() += many;
        }
        for (kind, many) in &other.faults {
            *self.faults.entry(*kind).or_default() += many;
        }
    }
}

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    pub seed: u64,
    /// Digest of the trace; equal for equal runs.
    pub digest: String,
    pub events: u64,
    /// Virtual time from the end of the first phase to convergence.
    pub healed_after_ms: Option<u64>,
    pub plan: Vec<Fault>,
    pub violation: Option<Violation>,
    pub tally: Tally,
    /// Only where the trace was kept.
    pub lines: Vec<String>,
}
