//! Faults overlap in a run, so each gap in the traffic has a limit of its own. This module derives it from
//! the table "How long traffic pauses" of docs/internals/FAILURE-LIMITS.md. Pure, except for
//! [`collect`].
//!
//! The faults that are active when a gap begins set its limit. A later fault extends the limit only if it
//! begins before the limit has passed. Faults of controllers excuse no gap: they only delay a repair that
//! needs the leader.

mod collect;
mod crossings;
mod flushes;
mod leaks;
mod sickness;
mod stalls;
#[cfg(test)]
mod tests;
mod timeline;

use asterism_lab::HostName;

use crate::process::{Silence, Violation};

pub(in crate::process) use collect::timeline;
pub use crossings::{Crossing, CrossingCause};
pub use sickness::{BfdLimit, Sample, SickPort};
pub use timeline::{Effect, Fault, Gap, MigrationRecord, Stalled, Timeline, Verdict};

/// Both ends of a gap show up to one probe interval late, so its length is known to one interval.
const PRECISION_MS: u64 = crate::process::PROBE_INTERVAL_MS;
/// A planned move, or a bond's return to its first uplink.
const PLANNED_MS: u64 = 250;
/// The switches fail over by themselves.
const FAILOVER_MS: u64 = 500;
/// With a gateway, some hosts notice a failed root after 600 ms, and the standby may learn 100 ms late.
const GATEWAY_FAILOVER_MS: u64 = 700;
/// The probes of a VLAN fail, and root and standby exchange roles.
const VLAN_FAILOVER_MS: u64 = 3_000;
/// The same after the VLAN has failed three times at other hosts, within the second of these times.
const FLAPPING_VLAN_FAILOVER_MS: u64 = 34_000;
const FLAPPING_WINDOW_MS: u64 = 60_000;
/// On a link between pools that has lost packets, BFD waits for up to 30 packets instead of 3.
const LOSSY_LINK_MS: u64 = 2_700;
/// A BFD session goes down, and comes up again with one packet a second.
const BFD_RESTART_MS: u64 = 2_500;
/// An election, and the start of BFD on the new tunnels.
const TUNNEL_CHANGE_MS: u64 = 3_000;
/// A new leader waits 3 s for a host, an election takes 1 s, and the new tunnels 2 s.
const REPAIR_MS: u64 = 6_000;
/// The leader gives up on a host that no peer reports on, or whose new tunnels don't come up.
const GIVE_UP_MS: u64 = 10_000;
/// The longest pause between two attempts to connect. No pause is longer than the outage before it.
const RECONNECT_MS: u64 = 10_000;
/// A master that starts shows all hosts as disabled, so the leader ignores that field for this time.
const XAPI_START_MS: u64 = 10_000;
/// The shortest stall that can fail a BFD session: two intervals of a gateway's standby.
const BFD_STALL_MS: u64 = 120;

/// The time by which a gap must have ended, and the row of the table that says so.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Limit {
    until_ms: u64,
    promise: &'static str,
}

impl Timeline {
    /// Returns all gaps with their limits, and a violation for each that is too long.
    pub fn judge(&self) -> (Vec<Silence>, Vec<Violation>) {
        let (mut silences, mut violations) = (Vec::new(), Vec::new());
        for gap in &self.gaps {
            let case = Case::new(self, gap);
            let limit = case.limit();
            let Gap { pair, from_ms, until_ms, .. } = gap.clone();
            let is_too_long = until_ms > limit.until_ms + PRECISION_MS;
            if is_too_long {
                violations.push(Violation {
                    oracle: "silences".into(),
                    at_ms: from_ms,
                    what: case.describe(limit),
                });
            }
            let (limit_ms, promise) = (limit.until_ms - from_ms, limit.promise.into());
            silences.push(Silence { pair, from_ms, until_ms, is_too_long, limit_ms, promise });
        }
        (silences, violations)
    }

    /// Whether one of the selected faults may cost this pair probes in this time.
    pub(super) fn may_be_interrupted(&self, span: &Gap, is_selected: impl Fn(Effect) -> bool) -> bool {
        Case::new(self, span).may_be_interrupted(is_selected)
    }

