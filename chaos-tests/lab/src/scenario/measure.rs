//! Measures one event of a scenario: gaps, broadcasts, writes and the time until the networks settle.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant, SystemTime},
};

use nix::time::{ClockId, clock_gettime};

use super::{
    broadcasters::Broadcasters,
    outcome::{Limits, Measured, Promise, Writes, judge, milliseconds},
    run::{Run, TIMEOUT},
    table::sentence,
    tally::Received,
};
use crate::{
    driver::{Baseline, Testbed},
    error::{LabError, Result},
    host::Host,
    lab::Lab,
    probe::ProbePlan,
    rows::Journal,
};

/// With more VMs, each probes only the next one. All pairs would overload the prober.
const PAIRS_UP_TO: usize = 12;
/// Number of pairs with packet loss to list.
const WORST_SHOWN: usize = 3;
/// Loss-free time before an event.
const LULL: Duration = Duration::from_millis(250);

/// When an event is over, so that the wait for loss-free traffic begins.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    AtOnce,
    WhenSettled,
}

impl Run {
    /// Runs an event, and records its figures and the promises that it broke.
    pub(super) fn measure(
        &mut self,
        title: &str,
        promises: &[Promise],
        event: impl FnOnce(&mut Lab) -> Result<()>,
    ) -> Result<()> {
        self.record(title, promises, End::AtOnce, event)
    }

    /// Like [`Self::measure`], but the event lasts until the networks have
    /// [settled](Lab::wait_until_settled).
    pub(super) fn measure_until_settled(
        &mut self,
        title: &str,
        promises: &[Promise],
        event: impl FnOnce(&mut Lab) -> Result<()>,
    ) -> Result<()> {
        self.record(title, promises, End::WhenSettled, event)
    }

    fn record(
        &mut self,
        title: &str,
        promises: &[Promise],
        end: End,
        event: impl FnOnce(&mut Lab) -> Result<()>,
    ) -> Result<()> {
        let figures = self
            .observe(promises, end, event)
            .map_err(|error| LabError::Invalid { what: format!("{title}: {}", error.chain()) })?;
        let seen = Measured { title: title.to_owned(), ..figures };
        eprintln!("   {}", sentence(&seen));
        self.measured.push(seen);
        Ok(())
    }

    fn observe(
        &mut self,
        promises: &[Promise],
        end: End,
        event: impl FnOnce(&mut Lab) -> Result<()>,
    ) -> Result<Measured> {
        let mut monitors = match self.monitors.take() {
            Some(monitors) => monitors,
            None => Monitors::start(&mut self.testbed, self.is_long)?,
        };
        monitors.begin_counting();
        if promises.iter().any(|promise| matches!(promise, Promise::NoRows)) {
            self.testbed.lab.wait_until_unwritten(TIMEOUT)?;
        }
        let (roles_before, before) = (self.roles()?, self.testbed.before()?);
        let (listeners, switch_time_before) = (live_vms(&self.testbed.lab), switch_time(&self.testbed.lab));
        // Let the load from the queries above subside.
        wait_for_lull(&self.testbed)?;
        monitors.broadcasters.take_stalls();

        let (start, began, mut settled_ms) = (Instant::now(), time_of_day()?, None);
        let report = self.testbed.observe(|lab| {
            event(lab)?;
            if end == End::WhenSettled {
                lab.wait_until_settled(self.setup.networks, &self.drained, TIMEOUT)?;
                settled_ms = Some(milliseconds(start.elapsed()));
            }
            Ok(())
        })?;
        let (stalls, took) = (monitors.broadcasters.take_stalls(), start.elapsed());

        let lab = &self.testbed.lab;
        let (broadcasts, twice_at_drains) = monitors.count(lab, &listeners)?;
        let writes = writes_since(&self.testbed, &before)?;
        let mut rows: BTreeMap<String, usize> = BTreeMap::new();
        for (host, _) in &writes.rows {
            *rows.entry(host.to_string()).or_default() += 1;
        }
        let switch_cores = switch_time(lab).saturating_sub(switch_time_before).div_duration_f64(took);
        let seen = Measured {
            began,
            roles: roles_before.to_string(),
            limits: Limits::of(promises),
            pairs: report.flows.len(),
            gap_ms: milliseconds(report.longest_gap()),
            measured_gap_ms: milliseconds(report.longest_measured_gap()),
            lost: report.flows.iter().map(|flow| flow.lost()).max().unwrap_or(0),
            lost_of_all: report.lost(),
            answered_twice: report.duplicates(),
            worst: report.worst(WORST_SHOWN).into_iter().map(ToString::to_string).collect(),
            broadcasts,
            twice_at_drains,
            rows,
            settled_ms,
            stall_ms: stalls.into_iter().map(|(_, length)| milliseconds(length)).max().unwrap_or(0),
            switch_percent: 100.0 * switch_cores / lab.running_hosts().count().max(1) as f64,
            control_lost: report.control_lost,
            ..Measured::default()
        };
        self.monitors = Some(monitors);
        let findings = judge(promises, &seen, &writes, &[roles_before, self.roles()?]);
        Ok(Measured { findings, ..seen })
    }
}

