//! Probe results and their table format.
//!
//! Pure.

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};

use super::Flow;
use crate::error::{LabError, Result};

/// Shortest gap that counts as an outage. A tunnel failure costs this much, because BFD detects it after two
/// to three intervals of 100 ms.
pub const OUTAGE: Duration = Duration::from_millis(250);

/// Time limit for the switches to fail over by themselves.
pub const FAILOVER: Duration = Duration::from_millis(500);

/// Longest gap that a new, changed or removed network device may cause in the tunnels of its host.
///
/// On every link or route change, `ovs-vswitchd` empties its copy of the routing table and reads it again.
/// The userspace datapath needs this copy for tunnels: a flow that is revalidated meanwhile drops packets
/// until its next revalidation. Bridges and VM ports are network devices; tunnel ports are not.
pub const DEVICE_CHANGE_GAP: Duration = Duration::from_millis(100);

/// One pair of VMs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FlowReport {
    pub flow: Flow,
    pub sent: u64,
    /// Probes answered at least once.
    pub received: u64,
    /// Extra answers, caused by frames that took two paths.
    pub duplicates: u64,
    /// Probes that the prober was too late to send; no fault of the network.
    pub skipped: u64,
    /// From the sending of a first lost probe to that of the next answered one, or to the end.
    pub longest_gap: Duration,
    /// The longest gap during which the control pair was never late.
    pub longest_measured_gap: Duration,
    /// Start of the longest gap, relative to the start of the report.
    pub gap_after: Duration,
    pub round_trip_max: Option<Duration>,
}

impl FlowReport {
    pub fn lost(&self) -> u64 {
        self.sent - self.received
    }
}

impl fmt::Display for FlowReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Flow { from, to, .. } = &self.flow;
        let (gap, after) = (self.longest_gap.as_millis(), self.gap_after.as_millis());
        write!(f, "{from} -> {to} {} lost, longest gap {gap} ms after {after} ms", self.lost())
    }
}

/// All pairs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProbeReport {
    pub flows: Vec<FlowReport>,
    /// Probes that the control pair lost in this time, or just before it.
    pub control_lost: u64,
}

/// The figures of all pairs together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeTotals {
    pub pairs: usize,
    pub sent: u64,
    pub lost: u64,
    pub duplicates: u64,
    pub skipped: u64,
    #[serde(default)]
    pub control_lost: u64,
    pub longest_gap: Duration,
    /// The longest gap during which the control pair was never late.
    #[serde(default)]
    pub longest_measured_gap: Duration,
    pub round_trip_max: Duration,
}

impl ProbeReport {
    /// Only the pairs that `which` chooses (those of living VMs, of one network ...).
    #[must_use]
    pub fn only(mut self, which: impl Fn(&Flow) -> bool) -> Self {
        self.flows.retain(|report| which(&report.flow));
        self
    }

    pub fn sent(&self) -> u64 {
        self.flows.iter().map(|flow| flow.sent).sum()
    }

    pub fn lost(&self) -> u64 {
        self.flows.iter().map(FlowReport::lost).sum()
    }

    pub fn duplicates(&self) -> u64 {
        self.flows.iter().map(|flow| flow.duplicates).sum()
    }

    /// The worst of all pairs.
    pub fn longest_gap(&self) -> Duration {
        self.flows.iter().map(|flow| flow.longest_gap).max().unwrap_or_default()
    }

    /// The longest gap of any pair during which the control pair was never late.
    pub fn longest_measured_gap(&self) -> Duration {
        self.flows.iter().map(|flow| flow.longest_measured_gap).max().unwrap_or_default()
    }

    /// # Errors
    /// [`LabError::Loss`] if a pair lost probes for `limit` or longer, or [`LabError::Busy`] if the control
    /// pair was late during each such gap. A limit of zero allows no loss.
    ///
    /// # Panics
    /// When no probe was sent, since the check would prove nothing.
    pub fn check_gaps(&self, limit: Duration) -> Result<()> {
        assert!(self.sent() > 0, "no probe was sent");
        if self.lost() == 0 || self.longest_gap() < limit {
            return Ok(());
        }
        let what = format!("a gap has reached the limit of {limit:?}:\n{self}");
        let measured = self.longest_measured_gap();
        Err(if measured.is_zero() || measured < limit {
            LabError::Busy { what, lost: self.control_lost }
        } else {
            LabError::Loss { what }
        })
    }

    /// The pairs that lost most, worst first.
    pub fn worst(&self, count: usize) -> Vec<&FlowReport> {
        let mut losing: Vec<&FlowReport> = self.flows.iter().filter(|flow| flow.lost() > 0).collect();
        losing.sort_by_key(|flow| std::cmp::Reverse((flow.longest_gap, flow.lost())));
        losing.truncate(count);
        losing
    }

    pub fn totals(&self) -> ProbeTotals {
        ProbeTotals {
            pairs: self.flows.len(),
            sent: self.sent(),
            lost: self.lost(),
            duplicates: self.duplicates(),
            skipped: self.flows.iter().map(|flow| flow.skipped).sum(),
            control_lost: self.control_lost,
            longest_gap: self.longest_gap(),
            longest_measured_gap: self.longest_measured_gap(),
            round_trip_max: self
                .flows
                .iter()
                .filter_map(|flow| flow.round_trip_max)
                .max()
                .unwrap_or_default(),
        }
    }
}

impl fmt::Display for ProbeTotals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} pairs: {} sent, {} lost, longest gap {} ms, {} duplicates, slowest answer {:.1} ms",
            self.pairs,
            self.sent,
            self.lost,
            self.longest_gap.as_millis(),
            self.duplicates,
            self.round_trip_max.as_secs_f64() * 1e3
        )?;
        if self.skipped > 0 {
            write!(f, ", {} not sent in time", self.skipped)?;
        }
        if self.control_lost > 0 {
            write!(f, "; the control pair lost {}", self.control_lost)?;
        }
        Ok(())
    }
}

impl fmt::Display for ProbeReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{:<24} {:>8} {:>8} {:>8} {:>12} {:>10}",
            "PAIR", "SENT", "RECEIVED", "LOST", "LONGEST GAP", "DUPLICATES"
        )?;
        for report in &self.flows {
            let pair = format!("{} -> {}", report.flow.from, report.flow.to);
            let gap = format!("{} ms", report.longest_gap.as_millis());
            writeln!(
                f,
                "{pair:<24} {:>8} {:>8} {:>8} {gap:>12} {:>10}",
                report.sent,
                report.received,
                report.lost(),
                report.duplicates
            )?;
        }
        write!(f, "{}", self.totals())
    }
}
