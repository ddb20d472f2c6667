//! `asterctl pool remove`

use asterism_model::{Name, Operation};
use clap::Args;

use crate::args::WriteArgs;

/// Remove a pool that carries no network.
///
/// Remove the hosts of a static pool first. In an XCP-ng pool, Asterism removes its tunnels, bridges and
/// networks. VMs keep their interfaces; the command lists what delays the removal. Until the pool is
/// gone, `asterctl pool add POOL` keeps it.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pool remove p1
  asterctl pool remove xcp --force   # for permanently failed hosts: skip the cleanup")]
pub struct Remove {
    /// Pool to remove
    #[arg(value_name = "POOL")]
    pool: Name,

    /// Forget the hosts of an XCP-ng pool at once, without cleaning them up
    #[arg(long)]
    force: bool,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Remove {
    pub fn operation(&self) -> Operation {
        Operation::RemovePool { pool: self.pool.clone(), force: self.force }
    }

    pub fn done(&self) -> String {
        format!("pool {} removed", self.pool)
    }
}
