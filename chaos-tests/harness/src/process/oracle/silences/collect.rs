//! Gaps, faults, stalls and leaders are observed in different places. This module puts them on one timeline.

use std::time::{Duration, UNIX_EPOCH};

use asterism_lab::{OFFICE, Result, probe};

use super::{Effect, Fault, Gap, Stalled, Timeline};
use crate::process::{
    Breakage, firewall,
    nemesis::gateway_pool,
    oracle::{Evidence, delays},
    setup::{BYSTANDER, MAIN, OTHER, is_main_shared},
    world::World,
};

/// The precision of the periods without a leader, and of a fault's end.
const STEP_MS: u64 = 50;
/// After a link was repaired, frames wait this long behind those that it has delayed.
pub(super) const IN_FLIGHT_MS: u64 = 300;

/// # Errors
/// When the log of a switch can't be read.
pub(in crate::process) fn timeline(world: &World, evidence: &Evidence<'_>) -> Result<Timeline> {
    let mut faults = world.record.faults();
    faults.extend(evidence.stalls.iter().map(|(end, length)| stall(world.record.ms_at(*end), ms(*length))));
    for pool in 1..=world.options.xapi_pools {
        faults.extend(world.lab.xapi(pool)?.resets().into_iter().map(|reset| Fault {
            effect: Effect::Reset(reset.host),
            from_ms: world.record.ms_at(reset.began),
            until_ms: world.record.ms_at(reset.ended),
        }));
    }
    // The pools have reset their switches before the record began.
    faults.retain(|fault| fault.until_ms > 0);
    let stalls = stalls(world, evidence, &faults)?;
    faults.extend(without_leader(world, evidence.faults_ms.0));
    faults.sort_by_key(|fault| fault.from_ms);

    let gap = |gap: &probe::Gap| {
        let vms = [&gap.from, &gap.to].into_iter().filter(|name| *name != OFFICE);
        let from_ms = evidence.probed_from_ms + ms(gap.after);
        let is_bystander = gap.from.starts_with(BYSTANDER);
        let until_ms = from_ms + ms(gap.length);
        let migrations = world.migrations.iter().filter(|it| vms.clone().any(|vm| *vm == it.vm));
        let meanwhile = migrations.filter(|it| from_ms < it.resumed_ms && it.paused_ms <= until_ms);
        Ok(Gap {
            later_hosts: meanwhile.filter_map(|it| Some(it.hosts?.1)).collect(),
            is_idle: world.lab.vm(&gap.to)?.only_answers(),
            pair: Gap::pair_of(&gap.from, &gap.to),
            hosts: vms.map(|name| world.host_of(name, from_ms)).collect::<Result<_>>()?,
            is_main: !gap.from.starts_with(OTHER) && !is_bystander,
            is_bystander,
            from_ms,
            until_ms,
        })
    };
    let mut gaps = evidence.gaps.iter().map(gap).collect::<Result<Vec<_>>>()?;
    gaps.sort_by_key(|gap| gap.from_ms);
    let gateway_pool = gateway_pool(&world.options);
    let (verdicts, waits, sick_ports, bfd_limits) = {
        let seen = world.record.seen();
        let bfd_limits = seen.bfd_limits.values().copied().collect();
        (seen.verdicts.clone(), seen.waits.clone(), seen.sick_ports.clone(), bfd_limits)
    };
    let mut alarms = Vec::from_iter(world.record.seen().alarms.values().cloned());
    if world.options.broken == Some(Breakage::FlapsIgnored) {
        alarms.retain(|alarm| alarm.kind != "flapping");
    }
    let is_main_shared = is_main_shared(&world.options);
    let leaks = leaks(world, &evidence.leaks)?;
    let hosts_per_pool = world.options.hosts;
    let slowed_from_ms = slowed_from_ms(world)?;
    let (mut crossings, failbacks) = {
        let roles = &world.record.seen().roles;
        (roles.crossings.clone(), roles.failbacks.clone())
    };
    for crossing in &mut crossings {
        crossing.until_ms = crossing.until_ms.min(world.record.now_ms());
    }
    Ok(Timeline {
        hosts_per_pool,
        gateway_pool,
        is_main_shared,
        faults,
        gaps,
        verdicts,
        alarms,
        waits,
        sick_ports,
        bfd_limits,
        leaks,
        guarded: firewall::network(&world.options).into(),
        stalls,
        slowed_from_ms,
        crossings,
        failbacks,
        migrations: world.migrations.clone(),
    })
}

