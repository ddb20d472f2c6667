//! `asterctl network move-pool-center`

use asterism_model::{Name, Operation};
use clap::Args;

use crate::args::WriteArgs;

/// Move the pool-center to another pool.
///
/// The star-center of that pool becomes the root of the network. The new paths are up before the old ones are
/// removed. The pool stays pool-center until it fails or the pool-center is moved again. Naming the current
/// pool-center cancels a move in progress. For a lasting preference use `asterctl network update
/// --prefer-pool`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network move-pool-center blue --to p2")]
pub struct MovePoolCenter {
    /// Network to change
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// New pool-center
    #[arg(long, value_name = "POOL")]
    to: Name,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl MovePoolCenter {
    pub fn operation(&self) -> Operation {
        Operation::MovePoolCenter { network: self.network.clone(), pool: self.to.clone() }
    }

    pub fn done(&self) -> String {
        let subject = format!("pool-center of network {}", self.network);
        self.write.done(&subject, &format!("moved to {}", self.to), &format!("moves to {}", self.to))
    }
}
