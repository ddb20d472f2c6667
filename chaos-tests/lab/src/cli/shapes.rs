//! `asterism-lab shapes`.

use std::{net::Ipv4Addr, process::ExitCode, time::Duration};

use anyhow::Result;
use asterism_lab::{Netns, sandbox};
use clap::{Args, Subcommand, value_parser};

use crate::shapes::{
    HOSTS, cost, interruptions,
    traffic::{self, Case, Pair},
};

/// An emulated CPU can need 100 ms just to start a transfer.
const EMULATED_TRANSFER_TIME: Duration = Duration::from_millis(400);

#[derive(Debug, Args)]
pub(crate) struct Shapes {
    #[command(subcommand)]
    benchmark: Benchmark,
    /// Number of measurements of each value
    #[arg(long, global = true, default_value_t = 5, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
}

#[derive(Clone, Copy, Debug, Subcommand)]
enum Benchmark {
    /// Throughput and round-trip time, relative to a plain tunnel
    Traffic,
    /// Gaps from a host's failure and a conversion
    Interruptions,
    /// CPU use of idle switches
    Idle {
        /// Number of hosts
        #[arg(long, default_value_t = HOSTS, value_parser = parse_hosts)]
        hosts: u8,
        /// Number of networks
        #[arg(long, default_value_t = 1, value_parser = value_parser!(u8).range(1..))]
        networks: u8,
    },
    /// CPU time for a broadcast
    Broadcasts {
        /// Number of hosts
        #[arg(long, default_value_t = HOSTS, value_parser = parse_hosts)]
        hosts: u8,
    },
}

/// The traffic benchmark between two network namespaces of the emulated machine.
#[derive(Debug, Args)]
pub(crate) struct KernelTraffic {
    #[arg(long, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
    from: String,
    to: String,
    /// The receiver's addresses behind two plain tunnels, the mesh and the stars
    #[arg(required = true, num_args = traffic::NETWORKS.len())]
    addresses: Vec<Ipv4Addr>,
}

impl Shapes {
    pub(super) fn run(self) -> Result<ExitCode> {
        sandbox::enter()?;
        let table = match self.benchmark {
            Benchmark::Traffic => traffic::measure(self.rounds),
            Benchmark::Interruptions => interruptions::measure(self.rounds),
            Benchmark::Idle { hosts, networks } => cost::measure_idle(hosts, networks, self.rounds),
            Benchmark::Broadcasts { hosts } => cost::measure_broadcasts(hosts, self.rounds),
        };
        table.map(print)
    }
}

impl KernelTraffic {
    pub(super) fn run(self) -> Result<ExitCode> {
        let (from, to) = (Netns::open(&self.from)?, Netns::open(&self.to)?);
        let pair = |address| vec![Pair { from: from.clone(), to: to.clone(), address }];
        let case =
            Case { name: "leaves of two pools", pairs: self.addresses.into_iter().map(pair).collect() };
        traffic::compare(
            "kernel datapath, emulated",
            traffic::NETWORKS,
            &[case],
            self.rounds,
            EMULATED_TRANSFER_TIME,
        )
        .map(print)
    }
}

/// Two equal pools, each with at least one leaf.
fn parse_hosts(text: &str) -> Result<u8, &'static str> {
    let is_valid = |hosts: &u8| (6..=128).contains(hosts) && hosts.is_multiple_of(2);
    text.parse().ok().filter(is_valid).ok_or("expected an even number from 6 to 128")
}

#[expect(clippy::print_stdout, reason = "this is the command's output")]
pub(super) fn print(table: String) -> ExitCode {
    print!("{table}");
    ExitCode::SUCCESS
}
