//! `asterctl network`

mod create;
mod delete;
mod list;
mod move_center;
mod move_pool_center;
mod rename;
mod restore;
mod rotate_keys;
mod show;
mod update;

use anyhow::Result;
use clap::Subcommand;

use crate::context::Context;

#[derive(Debug, Subcommand)]
pub enum Verb {
    #[command(alias = "add")]
    Create(create::Create),
    #[command(alias = "ls")]
    List(list::List),
    Show(show::Show),
    Update(update::Update),
    Rename(rename::Rename),
    MoveCenter(move_center::MoveCenter),
    MovePoolCenter(move_pool_center::MovePoolCenter),
    RotateKeys(rotate_keys::RotateKeys),
    #[command(aliases = ["remove", "rm"])]
    Delete(delete::Delete),
    Restore(restore::Restore),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::Create(verb) => verb.run(context).await,
            Self::Update(verb) => verb.run(context).await,
            Self::Delete(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::MoveCenter(verb) => context.write(&verb.write, &verb.operation()?, verb.done()?).await,
            Self::MovePoolCenter(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::Rename(verb) => verb.run(context).await,
            Self::Restore(verb) => verb.run(context).await,
            Self::RotateKeys(verb) => verb.run(context).await,
            Self::List(verb) => verb.run(context).await,
            Self::Show(verb) => verb.run(context).await,
        }
    }
}

/// Parses a VNI from 1 to 16777215.
fn parse_vni(text: &str) -> Result<asterism_model::Vni, String> {
    let number: u32 =
        text.parse().map_err(|_| format!("`{text}` is not a VNI: expected a number, 1 to 16777215"))?;
    number.try_into()
}
