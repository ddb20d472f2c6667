//! Checks that host faults explain every gap between VMs. Controller faults alone excuse no gap. A busy
//! machine excuses only the measured stalls of the monitors, or of the switches at that time.

use std::time::Duration;

use asterism_lab::{HostName, OFFICE, probe::Gap};

use super::{
    super::{
        run_report::{FaultRecord, Outcome, Silence},
        setup::OTHER,
        world::{FaultWindow, HostOutage, World},
    },
    Evidence,
    delays::Delay,
};

/// Shorter gaps are ignored: a switch drops a packet or two when a bridge is added or removed.
pub(in super::super) const LEAST: Duration = Duration::from_millis(100);
/// Limit without a host fault, when only unused tunnels change.
const CALM_MS: u64 = 600;
/// A monitor stall this long suggests a stalled switch, which loses its tunnels after 300 ms without CPU.
const STARVED_MS: u64 = 150;
/// Time for such a switch to restore its tunnels and relearn addresses.
const REVIVAL_MS: u64 = 2_000;
/// Limit after one host fails: 300 ms for BFD, plus bond failover and machine stalls.
const TURN_MS: u64 = 2_500;
/// Limit after both center and standby fail, when the controllers must elect new ones.
const ELECT_MS: u64 = 40_000;
/// From a host's return until its VMs are reached: its tunnels come up, and addresses are learned again.
const RETURN_MS: u64 = 20_000;
/// A second fault so soon after the first meets a network without standbys.
const ALONE_MS: u64 = 10_000;

pub(super) fn judge(world: &World, evidence: &Evidence<'_>, delays: &[Delay]) -> Vec<Silence> {
    let stall_ms = u64::try_from(evidence.stall.as_millis()).unwrap_or(u64::MAX);
    let host = |vm: &str| world.lab.vm(vm).map(|vm| vm.host()).ok();
    let silence = |gap: &Gap| {
        let from_ms = evidence.probed_from_ms + u64::try_from(gap.after.as_millis()).unwrap_or(u64::MAX);
        let until_ms = from_ms + u64::try_from(gap.length.as_millis()).unwrap_or(u64::MAX);
        let hosts = [host(&gap.from), host(&gap.to)];
        let stall_ms = stall_ms.max(longest(delays, &world.outages, from_ms, until_ms));
        let has_standby = disabled(evidence.faults, from_ms) + 1 < usize::from(world.options.hosts).max(2);
        let allowed = allowed(&world.outages, hosts, has_standby, from_ms, until_ms)
            .max(starved(stall_ms))
            .max(half_exchanged(evidence.faults, &world.fault_windows, from_ms));
        let pair = format!("{} - {}", gap.from, gap.to);
        Silence { pair, from_ms, until_ms, is_too_long: until_ms - from_ms > allowed }
    };
    // Any fault can prolong a conversion's gap, because hosts of different shapes exchange no frames.
    let is_converted = |gap: &Gap| world.conversions > 0 && gap.from.starts_with(OTHER);
    // Only a leader replaces a root that has lost the VLAN, so faults of controllers prolong that gap.
    evidence.gaps.iter().filter(|gap| !is_converted(gap) && gap.from != OFFICE).map(silence).collect()
}

/// A root without carrier exchanges roles with its standby. Their tunnel is down until both are written.
fn half_exchanged(faults: &[FaultRecord], controllers: &[FaultWindow], from_ms: u64) -> u64 {
    let end_of = |names: &[&str]| {
        let active = faults.iter().filter(|it| (it.from_ms..it.until_ms).contains(&from_ms));
        active.filter(|it| names.contains(&it.fault.as_str())).map(|it| it.until_ms).max()
    };
    let begun = controllers.iter().filter(|it| it.from_ms <= from_ms);
    let of_controllers = begun.filter_map(|it| it.until_ms).max().filter(|end| *end > from_ms);
    let written = end_of(&["carrier"]).and(end_of(&["ovsdb-hang", "management"]).max(of_controllers));
    written.map_or(0, |end| end - from_ms + TURN_MS)
}

/// How many hosts may lack their roles because they were disabled. Faults of XAPI hide their return, since
/// a master that starts shows all hosts as disabled.
fn disabled(faults: &[FaultRecord], at_ms: u64) -> usize {
    let begun = || faults.iter().filter(|it| it.outcome == Outcome::Installed && it.from_ms <= at_ms);
    let back_at = |disabling: &FaultRecord| {
        let hiding = begun().filter(|it| it.fault.starts_with("xapi-"));
        hiding.fold(disabling.until_ms + ALONE_MS, |end, it| match it.from_ms <= end {
            true => end.max(it.until_ms + ALONE_MS),
            false => end,
        })
    };
    begun().filter(|it| it.fault == "host-disable" && at_ms <= back_at(it)).count()
}

/// The gap that a monitor stall of this length excuses.
fn starved(stall_ms: u64) -> u64 {
    if stall_ms < STARVED_MS { 0 } else { stall_ms.saturating_add(REVIVAL_MS) }
}

