//! All runs of all scenarios, grouped by event. Pure.

use serde::Serialize;

use super::outcome::Measured;
use crate::driver::{Findings, Verdict};

/// The measurements of one event in all runs that reached it.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Series {
    pub(super) scenario: String,
    pub(super) title: String,
    /// Never empty.
    pub(super) runs: Vec<Measured>,
}

/// The results of all runs.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Results {
    pub(super) series: Vec<Series>,
    /// Messages of the runs that did not finish.
    pub failures: Vec<String>,
    /// The runs for which the machine was too busy in every attempt.
    pub not_measured: Vec<String>,
}

impl Series {
    /// Runs in which every promise held.
    pub(super) fn held(&self) -> usize {
        self.runs.iter().filter(|run| run.findings.verdict() == Verdict::Passed).count()
    }

    /// Frames that came twice, in all runs.
    pub(super) fn twice(&self) -> u64 {
        self.runs.iter().map(|run| run.broadcasts.twice + run.answered_twice).sum()
    }
}

impl Results {
    /// Adds the measurements of one run.
    pub fn add(&mut self, scenario: &str, events: Vec<Measured>) {
        for seen in events {
            let is_same = |series: &Series| series.scenario == scenario && series.title == seen.title;
            match self.series.iter_mut().find(|series| is_same(series)) {
                Some(series) => series.runs.push(seen),
                None => self.series.push(Series {
                    scenario: scenario.to_owned(),
                    title: seen.title.clone(),
                    runs: vec![seen],
                }),
            }
        }
    }

    /// A run that did not finish counts as a broken promise.
    pub fn findings(&self) -> Findings {
        let mut broken = Vec::new();
        for Series { scenario, title, runs } in &self.series {
            for (run, seen) in (1..).zip(runs) {
                let describe = |text| format!("{scenario}: {title}, run {run}: {text}");
                broken.extend(seen.findings.broken.iter().map(describe));
            }
        }
        broken.extend(self.failures.iter().cloned());
        Findings { broken, not_measured: self.not_measured.clone() }
    }
}
