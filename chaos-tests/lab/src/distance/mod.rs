//! Benchmarks of controllers and pools at different sites. They check what Asterism promises there.

pub(crate) mod controllers;
mod etcd;
pub(crate) mod pools;

use std::time::Duration;

use anyhow::{Result, ensure};
use asterism_lab::{
    Lab,
    driver::{Findings, Pace, Testbed},
};
use clap::{Args, value_parser};

const NETWORK: &str = "blue";
const SITES: [u8; 3] = [1, 2, 3];
const TIMEOUT: Duration = Duration::from_secs(60);
const PACE: Pace =
    Pace { interval: Duration::from_millis(25), calm: Duration::from_secs(1), timeout: TIMEOUT };

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Watch each link for at most this time
    #[arg(long, default_value_t = 600, value_parser = value_parser!(u64).range(1..))]
    seconds: u64,
    /// Number of killed leaders, and of commands from each site
    // Each command adds a pool, and a cluster has at most 256.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u16).range(1..=10))]
    rounds: u16,
    /// Measure only the rows whose titles contain this text
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,
}

/// Three controllers and two pools. `p2` and `c2` are at site 2, and the root of the network is `p1/h1`.
pub(crate) fn start_testbed() -> Result<Testbed> {
    let mut testbed = Testbed::start(Lab::builder().pools(2).hosts(3).controllers(3), PACE)?;
    testbed.lab.spread_over_sites()?;
    testbed.lab.create_network(NETWORK, &[1, 2], &["--wait", "verified"])?;
    Ok(testbed)
}

impl Options {
    fn shorten(&self, seconds: u64) -> Duration {
        Duration::from_secs(seconds.min(self.seconds))
    }

    fn select<'a, T>(&self, rows: &'a [T], title: impl Fn(&T) -> String) -> Result<Vec<&'a T>> {
        let only = self.only.as_deref().unwrap_or_default();
        let selected: Vec<_> = rows.iter().filter(|row| title(row).contains(only)).collect();
        let titles: Vec<_> = rows.iter().map(title).collect();
        ensure!(!selected.is_empty(), "--only {only}: expected a part of one of: {}", titles.join("; "));
        Ok(selected)
    }
}

/// Records a broken promise if the value exceeds the limit.
fn at_most(findings: &mut Findings, row: &str, what: &str, value: f64, limit: f64) {
    if value > limit {
        let value = (value * 10.0).ceil() / 10.0;
        findings.broken.push(format!("{row}: {value} {what}, promised at most {limit}"));
    }
}

fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}