    /// Whether one of the selected faults is active in this time, or the leader has yet to notice its end.
    pub(super) fn is_disturbed(
        &self,
        from_ms: u64,
        until_ms: u64,
        is_selected: impl Fn(Effect) -> bool,
    ) -> bool {
        let mut faults = self.faults.iter().filter(|fault| is_selected(fault.effect));
        faults.any(|fault| fault.from_ms <= until_ms && from_ms <= noticed_at(fault) + REPAIR_MS)
    }
}

/// One gap, with the faults of its network that began before it ended.
struct Case<'a> {
    gap: &'a Gap,
    faults: Vec<Fault>,
    /// The faults from which the network had not recovered when the gap began, and the later ones.
    active: Vec<ActiveFault>,
    gateway_pool: Option<u8>,
    has_standbys: bool,
    /// Whether a third host can tell which of two has lost the VLAN.
    has_witness: bool,
    slowed_from_ms: u64,
    crossings: &'a [Crossing],
    sick_ports: &'a [SickPort],
    bfd_limits: &'a [BfdLimit],
}

struct ActiveFault {
    fault: Fault,
    /// It depends on all other faults, so it is calculated once.
    recovered_ms: u64,
}

impl<'a> Case<'a> {
    fn new(timeline: &'a Timeline, gap: &'a Gap) -> Self {
        let mut faults = timeline.faults_of(gap);
        faults.retain(|fault| fault.from_ms <= gap.until_ms);
        if gap.is_main || gap.is_bystander {
            faults.retain(|fault| !fault.effect.converts());
        }
        if gap.network() != timeline.guarded {
            faults.retain(|fault| !matches!(fault.effect, Effect::Reset(_) | Effect::Deleted));
        }
        let has_main_tunnels = gap.is_main || gap.is_bystander && timeline.is_main_shared;
        if !has_main_tunnels {
            faults.retain(|fault| {
                !matches!(fault.effect, Effect::LinkDown(_) | Effect::VlanBroken(_) | Effect::VlanGone)
            });
            let may_share =
                timeline.gateway_pool.is_none() && faults.iter().any(|it| it.effect == Effect::TunnelChange);
            if !(timeline.is_main_shared && may_share) {
                faults.retain(|fault| !matches!(fault.effect, Effect::Move(_)));
            }
        }
        let failbacks = timeline.failbacks.iter().filter(|(network, _)| network == gap.network());
        let own = failbacks.map(|(_, failback)| *failback).chain(timeline.migrations_of(gap));
        faults.extend(own.filter(|fault| fault.from_ms <= gap.until_ms));
        faults.sort_by_key(|fault| fault.from_ms);
        let gateway_pool = timeline.gateway_pool.filter(|_| has_main_tunnels);
        let case = Self {
            gap,
            faults,
            active: Vec::new(),
            gateway_pool,
            has_standbys: timeline.hosts_per_pool > 1,
            has_witness: timeline.has_witness(),
            slowed_from_ms: timeline.slowed_from_ms,
            crossings: &timeline.crossings,
            sick_ports: &timeline.sick_ports,
            bfd_limits: &timeline.bfd_limits,
        };
        let all =
            case.faults.iter().map(|it| ActiveFault { fault: *it, recovered_ms: case.recovered_at(it) });
        Self { active: all.filter(|it| gap.from_ms <= it.recovered_ms).collect(), ..case }
    }

    fn limit(&self) -> Limit {
        let mut limit = Limit { until_ms: self.gap.from_ms + PLANNED_MS, promise: "no failure" };
        for fault in self.active() {
            if fault.from_ms > limit.until_ms {
                break;
            }
            if is_short_stall(fault) {
                limit.until_ms += fault.until_ms.saturating_sub(fault.from_ms.max(self.gap.from_ms));
            } else if let Some(own) = self.limit_of(fault) {
                limit = limit.max(own);
            }
        }
        if self.gap.is_idle { self.limit_of_idle_vm(limit) } else { limit }
    }

    fn active(&self) -> impl Iterator<Item = &Fault> {
        self.active.iter().map(|it| &it.fault)
    }

