//! Chaos with real processes: real controllers, real Open vSwitch and XAPI pools, in the laboratory.
//!
//! A seed determines the fault plan ([`Planned`]). [`nemesis`] injects and heals the faults while operators
//! use the real client and VMs probe each other. The cluster must then converge, and all oracles run. The
//! outcome also depends on the machine and may not repeat, so all observations are saved ([`RunReport`]).
//!
//! Runs inside the laboratory's sandbox. The scheduler, the operators, the controller watchers, the prober
//! and the broadcasters each have a thread.

mod addresses;
mod breakage;
mod client_pool;
pub mod disk;
mod firewall;
mod host_ports;
pub mod nemesis;
mod options;
mod oracle;
mod plan;
mod record;
mod rest;
mod run_report;
mod scheduler;
mod setup;
mod traffic;
mod world;

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use asterism_lab::{
    AllRows, Lab, Result,
    probe::{DEVICE_CHANGE_GAP, LeakProbe, Mark, Probe, ProbePlan},
    scenario::Broadcasters,
};

pub use breakage::Breakage;
pub use options::Options;
pub use oracle::{
    AlarmEvent, BfdLimit, Crossing, CrossingCause, Effect, Fault, MigrationRecord, Sample, SickPort,
    Timeline, Verdict,
};
pub use plan::Planned;
pub use record::{Call, CallOutcome, RoleSpan, Violation};
pub use run_report::{FaultRecord, Outcome, Promise, RunReport, Silence, Waited};

use nemesis::Nemesis;
use scheduler::Scheduler;
use traffic::Traffic;
use world::World;

/// Probe interval of a pair. A userspace switch takes 32 frames from a port in each turn of its main loop,
/// which also applies changes. On two cores, twice as many probes fill its queues during a change.
const PROBE_INTERVAL_MS: u64 = 40;
/// A probe that takes this long has waited for a switch. The usual time is a few milliseconds.
const LATE: Duration = Duration::from_millis(120);
/// How long nothing may be lost before the first fault.
const CALM: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs once inside the sandbox, optionally with an earlier run's plan. Copies logs, configurations and
/// databases to `keep` and reports progress to `print`.
///
/// # Errors
/// When the laboratory fails, never for a promise that was not kept.
pub fn run(
    options: &Options,
    plan: Option<Vec<Planned>>,
    keep: &Path,
    print: &mut dyn FnMut(&str),
) -> Result<RunReport> {
    let mut world = setup::build(options)?;
    let played = execute(&mut world, options, plan, print);
    // The files matter most after a failure.
    world.lab.keep_files(keep)?;
    played
}

