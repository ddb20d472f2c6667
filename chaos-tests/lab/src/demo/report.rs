//! The results of the demo's steps and the final table.
//!
//! Pure, except for printing.

use std::{fmt::Write as _, time::Duration};

use asterism_lab::{
    driver::{Findings, Verdict},
    probe::{NOT_MEASURED, ProbeReport, ProbeTotals},
    table::align,
};

use super::testbed::TICK;

/// Number of pairs with packet loss to list.
const WORST_SHOWN: usize = 3;

/// Measurements and failed checks of one step.
#[derive(Debug, Default)]
pub(super) struct StepResult {
    /// Totals of the VM pairs that should be unaffected or should recover.
    probes: ProbeTotals,
    /// Rows changed on hosts where none had to change.
    rows_needless: usize,
    /// Rows changed where that was needed.
    rows_needed: usize,
    /// Label and value of the step's measured time.
    took: Option<(&'static str, Duration)>,
    findings: Findings,
    /// Whether an error ended the step, and with it the demo.
    pub(super) has_stopped: bool,
    notes: Vec<String>,
}

impl StepResult {
    pub(super) fn new(probes: &ProbeReport) -> Self {
        let worst: Vec<String> = probes.worst(WORST_SHOWN).into_iter().map(ToString::to_string).collect();
        let notes = if worst.is_empty() { Vec::new() } else { vec![format!("worst: {}", worst.join("; "))] };
        Self { notes, ..Self::of_totals(probes.totals()) }
    }

    fn of_totals(probes: ProbeTotals) -> Self {
        Self { probes, ..Self::default() }
    }

    /// No probe may be lost.
    #[must_use]
    pub(super) fn nothing_lost(self) -> Self {
        let lost = self.probes.lost;
        let is_measured = !self.probes.longest_measured_gap.is_zero();
        self.check(lost == 0, is_measured, || format!("{lost} packets lost, expected 0"))
    }

    /// No pair may have a gap longer than `limit`.
    #[must_use]
    pub(super) fn no_gap_above(self, limit: Duration) -> Self {
        let gap = self.probes.longest_gap;
        let is_measured = self.probes.longest_measured_gap > limit;
        self.check(gap <= limit, is_measured, || {
            format!("gap of {} ms exceeds the limit of {} ms", gap.as_millis(), limit.as_millis())
        })
    }

    /// No row may have changed. `changes` describes each changed row.
    #[must_use]
    pub(super) fn no_row_changed(mut self, changes: &[String]) -> Self {
        self.rows_needless = changes.len();
        self.invariant(changes.is_empty(), || format!("unexpected row changes: {}", changes.join("; ")))
    }

    /// Rows that had to change.
    #[must_use]
    pub(super) fn rows_needed(mut self, count: usize) -> Self {
        self.rows_needed = count;
        self
    }

    /// Records a measured time and checks it against `at_most`, if given.
    #[must_use]
    pub(super) fn took(mut self, what: &'static str, time: Duration, at_most: Option<Duration>) -> Self {
        self.took = Some((what, time));
        match at_most {
            Some(limit) => self.promise(time <= limit, || {
                format!("{what}: {} ms exceeds the limit of {} ms", time.as_millis(), limit.as_millis())
            }),
            None => self,
        }
    }

    /// A check that is not measured if it fails while the control pair loses probes.
    #[must_use]
    pub(super) fn promise(self, held: bool, otherwise: impl FnOnce() -> String) -> Self {
        self.check(held, false, otherwise)
    }

    /// A check that no busy machine excuses.
    #[must_use]
    pub(super) fn invariant(self, held: bool, otherwise: impl FnOnce() -> String) -> Self {
        self.check(held, true, otherwise)
    }

    /// If the failure `is_measured`, it counts under any load.
    fn check(mut self, held: bool, is_measured: bool, otherwise: impl FnOnce() -> String) -> Self {
        if !held {
            self.findings.add(otherwise(), !is_measured && self.probes.control_lost > 0);
        }
        self
    }

    #[must_use]
    pub(super) fn stopped_by(self, error: &anyhow::Error) -> Self {
        Self { has_stopped: true, ..self.invariant(false, || format!("{error:#}")) }
    }

    fn verdict(&self) -> Verdict {
        self.findings.verdict()
    }

    /// One line for each failed check, or one for all if they are not measured.
    fn findings(&self) -> Vec<String> {
        let Findings { broken, not_measured } = &self.findings;
        match self.verdict() {
            Verdict::NotMeasured => vec![format!("{NOT_MEASURED} ({})", not_measured.join("; "))],
            Verdict::Passed | Verdict::Failed => {
                broken.iter().chain(not_measured).map(|it| format!("FAILED: {it}")).collect()
            }
        }
    }

    #[must_use]
    pub(super) fn note(mut self, note: impl Into<String>) -> Self {
        self.notes.push(note.into());
        self
    }

    /// The progress lines that are printed after the step.
    pub(super) fn summary(&self) -> String {
        let mut text = format!("   probes: {}", self.probes);
        if let Some((what, time)) = self.took {
            let _ = write!(text, "\n   {what}: {}", milliseconds(time));
        }
        for line in self.notes.iter().chain(&self.findings()) {
            let _ = write!(text, "\n   {line}");
        }
        text
    }

