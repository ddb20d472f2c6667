//! Checks the laws of verdicts against the probes, for the faults that last a minute: a sick port, and
//! switches that have all stopped.
//!
//! | promise | law |
//! |---|---|
//! | `culprits` | After a minute of loss, `verify` fails, and a critical alarm names the right host. |
//! | `lasting alarms` | Once that is told, nothing but the repair improves the verdict or ends the alarm. |
//! | `waits` | A wait fails while VMs lose traffic, and succeeds while `verify` passes. |
//! | `sick centers` | After its deadline, a sick port costs no VMs of other hosts their large probes. |
//!
//! A leader finds a fault from evidence in its own memory. So a time without a leader starts each deadline
//! again that has not passed, but excuses nothing else.

mod sick_centers;
#[cfg(test)]
mod tests;

use super::{AlarmEvent, Effect, Fault, Sample, SickPort, Timeline, Verdict, silences::deadline};
use crate::process::{Violation, setup::MAIN};

pub const MINUTE_MS: u64 = 60_000;
/// An alarm begins so long after the leader has found its problem, at most: the problem must last for 4 s,
/// and the leader looks every 2 to 4 s.
const ALARM_MS: u64 = 10_000;
/// A pair still suffers from a sick port if it has lost a large probe in this time. With the mildest defect
/// it loses four on average.
const RECENT_MS: u64 = 10_000;
/// A wait may fail for this time while `verify` passes: a test of packets of full size gets 10 s, and a
/// planned move may follow it.
const WORK_MS: u64 = 20_000;
/// Fewer answers in that time say nothing, since operators' changes hold up single waits.
const LEAST_WAITS: usize = 10;

/// A fault that lasts for more than a minute.
struct Lasting<'a> {
    fault: Fault,
    /// `None` if all switches have stopped.
    port: Option<&'a SickPort>,
}