    /// The limit if this fault is the cause. `None` if it interrupts no traffic.
    fn limit_of(&self, fault: &Fault) -> Option<Limit> {
        let start = self.gap.from_ms.max(fault.from_ms);
        let is_own = |host| self.gap.has_host(host);
        let with_leader = |length_ms| self.postponed(start, start + length_ms, fault);
        let may_be_mesh =
            self.faults.iter().any(|other| other.effect == Effect::Conversion && other.from_ms <= start);
        let is_only_path = |one: HostName, other: HostName| {
            // The root's standby has one uplink, unless the VLAN is its second.
            // The other uplinks of any other standby lead to another site.
            let is_apart =
                self.active().any(|other| matches!(other.effect, Effect::SiteTransport | Effect::VlanGone));
            let may_be_single =
                (self.gateway_pool.is_none() || is_apart) && one.pool == other.pool || !self.has_standbys;
            may_be_single && (is_own(one) || is_own(other)) || may_be_mesh && is_own(one) && is_own(other)
        };
        let (until_ms, promise) = match fault.effect {
            Effect::HostDown(host) if is_own(host) => (self.recovered_at(fault), "the VM's own host fails"),
            Effect::PathCut(one, other) if is_only_path(one, other) => {
                let own = Limit { until_ms: fault.until_ms + BFD_RESTART_MS, promise: "the only path fails" };
                return Some(own.max(self.failover(fault, start)));
            }
            Effect::HostDown(_) | Effect::PathCut(..) => return Some(self.failover(fault, start)),
            Effect::Sick(host) => return Some(self.limit_of_sick(fault, host, start)),
            Effect::LinkDown(_) => {
                let own = Limit { until_ms: with_leader(BFD_RESTART_MS), promise: "the root loses the VLAN" };
                return Some(own.max(self.failover(fault, start)));
            }
            Effect::VlanBroken(_) if self.gap.is_with_vlan() && !self.has_witness => {
                (self.recovered_at(fault), "the VLAN fails between its only two hosts")
            }
            Effect::VlanBroken(host)
                if self.gap.is_with_vlan() && self.has_flapped_elsewhere(host, start) =>
            {
                let due = with_leader(FLAPPING_VLAN_FAILOVER_MS);
                let promise = "the VLAN fails after it has flapped at other hosts";
                let own = Limit { until_ms: due.min(self.recovered_at(fault)), promise };
                return Some(own.max(self.failover(fault, start)));
            }
            Effect::VlanGone if self.gap.is_with_vlan() => (self.recovered_at(fault), "no host has the VLAN"),
            Effect::VlanBroken(_) | Effect::VlanGone => {
                let promise = "the VLAN fails with its carrier up";
                let own = Limit { until_ms: with_leader(VLAN_FAILOVER_MS), promise };
                return Some(own.max(self.failover(fault, start)));
            }
            Effect::Move(host) if self.gateway_pool == Some(host.pool) => {
                (with_leader(FAILOVER_MS), "a gateway's root is moved")
            }
            Effect::Conversion => (with_leader(BFD_RESTART_MS), "a network is converted"),
            Effect::TunnelChange => (with_leader(TUNNEL_CHANGE_MS), "a network changes its tunnels"),
            Effect::Reset(host) if is_own(host) => (self.recovered_at(fault), "the switch loses its rules"),
            Effect::Deleted => (self.recovered_at(fault), "the network is deleted"),
            Effect::Rollback => (self.recovered_at(fault), "a backup is restored"),
            Effect::Reset(_) => return None,
            Effect::Stall => (fault.until_ms + BFD_RESTART_MS, "a switch gets no CPU"),
            Effect::SiteTransport if self.is_between_pools() => {
                (self.recovered_at(fault), "the link between sites fails")
            }
            Effect::SiteTransport => return self.limit_inside_pool(fault, start),
            Effect::Migration => return Some(self.limit_of_migration(fault)),
            Effect::VmPaused => (self.recovered_at(fault), "the VM's migration is aborted"),
            Effect::Move(_) | Effect::Disabled(_) | Effect::VmsStopped(_) | Effect::SwitchesStopped => {
                return None;
            }
            Effect::Unmanaged(_) | Effect::XapiDown(_) | Effect::NoLeader | Effect::SiteManagement => {
                return None;
            }
        };
        Some(Limit { until_ms, promise })
    }

