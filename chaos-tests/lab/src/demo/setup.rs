//! The first demo steps: create two networks whose VMs share addresses, and check their isolation.

use std::time::Duration;

use anyhow::{Context, Result};
use asterism_lab::{BROADCAST_PORT, Vm, broadcast_frame, driver::Testbed};

use super::{
    report::StepResult,
    testbed::{BLUE, GREEN, GREEN_POOL, TIMEOUT, announce},
};

/// Idle time after which no more frames are expected.
const QUIET: Duration = Duration::from_millis(500);

/// Creates the networks, shows their topology, starts a VM on each host and pings all pairs.
pub(super) fn create_networks(testbed: &mut Testbed) -> Result<StepResult> {
    let is_repeated = testbed.lab.vms().next().is_some();
    let took = if is_repeated { None } else { Some(create_with_vms(testbed)?) };
    // ARP caches and MAC tables are filled, so no packet may be lost from here on.
    let before = testbed.before()?;
    testbed.wait_until_calm(&before)?;
    let step = StepResult::new(&testbed.probes_since(&before)).nothing_lost();
    Ok(took.into_iter().fold(step, |step, took| step.took("both networks verified", took, None)))
}

/// Returns the time until both networks were verified.
fn create_with_vms(testbed: &mut Testbed) -> Result<Duration> {
    let hosts = testbed.lab.host_names();
    let mut pools: Vec<u8> = hosts.iter().map(|host| host.pool).collect();
    pools.dedup();
    let start = std::time::Instant::now();
    create(testbed, BLUE, "vxlan", &pools)?;
    create(testbed, GREEN, "gre", &[GREEN_POOL])?;
    let took = start.elapsed();
    announce(testbed.lab.asterctl_ok(&["topology"])?.trim_end());
    let detours = [testbed.lab.detours(BLUE)?, testbed.lab.detours(GREEN)?].concat();
    anyhow::ensure!(detours.is_empty(), "hosts of new networks bypass their centers: {detours:?}");
    testbed.lab.add_vms_of(BLUE, hosts.clone())?;
    testbed.lab.add_vms_of(GREEN, hosts.into_iter().filter(|host| host.pool == GREEN_POOL))?;
    testbed.probe_all()?;
    Ok(took)
}

/// Checks that broadcasts arrive once, that networks are isolated, and that an intruder reaches no VM.
pub(super) fn isolation(testbed: &mut Testbed) -> Result<StepResult> {
    let before = testbed.before()?;
    let lab = &testbed.lab;
    let names: Vec<&str> = lab.vms().map(Vm::name).collect();
    let mut broadcast_probe = lab.broadcast_probe(&names)?;
    for vm in lab.vms() {
        broadcast_probe.broadcast(vm, format!("from {}", vm.name()).as_bytes())?;
    }
    let vni = lab.network(BLUE)?.vni.context("the network has no VNI")?;
    let everybody = lab.vms().next().context("there are no VMs")?.spec().cidr.broadcast();
    let frame = broadcast_frame([172, 16, 254, 2].into(), everybody, BROADCAST_PORT, b"from an intruder");
    for host in lab.hosts() {
        lab.intruder().send_vxlan(host.name().transport(), vni, &frame, 3)?;
    }
    let received = broadcast_probe.listen(QUIET, TIMEOUT)?;
    let (mut lost, mut unwanted) = (Vec::new(), Vec::new());
    for to in lab.vms() {
        for from in lab.vms() {
            let payload = format!("from {}", from.name()).into_bytes();
            let copies = received[to.name()].get(&payload).copied().unwrap_or(0);
            let same = to.spec().network == from.spec().network;
            // It does not matter whether a VM receives its own broadcast.
            if copies != usize::from(same) && to.name() != from.name() {
                let list = if copies == 0 { &mut lost } else { &mut unwanted };
                list.push(format!("{} received the broadcast of {} {copies} times", to.name(), from.name()));
            }
        }
        if received[to.name()].contains_key(b"from an intruder".as_slice()) {
            unwanted.push(format!("{} received the intruder's frame", to.name()));
        }
    }
    let probes = testbed.probes_since(&before);
    Ok(StepResult::new(&probes)
        .nothing_lost()
        .promise(lost.is_empty(), || lost.join("; "))
        .invariant(unwanted.is_empty(), || unwanted.join("; ")))
}

fn create(testbed: &Testbed, name: &str, encapsulation: &str, pools: &[u8]) -> Result<()> {
    let attached: Vec<String> = pools.iter().map(|pool| testbed.lab.attachment(*pool)).collect();
    let pools = attached.iter().flat_map(|pool| ["--pool", pool]);
    let head = ["network", "create", name, "--encapsulation", encapsulation, "--wait", "verified"];
    let words: Vec<&str> = head.into_iter().chain(pools).collect();
    announce(&format!("   asterctl {}", words.join(" ")));
    testbed.lab.asterctl_ok(&words).map(drop).with_context(|| format!("creating network {name}"))
}