impl Timeline {
    /// The first law. Returns the first violation of each fault.
    pub fn judge_culprits(&self) -> Vec<Violation> {
        let judge = |lasting: Lasting<'_>| {
            self.overdue(&lasting, &self.verdicts).find_map(|verdict| {
                let (fault, at_ms) = (lasting.fault, verdict.asked_ms);
                let is_told = self.standing(at_ms).any(|it| it.is_critical && self.names(it, &lasting));
                let what = match (verdict.is_well, is_told) {
                    (true, _) => "`verify` passes",
                    (false, false) => "no critical alarm names the host",
                    (false, true) => return None,
                };
                Some(violation("culprits", at_ms, format!("VMs lose traffic, and {what}: {fault}")))
            })
        };
        self.lasting().filter_map(judge).collect()
    }

    /// The second law. Returns the first violation of each fault.
    pub fn judge_lasting_alarms(&self) -> Vec<Violation> {
        self.lasting().filter_map(|lasting| self.first_improvement(&lasting)).collect()
    }

    /// The third law.
    pub fn judge_waits(&self) -> Vec<Violation> {
        let false_success = |lasting: Lasting<'_>| {
            // A wait leaves out the hosts that the leader does not reach.
            let mut waits = self.overdue(&lasting, &self.waits);
            let wait =
                waits.find(|it| it.is_well && !self.is_disturbed(it.asked_ms, it.answered_ms, blinds))?;
            let what = format!("a wait for {MAIN} succeeds while VMs lose traffic: {}", lasting.fault);
            Some(violation("waits", wait.asked_ms, what))
        };
        self.lasting().filter_map(false_success).chain(self.needless_wait()).collect()
    }

    fn lasting(&self) -> impl Iterator<Item = Lasting<'_>> {
        let stops = self.faults.iter().filter(|fault| fault.effect == Effect::SwitchesStopped);
        let sick = self.sick_ports.iter().map(|port| Lasting { fault: port.fault(), port: Some(port) });
        stops.map(|fault| Lasting { fault: *fault, port: None }).chain(sick)
    }

    /// The answers about the main network that were given after the alarm was due, while VMs lost traffic.
    fn overdue<'a>(
        &self,
        lasting: &Lasting<'_>,
        answers: &'a [Verdict],
    ) -> impl Iterator<Item = &'a Verdict> {
        let Fault { from_ms, until_ms, .. } = lasting.fault;
        let due_ms = match lasting.port {
            Some(port) => port.deadline(&self.faults, MINUTE_MS.min(port.handover_ms + ALARM_MS)),
            None => deadline(&self.faults, from_ms, MINUTE_MS, Effect::hides_all),
        };
        let answers = of_main(answers, due_ms, until_ms);
        answers.filter(|answer| self.vms_suffer(lasting, answer.asked_ms))
    }

    /// Whether the probes show that VMs of the faulty hosts lose traffic at this time.
    fn vms_suffer(&self, lasting: &Lasting<'_>, at_ms: u64) -> bool {
        let Some(port) = lasting.port else {
            return self.gaps.iter().any(|gap| gap.is_main && (gap.from_ms..gap.until_ms).contains(&at_ms));
        };
        let own = || port.samples.iter().filter(|sample| sample.span.has_host(port.host));
        let is_recent =
            |sample: &&Sample| (at_ms.saturating_sub(RECENT_MS)..=at_ms).contains(&sample.span.from_ms);
        // A VM that has migrated away has no later sample on this host.
        own().filter(is_recent).any(|sample| sample.lost > 0) && own().any(|it| it.span.from_ms > at_ms)
    }

    /// Whether an alarm names the faulty host. With two hosts in a pool, nobody can tell which one is sick.
    fn names(&self, alarm: &AlarmEvent, lasting: &Lasting<'_>) -> bool {
        match (lasting.port, alarm.kind.as_str()) {
            (Some(_), "sick_path" | "lossy_link") if !self.has_witness() => true,
            (Some(port), kind) => kind == "sick_host" && alarm.host == Some(port.host),
            (None, kind) => kind == "interface_error" && alarm.host.is_some(),
        }
    }

    /// The first sign that things are better, between the fault's first alarm and its repair.
    fn first_improvement(&self, lasting: &Lasting<'_>) -> Option<Violation> {
        let Fault { from_ms, until_ms, .. } = lasting.fault;
        let events = self.alarms.iter().filter(|it| (from_ms..until_ms).contains(&it.at_ms));
        let events = Vec::from_iter(events.filter(|it| self.names(it, lasting)));
        let told_ms = events.iter().find(|it| !it.has_ended)?.at_ms;
        // A host without VMs that its pool has disabled is in maintenance, which raises no alarm.
        let host = lasting.port.map(|port| port.host);
        let is_drained =
            |effect| matches!(effect, Effect::Disabled(it) if host.is_none_or(|host| host == it));
        let is_judged = |at_ms| at_ms >= told_ms && !self.is_disturbed(told_ms, at_ms, is_drained);
        let passed = of_main(&self.verdicts, told_ms, until_ms).filter(|it| it.is_well);
        let passed = passed.map(|verdict| (verdict.asked_ms, "`verify` passes again".to_owned()));
        let eased = events.iter().enumerate().filter_map(|(place, event)| {
            let before = events[..place].iter().rfind(|it| it.id == event.id && !it.has_ended)?;
            let is_lowered =
                before.is_critical && !event.is_critical && self.vms_suffer(lasting, event.at_ms);
            let how = if event.has_ended { "has ended" } else { "is only a warning" };
            (event.has_ended || is_lowered).then(|| (event.at_ms, format!("{} {how}", event.id)))
        });
        let (at_ms, what) = passed.chain(eased).filter(|(at_ms, _)| is_judged(*at_ms)).min()?;
        Some(violation("lasting alarms", at_ms, format!("{what} before the repair: {}", lasting.fault)))
    }

    /// The first time in which all waits failed although `verify` always passed.
    fn needless_wait(&self) -> Option<Violation> {
        self.waits.iter().map(|first| first.asked_ms).find_map(|from_ms| {
            let until_ms = from_ms + WORK_MS;
            let always = |answers, is_well| {
                let answers = Vec::from_iter(of_main(answers, from_ms, until_ms));
                answers.len() >= LEAST_WAITS && answers.iter().all(|it| it.is_well == is_well)
            };
            let goes_on = self.waits.last().is_some_and(|last| last.asked_ms >= until_ms);
            let what =
                format!("no wait for {MAIN} has succeeded since {from_ms} ms, although `verify` passes");
            (goes_on && always(&self.waits, false) && always(&self.verdicts, true))
                .then(|| violation("waits", until_ms, what))
        })
    }
}

/// Whether the leader may not reach some host meanwhile.
fn blinds(effect: Effect) -> bool {
    effect.hides_all() || matches!(effect, Effect::Unmanaged(_))
}

/// The answers about the main network that were asked for and given in this time.
fn of_main(answers: &[Verdict], from_ms: u64, until_ms: u64) -> impl Iterator<Item = &Verdict> {
    answers.iter().filter(move |it| it.network == MAIN && from_ms <= it.asked_ms && it.answered_ms < until_ms)
}

fn violation(oracle: &str, at_ms: u64, what: String) -> Violation {
    Violation { oracle: oracle.into(), at_ms, what }
}
