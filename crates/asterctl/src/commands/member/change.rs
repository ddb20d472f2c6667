//! The arguments of `asterctl member promote`, `demote`, `remove`, `drain` and `undrain`

use clap::Args;

use super::WaitArgs;
use crate::args::{AdminArgs, ForceArgs};

/// Make a learner a voter as soon as it is up to date
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl member promote 4
  asterctl member promote 4 --wait 1m")]
pub struct Promote {
    /// Controller to change
    #[arg(value_name = "ID")]
    pub node: u64,

    #[command(flatten)]
    pub wait: WaitArgs,

    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Make a voter a learner, which receives the log and does not vote
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl member demote 3
  asterctl member demote 3 --force --yes-remove 3   # even if the quorum is lost")]
pub struct Demote {
    /// Controller to change
    #[arg(value_name = "ID")]
    pub node: u64,

    #[command(flatten)]
    pub force: ForceArgs,

    #[command(flatten)]
    pub admin: AdminArgs,
}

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
    pub node: u64,

    #[command(flatten)]
    pub force: ForceArgs,

    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Keep a controller from leading, for maintenance.
///
/// The controller still votes, and hands leadership over if it leads. Lasts until `asterctl member undrain`,
/// also over restarts. Only a minority of the voters can be drained. If there is no leader for five seconds,
/// a drained controller leads until another one can.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl member drain 1
  asterctl member drain 1 --wait 10s   # wait until it no longer leads")]
pub struct Drain {
    /// Controller to drain
    #[arg(value_name = "ID")]
    pub node: u64,

    #[command(flatten)]
    pub wait: WaitArgs,

    #[command(flatten)]
    pub admin: AdminArgs,
}

/// Allow a drained controller to lead again
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl member undrain 1")]
pub struct Undrain {
    /// Controller to undrain
    #[arg(value_name = "ID")]
    pub node: u64,

    #[command(flatten)]
    pub admin: AdminArgs,
}
