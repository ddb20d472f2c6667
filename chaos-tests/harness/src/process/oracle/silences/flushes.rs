//! Some repairs need a flush of MAC addresses by the leader (ADR 27): that of a VM that has migrated, and
//! that of a VM that only answers, after a working path has changed. They may wait for a leader that reaches
//! the hosts. A failover needs no flush.

use super::{Case, Effect, FAILOVER_MS, Fault, Limit, is_short_stall, noticed_at};

/// A migrated VM is reached so long after its old port has gone.
const MIGRATION_MS: u64 = 1_000;
/// A leader flushes a second after it has reached a host.
const FLUSH_MS: u64 = 2_000;

impl Case<'_> {
    pub(super) fn limit_of_migration(&self, migration: &Fault) -> Limit {
        // Until the old port has gone, the leader has nothing to do.
        let until_ms = self.flushed_at(migration.until_ms, migration.until_ms + MIGRATION_MS);
        Limit { until_ms, promise: "the VM migrates" }
    }

    /// Extends the limit for VMs that send to one that only answers.
    pub(super) fn limit_of_idle_vm(&self, limit: Limit) -> Limit {
        let start = self.gap.from_ms;
        let is_failover = |fault: &Fault| {
            matches!(fault.effect, Effect::HostDown(_) | Effect::PathCut(..))
                && fault.from_ms.abs_diff(start) <= FAILOVER_MS
                && start < fault.until_ms
        };
        let causes = || self.active().filter(|fault| fault.from_ms <= limit.until_ms);
        if causes().any(is_failover) || !causes().any(|fault| self.changes_working_path(fault)) {
            return limit;
        }
        let until_ms = self.flushed_at(start, limit.until_ms);
        limit.max(Limit { until_ms, promise: "an idle VM waits for a flush" })
    }

    /// Whether bonds may have left a tunnel that works, or a switch may have missed their announcements.
    fn changes_working_path(&self, fault: &Fault) -> bool {
        match fault.effect {
            Effect::Move(_) | Effect::Disabled(_) | Effect::Conversion | Effect::TunnelChange => true,
            Effect::Sick(_) | Effect::LinkDown(_) | Effect::VlanBroken(_) | Effect::VlanGone => true,
            Effect::Deleted | Effect::Rollback => true,
            Effect::Reset(_) => false,
            Effect::Stall => !is_short_stall(fault),
            Effect::SiteTransport => self.is_between_pools(),
            // The host or path has returned, and the leader steers the bonds back.
            Effect::HostDown(_) | Effect::PathCut(..) => fault.until_ms <= self.gap.from_ms,
            Effect::NoLeader | Effect::Unmanaged(_) | Effect::SiteManagement | Effect::XapiDown(_) => false,
            Effect::VmsStopped(_) | Effect::SwitchesStopped | Effect::Migration | Effect::VmPaused => false,
        }
    }

    /// The deadline of a flush that is needed from `start` on, and is `due` if a leader reaches all hosts.
    fn flushed_at(&self, start: u64, mut due: u64) -> u64 {
        let out_of_reach_from = |fault: &Fault| {
            // A host that is down forwards nothing. It does so again before the leader has reconnected.
            if let Effect::HostDown(_) = fault.effect {
                return Some(fault.until_ms);
            }
            matches!(fault.effect, Effect::NoLeader | Effect::Unmanaged(_) | Effect::SiteManagement)
                .then_some(fault.from_ms)
        };
        let mut outages = Vec::from_iter(
            self.faults.iter().filter_map(|fault| Some((out_of_reach_from(fault)?, noticed_at(fault)))),
        );
        outages.sort_unstable();
        for (from_ms, reached_ms) in outages {
            if from_ms <= due && start <= reached_ms + FLUSH_MS {
                due = due.max(reached_ms + FLUSH_MS);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Effect::*, MigrationRecord, tests::*, *};

    const NO_LEADER: (Effect, u64, u64) = (NoLeader, 19_500, 25_000);

    fn idle(faults: Faults) -> u64 {
        let mut timeline = with_gap(faults, &[OWN, PEER], true, None);
        timeline.gaps[0].is_idle = true;
        timeline.judge().0[0].limit_ms
    }

    /// The VM pauses at 20 s, and its old port goes at 21 s.
    fn migrated(vm: &str) -> MigrationRecord {
        let times = MigrationRecord {
            paused_ms: 19_990,
            resumed_ms: 20_300,
            ended_ms: 21_000,
            ..MigrationRecord::default()
        };
        MigrationRecord { vm: vm.into(), hosts: Some((NEAR, PEER)), ..times }
    }

    fn migrating(faults: Faults, migration: MigrationRecord) -> u64 {
        let timeline = with_gap(faults, &[OWN, PEER], true, None);
        Timeline { migrations: vec![migration], ..timeline }.judge().0[0].limit_ms
    }

    #[test]
    fn an_idle_vm_has_the_usual_limits_while_a_leader_reaches_the_hosts() {
        for faults in [&[][..], &[(Move(ROOT), 19_000, 19_010)], &[ROOT_DIES], &[(Stall, 19_700, 20_100)]] {
            assert_eq!(idle(faults), limit(faults), "{faults:?}");
        }
    }

    #[test]
    fn an_idle_vm_needs_no_leader_for_a_failover() {
        assert_eq!([idle(&[NO_LEADER]), idle(&[NO_LEADER, ROOT_DIES])], [250, 500]);
        assert_eq!(idle(&[(HostDown(NEAR), 15_000, 18_000), NO_LEADER, ROOT_DIES]), 500);
    }

    #[test]
    fn an_idle_vm_waits_for_a_leader_after_a_working_path_has_changed() {
        let moved = (Move(ROOT), 19_000, 19_010);
        assert_eq!([idle(&[moved, NO_LEADER]), limit(&[moved, NO_LEADER])], [7_000, 250]);
        assert_eq!(idle(&[moved, (Unmanaged(ROOT), 19_500, 21_000)]), 4_500);
        assert_eq!(idle(&[moved, (NoLeader, 20_251, 25_000)]), 250);
        let beside_a_dead_host = [(HostDown(NEAR), 10_000, 30_000), moved];
        assert_eq!(idle(&beside_a_dead_host), limit(&beside_a_dead_host));
    }

    #[test]
    fn a_migration_excuses_only_its_own_vm_from_its_pause_on() {
        assert_eq!(["a", "b", "c"].map(|vm| migrating(&[], migrated(vm))), [2_000, 2_000, 250]);
        assert_eq!(migrating(&[], MigrationRecord { paused_ms: 20_251, ..migrated("a") }), 250);
        assert_eq!(migrating(&[NO_LEADER], MigrationRecord { hosts: None, ..migrated("a") }), 550);
        let earlier =
            MigrationRecord { paused_ms: 17_000, resumed_ms: 18_000, ended_ms: 18_999, ..migrated("a") };
        assert_eq!(migrating(&[], earlier), 250);
    }

    #[test]
    fn a_migration_without_a_leader_is_repaired_two_seconds_after_one_leads() {
        let limit = |faults: Faults| migrating(faults, migrated("b"));
        assert_eq!([limit(&[NO_LEADER]), limit(&[(NoLeader, 22_001, 25_000)])], [7_000, 2_000]);
        assert_eq!(limit(&[NO_LEADER, (NoLeader, 26_000, 28_000)]), 10_000);
        assert_eq!(limit(&[(HostDown(NEAR), 5_000, 30_000)]), 2_000);
    }
}
