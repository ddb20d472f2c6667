//! Parsers for argument values, and options that several commands share.

mod access;
mod attachment;
mod controller;
mod force;
mod gateway;
pub mod password;
mod transport;

use std::time::Duration;

use asterism_api::v1;
use clap::Args;

pub use access::AccessArgs;
pub use asterism_client::{
    input::{KillArg, RequestIdArg, Stage},
    time::duration,
};
pub use attachment::{AttachmentArg, XapiAttachments, attachments, complete_transports};
pub use controller::ControllerArg;
pub use force::ForceArgs;
pub use gateway::{GATEWAY, gateway};
pub use transport::{TransportArg, TransportChangeArg, transport_changes, transports};

use crate::{change::confirm::can_ask, output::OutputArgs};

/// Options of commands that read the state.
#[derive(Debug, Clone, Args)]
pub struct ReadArgs {
    #[command(flatten)]
    pub output: OutputArgs,
    #[command(flatten)]
    pub consistency: ConsistencyArgs,
}

#[derive(Debug, Clone, Copy, Args)]
pub struct ConsistencyArgs {
    /// Read the contacted controller's own state, which may be outdated; works without a quorum
    #[arg(long)]
    stale: bool,
}

impl ConsistencyArgs {
    /// The value of a request's `consistency` field.
    pub fn to_proto(self) -> i32 {
        if self.stale { v1::Consistency::Stale.into() } else { v1::Consistency::Linearizable.into() }
    }
}

/// Options of commands that change the controllers.
#[derive(Debug, Clone, Args)]
pub struct AdminArgs {
    #[command(flatten)]
    pub output: OutputArgs,

    /// Check the change, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

/// Options of commands that change the state.
#[derive(Debug, Clone, Args)]
pub struct WriteArgs {
    #[command(flatten)]
    pub output: OutputArgs,

    /// Show the effect of the change on VMs, and change nothing
    #[arg(long, conflicts_with = "request_id")]
    pub dry_run: bool,

    /// Don't ask for confirmation; the warnings are still printed
    #[arg(long)]
    pub yes: bool,

    // The default is `programmed`, because the next command, such as starting a VM, expects the network to
    // exist. `committed` would race with that command, and `verified` would fail for one unplugged cable.
    /// Stage that the change must reach before the command returns
    #[arg(
        long,
        value_enum,
        default_value_t = Stage::Programmed,
        value_name = "STAGE",
        help_heading = "Waiting and retrying"
    )]
    pub wait: Stage,

    /// Time limit for --wait; on expiry the command exits with code 8 and the change continues
    /// [default: 30s, and longer while XCP-ng pools finish tunnels]
    #[arg(
        long,
        value_name = "DURATION",
        value_parser = duration,
        help_heading = "Waiting and retrying"
    )]
    pub wait_timeout: Option<Duration>,

    /// Wait for unreachable hosts too; by default they are only listed
    #[arg(long, help_heading = "Waiting and retrying")]
    pub wait_unreachable: bool,

    /// Repeat a request with unknown outcome; the change is made only once
    #[arg(long, value_name = "SESSION:SEQUENCE", help_heading = "Waiting and retrying")]
    pub request_id: Option<RequestIdArg>,
}

impl WriteArgs {
    /// Whether the operator may be asked for confirmation.
    pub fn may_ask(&self) -> bool {
        !self.yes && can_ask()
    }

    /// The success message of a change that continues after its commit. The wording depends on `--wait`.
    pub fn done(&self, subject: &str, completed: &str, started: &str) -> String {
        let done = if self.wait == Stage::Committed { started } else { completed };
        format!("{subject} {done}")
    }
}
