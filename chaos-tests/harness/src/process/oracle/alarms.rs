//! Compares the alarms with the probes and the faults, in both directions.

use std::collections::BTreeSet;

use asterism_api::v1;
use asterism_lab::HostName;
use serde::{Deserialize, Serialize};

use super::{Effect, Gap, Timeline, silences::deadline};
use crate::process::{FaultRecord, Outcome, Violation};

/// A pair suffers if it loses more than a tenth in each of three such periods in a row.
const PERIOD_MS: u64 = 10_000;
const SUFFERING_MS: u64 = 3 * PERIOD_MS;
/// An alarm may begin so long after its fault: outages add up for a minute.
const MEMORY_MS: u64 = 60_000;
/// A leaf has this number of uplinks. It looks dead if they all fail.
const UPLINKS: usize = 2;

/// An event of an alarm, at the time when an operator got it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlarmEvent {
    pub at_ms: u64,
    pub id: String,
    pub kind: String,
    pub is_critical: bool,
    pub has_ended: bool,
    pub host: Option<HostName>,
    pub vms: String,
    pub text: String,
}

impl AlarmEvent {
    pub(in crate::process) fn of(event: &v1::Event, at_ms: u64) -> Option<Self> {
        let field = |name| event.fields.get(name).cloned();
        Some(Self {
            at_ms,
            id: field("id")?,
            kind: field("alarm")?,
            is_critical: field("severity")? == "critical",
            has_ended: event.kind == "alarm_ended",
            host: field("host").and_then(|host| host.parse().ok()),
            vms: field("vms").unwrap_or_default(),
            text: event.text.clone(),
        })
    }
}

impl Timeline {
    /// Where a pair suffers while BFD fails, a critical alarm must name one of its VMs. A time without a
    /// leader only starts the deadline again. Returns each pair once.
    pub fn judge_missed_alarms(&self) -> Vec<Violation> {
        let mut pairs = BTreeSet::new();
        let periods = self.gaps.iter().map(|gap| {
            let until_ms = deadline(&self.faults, gap.from_ms, SUFFERING_MS, Effect::hides_all);
            Gap { from_ms: until_ms - SUFFERING_MS, until_ms, ..gap.clone() }
        });
        let missed = periods.filter(|it| self.suffers_in(it) && self.can_be_told(it) && !self.is_told(it));
        let violation = |Gap { pair, from_ms, until_ms, .. }| Violation {
            oracle: "missed alarms".into(),
            at_ms: until_ms,
            what: format!(
                "{pair} lost over a tenth for 30 s from {from_ms} ms, and no critical alarm named either VM"
            ),
        };
        missed.filter(|period| pairs.insert(period.pair.clone())).map(violation).collect()
    }

    /// No alarm may become critical without a recent fault of its kind, at the host that it blames. Not even
    /// a warning may call a healthy host sick, or follow from a migration.
    pub fn judge_false_alarms(&self, injected: &[FaultRecord]) -> Vec<Violation> {
        let is_judged = |alarm: &&AlarmEvent| {
            alarm.is_critical || matches!(alarm.kind.as_str(), "duplicate_mac" | "sick_host")
        };
        let judged = self.alarms.iter().filter(is_judged).filter(|alarm| !alarm.has_ended);
        let violation = |alarm: &AlarmEvent| Violation {
            oracle: "false alarms".into(),
            at_ms: alarm.at_ms,
            what: format!("no fault explains {}: {}", alarm.id, alarm.text),
        };
        judged.filter(|alarm| !self.explains(alarm, injected)).map(violation).collect()
    }

    fn suffers_in(&self, period: &Gap) -> bool {
        (0..3).map(|part| period.from_ms + part * PERIOD_MS).all(|from_ms| {
            let gaps = self.gaps.iter().filter(|gap| gap.pair == period.pair);
            let lost_ms = gaps
                .map(|gap| gap.until_ms.min(from_ms + PERIOD_MS).saturating_sub(gap.from_ms.max(from_ms)));
            lost_ms.sum::<u64>() * 10 > PERIOD_MS
        })
    }

    /// BFD failed, a switch could report that, and both VMs ran.
    fn can_be_told(&self, period: &Gap) -> bool {
        let faults = self.faults.iter().copied().chain(self.migrations_of(period));
        let faults = faults.filter(|fault| fault.overlaps(period.from_ms, period.until_ms));
        let effects = Vec::from_iter(faults.map(|fault| fault.effect));
        let hinders = |effect| {
            matches!(effect, Effect::SwitchesStopped | Effect::Migration | Effect::VmPaused)
                || matches!(effect, Effect::VmsStopped(host) if period.has_host(host))
        };
        effects.iter().copied().any(fails_bfd) && !effects.into_iter().any(hinders)
    }

    fn is_told(&self, period: &Gap) -> bool {
        let later = self.alarms.iter().filter(|it| (period.from_ms..=period.until_ms).contains(&it.at_ms));
        let mut told =
            self.standing(period.from_ms).chain(later).filter(|it| it.is_critical && !it.has_ended);
        told.any(|alarm| period.vms().any(|vm| alarm.vms.contains(&format!("{vm} ("))))
    }

    /// Whether the faults of this time may make a host look guilty. It needs a fault of its own, unless so
    /// many of its pool's other hosts have one that no witness is left.
    fn may_be_blamed(&self, host: HostName, from_ms: u64, until_ms: u64) -> bool {
        let recent = self.faults.iter().filter(|fault| fault.overlaps(from_ms, until_ms));
        let effects = Vec::from_iter(recent.map(|fault| fault.effect).filter(|effect| fails_bfd(*effect)));
        let faulty = BTreeSet::from_iter(effects.iter().flat_map(|effect| effect.unfit_hosts()));
        let in_pool = faulty.iter().filter(|other| other.pool == host.pool).count();
        faulty.contains(&host) || in_pool >= UPLINKS || !self.has_witness() && !effects.is_empty()
    }

