//! `asterctl host undrain`

use asterism_model::{HostRef, Operation};
use clap::Args;

use crate::args::WriteArgs;

/// End the maintenance of a host: it can become center or standby again.
///
/// Roles don't move back automatically, unless the host is preferred or a pool has no standby. For a host
/// that is leaving, this cancels its removal. BFD that the leader has slowed down becomes fast again.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host undrain p1/a
  asterctl host undrain p1/a && asterctl network move-center blue --pool p1 --to a   # make it center again")]
pub struct Undrain {
    /// Host to undrain
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Undrain {
    pub fn operation(&self) -> Operation {
        Operation::EnableHost { host: self.host.clone() }
    }

    pub fn done(&self) -> String {
        format!("host {} undrained", self.host)
    }
}
