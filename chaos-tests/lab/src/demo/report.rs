//! The results of the demo's steps and the final table.
//!
//! Pure, except for printing.

use std::{fmt::Write as _, time::Duration};

use asterism_lab::probe::{ProbeReport, ProbeTotals};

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
    /// Messages of the failed checks.
    broken: Vec<String>,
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
        self.promise(lost == 0, || format!("{lost} packets lost, expected 0"))
    }

    /// No pair may have a gap longer than `limit`.
    #[must_use]
    pub(super) fn no_gap_above(self, limit: Duration) -> Self {
        let gap = self.probes.longest_gap;
        self.promise(gap <= limit, || {
            format!("gap of {} ms exceeds the limit of {} ms", gap.as_millis(), limit.as_millis())
        })
    }

    /// No row may have changed. `changes` describes each changed row.
    #[must_use]
    pub(super) fn no_row_changed(mut self, changes: &[String]) -> Self {
        self.rows_needless = changes.len();
        self.promise(changes.is_empty(), || format!("unexpected row changes: {}", changes.join("; ")))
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

    #[must_use]
    pub(super) fn promise(mut self, held: bool, otherwise: impl FnOnce() -> String) -> Self {
        if !held {
            self.broken.push(otherwise());
        }
        self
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
        for note in &self.notes {
            let _ = write!(text, "\n   {note}");
        }
        for broken in &self.broken {
            let _ = write!(text, "\n   FAILED: {broken}");
        }
        text
    }

    fn cells(&self) -> [String; 6] {
        let (what, took) = self
            .took
            .map_or((String::new(), String::new()), |(what, time)| (what.to_owned(), milliseconds(time)));
        let probed = self.probes.pairs > 0;
        let figure = |text: String| if probed { text } else { "-".into() };
        [
            figure(format!("{}/{}", self.probes.lost, self.probes.sent)),
            figure(milliseconds(self.probes.longest_gap)),
            format!("{} + {}", self.rows_needed, self.rows_needless),
            took,
            what,
            if self.broken.is_empty() { "ok".into() } else { "FAILED".into() },
        ]
    }
}

/// The results of all steps.
#[derive(Debug, Default)]
pub(super) struct Report {
    rows: Vec<(String, [String; 6])>,
    broken: Vec<String>,
}

const HEAD: [&str; 7] = ["STEP", "LOST/SENT", "LONGEST GAP", "ROWS", "TIME", "TIME MEASURES", "RESULT"];

impl Report {
    pub(super) fn add(&mut self, title: &str, step: StepResult) {
        self.rows.push((title.to_owned(), step.cells()));
        self.broken.extend(step.broken.into_iter().map(|broken| format!("{title}: {broken}")));
    }

    pub(super) fn fail(&mut self, title: &str, error: &anyhow::Error) {
        let [a, b, c, d, e] = ["-", "-", "-", "", ""].map(str::to_owned);
        self.rows.push((title.to_owned(), [a, b, c, d, e, "ERROR".into()]));
        self.broken.push(format!("{title}: {error:#}"));
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    pub(super) fn all_held(&self) -> bool {
        self.broken.is_empty()
    }

    #[expect(clippy::print_stdout, reason = "this is the command's output")]
    pub(super) fn print(&self, skipped: usize, took: Duration) {
        println!("\n{}", self.table());
        println!(
            "LOST/SENT: probes between VMs, one per pair every 10 ms.\nROWS: expected + unexpected OVSDB \
             row changes, excluding fences."
        );
        for broken in &self.broken {
            println!("FAILED  {broken}");
        }
        let verdict = match (self.all_held(), skipped) {
            (true, 0) => "all checks passed".to_owned(),
            (_, 0) => format!("failed checks: {}", self.broken.len()),
            (_, skipped) => format!("failed checks: {}, skipped steps: {skipped}", self.broken.len()),
        };
        println!("{verdict} (total time {:.0} s)", took.as_secs_f64());
    }

    fn table(&self) -> String {
        let width = |column: usize| {
            let cells = self.rows.iter().map(|(title, cells)| match column {
                0 => title.len(),
                column => cells[column - 1].len(),
            });
            cells.chain([HEAD[column].len()]).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..HEAD.len()).map(width).collect();
        let line = |cells: Vec<&str>| {
            let padded = cells.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
            padded.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
        };
        let mut text = line(HEAD.to_vec());
        for (title, cells) in &self.rows {
            text += &line(std::iter::once(title.as_str()).chain(cells.iter().map(String::as_str)).collect());
        }
        text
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
        assert!(report.all_held());
        let limit = Some(Duration::from_secs(1));
        let slow =
            StepResult::of_totals(probes(3)).nothing_lost().took("healing", Duration::from_secs(2), limit);
        report.add("storm", slow);
        assert!(!report.all_held());
        assert_eq!(
            report.broken,
            ["storm: 3 packets lost, expected 0", "storm: healing: 2000 ms exceeds the limit of 1000 ms"]
        );
        assert_eq!(
            report.table(),
            "STEP   LOST/SENT  LONGEST GAP  ROWS   TIME     TIME MEASURES  RESULT\n\
             calm   0/100      0 ms         0 + 0                          ok\n\
             storm  3/100      30 ms        0 + 0  2000 ms  healing        FAILED\n"
        );
    }
}