    /// A kind that is not listed here has no fault in any run.
    fn explains(&self, alarm: &AlarmEvent, injected: &[FaultRecord]) -> bool {
        use Effect::*;
        let from_ms = alarm.at_ms.saturating_sub(MEMORY_MS);
        let had = |is_cause: &dyn Fn(Effect) -> bool| {
            self.faults.iter().any(|fault| fault.overlaps(from_ms, alarm.at_ms) && is_cause(fault.effect))
        };
        let was_injected = |names: &[&str]| {
            let mut recent = injected.iter().filter(|it| it.from_ms <= alarm.at_ms && from_ms <= it.until_ms);
            recent.any(|it| it.outcome != Outcome::Skipped && names.contains(&it.fault.as_str()))
        };
        let is_own = |effect| matches!(effect, HostDown(host) | Unmanaged(host) if alarm.host == Some(host));
        let is_unmanaged = |effect| matches!(effect, HostDown(_) | Unmanaged(_) | SiteManagement | NoLeader);
        match alarm.kind.as_str() {
            "unreachable" => {
                had(&|it| is_own(it) || it == SiteManagement) || had(&fails_bfd) && had(&|it| it == NoLeader)
            }
            "dead" | "sick_host" => alarm.host.is_some_and(|it| self.may_be_blamed(it, from_ms, alarm.at_ms)),
            // These name a victim or a path, whose cause may be any host.
            "flapping" | "cut_off" | "link_down" | "no_center" | "pools_apart" => had(&fails_bfd),
            "sick_path" | "lossy_link" => had(&fails_bfd),
            "interface_error" | "blocked" => had(&is_own),
            "pool_unreachable" | "leader_cut_off" | "firewall_outdated" | "still_open" => had(&is_unmanaged),
            "gateway" => had(&|it| it == VlanGone || !it.unfit_hosts().is_empty()),
            "no_quorum" => had(&|it| it == NoLeader),
            "disk_full" => was_injected(&["disk-full"]),
            "wrong_clock" | "certificate_expires" => was_injected(&["clock", "certificate"]),
            "controller_refused" | "lost_changes" => was_injected(&["revert", "wipe", "damage"]),
            _ => false,
        }
    }
}

fn fails_bfd(effect: Effect) -> bool {
    matches!(effect, Effect::HostDown(_) | Effect::Sick(_) | Effect::PathCut(..) | Effect::SiteTransport)
}

#[cfg(test)]
mod tests {
    use super::{Effect::*, *};
    use crate::process::Fault;

    const OWN: HostName = HostName::new(1, 1);
    const NEAR: HostName = HostName::new(1, 2);

    fn timeline(faults: &[(Effect, u64, u64)], alarms: &[AlarmEvent]) -> Timeline {
        let faults = faults.iter().map(|&(effect, from_ms, until_ms)| Fault { effect, from_ms, until_ms });
        let gap = Gap { pair: "a - b".into(), hosts: vec![OWN, NEAR], until_ms: 90_000, ..Gap::default() };
        Timeline {
            hosts_per_pool: 3,
            faults: faults.collect(),
            gaps: vec![gap],
            alarms: alarms.into(),
            ..Timeline::default()
        }
    }

    fn alarm(kind: &str, at_ms: u64, is_critical: bool) -> AlarmEvent {
        let (kind, vms) = (kind.into(), "a (blue)".into());
        AlarmEvent { at_ms, kind, is_critical, host: Some(OWN), vms, ..AlarmEvent::default() }
    }

    #[test]
    fn a_warning_is_not_enough_and_a_moment_without_a_leader_only_delays_the_alarm() {
        let missed = |faults: &[_], alarm| {
            let faults = [&[(HostDown(OWN), 0, 90_000)], faults].concat();
            Vec::from_iter(timeline(&faults, &[alarm]).judge_missed_alarms().iter().map(|it| it.at_ms))
        };
        let no_leader = [(NoLeader, 20_000, 21_000)];
        assert!(missed(&[], alarm("dead", 29_000, true)).is_empty());
        assert_eq!(missed(&[], alarm("dead", 29_000, false)), [30_000]);
        assert!(missed(&no_leader, alarm("dead", 50_000, true)).is_empty());
        assert_eq!(missed(&no_leader, alarm("dead", 52_000, true)), [51_000]);
    }

    #[test]
    fn a_host_is_called_dead_or_sick_only_after_a_fault_of_its_own() {
        let is_false = |effects: &[Effect], alarm| {
            let faults = Vec::from_iter(effects.iter().map(|effect| (*effect, 0, 10_000)));
            !timeline(&faults, &[alarm]).judge_false_alarms(&[]).is_empty()
        };
        let (dead, sick) = (|| alarm("dead", 9_000, true), || alarm("sick_host", 9_000, false));
        assert!(!is_false(&[PathCut(OWN, NEAR)], dead()) && !is_false(&[Sick(OWN)], sick()));
        assert!(is_false(&[HostDown(NEAR)], dead()) && is_false(&[Sick(NEAR), SiteTransport], sick()));
        assert!(!is_false(&[HostDown(NEAR), HostDown(HostName::new(1, 3))], dead()));
    }
}
