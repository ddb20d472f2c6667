//! Finds scheduling stalls of switches in the log of `ovs-vswitchd`, which reports late BFD messages.

use std::fs;

use asterism_lab::{HostName, LabError, Result};

use super::super::world::World;

/// A scheduling stall of a switch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Delay {
    pub host: HostName,
    /// End of the stall, on the record's clock.
    pub until_ms: u64,
    pub length_ms: u64,
}

/// The stalls of all hosts. The log omits some when there are many.
pub(super) fn read(world: &World) -> Result<Vec<Delay>> {
    let mut delays = Vec::new();
    for host in world.lab.hosts() {
        let file = host.dir().join("ovs-vswitchd.log");
        let text = fs::read(&file);
        let text = text.map_err(|source| LabError::io(format!("reading {}", file.display()), source))?;
        delays.extend(String::from_utf8_lossy(&text).lines().filter_map(parse).map(|(at_ms, length_ms)| {
            let until_ms = at_ms.saturating_sub(world.record.began_unix_ms);
            Delay { host: host.name(), until_ms, length_ms }
        }));
    }
    Ok(delays)
}

/// Parses a log line into its Unix time in milliseconds and the time by which the message was late.
fn parse(line: &str) -> Option<(u64, u64)> {
    let (_, told) = line.split_once(": long delay of ")?;
    let (actual, rest) = told.split_once("ms (expected ")?;
    let length_ms = actual.parse::<u64>().ok()?.checked_sub(rest.split_once("ms)")?.0.parse().ok()?)?;
    let at: jiff::Timestamp = line.split_once('|')?.0.parse().ok()?;
    Some((u64::try_from(at.as_millisecond()).ok()?, length_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_switch_reports_for_how_long_it_did_not_run() {
        let line = "2026-12-18T04:15:50.122Z|00034|bfd(monitor6)|INFO|at1-3: long delay of 433ms (expected 100ms) sending \
                    BFD control message";
        assert_eq!(parse(line), Some((1_797_567_350_122, 333)));
        assert_eq!(parse("2026-12-18T04:15:50.182Z|00925|bond|INFO|member at2-4: link state down"), None);
    }
}
