//! Measures the CPU time that switches need when idle and for broadcasts.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use asterism_lab::{HostName, Lab, wait};

use super::{
    POOLS, SHAPES, TIMEOUT, add_missing_vms, build_lab, create, create_both, samples::Samples, vm_name,
    wait_until_verified,
};

const BROADCASTS: u32 = 50;
/// Long enough that switches handle each broadcast separately.
const BROADCAST_INTERVAL: Duration = Duration::from_millis(10);

/// Networks without VMs. Only one shape exists at a time.
pub(crate) fn measure_idle(rounds: u16) -> Result<String> {
    let mut lab = build_lab()?;
    let mut samples = Samples::default();
    for (hosts, networks) in [(8, 1), (8, 10), (16, 1), (32, 1)] {
        grow(&mut lab, hosts)?;
        for shape in (0..rounds).flat_map(|_| SHAPES) {
            for number in 0..networks {
                create(&lab, &format!("n{number}"), &format!("--shape {shape} --wait committed"))?;
            }
            wait_until_verified(&lab)?;
            // BFD sessions start with a long interval.
            wait::pause(Duration::from_secs(1));
            let load = Load::idle(&lab, Duration::from_secs(1))?;
            let size = format!("{networks} x {hosts} hosts");
            samples.add(format!("{size}: average switch"), shape, 100.0 * load.total() / hosts as f64);
            samples.add(format!("{size}: busiest switch"), shape, 100.0 * load.highest());
            for number in 0..networks {
                lab.ctl(&format!("network delete n{number} --wait committed"))?;
            }
        }
    }
    Ok(samples.ratios(&format!("idle networks, % of a core, {rounds} rounds"), &SHAPES))
}

pub(crate) fn measure_broadcasts(rounds: u16) -> Result<String> {
    let mut lab = build_lab()?;
    // BFD would otherwise cost more than the broadcasts.
    lab.ctl("cluster settings --bfd-budget 100")?;
    create_both(&mut lab)?;
    let mut samples = Samples::default();
    for hosts in [8, 16, 32] {
        grow(&mut lab, hosts)?;
        SHAPES.iter().try_for_each(|network| add_missing_vms(&mut lab, network))?;
        wait_until_verified(&lab)?;
        let sender = lab.leaves("stars")?[0];
        for shape in (0..rounds).flat_map(|_| SHAPES) {
            let idle = Load::idle(&lab, BROADCAST_INTERVAL * BROADCASTS)?;
            let load = broadcast(&lab, shape, sender)?.minus(&idle);
            let period_us = load.time.as_secs_f64() * 1e6 / f64::from(BROADCASTS);
            for (switch, cores) in [
                ("sender's switch", load.cores[&sender]),
                ("busiest switch", load.highest()),
                ("all switches", load.total()),
            ] {
                samples.add(format!("{hosts} hosts: {switch}"), shape, cores * period_us);
            }
        }
    }
    Ok(samples.ratios(&format!("one broadcast, µs of CPU, {rounds} rounds"), &SHAPES))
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

fn grow(lab: &mut Lab, hosts: usize) -> Result<()> {
    for pool in POOLS.into_iter().cycle().take(hosts - lab.hosts().count()) {
        let host = lab.add_host(pool)?;
        lab.register_host(host)?;
    }
    Ok(())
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
