//! `asterctl host`

mod add;
mod drain;
mod list;
mod prepare;
mod remove;
mod show;
mod undrain;
mod update;

use anyhow::Result;
use clap::Subcommand;

use crate::{connection::ConnectionArgs, context::Context};

#[derive(Debug, Subcommand)]
pub enum Verb {
    Prepare(prepare::Prepare),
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
    pub async fn run(self, connection: &ConnectionArgs, connect: impl Fn() -> Result<Context>) -> Result<()> {
        match self {
            Self::Prepare(verb) => verb.run(connection),
            Self::Add(verb) => connect()?.write(&verb.write, &verb.operation()?, verb.done()).await,
            Self::Update(verb) => connect()?.write(&verb.write, &verb.operation()?, verb.done()).await,
            Self::Remove(verb) => connect()?.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::Undrain(verb) => connect()?.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::Drain(verb) => connect()?.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::List(verb) => verb.run(&mut connect()?).await,
            Self::Show(verb) => verb.run(&mut connect()?).await,
        }
    }
}
