//! Checks that no frame of a guest enters a host. Guests broadcast all the time, and a switch counts what it
//! gives to a bridge's own interface, also while that is down.

use std::time::Duration;

use asterism_lab::{Host, Lab, Result, wait};

/// Longer than the interval of the guests' broadcasts.
const WATCH: Duration = Duration::from_secs(1);

/// A pool makes its bridges before the leader can block their ports, so only later frames count there.
pub(super) fn judge(lab: &Lab) -> Result<Result<(), String>> {
    let hosts = Vec::from_iter(lab.running_hosts());
    let excused = |host: &&Host| if lab.is_behind_xapi(host.name().pool) { frames(host) } else { Ok(0) };
    let before = hosts.iter().map(excused).collect::<Result<Vec<_>>>()?;
    wait::pause(WATCH);
    for (host, before) in hosts.into_iter().zip(before) {
        if let frames @ 1.. = frames(host)?.saturating_sub(before) {
            return Ok(Err(format!("{frames} frames have entered {}", host.name())));
        }
    }
    Ok(Ok(()))
}

/// The frames for the own interfaces of the bridges with VMs.
fn frames(host: &Host) -> Result<u64> {
    let is_for_vms = |bridge: &String| bridge.strip_prefix("ast").is_some_and(|id| id.parse::<u32>().is_ok());
    let mut frames = 0;
    for bridge in host.vsctl().bridges()?.into_iter().filter(is_for_vms) {
        let counters = host.ofctl("dump-ports", &bridge, "LOCAL")?;
        let sent = counters.split_once("tx ").map_or("", |(_, sent)| sent).split(", ");
        let counts = sent.filter_map(|it| it.strip_prefix("pkts=").or(it.strip_prefix("drop=")));
        frames += counts.filter_map(|it| it.parse::<u64>().ok()).sum::<u64>();
    }
    Ok(frames)
}
