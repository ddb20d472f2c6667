//! The arguments that both simulations have.

use std::ops::RangeInclusive;

#[derive(clap::Args)]
pub struct SeedArguments {
    /// Run this seed.
    #[arg(long, conflicts_with = "seeds")]
    pub seed: Option<u64>,
    /// Run an inclusive range of seeds, such as 1..500.
    #[arg(long, value_parser = parse_range)]
    pub seeds: Option<RangeInclusive<u64>>,
    /// Number of parallel runs.
    #[arg(long, default_value_t = 2)]
    pub jobs: usize,
    /// Inject only the faults at these positions in the plan, as printed for a shrunk failure.
    #[arg(long, value_delimiter = ',', num_args = 0..=1)]
    pub only: Option<Vec<usize>>,
    /// Print the full trace.
    #[arg(long)]
    pub trace: bool,
    /// Do not shrink failing plans.
    #[arg(long)]
    pub no_shrink: bool,
    /// Print only the trace digest of each seed.
    #[arg(long)]
    pub digests: bool,
}

impl SeedArguments {
    pub fn range(&self) -> Option<RangeInclusive<u64>> {
        self.seed.map(|seed| seed..=seed).or_else(|| self.seeds.clone())
    }
}

fn parse_range(text: &str) -> Result<RangeInclusive<u64>, String> {
    let range = || {
        let (first, last) = text.split_once("..")?;
        Some(first.parse().ok()?..=last.trim_start_matches('=').parse().ok()?)
    };
    range().ok_or_else(|| format!("`{text}` is not a range of seeds: expected FIRST..LAST"))
}