/// The broadcasts that run beside the testbed's probes, from the first event on.
pub(super) struct Monitors {
    broadcasters: Broadcasters,
    /// The first round of broadcasts that no event has counted; `None` before the first event.
    uncounted: Option<usize>,
}

impl Monitors {
    /// Starts the probes and the broadcasts.
    pub(super) fn start(testbed: &mut Testbed, is_long: bool) -> Result<Self> {
        let (lab, interval) = (&testbed.lab, testbed.pace.interval);
        let plan = ProbePlan::new().with_control();
        let plan = if is_long { plan } else { plan.batched() };
        let plan = if lab.vms().count() <= PAIRS_UP_TO {
            plan.all_pairs(lab.vms(), interval)
        } else {
            plan.ring(lab.vms(), interval)
        };
        if plan.flows().is_empty() {
            return Err(LabError::Invalid { what: "nothing to measure: no pair of VMs".into() });
        }
        testbed.start_probing(&plan)?;
        let broadcasters = Broadcasters::start(testbed.lab.vms())?;
        // Ignore losses while the switches learn the VMs' MACs.
        wait_for_lull(testbed)?;
        Ok(Self { broadcasters, uncounted: None })
    }

    /// Otherwise an event also counts the broadcasts since the previous one.
    pub(super) fn count_from_next_event(&mut self) {
        self.uncounted = None;
    }

    fn begin_counting(&mut self) {
        self.uncounted.get_or_insert_with(|| self.broadcasters.tally().calls());
    }

    /// What these VMs have received since the last count, and how many of the duplicates a drain explains.
    fn count(&mut self, lab: &Lab, vms: &BTreeSet<String>) -> Result<(Received, u64)> {
        let tally = self.broadcasters.tally();
        let first = self.uncounted.replace(tally.calls()).unwrap_or_default();
        let received = tally.since(first, |vm| vms.contains(vm));
        let unexplained = tally.apart_from(&drains(lab)?).since(first, |vm| vms.contains(vm));
        let twice_at_drains = received.twice - unexplained.twice;
        Ok((received, twice_at_drains))
    }
}

fn wait_for_lull(Testbed { lab, probe, .. }: &Testbed) -> Result<()> {
    probe.wait_until_calm(probe.mark(), LULL, TIMEOUT, lab.live_pairs()).map(drop)
}

fn writes_since(testbed: &Testbed, before: &Baseline) -> Result<Writes> {
    let rows = testbed.changed_rows(before)?;
    let written = testbed.lab.writes_since(&before.journals)?;
    Ok(Writes {
        rows,
        transactions: written.iter().map(|(host, entry)| (*host, entry.to_string())).collect(),
    })
}

/// When the leader has drained tunnels.
fn drains(lab: &Lab) -> Result<Vec<SystemTime>> {
    Ok(lab.journals()?.values().flat_map(Journal::entries).filter_map(|entry| entry.drained_at).collect())
}

/// Processor time of all running switches so far.
fn switch_time(lab: &Lab) -> Duration {
    lab.hosts().map(Host::switch_cpu_time).sum()
}

/// Names of the VMs on running hosts.
fn live_vms(lab: &Lab) -> BTreeSet<String> {
    let stopped = lab.stopped_hosts();
    lab.vms().filter(|vm| !stopped.contains(&vm.host())).map(|vm| vm.name().to_owned()).collect()
}

/// UTC to the millisecond, as in the logs of the controllers.
fn time_of_day() -> Result<String> {
    let now =
        clock_gettime(ClockId::CLOCK_REALTIME).map_err(|errno| LabError::io("reading the clock", errno))?;
    let (seconds, ms) = (now.tv_sec().rem_euclid(24 * 60 * 60), now.tv_nsec() / 1_000_000);
    Ok(format!("{:02}:{:02}:{:02}.{ms:03}", seconds / 3600, seconds / 60 % 60, seconds % 60))
}
