//! `asterctl check`

use anyhow::Result;
use clap::{Args, ValueEnum};

use crate::{
    context::Context,
    exit::Problem,
    health::{Check, Severity, examine},
    output::{self, OutputArgs},
    view::diagnosis::DiagnosisView,
};

/// Run one health check or all, for monitoring.
///
/// Exit code 0: no problems, or only notes. 8: warnings. 9: critical. 5: no controller answers, or the result
/// is unknown, for example without a leader.
#[derive(Debug, Args)]
#[command(
    name = "check",
    after_help = "\
Examples:
  asterctl check all
  asterctl check quorum-critical
  asterctl check certs disk clock -o json | jq -r '.symptoms[].what'"
)]
pub struct CheckCluster {
    /// Check to run
    #[arg(value_name = "CHECK", required = true, value_enum)]
    checks: Vec<CheckArg>,

    #[command(flatten)]
    output: OutputArgs,
}

/// A check, or all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CheckArg {
    One(Check),
    All,
}

/// The valid values: each check, then `all`.
const fn all() -> [CheckArg; Check::ALL.len() + 1] {
    let mut all = [CheckArg::All; Check::ALL.len() + 1];
    let mut place = 0;
    while place < Check::ALL.len() {
        all[place] = CheckArg::One(Check::ALL[place]);
        place += 1;
    }
    all
}

impl ValueEnum for CheckArg {
    fn value_variants<'a>() -> &'a [Self] {
        const ALL: [CheckArg; Check::ALL.len() + 1] = all();
        &ALL
    }

    fn to_possible_value(&self) -> Option<clap::builder::PossibleValue> {
        match self {
            Self::One(check) => check.to_possible_value(),
            Self::All => Some(clap::builder::PossibleValue::new("all").help("All of these")),
        }
    }
}

impl CheckCluster {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let facts = context.facts().await?;
        let view = DiagnosisView::of(&wanted(&self.checks), examine(&facts));
        output::data(&output::item(self.output.output, None, &view)?)?;
        verdict(&view)
    }
}

fn wanted(asked: &[CheckArg]) -> Vec<Check> {
    let is_asked = |check: &Check| asked.contains(&CheckArg::All) || asked.contains(&CheckArg::One(*check));
    Check::ALL.iter().copied().filter(is_asked).collect()
}

/// Maps the worst symptom to an exit code.
///
/// # Errors
/// A symptom is worse than a note.
pub fn verdict(view: &DiagnosisView) -> Result<()> {
    match view.worst() {
        None | Some(Severity::Note) => Ok(()),
        Some(Severity::Warning) => Err(Problem::NotReached(view.summary()).into()),
        Some(Severity::Unknown) => Err(Problem::Unavailable(view.summary()).into()),
        Some(Severity::Critical) => Err(Problem::NotWell(view.summary()).into()),
    }
}