    fn cells(&self, title: &str) -> [String; 7] {
        let (what, took) =
            self.took.map(|(what, time)| (what.into(), milliseconds(time))).unwrap_or_default();
        let probed = self.probes.pairs > 0;
        let figure = |text: String| if probed { text } else { "-".into() };
        [
            title.to_owned(),
            figure(format!("{}/{}", self.probes.lost, self.probes.sent)),
            figure(milliseconds(self.probes.longest_gap)),
            format!("{} + {}", self.rows_needed, self.rows_needless),
            took,
            what,
            match self.verdict() {
                Verdict::Passed => "ok".into(),
                Verdict::Failed => "FAILED".into(),
                Verdict::NotMeasured => "not measured".into(),
            },
        ]
    }
}

/// The results of all steps.
#[derive(Debug, Default)]
pub(super) struct Report {
    steps: Vec<(String, StepResult)>,
}

const HEAD: [&str; 7] = ["STEP", "LOST/SENT", "LONGEST GAP", "ROWS", "TIME", "TIME MEASURES", "RESULT"];

impl Report {
    /// Adds a step. A repetition replaces the earlier result if that was not measured, or if it fails.
    pub(super) fn add(&mut self, title: &str, step: StepResult) {
        match self.steps.iter_mut().find(|(known, _)| known == title) {
            None => self.steps.push((title.to_owned(), step)),
            Some((_, earlier)) => match (earlier.verdict(), step.verdict()) {
                (Verdict::NotMeasured, _) | (Verdict::Passed, Verdict::Failed) => *earlier = step,
                (Verdict::Passed | Verdict::Failed, _) => {}
            },
        }
    }

    pub(super) fn is_measured(&self, title: &str) -> bool {
        !self.steps.iter().any(|(known, step)| known == title && step.verdict() == Verdict::NotMeasured)
    }

    pub(super) fn verdict(&self) -> Verdict {
        self.steps.iter().map(|(_, step)| step.verdict()).max().unwrap_or(Verdict::Passed)
    }

    fn count(&self, verdict: Verdict) -> usize {
        self.steps.iter().filter(|(_, step)| step.verdict() == verdict).count()
    }

    #[expect(clippy::print_stdout, reason = "this is the command's output")]
    pub(super) fn print(&self, steps: usize, took: Duration) {
        println!("\n{}", self.table());
        println!(
            "LOST/SENT: probes between VMs, one per pair every {} ms.\nROWS: expected + unexpected OVSDB \
             row changes, excluding fences.",
            TICK.as_millis()
        );
        for (title, step) in &self.steps {
            step.findings().iter().for_each(|finding| println!("{title}: {finding}"));
        }
        println!("{} (total time {:.0} s)", self.conclusion(steps), took.as_secs_f64());
    }

    fn conclusion(&self, steps: usize) -> String {
        if self.count(Verdict::Passed) == steps {
            return "all checks passed".to_owned();
        }
        let counts = [
            (self.count(Verdict::Passed), "passed"),
            (self.count(Verdict::Failed), "failed"),
            (steps - self.steps.len(), "skipped"),
            (self.count(Verdict::NotMeasured), NOT_MEASURED),
        ];
        let counts =
            counts.iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}"));
        format!("steps: {}", counts.collect::<Vec<_>>().join(", "))
    }

    fn table(&self) -> String {
        align(HEAD, self.steps.iter().map(|(title, step)| step.cells(title)))
    }
}

fn milliseconds(time: Duration) -> String {
    format!("{} ms", time.as_millis())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn probes(lost: u64) -> ProbeTotals {
        ProbeTotals {
            pairs: 1,
            sent: 100,
            lost,
            longest_gap: Duration::from_millis(10 * lost),
            ..Default::default()
        }
    }

    #[test]
    fn a_failed_check_is_reported_and_fails_the_demo() {
        let mut report = Report::default();
        report.add("calm", StepResult::of_totals(probes(0)).nothing_lost().no_row_changed(&[]));
        assert_eq!(report.conclusion(1), "all checks passed");
        let limit = Some(Duration::from_secs(1));
        let slow =
            StepResult::of_totals(probes(3)).nothing_lost().took("healing", Duration::from_secs(2), limit);
        report.add("storm", slow);
        assert_eq!(report.conclusion(3), "steps: 1 passed, 1 failed, 1 skipped");
        assert_eq!(
            report.steps[1].1.findings(),
            ["FAILED: 3 packets lost, expected 0", "FAILED: healing: 2000 ms exceeds the limit of 1000 ms"]
        );
        assert_eq!(
            report.table(),
            "STEP   LOST/SENT  LONGEST GAP  ROWS   TIME     TIME MEASURES  RESULT\n\
             calm   0/100      0 ms         0 + 0                          ok\n\
             storm  3/100      30 ms        0 + 0  2000 ms  healing        FAILED\n"
        );
    }

    #[test]
    fn a_loss_beside_a_losing_control_pair_is_not_measured_until_a_repetition_decides() {
        let busy = || StepResult::of_totals(ProbeTotals { control_lost: 1, ..probes(3) }).nothing_lost();
        let calm = |lost| StepResult::of_totals(probes(lost)).nothing_lost();
        let conclusion = |attempts: [StepResult; 2]| {
            let mut report = Report::default();
            attempts.into_iter().for_each(|attempt| report.add("step", attempt));
            report.conclusion(1)
        };
        assert_eq!(conclusion([busy(), busy()]), "steps: 1 not measured: this machine is too busy");
        let elsewhere = ProbeTotals { control_lost: 1, longest_measured_gap: TICK, ..probes(3) };
        assert_eq!(conclusion([StepResult::of_totals(elsewhere).nothing_lost(), calm(0)]), "steps: 1 failed");
        assert_eq!(conclusion([busy(), calm(0)]), "all checks passed");
        assert_eq!(conclusion([busy(), calm(1)]), "steps: 1 failed");
        assert_eq!(conclusion([calm(1), calm(0)]), "steps: 1 failed");
        assert_eq!(conclusion([busy().no_row_changed(&["a row".into()]), calm(0)]), "steps: 1 failed");
    }
}
