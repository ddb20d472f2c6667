//! A switch port loses packets, or all large ones, for more than a minute. Probes of full size record what
//! the VMs get meanwhile.

use std::time::{Duration, Instant};

use asterism_lab::{
    Defect, Result, Underlay,
    probe::{GRACE, Probe, ProbePlan},
};

use super::{Injected, Installed, Nemesis, host::PATH, target};
use crate::{
    process::{
        Effect, Sample, SickPort, firewall,
        oracle::{Gap, MINUTE_MS},
        setup::MAIN,
        world::World,
    },
    sim::Rng,
};

const INTERVAL: Duration = Duration::from_millis(100);
const SAMPLE_MS: u64 = 1_000;
/// Each defect with the time in which FAILURES promises the handover of a center.
const DEFECTS: [(Defect, u64); 4] = [
    (Defect::Loses { percent: 2 }, MINUTE_MS),
    (Defect::Loses { percent: 5 }, MINUTE_MS),
    (Defect::Loses { percent: 20 }, 20_000),
    (Defect::Mtu(1300), 20_000),
];

pub(super) const SICK: Nemesis = Nemesis {
    name: "sick-port",
    about: "the transport port of a host loses 2, 5 or 20 %, or all large packets",
    weight: 1,
    // A center that loses 2 % costs a pair about ten probes in the 15 s after its deadline.
    lasts_ms: (MINUTE_MS + 15_000, MINUTE_MS + 20_000),
    available: PATH.available,
    inject: sicken,
};

fn sicken(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let (host, (defect, handover_ms)) = (target!(world.pick_host(rng)), DEFECTS[rng.index(DEFECTS.len())]);
    let vms =
        Vec::from_iter(world.lab.vms().filter(|vm| vm.spec().network == MAIN && !firewall::is_denied(vm)));
    let mtu = vms.iter().map(|vm| vm.spec().mtu).min().unwrap_or(0);
    let probe = world.lab.probe(&ProbePlan::new().batched().sized(mtu).all_pairs(vms, INTERVAL))?;
    world.lab.sicken(host, defect)?;
    let began = Instant::from(probe.mark());
    // No operator helps afterwards: the leader must find by itself that the host is well again.
    let heal = move |world: &mut World| {
        let samples = samples(world, &probe, began)?;
        world.lab.restore(host, Underlay::Transport)?;
        let (from_ms, until_ms) = (world.record.ms_at(began), world.record.now_ms());
        let spares_small_packets = matches!(defect, Defect::Mtu(_));
        let port = SickPort { host, from_ms, until_ms, handover_ms, spares_small_packets, samples };
        world.record.seen().sick_ports.push(port);
        Ok(())
    };
    Ok(Installed::of_host(host, format!("the port of {host} {defect}"), heal)
        .with_effect(world, Effect::Sick(host)))
}

/// What each pair got in each second. The last probes are left out, since their answers may be in flight.
fn samples(world: &World, probe: &Probe, began: Instant) -> Result<Vec<Sample>> {
    let (length, mut samples) = (Duration::from_millis(SAMPLE_MS), Vec::new());
    let starts = std::iter::successors(Some(began), |start| Some(*start + length));
    for start in starts.take_while(|start| start.elapsed() > length + GRACE) {
        let from_ms = world.record.ms_at(start);
        for report in probe.report_between(start.into(), (start + length).into()).flows {
            let (from, to) = (&report.flow.from, &report.flow.to);
            let span = Gap {
                pair: Gap::pair_of(from, to),
                hosts: vec![world.host_of(from, from_ms)?, world.host_of(to, from_ms)?],
                is_main: true,
                from_ms,
                until_ms: from_ms + SAMPLE_MS,
                ..Gap::default()
            };
            samples.push(Sample { span, sent: report.sent, lost: report.lost() });
        }
    }
    Ok(samples)
}
