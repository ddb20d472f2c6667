//! `asterism-lab sharing`.

use std::process::ExitCode;

use anyhow::Result;
use asterism_lab::sandbox;
use clap::{Args, Subcommand, value_parser};

use crate::shapes::sharing;

#[derive(Debug, Args)]
pub(crate) struct Sharing {
    #[command(subcommand)]
    benchmark: Benchmark,
    /// Number of measurements of each value
    #[arg(long, global = true, default_value_t = 1, value_parser = value_parser!(u16).range(1..))]
    rounds: u16,
}

#[derive(Clone, Copy, Debug, Subcommand)]
enum Benchmark {
    /// Throughput and round-trip time
    Traffic,
    /// A failover with 5,000 silent MAC addresses
    Addresses,
    /// What one network's broadcasts or new addresses do to another network
    Storms,
    /// Gaps when a network changes its tunnels
    Conversions,
}

impl Sharing {
    pub(super) fn run(self) -> Result<ExitCode> {
        sandbox::enter()?;
        let table = match self.benchmark {
            Benchmark::Traffic => sharing::measure_traffic(self.rounds),
            Benchmark::Addresses => sharing::measure_addresses(self.rounds),
            Benchmark::Storms => sharing::measure_storms(self.rounds),
            Benchmark::Conversions => sharing::measure_conversions(self.rounds),
        };
        table.map(super::shapes::print)
    }
}
