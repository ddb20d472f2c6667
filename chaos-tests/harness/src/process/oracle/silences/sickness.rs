//! What a sick port has cost, how long the leader has for it, and which gaps it excuses.

use asterism_lab::HostName;
use serde::{Deserialize, Serialize};

use super::{Case, Effect, Fault, Gap, Limit, deadline, is_short_stall};

/// The time in which a center with an unknown defect hands over.
const SLOWEST_HANDOVER_MS: u64 = 60_000;
/// BFD gives up after this number of intervals.
const BFD_MULTIPLIER: u64 = 3;
/// The leader may slow BFD so long after the last brief outage, since outages add up for a minute.
const SLOWED_WITHIN_MS: u64 = 60_000;

/// One [`Effect::Sick`], with the probes of full size that were sent meanwhile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SickPort {
    pub host: HostName,
    pub from_ms: u64,
    pub until_ms: u64,
    /// The time in which a center with this defect must hand over.
    pub handover_ms: u64,
    pub spares_small_packets: bool,
    pub samples: Vec<Sample>,
}

/// The probes of full size of one pair in one second.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    pub span: Gap,
    pub sent: u64,
    pub lost: u64,
}

/// The leader has set the shortest BFD interval of a host; 0 ends the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BfdLimit {
    pub host: HostName,
    pub at_ms: u64,
    pub min_ms: u64,
}

impl SickPort {
    pub fn fault(&self) -> Fault {
        Fault { effect: Effect::Sick(self.host), from_ms: self.from_ms, until_ms: self.until_ms }
    }

    /// When work of this length must be done that needs a leader, witnesses and a healthy successor.
    pub fn deadline(&self, faults: &[Fault], length_ms: u64) -> u64 {
        deadline_of_sick(self.fault(), faults, length_ms)
    }
}

fn deadline_of_sick(sick: Fault, faults: &[Fault], length_ms: u64) -> u64 {
    deadline(faults, sick.from_ms, length_ms, |effect| {
        effect.hides_all()
            || matches!(effect, Effect::Unmanaged(_) | Effect::SiteTransport | Effect::VlanGone)
            || effect != sick.effect && !effect.unfit_hosts().is_empty()
    })
}

impl Case<'_> {
    /// A sick port excuses the gaps of its own VMs, and those of others until its host must have handed over.
    /// A port that passes small packets excuses only the handover itself.
    pub(super) fn limit_of_sick(&self, fault: &Fault, host: HostName, start: u64) -> Limit {
        let port =
            self.sick_ports.iter().find(|it| it.host == host && fault.overlaps(it.from_ms, it.until_ms));
        let due_ms =
            deadline_of_sick(*fault, &self.faults, port.map_or(SLOWEST_HANDOVER_MS, |it| it.handover_ms));
        let may_be_on_path = self.gap.has_host(host) || !self.has_witness || start <= due_ms;
        if may_be_on_path && !port.is_some_and(|port| port.spares_small_packets) {
            Limit { until_ms: self.recovered_at(fault), promise: "a host on the path loses packets" }
        } else {
            self.failover(fault, start)
        }
    }

    /// How much later a failure shows, if a sick port has left slow BFD on the failed host or on a host of
    /// the pair.
    pub(super) fn slow_bfd_ms(&self, failure: &Fault, start: u64) -> u64 {
        let of_host = |host: HostName| {
            let limits = || self.bfd_limits.iter().filter(move |it| it.host == host && it.at_ms <= start);
            let last_normal_ms = limits().rfind(|it| it.min_ms == 0).map_or(0, |it| it.at_ms);
            let is_by_port = |limit: &BfdLimit| {
                let mut sick = self.faults.iter().filter(|fault| fault.effect == Effect::Sick(host));
                sick.any(|fault| fault.overlaps(limit.at_ms.saturating_sub(SLOWED_WITHIN_MS), limit.at_ms))
            };
            let is_explained = limits().filter(|it| it.at_ms > last_normal_ms).any(is_by_port);
            limits().next_back().filter(|_| is_explained).map_or(0, |limit| BFD_MULTIPLIER * limit.min_ms)
        };
        let hosts = failure.effect.unfit_hosts().into_iter().chain(self.gap.hosts.iter().copied());
        hosts.map(of_host).max().unwrap_or(0)
    }

    /// Whether one of the selected faults may cost probes in the time of the gap.
    pub(super) fn may_be_interrupted(&self, is_selected: impl Fn(Effect) -> bool) -> bool {
        let interrupts = |fault: &Fault| {
            let moves = matches!(fault.effect, Effect::Move(_) | Effect::Disabled(_));
            !is_short_stall(fault) && (moves || self.limit_of(fault).is_some())
        };
        self.active().any(|fault| is_selected(fault.effect) && interrupts(fault))
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Effect::*, tests::*},
        *,
    };

    /// The limit of a gap at 20 s, while the root's port is sick from `from_ms` to 40 s.
    fn limit_with_port(from_ms: u64, handover_ms: u64, spares_small_packets: bool) -> u64 {
        let (host, until_ms) = (ROOT, 40_000);
        let mut timeline = with_gap(&[(Sick(host), from_ms, until_ms)], &[OWN, PEER], true, None);
        timeline.sick_ports.push(SickPort {
            host,
            from_ms,
            until_ms,
            handover_ms,
            spares_small_packets,
            samples: Vec::new(),
        });
        timeline.judge().0[0].limit_ms
    }

    #[test]
    fn a_sick_port_excuses_gaps_only_until_the_deadline_of_its_defect() {
        assert_eq!(limit_with_port(5_000, 20_000, false), 28_500);
        assert_eq!(limit_with_port(5_000, 10_000, false), 500);
        assert_eq!(limit_with_port(5_000, 20_000, true), 500);
    }

    #[test]
    fn slow_bfd_excuses_a_late_failover_only_while_it_lasts_and_only_after_a_sick_port() {
        let limit = |faults: Faults, limits: &[(u64, u64)]| {
            let mut timeline = with_gap(faults, &[OWN, PEER], true, None);
            timeline.bfd_limits.extend(limits.iter().map(|&(at_ms, min_ms)| BfdLimit {
                host: ROOT,
                at_ms,
                min_ms,
            }));
            timeline.judge().0[0].limit_ms
        };
        let sick = (Sick(ROOT), 1_000, 5_000);
        assert_eq!(limit(&[sick, ROOT_DIES], &[(4_000, 300)]), 1_400);
        assert_eq!(limit(&[sick, ROOT_DIES], &[(4_000, 300), (15_000, 0)]), 500);
        assert_eq!(limit(&[ROOT_DIES], &[(4_000, 300)]), 500);
    }
}
