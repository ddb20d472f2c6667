//! Measures the CPU time that switches need when idle and for broadcasts.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use asterism_lab::{HostName, Lab, wait};

use super::{
    SHAPES, TIMEOUT, create, create_both, samples::Samples, start_testbed, vm_name, wait_until_verified,
};

const BROADCASTS: u32 = 50;
/// Long enough that switches handle each broadcast separately.
const BROADCAST_INTERVAL: Duration = Duration::from_millis(10);

/// Networks without VMs. Only one shape exists at a time.
pub(crate) fn measure_idle(hosts: u8, networks: u8, rounds: u16) -> Result<String> {
    let lab = start_testbed(hosts)?.lab;
    let mut samples = Samples::default();
    for shape in (0..rounds).flat_map(|_| SHAPES) {
        for number in 0..networks {
            create(&lab, &format!("n{number}"), shape)?;
        }
        wait_until_verified(&lab)?;
        // BFD sessions start with a long interval.
        wait::pause(Duration::from_secs(1));
        let load = Load::idle(&lab, Duration::from_secs(1))?;
        samples.add("all switches, % of a core", shape, 100.0 * load.total());
        samples.add("busiest switch, % of a core", shape, 100.0 * load.highest());
        for number in 0..networks {
            lab.ctl(&format!("network delete n{number} --wait committed"))?;
        }
    }
    Ok(samples.ratios(&format!("idle networks, {networks} x {hosts} hosts, {rounds} rounds"), &SHAPES))
}

pub(crate) fn measure_broadcasts(hosts: u8, rounds: u16) -> Result<String> {
    let mut lab = start_testbed(hosts)?.lab;
    lab.ctl("settings --bfd-budget 100")?;
    create_both(&mut lab)?;
    let sender = lab.leaves("stars")?[0];
    slow_down_bfd(&mut lab)?;
    let mut samples = Samples::default();
    for shape in (0..rounds).flat_map(|_| SHAPES) {
        let idle = Load::idle(&lab, BROADCAST_INTERVAL * BROADCASTS)?;
        let load = broadcast(&lab, shape, sender)?.minus(&idle);
        let period_us = load.time.as_secs_f64() * 1e6 / f64::from(BROADCASTS);
        samples.add("sender's switch, µs of CPU", shape, load.cores[&sender] * period_us);
        samples.add("busiest switch, µs of CPU", shape, load.highest() * period_us);
        samples.add("all switches, µs of CPU", shape, load.total() * period_us);
    }
    Ok(samples.ratios(&format!("one broadcast, {hosts} hosts, {rounds} rounds"), &SHAPES))
}

/// Even the smallest BFD budget costs more than the broadcasts. The controller would undo this change.
fn slow_down_bfd(lab: &mut Lab) -> Result<()> {
    lab.controller_mut(1)?.kill()?;
    for host in lab.hosts() {
        let tunnels = host.vsctl().run("--bare --columns=name find Interface type=vxlan")?;
        let set = |name: &str| format!("-- set Interface {name} bfd:min_tx=60000 bfd:min_rx=60000 ");
        host.vsctl().run(&tunnels.split_whitespace().map(set).collect::<String>())?;
    }
    Ok(())
}

fn broadcast(lab: &Lab, network: &str, sender: HostName) -> Result<Load> {
    let vms = lab.vms().filter(|vm| vm.spec().network == network).map(|vm| vm.name());
    let mut probe = lab.broadcast_probe(&Vec::from_iter(vms))?;
    let sender = lab.vm(&vm_name(network, sender))?;
    let load = Load::during(lab, || {
        for _ in 0..BROADCASTS {
            probe.broadcast(sender, b"cost")?;
            wait::pause(BROADCAST_INTERVAL);
        }
        Ok(())
    })?;
    for (vm, received) in probe.listen(BROADCAST_INTERVAL, TIMEOUT)? {
        ensure!(!received.is_empty(), "{vm} received no broadcast");
    }
    Ok(load)
}

/// The share of a core that each switch used during a time.
struct Load {
    cores: BTreeMap<HostName, f64>,
    time: Duration,
}

impl Load {
    fn during(lab: &Lab, work: impl FnOnce() -> Result<()>) -> Result<Self> {
        let before = Vec::from_iter(lab.hosts().map(|host| (host, host.switch_cpu_time())));
        let start = Instant::now();
        work()?;
        let time = start.elapsed();
        let cores = before.into_iter().map(|(host, before)| {
            (host.name(), host.switch_cpu_time().saturating_sub(before).div_duration_f64(time))
        });
        Ok(Self { cores: cores.collect(), time })
    }

    fn idle(lab: &Lab, time: Duration) -> Result<Self> {
        Self::during(lab, || {
            wait::pause(time);
            Ok(())
        })
    }

    fn minus(mut self, other: &Self) -> Self {
        self.cores.iter_mut().for_each(|(host, cores)| *cores -= other.cores[host]);
        self
    }

    fn total(&self) -> f64 {
        self.cores.values().sum()
    }

    fn highest(&self) -> f64 {
        self.cores.values().copied().fold(0.0, f64::max)
    }
}