    fn has_flapped_elsewhere(&self, host: HostName, start: u64) -> bool {
        let is_elsewhere = |fault: &&Fault| {
            fault.effect == Effect::VlanGone
                || matches!(fault.effect, Effect::VlanBroken(other) | Effect::LinkDown(other) | Effect::HostDown(other)
                    if other != host && other.pool == host.pool)
        };
        let recent =
            self.faults.iter().filter(|it| it.overlaps(start.saturating_sub(FLAPPING_WINDOW_MS), start));
        recent.filter(is_elsewhere).count() >= 3
    }

    fn is_between_pools(&self) -> bool {
        self.gap.pool(self.gateway_pool).is_none()
    }

    fn failover_ms(&self) -> u64 {
        if self.gateway_pool.is_some() { GATEWAY_FAILOVER_MS } else { FAILOVER_MS }
    }

    /// The limit for traffic that passed through a failed host or path at `start`.
    fn failover(&self, failure: &Fault, start: u64) -> Limit {
        let is_in_pool = |pool| failure.effect.unfit_hosts().iter().any(|host| host.pool == pool);
        let affects_standby = |other: &&Fault| {
            other.effect.converts()
                || matches!(other.effect, Effect::Deleted | Effect::Rollback)
                || other.effect == Effect::VlanGone && self.gateway_pool.is_some_and(is_in_pool)
                || matches!(other.effect, Effect::Move(host) if is_in_pool(host.pool))
                || other.effect.unfit_hosts().iter().any(|host| is_in_pool(host.pool))
        };
        let present = self.active.iter().filter(|it| (it.fault.from_ms..=it.recovered_ms).contains(&start));
        let others: Vec<&Fault> =
            present.map(|it| &it.fault).filter(|other| *other != failure).filter(affects_standby).collect();
        let mut earlier = self.faults.iter().filter(|other| other.from_ms <= start);
        let may_be_lossy = self.is_between_pools()
            && self.slowed_from_ms <= start + FAILOVER_MS
            && earlier.any(|other| other.effect == Effect::SiteTransport);
        let late_ms = self.slow_bfd_ms(failure, start) + if may_be_lossy { LOSSY_LINK_MS } else { 0 };
        let is_over = start > failure.until_ms + BFD_RESTART_MS;
        if is_over || self.has_standbys && others.is_empty() {
            return Limit { until_ms: start + late_ms + self.failover_ms(), promise: "a host or path fails" };
        }
        // The leader may elect a host that has failed too.
        let all_fit_at = others.iter().map(|other| other.until_ms).max().unwrap_or(start);
        let elected_at = all_fit_at.clamp(start, start + GIVE_UP_MS);
        let until_ms = self.postponed(start, elected_at + late_ms + REPAIR_MS, failure);
        Limit { until_ms, promise: "a host or path fails while no standby is ready" }
    }

    /// When all roles, tunnels and bonds must be in order again.
    fn recovered_at(&self, fault: &Fault) -> u64 {
        match fault.effect {
            // Probes wait in the queues of a stalled switch. They get lost afterwards, while BFD is down.
            Effect::Stall => fault.until_ms + BFD_RESTART_MS,
            Effect::Migration => self.limit_of_migration(fault).until_ms,
            Effect::VmPaused => fault.until_ms + PLANNED_MS,
            Effect::NoLeader
            | Effect::Unmanaged(_)
            | Effect::XapiDown(_)
            | Effect::SiteManagement
            | Effect::SwitchesStopped
            | Effect::VmsStopped(_) => noticed_at(fault),
            Effect::HostDown(_)
            | Effect::PathCut(..)
            | Effect::Sick(_)
            | Effect::SiteTransport
            | Effect::LinkDown(_)
            | Effect::VlanBroken(_)
            | Effect::VlanGone
            | Effect::Disabled(_)
            | Effect::Move(_)
            | Effect::Conversion
            | Effect::Reset(_)
            | Effect::Deleted
            | Effect::Rollback
            | Effect::TunnelChange => self.postponed(fault.until_ms, noticed_at(fault) + REPAIR_MS, fault),
        }
    }