/// The longest stall of a switch at the start of a gap or during it, on hosts without a fault.
fn longest(delays: &[Delay], outages: &[HostOutage], from_ms: u64, until_ms: u64) -> u64 {
    let around = |delay: &&Delay| {
        delay.until_ms + STARVED_MS >= from_ms && delay.until_ms.saturating_sub(delay.length_ms) <= until_ms
    };
    let is_faulted = |delay: &Delay| {
        let began = delay.until_ms.saturating_sub(delay.length_ms);
        outages
            .iter()
            .filter(|outage| outage.host == delay.host)
            .any(|outage| outage.from_ms <= delay.until_ms && outage.until_ms.is_none_or(|end| end >= began))
    };
    let of_machine = delays.iter().filter(around).filter(|delay| !is_faulted(delay));
    of_machine.map(|delay| delay.length_ms).max().unwrap_or(0)
}

/// The gap between two VMs that the host outages around that time allow.
fn allowed(
    outages: &[HostOutage],
    own: [Option<HostName>; 2],
    has_standby: bool,
    from_ms: u64,
    until_ms: u64,
) -> u64 {
    let around = |outage: &&HostOutage, after: u64| {
        outage.from_ms <= until_ms && outage.until_ms.is_none_or(|end| end + after >= from_ms)
    };
    let mut of_own = outages.iter().filter(|outage| own.contains(&Some(outage.host)));
    let until_back = of_own.rfind(|outage| around(outage, RETURN_MS)).map_or(0, |last| {
        let end = last.until_ms.map_or(until_ms, |end| end + RETURN_MS);
        end.saturating_sub(from_ms)
    });
    let until_others_carry = match outages.iter().filter(|outage| around(outage, ALONE_MS)).count() {
        0 => CALM_MS,
        1 if has_standby => TURN_MS,
        _ => ELECT_MS,
    };
    until_back.max(until_others_carry)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outage(host: u8, from_ms: u64, until_ms: u64) -> HostOutage {
        HostOutage { host: HostName::new(1, host), from_ms, until_ms: Some(until_ms) }
    }

    fn installed((fault, from_ms, until_ms): (&str, u64, u64)) -> FaultRecord {
        let (fault, what) = (fault.into(), String::new());
        FaultRecord { place: 0, fault, outcome: Outcome::Installed, what, from_ms, until_ms }
    }

    fn allowed_between(outages: &[HostOutage], from_ms: u64, until_ms: u64) -> u64 {
        allowed(outages, [Some(HostName::new(1, 1)), Some(HostName::new(1, 2))], true, from_ms, until_ms)
    }

    #[test]
    fn a_silence_is_explained_by_its_own_host_by_one_other_or_by_several() {
        assert_eq!(allowed_between(&[], 5_000, 5_300), CALM_MS);
        assert_eq!(allowed_between(&[outage(3, 5_000, 9_000)], 5_100, 5_500), TURN_MS);
        let two = [outage(3, 5_000, 9_000), outage(4, 6_000, 9_000)];
        assert_eq!(allowed_between(&two, 6_100, 9_500), ELECT_MS);
        let own = [outage(1, 5_000, 9_000)];
        assert_eq!(allowed_between(&own, 5_000, 10_000), 4_000 + RETURN_MS);
        assert_eq!(allowed_between(&own, 40_000, 41_000), CALM_MS, "that was long ago");
        let before = [outage(1, 5_000, 9_000), outage(3, 28_000, 31_000), outage(4, 28_000, 31_000)];
        assert_eq!(allowed_between(&before, 28_500, 32_000), ELECT_MS, "it is not what cuts it off now");
    }

    #[test]
    fn a_delayed_write_excuses_a_gap_only_together_with_a_lost_carrier() {
        let faults = [("ovsdb-hang", 1_000, 4_000), ("carrier", 2_000, 9_000)].map(installed);
        let controllers = [FaultWindow { node: 1, from_ms: 6_000, until_ms: Some(10_000) }];
        assert_eq!(
            [1_500, 3_000, 5_000, 7_000, 9_500].map(|at| half_exchanged(&faults, &controllers, at)),
            [0, 1_000 + TURN_MS, 0, 3_000 + TURN_MS, 0]
        );
    }

    #[test]
    fn a_disabled_host_is_no_standby_until_its_pool_can_show_its_return() {
        let faults = [
            ("xapi-restart", 1_000, 1_000),
            ("host-disable", 7_478, 9_947),
            ("xapi-away", 14_079, 21_060),
            ("xapi-forgets", 24_816, 25_078),
            ("xapi-away", 50_594, 55_958),
        ]
        .map(installed);
        assert_eq!([2_000, 8_000, 31_964, 36_000, 51_000].map(|at| disabled(&faults, at)), [0, 1, 1, 0, 0]);
        let without_standby = |outages: &[HostOutage]| allowed(outages, [None; 2], false, 31_964, 35_163);
        assert_eq!(without_standby(&[]), CALM_MS, "a disabled host alone excuses nothing");
        assert_eq!(without_standby(&[outage(1, 31_501, 33_721)]), ELECT_MS);
    }

    #[test]
    fn a_stall_excuses_only_its_measured_duration() {
        assert_eq!([starved(0), starved(STARVED_MS - 1), starved(400)], [0, 0, 400 + REVIVAL_MS]);
    }

    #[test]
    fn a_stalled_switch_excuses_a_gap_unless_its_host_was_frozen() {
        let delay = Delay { host: HostName::new(1, 3), until_ms: 5_400, length_ms: 400 };
        assert_eq!(longest(&[delay], &[], 5_300, 7_000), 400);
        assert_eq!(longest(&[delay], &[], 8_000, 9_000), 0, "that was before");
        assert_eq!(longest(&[delay], &[outage(3, 5_000, 5_400)], 5_300, 7_000), 0);
    }
}
