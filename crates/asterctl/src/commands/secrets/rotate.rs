//! `asterctl secrets rotate`

use anyhow::Result;
use clap::Args;

use crate::{
    args::AdminArgs, change::Change, context::Context, exit::Problem, output, view::secrets::RotatedView,
};

/// Encrypt all stored secrets with the newest key.
///
/// First append a new key (`openssl rand -hex 32`) as the last line of the `[secrets] key` file on every
/// controller; controllers load it within seconds. Refused while a controller lacks the key. Safe to repeat
/// after an interruption. Remove the old key's line when no backup needs it any more.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  openssl rand -hex 32 > new.key
  ssh node1 'cat >> /etc/asterism/certificates/cluster.key' < new.key   # repeat for every controller
  asterctl secrets rotate
  asterctl secrets status")]
pub struct Rotate {
    #[command(flatten)]
    admin: AdminArgs,
}

impl Rotate {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if self.admin.dry_run {
            return context.dry_run(&self.admin.output, Change::RotateSecrets(Default::default())).await;
        }
        let show =
            |done, left| output::notice(&format!("{done} of {} encrypted with the new key", done + left));
        let view = RotatedView::rotate(&mut context.client, show).await?;
        output::data(&output::item(self.admin.output.output, None, &view)?)?;
        let lost = view.lost.len();
        if lost > 0 {
            return Err(
                Problem::NotWell(format!("{lost} could not be decrypted and must be entered again")).into()
            );
        }
        Ok(())
    }
}
