//! `asterctl member remove`

use anyhow::Result;
use asterism_api::v1::{self, change_members_request::Change};
use clap::Args;

use super::request;
use crate::args::{AdminArgs, ForceArgs};

/// Remove a controller from the cluster permanently; its id can't be reused.
///
/// Refused unless a majority of the remaining voters answers. Stop the controller afterwards. For a
/// controller that was only invited, this cancels the invitation.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl member remove 3
  asterctl member remove 3 --force --yes-remove 3   # even if the quorum is lost")]
pub struct Remove {
    /// Controller to remove
    #[arg(value_name = "ID")]
    node: u64,

    #[command(flatten)]
    force: ForceArgs,

    #[command(flatten)]
    pub admin: AdminArgs,
}

impl Remove {
    pub fn request(&self) -> Result<v1::ChangeMembersRequest> {
        Ok(request(Change::Remove(self.node), self.force.confirmed(self.node)?))
    }

    pub fn done(&self) -> String {
        format!("controller {} removed; stop it, its id can't be used again", self.node)
    }
}
