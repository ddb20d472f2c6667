//! Compares the alarms with the probes and the faults, in both directions.

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::v1;
use asterism_lab::HostName;
use serde::{Deserialize, Serialize};

use super::{Effect, Timeline, silences::Gap};
use crate::process::{FaultRecord, Outcome, Violation};

/// A pair suffers if it loses more than a tenth in each of three such periods in a row.
const PERIOD_MS: u64 = 10_000;
const SUFFERING_MS: u64 = 3 * PERIOD_MS;
/// An alarm may begin so long after its fault: outages add up for a minute.
const MEMORY_MS: u64 = 60_000;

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
    /// Where a pair suffers while BFD fails, an alarm must name one of its VMs. Returns each pair once.
    pub fn judge_missed_alarms(&self) -> Vec<Violation> {
        let mut pairs = BTreeSet::new();
        let missed = self
            .gaps
            .iter()
            .filter(|gap| self.suffers_from(gap) && self.can_be_told(gap) && !self.is_told(gap));
        let violation = |Gap { pair, from_ms, .. }: &Gap| Violation {
            oracle: "missed alarms".into(),
            at_ms: from_ms + SUFFERING_MS,
            what: format!(
                "{pair} lost over a tenth for 30 s from {from_ms} ms, and no alarm named either VM"
            ),
        };
        missed.filter(|gap| pairs.insert(&gap.pair)).map(violation).collect()
    }

    /// No alarm may become critical without a recent fault of its kind. A migration may not even cause a
    /// warning.
    pub fn judge_false_alarms(&self, injected: &[FaultRecord]) -> Vec<Violation> {
        let is_judged = |alarm: &&AlarmEvent| alarm.is_critical || alarm.kind == "duplicate_mac";
        let judged = self.alarms.iter().filter(is_judged).filter(|alarm| !alarm.has_ended);
        let violation = |alarm: &AlarmEvent| Violation {
            oracle: "false alarms".into(),
            at_ms: alarm.at_ms,
            what: format!("no fault explains {}: {}", alarm.id, alarm.text),
        };
        judged.filter(|alarm| !self.explains(alarm, injected)).map(violation).collect()
    }

    fn suffers_from(&self, first: &Gap) -> bool {
        (0..3).map(|period| first.from_ms + period * PERIOD_MS).all(|from_ms| {
            let gaps = self.gaps.iter().filter(|gap| gap.pair == first.pair);
            let lost_ms = gaps
                .map(|gap| gap.until_ms.min(from_ms + PERIOD_MS).saturating_sub(gap.from_ms.max(from_ms)));
            lost_ms.sum::<u64>() * 10 > PERIOD_MS
        })
    }

    /// BFD failed, a leader could see that, and both VMs ran.
    fn can_be_told(&self, gap: &Gap) -> bool {
        let faults = self.faults.iter().copied().chain(self.migrations_of(gap));
        let faults = faults.filter(|fault| fault.overlaps(gap.from_ms, gap.from_ms + SUFFERING_MS));
        let effects = Vec::from_iter(faults.map(|fault| fault.effect));
        let hinders = |effect| {
            matches!(effect, Effect::NoLeader | Effect::SiteManagement | Effect::Migration | Effect::VmPaused)
                || matches!(effect, Effect::VmsStopped(host) if gap.has_host(host))
        };
        effects.iter().copied().any(fails_bfd) && !effects.into_iter().any(hinders)
    }

    fn is_told(&self, gap: &Gap) -> bool {
        let (earlier, later): (Vec<_>, Vec<_>) =
            self.alarms.iter().partition(|alarm| alarm.at_ms < gap.from_ms);
        let standing = BTreeMap::from_iter(earlier.into_iter().map(|alarm| (&alarm.id, alarm))).into_values();
        let mut told =
            standing.chain(later.into_iter().filter(|alarm| alarm.at_ms <= gap.from_ms + SUFFERING_MS));
        told.any(|alarm| !alarm.has_ended && gap.vms().any(|vm| alarm.vms.contains(&format!("{vm} ("))))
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
            "dead" | "flapping" | "cut_off" | "link_down" | "no_center" | "pools_apart" => had(&fails_bfd),
            "sick_host" | "sick_path" | "lossy_link" => had(&fails_bfd),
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
