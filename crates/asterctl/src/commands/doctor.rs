//! `asterctl doctor`

use anyhow::Result;
use clap::Args;

use super::check::verdict;
use crate::{
    context::Context,
    health::{Check, examine},
    output::{self, Format, OutputArgs},
    view::diagnosis::DiagnosisView,
};

/// List problems with their remedies, worst first.
///
/// Covers everything that `check` and `verify` cover, with the exit codes of `check`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl doctor
  asterctl doctor -o json | jq -r '.symptoms[] | select(.severity == \"critical\") | .remedy'")]
pub struct Doctor {
    #[command(flatten)]
    output: OutputArgs,
}

impl Doctor {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let facts = context.facts().await?;
        let view = DiagnosisView::of(Check::ALL, examine(&facts));
        let text = match self.output.output {
            Format::Table => view.text_with_remedies(),
            format @ (Format::Json | Format::Yaml) => output::item(format, None, &view)?,
        };
        output::data(&text)?;
        verdict(&view)
    }
}
