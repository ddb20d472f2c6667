//! Commands that send one request to the running laboratory and print the answer.

use std::process::ExitCode;

use anyhow::Result;
use clap::{Args, Subcommand, ValueEnum};

use super::wire::{self, Answer, Request};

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

#[derive(Debug, Args)]
pub(crate) struct Node {
    /// A host (p1/h2) or a controller (c1)
    pub(crate) node: String,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Link {
    Transport,
    Management,
    Vlan,
    Both,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  asterism-lab cut p1/h1 --link transport\n  asterism-lab restore p1/h1")]
pub(crate) struct Cable {
    /// A host (p1/h2) or a controller (c1)
    node: String,
    /// Link of the host
    #[arg(long, value_enum, default_value = "both")]
    link: Link,
}

impl Cable {
    pub(super) fn request(self, pulled: bool) -> Request {
        let link = match self.link {
            Link::Transport => "transport",
            Link::Management => "management",
            Link::Vlan => "vlan",
            Link::Both => "both",
        };
        Request::Cable { node: self.node, link: link.into(), pulled }
    }
}

#[derive(Debug, Args)]
pub(crate) struct Freeze {
    /// A host (p1/h2) or a controller (c1)
    node: String,
    /// Pause only the host's database; the switch keeps forwarding
    #[arg(long)]
    ovsdb_only: bool,
}

impl Freeze {
    pub(super) fn request(self) -> Request {
        Request::Freeze { node: self.node, ovsdb_only: self.ovsdb_only }
    }
}

#[derive(Debug, Args)]
pub(crate) struct AddHost {
    /// The pool, such as p1
    pool: String,
    /// Add a host whose OVSDB accepts connections and never answers
    #[arg(long)]
    mute: bool,
    /// Do not register the host with the controllers
    #[arg(long)]
    unregistered: bool,
}

impl AddHost {
    pub(super) fn request(self) -> Request {
        Request::AddHost { pool: self.pool, mute: self.mute, register: !self.unregistered }
    }
}

#[derive(Debug, Subcommand)]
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
        #[arg(long)]
        bridge: Option<String>,
        /// Address with prefix length
        #[arg(long)]
        address: String,
        #[arg(long, default_value_t = asterism_lab::MTU_DEFAULT)]
        mtu: u16,
    },
    /// Move a VM to another host in any pool
    Move {
        name: String,
        #[arg(long)]
        host: String,
    },
}

impl VmCommand {
    pub(super) fn request(self) -> Request {
        match self {
            Self::Add { name, host, network, bridge, address, mtu } => {
                Request::AddVm { name, host, network, bridge, address, mtu }
            }
            Self::Move { name, host } => Request::MoveVm { name, host },
        }
    }
}
