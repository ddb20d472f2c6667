//! Measures a leader with many hosts: `make bench ONLY=fleet`. No part of the product.
//!
//! Controllers and ovsdb-servers are real, and use TLS on loopback. One thread stands in for all switches,
//! so no frame is sent.

#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod fleet;
mod operation;
mod power_cut;
mod processes;
mod switch;

use anyhow::Result;
use clap::{Parser, ValueEnum};
use nix::sys::resource::{Resource, getrlimit, setrlimit};

use crate::fleet::Size;

/// Measures the `asterismd` beside this program with many hosts
#[derive(Parser)]
struct Arguments {
    scenario: Scenario,
    /// Hosts and networks, such as 320:200. Each size is a column
    #[arg(required = true)]
    sizes: Vec<Size>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Scenario {
    /// Networks are created, centers die, and the leader dies
    Operation,
    /// All hosts return at once, while each controller has a tenth of a core
    PowerCut,
}

/// The figures of one run, with their titles.
#[derive(Default)]
struct Column(Vec<(&'static str, String)>);

impl Column {
    fn add(&mut self, title: &'static str, figure: String) {
        eprintln!("{title}: {figure}");
        self.0.push((title, figure));
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let Arguments { scenario, sizes } = Arguments::parse();
    let (_, most_files) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, most_files, most_files)?;
    let (mut columns, mut verdict) = (Vec::new(), Ok(()));
    for size in sizes {
        let mut column = Column::default();
        column.add("hosts; networks", format!("{}; {}", size.hosts(), size.networks));
        verdict = verdict.and(match scenario {
            Scenario::Operation => operation::run(size, &mut column).await,
            Scenario::PowerCut => power_cut::run(size, &mut column).await,
        });
        columns.push(column);
    }
    print(&columns);
    verdict
}

/// A run that has failed lacks its last rows.
fn print(columns: &[Column]) {
    let longest = columns.iter().max_by_key(|column| column.0.len()).unwrap();
    for (row, (title, _)) in longest.0.iter().enumerate() {
        print!("{title:<58}");
        for column in columns {
            print!(" {:>13}", column.0.get(row).map_or("-", |(_, figure)| figure));
        }
        println!();
    }
}
