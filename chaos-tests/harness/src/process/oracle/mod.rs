//! The checks at the end of a process run. The record and the operators do the checks that are possible
//! during the run.

mod alarms;
mod bounds;
mod delays;
mod fences;
mod foreign;
mod interfaces;
mod laws;
mod logs;
mod records;
mod service;
mod silences;
mod verdicts;

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use asterism_lab::{
    AllRows, Result,
    probe::{self, LateAnswer, Leak},
    scenario::Tally,
};

use super::{
    firewall, nemesis,
    record::{Seen, Violation},
    run_report::Promise,
    setup::{OTHER, preferred_host},
    world::World,
};

pub use alarms::AlarmEvent;
pub(super) use laws::MINUTE_MS;
pub use silences::{
    BfdLimit, Crossing, CrossingCause, Effect, Fault, MigrationRecord, Sample, SickPort, Timeline, Verdict,
};
pub(super) use silences::{Gap, timeline};

/// Copies of one frame at one VM that indicate a loop rather than an uplink change.
const RING: u8 = 5;

/// Observations that are not in the record.
pub(super) struct Evidence<'a> {
    /// Rows before the first fault.
    pub rows: &'a AllRows,
    pub gaps: Vec<probe::Gap>,
    /// The forbidden probes that have arrived.
    pub leaks: Vec<Leak>,
    pub forbidden_rounds: usize,
    /// When the probing began, on the record's clock.
    pub probed_from_ms: u64,
    pub calls: Tally,
    /// The end and the length of each scheduling stall of a monitor.
    pub stalls: Vec<(Instant, Duration)>,
    /// The probes that a switch has delayed.
    pub late_answers: Vec<LateAnswer>,
    /// Between the first fault and the last healing.
    pub faults_ms: (u64, u64),
}

/// Runs the remaining checks, except those of the [`Timeline`], and lists every promise with its coverage.
///
/// # Errors
/// When a host or a log can't be read.
pub(super) fn judge(world: &mut World, evidence: &Evidence<'_>, timeline: &Timeline) -> Result<Vec<Promise>> {
    for host in world.lab.host_names() {
        world.keep_journal(host)?;
    }
    let fences = fences::judge(&world.journals);
    let foreign = foreign::judge(world, evidence.rows)?;
    let interfaces = interfaces::judge(world)?;
    let logs = logs::judge(world)?;
    let site = match world.lab.stray_frames()? {
        0 => Ok(()),
        frames => Err(format!("the site got {frames} BPDUs or frames of other VLANs")),
    };
    let bounds = bounds::judge(world);
    let records = records::judge(world)?;
    let has_writers = !nemesis::undoes_writes(&world.options);
    let service = if has_writers { service::judge(world, evidence.faults_ms) } else { Ok(()) };
    let heard = evidence.calls.since(0, |_| true);
    let record = std::sync::Arc::clone(&world.record);
    let at_ms = record.now_ms();
    let mut seen = record.seen();
    for (oracle, verdict) in [
        ("fences", fences.1),
        ("foreign rows", foreign),
        ("interfaces", interfaces),
        ("logs", logs),
        ("bounds", bounds),
        ("networks apart", site),
        ("records", records.1),
    ] {
        seen.judge(oracle, at_ms, verdict);
    }
    if let Err((at_ms, problem)) = service {
        seen.judge("service", at_ms, Err(problem));
    }
    let is_ring = heard.most >= RING;
    let ring = is_ring.then(|| format!("a frame came {} times: {:?}", heard.most, heard.worst));
    seen.judge("frames once", at_ms, ring.map_or(Ok(()), Err));
    let strangers =
        (heard.strange > 0).then(|| format!("{} frames came from another network", heard.strange));
    seen.judge("networks apart", at_ms, strangers.map_or(Ok(()), Err));
    let (order, budget) = (seen.history.order(), seen.budget.judge());
    seen.judge("linearizable", at_ms, order);
    seen.judge("linearizable", at_ms, budget);
    let frames = format!("{} broadcasts received, {} twice", heard.heard, heard.twice);
    Ok(promises(&seen, &frames, (fences.0, records.0), world, evidence, timeline))
}

