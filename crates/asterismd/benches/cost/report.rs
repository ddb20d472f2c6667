//! Writes the comparison as text and JSON.

use std::{fmt::Write as _, fs, path::Path};

use anyhow::Context as _;
use serde::Serialize;

use crate::{failover::Failovers, load::Load};

#[derive(Serialize)]
pub struct Figures {
    pub name: &'static str,
    pub rest: Rest,
    /// Of the largest server, after the load.
    pub used_mib: f64,
    pub writes: Vec<Load>,
    pub reads: Vec<Load>,
    pub failovers: Failovers,
}

/// The resource use before any request.
#[derive(Serialize)]
pub struct Rest {
    /// Of the largest server.
    pub resident_mib: f64,
    /// Of one core, by all three.
    pub cpu_percent: f64,
}

/// Prints the table, and keeps it with all figures.
pub fn write(ours: &Figures, theirs: &Figures, out: &Path) -> anyhow::Result<()> {
    let table = table(ours, theirs);
    print!("{table}");
    fs::create_dir_all(out).with_context(|| format!("making {}", out.display()))?;
    fs::write(out.join("cost.txt"), table)?;
    fs::write(out.join("cost.json"), serde_json::to_vec_pretty(&[ours, theirs])?)?;
    Ok(())
}

fn table(ours: &Figures, theirs: &Figures) -> String {
    let mut text = format!("{:<34}{:>12}{:>12}{:>9}\n", "", ours.name, theirs.name, "ratio");
    let mut row = |what: &str, ours: f64, theirs: f64| {
        let ratio = if theirs > 0.0 { format!("{:.2}", ours / theirs) } else { "-".to_owned() };
        // Writing to a string never fails.
        let _ = writeln!(text, "{what:<34}{ours:>12.1}{theirs:>12.1}{ratio:>9}");
    };
    for (what, ours, theirs) in
        [("write", &ours.writes, &theirs.writes), ("read", &ours.reads, &theirs.reads)]
    {
        for (ours, theirs) in ours.iter().zip(theirs) {
            let of = |figure: &str| format!("{what}s, {} clients: {figure}", ours.clients);
            row(&of("a second"), ours.per_second, theirs.per_second);
            row(&of("median, ms"), ours.median_ms, theirs.median_ms);
            row(&of("p99, ms"), ours.p99_ms, theirs.p99_ms);
            row(&of("CPU, µs"), ours.cpu_us, theirs.cpu_us);
        }
    }
    let kills = ours.failovers.kills;
    row(
        &format!("leader killed {kills} times: median, ms"),
        ours.failovers.median_ms,
        theirs.failovers.median_ms,
    );
    row("  p99, ms", ours.failovers.p99_ms, theirs.failovers.p99_ms);
    row("at rest: MiB of the largest", ours.rest.resident_mib, theirs.rest.resident_mib);
    row("at rest: % of a core, all three", ours.rest.cpu_percent, theirs.rest.cpu_percent);
    row("after the load: MiB", ours.used_mib, theirs.used_mib);
    text
}
