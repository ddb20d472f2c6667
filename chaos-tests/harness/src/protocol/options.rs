//! The options and the report of a run.

use std::fmt;

use clap::ValueEnum;

use super::Fault;
use crate::sim::Rng;

/// Options of a run.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// Number of replicas (default: 3 or 5, depending on the seed).
    pub replicas: Option<u64>,
    /// Positions in the plan to keep; `None` for all.
    pub only: Option<Vec<usize>>,
    /// A deliberate bug in the harness.
    pub broken: Option<Breakage>,
    /// Whether the lines of the trace are kept.
    pub is_traced: bool,
}

impl Options {
    pub(super) fn replicas_of(&self, seed: u64) -> u64 {
        self.replicas.unwrap_or_else(|| if Rng::of(seed, "replicas").chance(70) { 3 } else { 5 })
    }
}

/// A deliberate bug that tests the oracles. It affects the simulated environment or a client, never the
/// product.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Breakage {
    /// Disks acknowledge syncs without persisting the data.
    NoSync,
    /// Disks forget votes at a crash.
    VotesLost,
    /// Clients treat a stale read from any replica as current.
    StaleReads,
    /// Clients send a retry as a new request.
    NoRequestIds,
    /// Reverted or wiped disks are not detected.
    LossesHidden,
}

impl fmt::Display for Breakage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

/// A failed check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Name of the check.
    pub oracle: &'static str,
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.oracle, self.what)
    }
}

/// The result of a run.
#[derive(Debug)]
pub struct Report {
    pub seed: u64,
    /// Digest of the trace; equal for equal runs.
    pub digest: String,
    /// Lines of the trace.
    pub events: u64,
    /// Writes that were acknowledged, and reads that were answered.
    pub writes: u64,
    pub reads: u64,
    /// Replicas that lost power or were stopped by their disk, and came back.
    pub crashes: u64,
    /// Time from the last fault to recovery.
    pub healed_after_ms: Option<u64>,
    pub plan: Vec<Fault>,
    pub violation: Option<Violation>,
    pub lines: Vec<String>,
}
