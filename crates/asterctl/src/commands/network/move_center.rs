//! `asterctl network move-center`

use anyhow::Result;
use asterism_model::{HostRef, Name, Operation};
use clap::Args;

use crate::{args::WriteArgs, exit::usage};

/// Move the star-center of a pool to another host.
///
/// The new paths are up before the old ones are removed. The host stays center until it fails or the center
/// is moved again. Naming the current center cancels a move in progress. For a lasting preference use
/// `asterctl network update --prefer-host`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network move-center blue --pool p1 --to b
  asterctl network move-center blue --to p1/b")]
pub struct MoveCenter {
    /// Network to change
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// Pool of the host
    #[arg(long, value_name = "POOL")]
    pool: Option<Name>,

    /// New star-center: a host of the pool, or POOL/HOST
    #[arg(long, value_name = "HOST")]
    to: String,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl MoveCenter {
    fn host(&self) -> Result<HostRef> {
        let host: HostRef = match (&self.pool, self.to.contains('/')) {
            (_, true) => self.to.parse().map_err(|problem| usage(format!("--to: {problem}")))?,
            (Some(pool), false) => {
                let host = self.to.parse().map_err(|problem| usage(format!("--to: {problem}")))?;
                HostRef { pool: pool.clone(), host }
            }
            (None, false) => {
                return Err(usage(format!(
                    "--to: the pool of `{}` is missing; expected --to POOL/HOST, or --pool POOL",
                    self.to
                )));
            }
        };
        match &self.pool {
            Some(pool) if *pool != host.pool => Err(usage(format!(
                "--to: `{host}` is not a host of pool `{pool}`; expected one of its hosts"
            ))),
            Some(_) | None => Ok(host),
        }
    }

    pub fn operation(&self) -> Result<Operation> {
        Ok(Operation::MoveCenter { network: self.network.clone(), host: self.host()? })
    }

    pub fn done(&self) -> Result<String> {
        let host = self.host()?;
        let subject = format!("star-center of {} in network {}", host.pool, self.network);
        Ok(self.write.done(&subject, &format!("moved to {host}"), &format!("moves to {host}")))
    }
}
