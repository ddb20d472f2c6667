//! `asterctl host`

mod add;
mod drain;
mod list;
mod remove;
mod show;
mod undrain;
mod update;

use anyhow::Result;
use clap::Subcommand;

use crate::context::Context;

#[derive(Debug, Subcommand)]
pub enum Verb {
    #[command(alias = "create")]
    Add(add::Add),
    #[command(alias = "ls")]
    List(list::List),
    Show(show::Show),
    Update(update::Update),
    #[command(aliases = ["delete", "rm"])]
    Remove(remove::Remove),
    #[command(alias = "disable")]
    Drain(drain::Drain),
    #[command(alias = "enable")]
    Undrain(undrain::Undrain),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::Add(verb) => context.write(&verb.write, &verb.operation()?, verb.done()).await,
            Self::Update(verb) => context.write(&verb.write, &verb.operation()?, verb.done()).await,
            Self::Remove(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::Undrain(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::Drain(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::List(verb) => verb.run(context).await,
            Self::Show(verb) => verb.run(context).await,
        }
    }
}
