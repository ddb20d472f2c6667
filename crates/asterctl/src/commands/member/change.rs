//! `asterctl member promote`, `demote`, `drain` and `undrain`

use anyhow::Result;
use asterism_api::v1::{self, change_members_request::Change};
use clap::Args;

use super::{Goal, WaitArgs, request};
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
    node: u64,

    #[command(flatten)]
    pub wait: WaitArgs,

    #[command(flatten)]
    pub admin: AdminArgs,
}

impl Promote {
    pub fn request(&self) -> v1::ChangeMembersRequest {
        request(Change::Promote(self.node), false)
    }

    pub fn goal(&self) -> Goal {
        Goal::Joined { node: self.node, replaced: None }
    }

    pub fn done(&self) -> String {
        format!("controller {} becomes a voter", self.node)
    }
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
    node: u64,

    #[command(flatten)]
    force: ForceArgs,

    #[command(flatten)]
    pub admin: AdminArgs,
}

impl Demote {
    pub fn request(&self) -> Result<v1::ChangeMembersRequest> {
        Ok(request(Change::Demote(self.node), self.force.confirmed(self.node)?))
    }

    pub fn done(&self) -> String {
        format!("controller {} is a learner", self.node)
    }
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
    node: u64,

    #[command(flatten)]
    pub wait: WaitArgs,

    #[command(flatten)]
    pub admin: AdminArgs,
}

impl Drain {
    pub fn request(&self) -> v1::ChangeMembersRequest {
        request(Change::Drain(self.node), false)
    }

    pub fn goal(&self) -> Goal {
        Goal::NotLeading { node: self.node }
    }

    pub fn done(&self) -> String {
        format!("controller {} is drained: it does not lead", self.node)
    }
}

/// Allow a drained controller to lead again
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl member undrain 1")]
pub struct Undrain {
    /// Controller to undrain
    #[arg(value_name = "ID")]
    node: u64,

    #[command(flatten)]
    pub admin: AdminArgs,
}

impl Undrain {
    pub fn request(&self) -> v1::ChangeMembersRequest {
        request(Change::Undrain(self.node), false)
    }

    pub fn done(&self) -> String {
        format!("controller {} may lead", self.node)
    }
}
