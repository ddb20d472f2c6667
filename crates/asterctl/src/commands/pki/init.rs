//! `asterctl pki init`

use std::path::PathBuf;

use anyhow::Result;
use asterism_model::{Machine, Name, NodeId};
use asterism_pki::{InitialPki, Subject};
use clap::Args;

use super::{OutputArgs, authority::DEFAULT_DIR, now, print, problem};

/// Create a CA and all certificates for a manual installation; `asterismd init` needs none.
///
/// Creates the CA (ca), a certificate for each controller, one for an admin, one that controllers present to
/// hosts (ovsdb), and cluster.key, which encrypts the passwords of pools. Keys are readable by their owner
/// only, and existing files are never overwritten. Don't copy ca.key to the controllers: it can issue admin
/// certificates.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pki init --node 1=10.0.0.1 --node 2=10.0.0.2 --node 3=10.0.0.3
  asterctl pki init --dir lab --node 1=127.0.0.1 --admin alice")]
pub struct Init {
    /// Controller: its id, and its IP addresses or DNS names
    #[arg(long = "node", value_name = "ID=ADDRESS[,ADDRESS]", value_parser = node)]
    nodes: Vec<Subject>,

    /// Name in the admin certificate
    #[arg(long, value_name = "NAME", default_value = "admin")]
    admin: Name,

    /// Lifetime of the CA and of these certificates in days
    #[arg(long, value_name = "DAYS", default_value_t = asterism_pki::AUTHORITY_DAYS)]
    days: i64,

    /// Directory to create
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIR)]
    dir: PathBuf,

    #[command(flatten)]
    output: OutputArgs,
}

impl Init {
    pub fn run(self) -> Result<()> {
        let pki = InitialPki { nodes: self.nodes, admin: self.admin, days: self.days };
        let names = pki.make(&self.dir, now()).map_err(problem)?;
        print(&self.output, &self.dir, &names)
    }
}

fn node(text: &str) -> Result<Subject, String> {
    let malformed = || format!("`{text}` is not a node: expected ID=ADDRESS, for example 1=10.0.0.1");
    let (id, addresses) = text.split_once('=').ok_or_else(malformed)?;
    let id: u64 = id.trim().parse().ok().filter(|id| *id > 0).ok_or_else(malformed)?;
    let addresses = addresses.split(',').map(|address| address.parse::<Machine>().map(|it| it.to_string()));
    let addresses = addresses.collect::<Result<Vec<String>, _>>().map_err(|error| error.to_string())?;
    Ok(Subject::Node { node: NodeId(id), addresses })
}
