//! `asterism-lab shapes`.

use std::{net::Ipv4Addr, process::ExitCode};

use anyhow::Result;
use asterism_lab::{Netns, sandbox};
use clap::{Args, ValueEnum, value_parser};

use crate::shapes::{
    cost, interruptions,
    traffic::{self, Case, Pair},
};

#[derive(Debug, Args)]
pub(crate) struct Shapes {
    benchmark: Benchmark,
    /// Number of measurements of each value
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Benchmark {
    /// Throughput and round-trip time, relative to a plain tunnel
    Traffic,
    /// Gaps from a host's failure, a migration and a conversion
    Interruptions,
    /// CPU use of idle switches, with up to 32 hosts
    Idle,
    /// CPU time for a broadcast, with up to 32 hosts
    Broadcasts,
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
        let measure = match self.benchmark {
            Benchmark::Traffic => traffic::measure,
            Benchmark::Interruptions => interruptions::measure,
            Benchmark::Idle => cost::measure_idle,
            Benchmark::Broadcasts => cost::measure_broadcasts,
        };
        measure(self.rounds).map(print)
    }
}

impl KernelTraffic {
    pub(super) fn run(self) -> Result<ExitCode> {
        let (from, to) = (Netns::open(&self.from)?, Netns::open(&self.to)?);
        let pair = |address| vec![Pair { from: from.clone(), to: to.clone(), address }];
        let case =
            Case { name: "leaves of two pools", pairs: self.addresses.into_iter().map(pair).collect() };
        traffic::compare("kernel datapath, emulated", &[case], self.rounds).map(print)
    }
}

#[expect(clippy::print_stdout, reason = "this is the command's output")]
fn print(table: String) -> ExitCode {
    print!("{table}");
    ExitCode::SUCCESS
}
