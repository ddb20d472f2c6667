//! `asterctl host drain`

use asterism_model::{HostRef, Operation};
use clap::Args;

use crate::args::WriteArgs;

/// Move traffic away from a host, for maintenance.
///
/// Moves its star-center and standby roles to other hosts. The new paths are up before the old ones are
/// removed, so that few packets are lost, and its VMs stay connected. Returns when the host has no role in
/// any network; then only traffic of its own VMs passes through it. Lasts until `asterctl host undrain`. If a
/// pool has no other suitable host, the host stays center there, and the command says so.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host drain p1/a
  asterctl host drain p1/a --wait-timeout 5m
  asterctl host drain p1/a --wait committed   # return at once; `asterctl host show p1/a` shows the progress")]
pub struct Drain {
    /// Host to drain
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Drain {
    pub fn operation(&self) -> Operation {
        Operation::DisableHost { host: self.host.clone() }
    }

    pub fn done(&self) -> String {
        self.write.done(&format!("host {}", self.host), "drained", "is being drained")
    }
}
