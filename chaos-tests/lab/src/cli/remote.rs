//! Commands that send one request to the running laboratory and print the answer. The parsed arguments are
//! the request.

use std::process::ExitCode;

use anyhow::{Context, Result};
use asterism_lab::Underlay;
use clap::{Args, Subcommand, ValueEnum};
use serde::{Deserialize, Serialize};

use super::{
    site::{self, SiteCommand},
    wire::{self, Answer, Request},
};

/// Sends the request and prints the answer.
#[expect(clippy::print_stdout, reason = "this is the command's output")]
pub(super) fn ask_and_print(lab: &str, request: &Request) -> Result<ExitCode> {
    match wire::ask(lab, request)? {
        Answer::Text(text) if text.is_empty() => {}
        Answer::Text(text) => println!("{text}"),
        Answer::Located(_) | Answer::Refused(_) => {}
    }
    Ok(ExitCode::SUCCESS)
}

#[derive(Debug, Subcommand, Serialize, Deserialize)]
pub(crate) enum Action {
    /// Add or move VMs
    #[command(subcommand)]
    Vm(VmCommand),
    /// Place nodes at sites; delay, limit or cut the links between sites
    #[command(subcommand, after_help = site::EXAMPLES)]
    Site(SiteCommand),
    /// Probe pairs of VMs and report packet loss and gaps
    Probe(ProbeCommand),
    /// Disconnect a link of a host (both ends go down), or isolate a controller
    Cut(Cable),
    /// Reconnect a host or controller
    Restore(Cable),
    /// Pause a host's daemons or a controller (SIGSTOP)
    Freeze {
        /// A host (p1/h2) or a controller (c1)
        node: String,
        /// Pause only the host's database; the switch keeps forwarding
        #[arg(long)]
        ovsdb_only: bool,
    },
    /// Resume a frozen host or controller (SIGCONT)
    Thaw(Node),
    /// Kill a controller or a host's daemons (SIGKILL); a host also loses both links
    Kill(Node),
    /// Start a killed host or controller with its existing data
    Start(Node),
    /// Reboot a host with an empty OVSDB, and reattach its VMs when their bridges are back
    Reboot(Node),
    /// Add a host to a pool
    AddHost {
        /// The pool, such as p1
        pool: String,
        /// Add a host whose OVSDB accepts connections and never answers
        #[arg(long)]
        mute: bool,
        /// Do not register the host with the controllers
        #[arg(long)]
        unregistered: bool,
    },
    /// Show a host's OVSDB rows, without counters and status
    Rows(Node),
    /// Stop the laboratory
    Down,
}

#[derive(Debug, Args, Serialize, Deserialize)]
pub(crate) struct Node {
    /// A host (p1/h2) or a controller (c1)
    pub(crate) node: String,
}

#[derive(Clone, Copy, Debug, ValueEnum, Serialize, Deserialize)]
pub(crate) enum Link {
    Transport,
    Management,
    Vlan,
    Both,
}

impl Link {
    pub(super) fn underlays(self) -> &'static [Underlay] {
        match self {
            Self::Transport => &[Underlay::Transport],
            Self::Management => &[Underlay::Management],
            Self::Vlan => &[Underlay::Vlan],
            Self::Both => &Underlay::BOTH,
        }
    }
}

#[derive(Debug, Args, Serialize, Deserialize)]
#[command(after_help = "Examples:\n  asterism-lab cut p1/h1 --link transport\n  asterism-lab restore p1/h1")]
pub(crate) struct Cable {
    /// A host (p1/h2) or a controller (c1)
    pub(crate) node: String,
    /// Link of the host
    #[arg(long, value_enum, default_value = "both")]
    pub(crate) link: Link,
}

#[derive(Debug, Subcommand, Serialize, Deserialize)]
pub(crate) enum VmCommand {
    /// Create a VM and attach it to the bridge of its network
    #[command(
        after_help = "Example:\n  asterism-lab vm add v1 --host p1/h1 --network blue --address 192.168.7.1/24"
    )]
    Add {
        /// At most 11 lower-case letters, digits and dashes
        name: String,
        #[arg(long)]
        host: String,
        /// Name of the private network
        #[arg(long)]
        network: String,
        /// Attach to this manually created bridge instead of the network's bridge
        #[arg(long, requires = "address")]
        bridge: Option<String>,
        /// Address with prefix length [default: address and MTU by DHCP, from the network's subnet]
        #[arg(long)]
        address: Option<String>,
        #[arg(long, default_value_t = asterism_lab::MTU_DEFAULT, requires = "address")]
        mtu: u16,
    },
    /// Move a VM to another host in any pool
    Move {
        name: String,
        #[arg(long)]
        host: String,
    },
}

#[derive(Debug, Args, Serialize, Deserialize)]
#[command(after_help = "Examples:
  asterism-lab probe                                  all pairs of each network for 5 s, every 10 ms
  asterism-lab probe --seconds 30 --interval-ms 100
  asterism-lab probe --pair v1:v4 --pair v2:v3
  asterism-lab probe --ring                           each VM to the next only: cheaper with many VMs")]
pub(crate) struct ProbeCommand {
    #[arg(long, default_value_t = 5.0)]
    pub(crate) seconds: f64,
    /// Milliseconds between two probes of a pair
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) interval_ms: u64,
    /// Probe only this pair of VMs (may be repeated)
    #[arg(long, value_name = "FROM:TO", value_parser = pair)]
    pub(crate) pair: Vec<(String, String)>,
    /// Probe from each VM to the next one in its network instead of all pairs
    #[arg(long, conflicts_with = "pair")]
    pub(crate) ring: bool,
}

fn pair(text: &str) -> Result<(String, String)> {
    let (from, to) =
        text.split_once(':').with_context(|| format!("{text}: expected FROM:TO, such as v1:v4"))?;
    Ok((from.to_owned(), to.to_owned()))
}
