//! The report of a run (`run.json`), with everything needed to check, display and replay it.

use std::{fmt, fs, path::Path};

use anyhow::Context as _;
use asterism_file::{Existing, Readers};
use serde::{Deserialize, Serialize};

use super::{
    Options, Planned, Timeline,
    plan::seconds,
    record::{Call, RoleSpan, Violation},
};

/// File name of the report.
const FILE: &str = "run.json";
/// Number of violations that are printed for a promise.
const SHOWN: usize = 3;
/// If stalls excuse more of a run, it says nothing about gaps.
const MOST_EXCUSED_PERCENT: u64 = 10;

/// One run. Times are milliseconds since the laboratory was ready.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunReport {
    pub options: Options,
    /// The harness version. Another version may derive a different run from the same seed.
    pub version: String,
    /// The Unix time in milliseconds at which the laboratory was ready, for correlation with logs.
    pub began_unix_ms: u64,
    pub plan: Vec<Planned>,
    /// When the first fault could come, and when the last one was healed.
    pub faults_from_ms: u64,
    pub healed_ms: u64,
    pub ended_ms: u64,
    pub faults: Vec<FaultRecord>,
    /// The conditions awaited after the last repair.
    pub waited: Vec<Waited>,
    pub sightings: Vec<RoleSpan>,
    pub calls: Vec<Call>,
    pub silences: Vec<Silence>,
    /// What `silences` follows from. Reports of older versions lack it.
    pub timeline: Option<Timeline>,
    pub promises: Vec<Promise>,
}

/// The outcome of a planned fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultRecord {
    pub place: usize,
    pub fault: String,
    pub outcome: Outcome,
    /// The target and effect, or the reason for skipping.
    pub what: String,
    pub from_ms: u64,
    pub until_ms: u64,
}

/// An unmet convergence condition and when it was first seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waited {
    pub from_ms: u64,
    pub what: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Installed,
    Skipped,
    Indeterminate,
}

/// A time in which one VM did not reach another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    pub pair: String,
    pub from_ms: u64,
    pub until_ms: u64,
    /// Longer than the faults explain.
    pub is_too_long: bool,
    #[serde(default)]
    pub limit_ms: u64,
    /// The promise from which the limit follows.
    #[serde(default)]
    pub promise: String,
}

/// A promise, and whether it was kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promise {
    pub name: String,
    /// How much data the check covered. A check without data proves nothing.
    pub of: String,
    pub broken: Vec<Violation>,
}

impl RunReport {
    /// Reads a report, and judges its gaps by the limits of this version.
    ///
    /// # Errors
    /// When the directory holds no run, or one of another form.
    pub fn read(dir: &Path) -> anyhow::Result<Self> {
        let file = dir.join(FILE);
        let text = fs::read_to_string(&file).with_context(|| format!("reading {}", file.display()))?;
        serde_json::from_str(&text)
            .map(Self::with_gaps_judged)
            .with_context(|| format!("{} is not a run of this version", file.display()))
    }

    /// Writes the report.
    ///
    /// # Errors
    /// When the directory can't be written to.
    pub fn write(&self, dir: &Path) -> anyhow::Result<()> {
        let file = dir.join(FILE);
        asterism_file::write(
            &file,
            (serde_json::to_string(self)? + "\n").as_bytes(),
            Readers::All,
            Existing::Replace,
        )
        .with_context(|| format!("writing {}", file.display()))
    }

    pub(super) fn with_gaps_judged(mut self) -> Self {
        let Some(timeline) = &self.timeline else { return self };
        for promise in &mut self.promises {
            match promise.name.as_str() {
                "silences" => (self.silences, promise.broken) = timeline.judge(),
                "firewall" => promise.broken = timeline.judge_leaks(),
                "verdicts" => promise.broken = timeline.judge_verdicts(),
                "missed alarms" => promise.broken = timeline.judge_missed_alarms(),
                "false alarms" => promise.broken = timeline.judge_false_alarms(&self.faults),
                "culprits" => promise.broken = timeline.judge_culprits(),
                "lasting alarms" => promise.broken = timeline.judge_lasting_alarms(),
                "waits" => promise.broken = timeline.judge_waits(),
                "sick centers" => promise.broken = timeline.judge_sick_centers(),
                _ => {}
            }
        }
        self
    }

    pub fn has_kept_all(&self) -> bool {
        self.promises.iter().all(|promise| promise.broken.is_empty())
    }

    /// The share of the run in which a gap passed only because of a stall, rounded up.
    pub fn excused_percent(&self) -> u64 {
        let excused_ms = self.timeline.as_ref().map_or(0, Timeline::excused_ms);
        (100 * excused_ms).div_ceil(self.ended_ms.saturating_sub(self.faults_from_ms).max(1))
    }

    /// Whether the run has no verdict: it broke no promise, but only with too many excuses.
    pub fn was_too_busy(&self) -> bool {
        self.has_kept_all() && self.excused_percent() > MOST_EXCUSED_PERCENT
    }

    /// Number of terms with a leader.
    pub fn elections(&self) -> usize {
        let terms = self.sightings.iter().filter(|it| it.role == "leader").map(|it| it.term);
        terms.collect::<std::collections::BTreeSet<_>>().len()
    }

    pub fn count(&self, outcome: Outcome) -> usize {
        self.faults.iter().filter(|fault| fault.outcome == outcome).count()
    }
}

impl fmt::Display for RunReport {
    /// The promises, and the command that runs it again.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Promise { name, of, broken } in &self.promises {
            let verdict = if broken.is_empty() { "kept" } else { "BROKEN" };
            writeln!(f, "{verdict:<7} {name:<22} {of}")?;
            for Violation { at_ms, what, .. } in broken.iter().take(SHOWN) {
                writeln!(f, "        {:>7.1} s {what}", seconds(*at_ms))?;
            }
            if broken.len() > SHOWN {
                writeln!(f, "        and {} more in {FILE}", broken.len() - SHOWN)?;
            }
        }
        let (installed, skipped) = (self.count(Outcome::Installed), self.count(Outcome::Skipped));
        let healing = seconds(self.ended_ms.saturating_sub(self.healed_ms));
        writeln!(
            f,
            "{installed} faults, {skipped} skipped; {} terms led; recovered {healing:.1} s after the last \
             fault",
            self.elections()
        )?;
        let excused = self.excused_percent();
        writeln!(f, "stalls excuse {excused} % of the run; a verdict allows {MOST_EXCUSED_PERCENT} %")?;
        write!(f, "again: {}", self.options)
    }
}
