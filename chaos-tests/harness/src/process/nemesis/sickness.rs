//! A switch port loses packets, or all large ones, for more than a minute. Probes of full size judge it.

use std::time::Duration;

use asterism_lab::{
    Defect, HostName, Result, Underlay,
    probe::{ProbePlan, ProbeReport},
};

use super::{Injected, Installed, Nemesis, host::PATH, target};
use crate::{
    process::{Effect, firewall, setup::MAIN, world::World},
    sim::Rng,
};

const FOUND_WITHIN_MS: u64 = 60_000;
const INTERVAL: Duration = Duration::from_millis(100);
const DEFECTS: [Defect; 4] = [
    Defect::Loses { percent: 2 },
    Defect::Loses { percent: 5 },
    Defect::Loses { percent: 20 },
    Defect::Mtu(1300),
];

pub(super) const SICK: Nemesis = Nemesis {
    name: "sick-port",
    about: "the transport port of a host loses 2, 5 or 20 %, or all large packets",
    weight: 1,
    lasts_ms: (FOUND_WITHIN_MS + 3_000, FOUND_WITHIN_MS + 10_000),
    available: PATH.available,
    inject: sicken,
};

fn sicken(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let (host, defect) = (target!(world.pick_host(rng)), DEFECTS[rng.index(DEFECTS.len())]);
    let vms =
        Vec::from_iter(world.lab.vms().filter(|vm| vm.spec().network == MAIN && !firewall::is_denied(vm)));
    let mtu = vms.iter().map(|vm| vm.spec().mtu).min().unwrap_or(0);
    let probe = world.lab.probe(&ProbePlan::new().sized(mtu).ring(vms, INTERVAL))?;
    world.lab.sicken(host, defect)?;
    let (mark, from_ms) = (probe.mark(), world.record.now_ms());
    let heal = move |world: &mut World| {
        let verdict = judge(world, host, &probe.report_between(mark, probe.mark()), from_ms);
        world.record.judge("verdicts", verdict);
        world.lab.restore(host, Underlay::Transport)?;
        // The remedy for its slowed BFD. The limits of later failovers assume the normal one.
        world.lab.asterctl(&["host", "undrain", &host.to_string(), "--wait", "committed"]).map(drop)
    };
    Ok(Installed::of_host(host, format!("the port of {host} {defect}"), heal)
        .with_effect(world, Effect::Sick(host)))
}

/// `verify` must not pass after a pair has lost 5 % for a minute.
fn judge(world: &World, host: HostName, report: &ProbeReport, from_ms: u64) -> Result<(), String> {
    // Once a host without VMs has given up its roles, other faults cause the loss.
    if !world.lab.vms().any(|vm| vm.host() == host && vm.spec().network == MAIN) {
        return Ok(());
    }
    let Some(pair) = report.flows.iter().find(|it| it.lost() * 20 >= it.sent) else { return Ok(()) };
    let seen = world.record.seen();
    // Results are not replicated. Until there is an alarm, each new leader starts anew.
    let is_told =
        seen.alarms.values().any(|it| it.kind == "sick_host" && it.host == Some(host) && it.at_ms > from_ms);
    let leaders = seen.sightings.iter().filter(|span| span.role == "leader" && !is_told);
    let due_ms = leaders.map(|span| span.from_ms).fold(from_ms, u64::max) + FOUND_WITHIN_MS;
    match seen.verdicts.iter().find(|it| it.network == MAIN && it.is_well && it.asked_ms > due_ms) {
        Some(verdict) => Err(format!(
            "`verify {MAIN}` passed at {} ms, but {} - {} lost {} of {} large probes from {from_ms} ms",
            verdict.asked_ms,
            pair.flow.from,
            pair.flow.to,
            pair.lost(),
            pair.sent
        )),
        None => Ok(()),
    }
}