fn execute(
    world: &mut World,
    options: &Options,
    plan: Option<Vec<Planned>>,
    print: &mut dyn FnMut(&str),
) -> Result<RunReport> {
    let leases = addresses::leases(&world.lab, options)?;
    let monitors = Monitors::start(world)?;
    let able = able(world, options, print);
    let plan = plan.unwrap_or_else(|| plan::plan(options, &able));
    let record = Arc::clone(&world.record);
    let site = setup::site(&world.lab, options);
    let is_stale = options.broken == Some(Breakage::StaleReads);
    let stale = if is_stale { world.free_controllers() } else { Vec::new() };
    let mut traffic = Traffic::start(&world.client_pool, &record, site, options.seed, stale)?;
    if nemesis::undoes_writes(options) {
        traffic.rest();
    }
    let faults_from_ms = record.now_ms();
    print(&format!("{:>7.1} s  faults begin", plan::seconds(faults_from_ms)));
    if let Some(broken) = options.broken {
        broken.inject(world)?;
    }
    let mut scheduler = Scheduler::new(print);
    scheduler.execute(world, &plan, Duration::from_secs(options.duration_s))?;
    let faults = scheduler.fault_records;
    record.judge("faults happen", have_happened(options, &able, &plan, &faults));
    let healed_ms = record.now_ms();
    print(&format!("{:>7.1} s  all healed", plan::seconds(healed_ms)));
    traffic.rest();
    // A run with a deliberate bug need not recover.
    let waited = match options.broken {
        Some(_) => Vec::new(),
        None => rest::reach(world, &monitors.probe, &monitors.broadcasters)?,
    };
    record.judge("addresses", addresses::judge(&world.lab, &leases));
    host_ports::judge(world)?;
    let ended_ms = record.now_ms();
    traffic.end();
    let evidence = oracle::Evidence {
        rows: &monitors.rows,
        gaps: monitors.probe.gaps(monitors.since, DEVICE_CHANGE_GAP),
        leaks: monitors.forbidden.since(monitors.enforced),
        forbidden_rounds: monitors.forbidden.rounds(),
        probed_from_ms: monitors.since_ms,
        calls: monitors.broadcasters.tally(),
        stalls: monitors.broadcasters.take_stalls(),
        late_answers: monitors.probe.late_answers(LATE),
        faults_ms: (faults_from_ms, healed_ms),
    };
    let timeline = oracle::timeline(world, &evidence)?;
    let promises = oracle::judge(world, &evidence, &timeline)?;
    let seen = record.seen();
    let report = RunReport {
        options: options.clone(),
        version: env!("CARGO_PKG_VERSION").into(),
        began_unix_ms: record.began_unix_ms,
        plan,
        faults_from_ms,
        healed_ms,
        ended_ms,
        faults,
        waited,
        sightings: seen.sightings.clone(),
        calls: seen.calls.clone(),
        silences: Vec::new(),
        timeline: Some(timeline),
        promises,
    };
    Ok(report.with_gaps_judged())
}

/// The requested faults that this machine supports. Prints why the others are unavailable.
fn able(world: &World, options: &Options, print: &mut dyn FnMut(&str)) -> Vec<&'static Nemesis> {
    let is_asked = |nemesis: &&&Nemesis| match &options.faults {
        Some(names) => names.iter().any(|name| name == nemesis.name),
        None => true,
    };
    let mut able = Vec::new();
    for nemesis in nemesis::ALL.iter().filter(is_asked) {
        match (nemesis.available)(world) {
            Ok(()) => able.push(*nemesis),
            Err(why) => print(&format!("no {}: {why}", nemesis.name)),
        }
    }
    able
}

/// Checks that each fault requested by name was injected.
fn have_happened(
    options: &Options,
    able: &[&Nemesis],
    plan: &[Planned],
    faults: &[FaultRecord],
) -> Result<(), String> {
    for name in options.faults.iter().flatten() {
        if able.iter().all(|nemesis| nemesis.name != name) {
            return Err(format!("{name} is unavailable here"));
        }
        let mut tried = faults.iter().filter(|fault| fault.fault == *name).peekable();
        let is_planned = plan.iter().any(|planned| planned.fault == *name);
        if is_planned && tried.peek().is_some() && tried.all(|fault| fault.outcome == Outcome::Skipped) {
            return Err(format!("{name} was never injected"));
        }
    }
    Ok(())
}

/// Monitors the VMs from before the first fault to the end.
struct Monitors {
    probe: Probe,
    forbidden: LeakProbe,
    enforced: Instant,
    broadcasters: Broadcasters,
    rows: AllRows,
    since: Mark,
    since_ms: u64,
}

impl Monitors {
    fn start(world: &World) -> Result<Self> {
        let lab: &Lab = &world.lab;
        let (forbidden, enforced) = firewall::enforce(lab, &world.options)?;
        let vms = || lab.vms().filter(|vm| !firewall::is_denied(vm));
        let probe = lab.probe(
            &ProbePlan::new()
                .batched()
                .with_control()
                .all_pairs(lab.office().into_iter().chain(vms()), Duration::from_millis(PROBE_INTERVAL_MS)),
        )?;
        let broadcasters = Broadcasters::start(lab.site_machines().chain(vms()))?;
        probe.wait_until_calm(probe.mark(), CALM, TIMEOUT, |_| true)?;
        let (rows, since) = (lab.rows()?, probe.mark());
        Ok(Self { probe, forbidden, enforced, broadcasters, rows, since, since_ms: world.record.now_ms() })
    }
}
