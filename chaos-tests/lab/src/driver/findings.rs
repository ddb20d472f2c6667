//! Collects failed checks, and tells a failure from a machine that was too busy. Pure.

use std::process::ExitCode;

use serde::{Deserialize, Serialize};

use crate::probe::NOT_MEASURED_CODE;

/// The messages of failed checks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Findings {
    /// Failures that no load of the machine explains.
    pub broken: Vec<String>,
    /// Limits of time or loss that were missed while the control pair was late too.
    pub not_measured: Vec<String>,
}

/// Ordered from best to worst, so the verdict of several steps is their maximum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    Passed,
    /// The machine was too busy to tell.
    NotMeasured,
    Failed,
}

impl Findings {
    /// Records a failed check. It `is_excused` if a busy machine explains it.
    pub fn add(&mut self, message: String, is_excused: bool) {
        let list = if is_excused { &mut self.not_measured } else { &mut self.broken };
        list.push(message);
    }

    pub fn verdict(&self) -> Verdict {
        match (self.broken.is_empty(), self.not_measured.is_empty()) {
            (false, _) => Verdict::Failed,
            (true, false) => Verdict::NotMeasured,
            (true, true) => Verdict::Passed,
        }
    }
}

impl From<Verdict> for ExitCode {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Passed => Self::SUCCESS,
            Verdict::NotMeasured => NOT_MEASURED_CODE.into(),
            Verdict::Failed => Self::FAILURE,
        }
    }
}