    /// The deadline of the leader's work on `cause`. The work starts again after each fault that blocks it
    /// before it is due.
    fn postponed(&self, start: u64, mut due: u64, cause: &Fault) -> u64 {
        for fault in self.faults.iter().filter(|fault| *fault != cause) {
            let blocks = match fault.effect {
                Effect::NoLeader | Effect::Unmanaged(_) | Effect::HostDown(_) | Effect::SiteManagement => {
                    true
                }
                Effect::Deleted | Effect::Rollback => true,
                Effect::Reset(_) => false,
                Effect::Stall => !is_short_stall(fault),
                Effect::XapiDown(pool) if cause.effect == Effect::VlanGone => self.gateway_pool == Some(pool),
                Effect::XapiDown(pool) => cause.effect.unfit_hosts().iter().any(|host| host.pool == pool),
                // These wait for their new tunnels.
                Effect::Sick(_) | Effect::PathCut(..) | Effect::SiteTransport => {
                    matches!(cause.effect, Effect::Move(_) | Effect::Conversion | Effect::TunnelChange)
                }
                Effect::LinkDown(_)
                | Effect::VlanBroken(_)
                | Effect::VlanGone
                | Effect::VmsStopped(_)
                | Effect::SwitchesStopped
                | Effect::Disabled(_)
                | Effect::Move(_)
                | Effect::Conversion
                | Effect::TunnelChange
                | Effect::Migration
                | Effect::VmPaused => false,
            };
            if blocks && fault.from_ms <= due && start <= noticed_at(fault) {
                due = due.max(noticed_at(fault) + REPAIR_MS);
            }
        }
        due
    }

    fn describe(&self, limit: Limit) -> String {
        let Gap { pair, from_ms, until_ms, .. } = self.gap;
        let (length_ms, limit_ms) = (until_ms - from_ms, limit.until_ms - from_ms);
        let faults: Vec<String> =
            self.active().filter(|fault| !is_short_stall(fault)).map(Fault::to_string).collect();
        let faults = if faults.is_empty() { "none".into() } else { faults.join(", ") };
        format!(
            "{pair} silent for {length_ms} ms from {from_ms} ms; promised: {limit_ms} ms ({}); faults: {faults}",
            limit.promise
        )
    }
}

/// When the leader must have done work of this length. The work starts again after each fault that `hinders`
/// it before it is due.
pub(super) fn deadline(
    faults: &[Fault],
    from_ms: u64,
    length_ms: u64,
    hinders: impl Fn(Effect) -> bool,
) -> u64 {
    faults.iter().filter(|fault| hinders(fault.effect)).fold(from_ms + length_ms, |due_ms, fault| {
        if fault.from_ms <= due_ms { due_ms.max(noticed_at(fault) + length_ms) } else { due_ms }
    })
}

/// Such a stall only delays the switches.
fn is_short_stall(fault: &Fault) -> bool {
    fault.effect == Effect::Stall && fault.length_ms() < BFD_STALL_MS
}

/// When the leader must have noticed that a fault has ended.
fn noticed_at(fault: &Fault) -> u64 {
    let delay_ms = match fault.effect {
        Effect::HostDown(_) | Effect::Unmanaged(_) | Effect::SiteManagement => {
            fault.length_ms().min(RECONNECT_MS)
        }
        Effect::XapiDown(_) => XAPI_START_MS,
        // The tunnel that was cut, or those of a new standby, must come up.
        Effect::Sick(_) | Effect::PathCut(..) | Effect::SiteTransport | Effect::Move(_) => BFD_RESTART_MS,
        Effect::LinkDown(_)
        | Effect::VlanBroken(_)
        | Effect::VlanGone
        | Effect::VmsStopped(_)
        | Effect::SwitchesStopped
        | Effect::Disabled(_)
        | Effect::Conversion
        | Effect::TunnelChange
        | Effect::Reset(_)
        | Effect::Deleted
        | Effect::Rollback
        | Effect::NoLeader
        | Effect::Stall
        | Effect::Migration
        | Effect::VmPaused => 0,
    };
    fault.until_ms + delay_ms
}
