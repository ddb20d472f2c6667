//! `asterctl host remove`

use asterism_model::{HostRef, Operation};
use clap::Args;

use crate::args::WriteArgs;

/// Remove a host from the cluster, and Asterism's bridges and tunnels from the host.
///
/// Its VMs lose their networks at once; the command lists them first. The host is listed as leaving while
/// its bridges have VM ports. Until then, `asterctl host undrain` keeps it.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host remove p1/a
  asterctl host remove p1/a --force   # for a permanently failed host: skip the cleanup")]
pub struct Remove {
    /// Host to remove
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    /// Forget the host at once, without cleaning up its OVSDB
    #[arg(long)]
    force: bool,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Remove {
    pub fn operation(&self) -> Operation {
        Operation::RemoveHost { host: self.host.clone(), force: self.force }
    }

    pub fn done(&self) -> String {
        let how = if self.force { "removed" } else { "leaving" };
        format!("host {} {how}", self.host)
    }
}