/// Joins the successive arrivals of each pair.
fn leaks(world: &World, arrivals: &[probe::Leak]) -> Result<Vec<Gap>> {
    let network = firewall::network(&world.options);
    let mut leaks: Vec<Gap> = Vec::new();
    for probe::Leak { from, to, arrived, .. } in arrivals {
        let (pair, at_ms) = (Gap::pair_of(from, to), world.record.ms_at(*arrived));
        let vms =
            [from, to].into_iter().filter(|name| world.lab.site_machines().all(|it| it.name() != *name));
        match leaks.iter_mut().rfind(|leak| leak.pair == pair && at_ms <= leak.until_ms + STEP_MS) {
            Some(leak) => leak.until_ms = at_ms,
            None => leaks.push(Gap {
                pair,
                hosts: vms.map(|name| world.host_of(name, at_ms)).collect::<Result<_>>()?,
                is_main: network == MAIN,
                is_bystander: network == BYSTANDER,
                from_ms: at_ms,
                until_ms: at_ms,
                ..Gap::default()
            }),
        }
    }
    Ok(leaks)
}

/// What the switches' logs and late probes show. Our own writes can stall a switch too, so a stall counts
/// only if the control pair or a monitor was late at the same time. A frozen host is no stall.
fn stalls(world: &World, evidence: &Evidence<'_>, faults: &[Fault]) -> Result<Vec<(Stalled, Fault)>> {
    let mut stalls = Vec::new();
    let mut busy = Vec::from_iter(faults.iter().copied().filter(|fault| fault.effect == Effect::Stall));
    for delay in delays::read(world)? {
        let stall = stall(delay.until_ms, delay.length_ms);
        let mut outages = faults.iter().filter(|fault| fault.effect == Effect::HostDown(delay.host));
        if !outages.any(|outage| outage.overlaps(stall.from_ms, stall.until_ms)) {
            stalls.push((Stalled::Switch(delay.host), stall));
        }
    }
    // Only a probe shows that the forwarding thread of a switch has waited.
    for answer in &evidence.late_answers {
        let stall = stall(world.record.ms_at(answer.arrived), ms(answer.took));
        let Some(flow) = &answer.flow else {
            busy.push(stall);
            continue;
        };
        // A link between sites delays probes too, also those inside a pool that take a detour over it.
        let mut links = faults.iter().filter(|fault| fault.effect == Effect::SiteTransport);
        if links.any(|link| stall.overlaps(link.from_ms, link.until_ms + IN_FLIGHT_MS)) {
            continue;
        }
        let mut outages = faults.iter().filter(|fault| matches!(fault.effect, Effect::HostDown(_)));
        if !outages.any(|outage| stall.overlaps(outage.until_ms.saturating_sub(STEP_MS), outage.until_ms)) {
            stalls.push((Stalled::Pair(Gap::pair_of(&flow.from, &flow.to)), stall));
        }
    }
    stalls.retain(|(_, stall)| busy.iter().any(|busy| busy.overlaps(stall.from_ms, stall.until_ms)));
    Ok(stalls)
}

/// When a host's database first got a greater BFD multiplier.
fn slowed_from_ms(world: &World) -> Result<u64> {
    let journals = world.lab.journals()?;
    let first = journals.values().flat_map(|it| it.entries()).filter_map(|entry| entry.slowed_at).min();
    let unix_time = first.and_then(|at| at.duration_since(UNIX_EPOCH).ok());
    Ok(unix_time.map_or(world.record.now_ms(), |time| ms(time).saturating_sub(world.record.began_unix_ms)))
}

fn without_leader(world: &World, from_ms: u64) -> Vec<Fault> {
    let seen = world.record.seen();
    let has_leader = |at: u64| {
        let is_healthy = |node: u8| {
            let mut windows = world.fault_windows.iter().filter(|window| window.node == node);
            !windows.any(|window| (window.from_ms..window.until_ms.unwrap_or(u64::MAX)).contains(&at))
        };
        let Some((_, members)) = world.rosters.iter().rfind(|(since, _)| *since <= at) else { return false };
        let mut spans = seen.sightings.iter().filter(|span| (span.from_ms..=span.until_ms).contains(&at));
        2 * members.iter().filter(|node| is_healthy(**node)).count() > members.len()
            && spans.any(|span| span.role == "leader" && is_healthy(span.node))
    };
    let mut periods: Vec<Fault> = Vec::new();
    let times = (from_ms / STEP_MS..world.record.now_ms() / STEP_MS).map(|step| step * STEP_MS);
    for at in times.filter(|at| !has_leader(*at)) {
        match periods.last_mut().filter(|last| last.until_ms == at) {
            Some(last) => last.until_ms += STEP_MS,
            None => periods.push(Fault { effect: Effect::NoLeader, from_ms: at, until_ms: at + STEP_MS }),
        }
    }
    periods
}

fn stall(until_ms: u64, length_ms: u64) -> Fault {
    Fault { effect: Effect::Stall, from_ms: until_ms.saturating_sub(length_ms), until_ms }
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
