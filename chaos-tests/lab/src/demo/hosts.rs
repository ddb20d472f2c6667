//! Demo steps in which one host hangs, joins or reboots. Other hosts must be unaffected.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use asterism_lab::{Daemons, HostName, driver::Testbed, probe::DEVICE_CHANGE_GAP};

use super::{
    report::StepResult,
    testbed::{BLUE, GREEN_POOL, TIMEOUT},
};

/// A temporary network that shows whether hosts are being programmed.
const RED: &str = "red";
/// A pool whose hosts are listed by the operator.
const STATIC_POOL: u8 = 3;

/// Registers a host whose OVSDB never answers. The other hosts must still be programmed.
pub(super) fn mute(testbed: &mut Testbed) -> Result<StepResult> {
    let before = testbed.before()?;
    let name = testbed.lab.add_mute_host(STATIC_POOL)?.name();
    testbed.lab.register_host(name)?;
    let took = create_and_see(testbed, RED, STATIC_POOL, &[name])?;
    remove_and_see(testbed, RED, &[name])?;
    testbed.lab.asterctl_ok(&["host", "remove", &name.to_string(), "--force", "--wait", "committed"])?;
    testbed.wait_until_calm(&before)?;
    let probes = testbed.probes_since(&before);
    Ok(StepResult::new(&probes).no_gap_above(DEVICE_CHANGE_GAP).took("other hosts programmed", took, None))
}

/// Pauses a host's database. The other hosts must be programmed, and this host after it resumes.
pub(super) fn frozen(testbed: &mut Testbed) -> Result<StepResult> {
    let name = leaf(testbed, STATIC_POOL)?;
    let before = testbed.before()?;
    testbed.lab.freeze(name, Daemons::Ovsdb)?;
    create_and_see(testbed, RED, STATIC_POOL, &[name])?;
    let thawed = Instant::now();
    testbed.lab.thaw(name)?;
    let id = testbed.lab.network(RED)?.id;
    let bridge = asterism_lab::BridgeRef::OfNetwork(id);
    testbed.lab.host(name)?.vsctl().wait_for_bridge(&bridge, TIMEOUT)?;
    let took = thawed.elapsed();
    remove_and_see(testbed, RED, &[])?;
    testbed.wait_until_calm(&before)?;
    let probes = testbed.probes_since(&before);
    Ok(StepResult::new(&probes)
        .no_gap_above(DEVICE_CHANGE_GAP)
        .took("resumed host programmed", took, None)
        .note(format!("{name} was frozen")))
}

/// A host is added to a pool of the network and gets a VM.
pub(super) fn add(testbed: &mut Testbed) -> Result<StepResult> {
    let before = testbed.before()?;
    let start = Instant::now();
    let name = testbed.lab.add_host(STATIC_POOL)?;
    testbed.lab.register_host(name)?;
    testbed.lab.add_vms_of(BLUE, [name])?;
    let any = testbed.lab.vms().find(|vm| vm.host().pool == 1).context("pool 1 has no VM")?.name().to_owned();
    testbed.lab.wait_for_ping(&format!("blue-{}", name.flat()), &any, TIMEOUT)?;
    let took = start.elapsed();
    let probes = testbed.probes_since(&before);
    // Its center and its standby are its uplinks.
    let role_holders = testbed.lab.role_holders(BLUE)?;
    let is_above = |host: HostName| host.pool == name.pool && role_holders.contains(&host);
    let (needed, needless) = testbed.rows_since(&before, is_above)?;
    testbed.probe_all()?;
    Ok(StepResult::new(&probes)
        .nothing_lost()
        .no_row_changed(&needless)
        .rows_needed(needed)
        .took("power-on to first ping", took, None)
        .note(format!("{name} was added")))
}

/// A leaf reboots: its OVSDB comes back empty, it is programmed again, its VMs are plugged in again.
pub(super) fn reboot(testbed: &mut Testbed) -> Result<StepResult> {
    let name = leaf(testbed, 1)?;
    let before = testbed.before()?;
    testbed.lab.reboot_host(name)?;
    let back = Instant::now();
    testbed.lab.replug_vms(name)?;
    testbed.wait_until_calm(&before)?;
    let probes = testbed.probes_without(&before, name);
    let took = back.elapsed().saturating_sub(super::testbed::CALM);
    // The host may have chosen its standby. The leader then drains that tunnel for a moment.
    testbed.lab.wait_until_steered(BLUE)?;
    let (needed, needless) = testbed.rows_since(&before, |host| host == name)?;
    Ok(StepResult::new(&probes)
        .nothing_lost()
        .no_row_changed(&needless)
        .rows_needed(needed)
        .took("boot to VM traffic", took, None)
        .note(format!("{name} rebooted")))
}

/// A running host of the pool that is not a center and, if possible, not a standby.
pub(super) fn leaf(testbed: &Testbed, pool: u8) -> Result<HostName> {
    let mut centers: Vec<HostName> = testbed.lab.star_centers(BLUE)?.into_values().collect();
    centers.extend(testbed.lab.star_centers(super::testbed::GREEN)?.into_values());
    let role_holders = &testbed.lab.role_holders(BLUE)? | &testbed.lab.role_holders(super::testbed::GREEN)?;
    let hosts = testbed.lab.hosts().map(asterism_lab::Host::name);
    let hosts = hosts.filter(|host| host.pool == pool && !centers.contains(host));
    let found = hosts.min_by_key(|host| (role_holders.contains(host), *host));
    found.with_context(|| format!("all hosts of pool p{pool} are centers (green is in p{GREEN_POOL})"))
}

/// Creates a network over one pool and waits until every host of it but `except` has its bridge.
fn create_and_see(testbed: &Testbed, network: &str, pool: u8, except: &[HostName]) -> Result<Duration> {
    let start = Instant::now();
    let id = testbed.lab.create_network(network, &[pool], &["--wait", "committed"])?;
    let bridge = asterism_lab::BridgeRef::OfNetwork(id);
    for host in testbed.lab.hosts().filter(|host| host.name().pool == pool && !except.contains(&host.name()))
    {
        host.vsctl().wait_for_bridge(&bridge, TIMEOUT)?;
    }
    Ok(start.elapsed())
}

/// Deletes the network and waits until no host but `except` has its bridge.
fn remove_and_see(testbed: &Testbed, network: &str, except: &[HostName]) -> Result<()> {
    let id = testbed.lab.network(network)?.id;
    testbed.lab.asterctl_ok(&["network", "delete", network, "--wait", "committed"])?;
    for host in testbed.lab.hosts().filter(|host| !except.contains(&host.name())) {
        host.vsctl().wait_for_no_bridge(id, TIMEOUT)?;
    }
    Ok(())
}
