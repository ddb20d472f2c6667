//! Checks that no frame of a guest enters a host. Guests broadcast all the time, and a switch counts what it
//! gives to a bridge's own interface, also while that is down.

use std::time::Duration;

use asterism_lab::{Host, HostName, Result, wait};

use super::world::World;

/// Longer than the interval of the guests' broadcasts.
const WATCH: Duration = Duration::from_secs(1);

/// Judges all hosts at the end of a run.
pub(super) fn judge(world: &World) -> Result<()> {
    let hosts = Vec::from_iter(world.lab.running_hosts());
    let excused = |host: &&Host| if has_had_open_bridges(world, host.name()) { frames(host) } else { Ok(0) };
    let excused = hosts.iter().map(excused).collect::<Result<Vec<_>>>()?;
    wait::pause(WATCH);
    hosts.into_iter().zip(excused).try_for_each(|(host, excused)| judge_host(world, host, excused))
}

/// A switch that restarts loses its counters.
pub(super) fn judge_before_restart(world: &World, host: HostName) -> Result<()> {
    if has_had_open_bridges(world, host) { Ok(()) } else { judge_host(world, world.lab.host(host)?, 0) }
}

/// After a boot, a pool makes its bridges before the leader can block their ports.
fn has_had_open_bridges(world: &World, host: HostName) -> bool {
    world.lab.is_behind_xapi(host.pool) && world.emptied.contains(&host)
}

fn judge_host(world: &World, host: &Host, excused: u64) -> Result<()> {
    if let frames @ 1.. = frames(host)?.saturating_sub(excused) {
        world.record.judge("hosts outside", Err(format!("{frames} frames have entered {}", host.name())));
    }
    Ok(())
}

/// The frames for the own interfaces of the bridges with VMs.
fn frames(host: &Host) -> Result<u64> {
    // The database can list a bridge that the switch has not made yet, or is removing.
    let read = || read_frames(host).map_err(|error| error.chain());
    asterism_lab::wait::until("each bridge has counters", std::time::Duration::from_secs(10), read)
}

fn read_frames(host: &Host) -> Result<u64> {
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