/// Every promise, in the order of the table in chaos-tests/README.md.
fn promises(
    seen: &Seen,
    frames: &str,
    (fences, records): (usize, usize),
    world: &World,
    evidence: &Evidence<'_>,
    timeline: &Timeline,
) -> Vec<Promise> {
    let writes = seen.history.done.iter().filter(|done| done.is_write).count();
    let reads = seen.history.done.len() - writes;
    let history = format!("{writes} writes, {reads} reads, {} of the one setting", seen.budget.reads());
    let states = format!("{} states at as many indexes", seen.history.states.len());
    let terms = format!("{} terms", seen.history.leaders.len());
    let (controllers, hosts) = (world.members().len(), world.lab.hosts().count());
    let pools = seen.history.pools.count() + seen.networks.count();
    let well = seen.verdicts.iter().filter(|verdict| verdict.is_well).count();
    let (network, passed) = (firewall::network(&world.options), evidence.leaks.len());
    let forbidden =
        format!("{} rounds of forbidden probes in {network}, {passed} passed", evidence.forbidden_rounds);
    let (vms, idle) = (world.lab.vms().count(), world.lab.vms().filter(|vm| vm.only_answers()).count());
    let silences = format!("{vms} VMs, of which {idle} only answer; {} migrations", world.migrations.len());
    let stops = timeline.faults.iter().filter(|fault| fault.effect == Effect::SwitchesStopped).count();
    let lasting = format!("{} sick ports, {stops} stops of all switches", seen.sick_ports.len());
    let reached = seen.waits.iter().filter(|wait| wait.is_well).count();
    let preferred = preferred_host(&world.options);
    let of: [(&str, String); 39] = [
        ("faults happen", "the faults requested by name".into()),
        ("linearizable", history),
        ("exactly once", format!("{writes} writes")),
        ("answers", format!("{} calls", seen.calls.len())),
        ("one leader per term", terms.clone()),
        ("terms", terms),
        ("equal states", states.clone()),
        ("goes forward", states),
        ("events", format!("{} events, two listeners", seen.events.len())),
        ("service", format!("{} calls", seen.calls.len())),
        ("stays up", format!("{controllers} controllers")),
        ("graceful shutdown", format!("{controllers} controllers")),
        ("follows again", "machines that were reset".into()),
        ("logs", format!("{} logs", world.client_pool.nodes().len())),
        ("bounds", format!("{controllers} controllers")),
        ("records", format!("{records} leaderships replayed")),
        ("backups", format!("all backups taken; {} restored", world.rollbacks)),
        ("fences", format!("{fences} writes to {hosts} hosts")),
        ("foreign rows", format!("{hosts} hosts")),
        ("interfaces", format!("{} VMs, {} restored ones", world.lab.vms().count(), world.guests.len())),
        ("frames once", frames.to_owned()),
        ("networks apart", frames.to_owned()),
        ("firewall", forbidden),
        ("hosts outside", "the counters of each bridge's own interface".to_owned()),
        ("addresses", format!("the leases in {OTHER}, before and after the faults")),
        ("silences", silences),
        ("verdicts", format!("{} of verify, {well} of them good", seen.verdicts.len())),
        ("missed alarms", format!("{} gaps", evidence.gaps.len())),
        ("false alarms", format!("{} events of alarms", seen.alarms.len())),
        ("culprits", lasting.clone()),
        ("lasting alarms", lasting),
        ("waits", format!("{} waits, {reached} of them good", seen.waits.len())),
        (
            "sick centers",
            format!("{} large probes after their deadlines", timeline.probes_around_sick_ports()),
        ),
        ("heals", format!("{controllers} controllers, {hosts} hosts")),
        ("all pairs", format!("{} VMs", world.lab.vms().count())),
        ("failback", preferred.map_or("no preferred host".into(), |host| format!("to {host}"))),
        ("stars", format!("{hosts} hosts")),
        ("rests", format!("{hosts} hosts")),
        ("targets", format!("{hosts} hosts; {pools} acknowledged pools and networks")),
    ];
    let mut broken: BTreeMap<&str, Vec<Violation>> = BTreeMap::new();
    for violation in &seen.violations {
        broken.entry(&violation.oracle).or_default().push(violation.clone());
    }
    let promises = of.into_iter().map(|(name, of)| Promise {
        name: name.into(),
        of,
        broken: broken.remove(name).unwrap_or_default(),
    });
    let promises = promises.collect();
    assert!(broken.is_empty(), "a promise is missing from the list: {broken:?}");
    promises
}
