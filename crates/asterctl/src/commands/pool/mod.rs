//! `asterctl pool`

mod add;
mod check;
mod list;
mod remove;
mod show;
mod update;
mod vif_map;

use anyhow::Result;
use asterism_api::v1;
use clap::Subcommand;

use crate::{args::AccessArgs, context::Context};

#[derive(Debug, Subcommand)]
pub enum Verb {
    #[command(alias = "create")]
    Add(Box<add::Add>),
    #[command(alias = "ls")]
    List(list::List),
    Show(show::Show),
    Update(Box<update::Update>),
    Check(Box<check::Check>),
    VifMap(vif_map::VifMap),
    #[command(aliases = ["delete", "rm"])]
    Remove(remove::Remove),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::Add(verb) => verb.run(context).await,
            Self::Update(verb) => verb.run(context).await,
            Self::Check(verb) => verb.run(context).await,
            Self::Remove(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::VifMap(verb) => verb.run(context).await,
            Self::List(verb) => verb.run(context).await,
            Self::Show(verb) => verb.run(context).await,
        }
    }
}

/// The notice that names the certificate accepted by `--trust-on-first-use`.
fn first_use_notice(access: &AccessArgs, survey: &v1::PoolSurvey) -> Option<String> {
    let is_shown = access.trust_on_first_use() && !survey.fingerprint.is_empty();
    is_shown
        .then(|| format!("trusted from now on: {} with certificate {}", survey.address, survey.fingerprint))
}
