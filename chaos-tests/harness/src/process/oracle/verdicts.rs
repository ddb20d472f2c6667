//! Compares `verify` with the probes: it must not say that all is well while a pair stays silent. No fault
//! excuses that. Only switches that stop all at once get more time, and [`super::laws`] judges them.

use super::{Effect, Timeline, silences::Gap};
use crate::process::Violation;

/// The time that `verify` has to notice a silence.
const NOTICE_MS: u64 = 5_000;
/// After a long silence, a guest uses a repaired path only with its next ARP request.
const ARP_MS: u64 = 1_000;

impl Timeline {
    /// Returns the first false verdict of each gap.
    pub fn judge_verdicts(&self) -> Vec<Violation> {
        self.gaps.iter().filter_map(|gap| self.false_verdict(gap)).collect()
    }

    fn false_verdict(&self, gap: &Gap) -> Option<Violation> {
        let verdict = self.verdicts.iter().find(|verdict| {
            verdict.is_well
                && verdict.network == gap.network()
                && verdict.asked_ms > gap.from_ms + NOTICE_MS
                && verdict.answered_ms + ARP_MS < gap.until_ms
                && !self.has_stopped_vm(gap, verdict.asked_ms - NOTICE_MS, verdict.answered_ms)
                && !self.faults.iter().any(|fault| {
                    fault.effect == Effect::SwitchesStopped
                        && fault.overlaps(verdict.asked_ms - NOTICE_MS, verdict.answered_ms)
                })
        })?;
        let what = format!(
            "`verify {}` said that all is well, but {} was silent from {} to {} ms",
            verdict.network, gap.pair, gap.from_ms, gap.until_ms
        );
        Some(Violation { oracle: "verdicts".into(), at_ms: verdict.asked_ms, what })
    }

    /// A VM that does not run says nothing about its network. Nor does one that is between two hosts.
    fn has_stopped_vm(&self, gap: &Gap, from_ms: u64, until_ms: u64) -> bool {
        let mut faults = self.faults.iter().filter(|fault| fault.overlaps(from_ms, until_ms));
        faults.any(|fault| matches!(fault.effect, Effect::VmsStopped(host) if gap.has_host(host)))
            || self.migrations_of(gap).any(|migration| migration.overlaps(from_ms, until_ms))
    }
}

#[cfg(test)]
mod tests {
    use asterism_lab::HostName;

    use super::{Effect::*, *};
    use crate::process::{Fault, Verdict};

    const OWN: HostName = HostName::new(1, 1);

    fn well(asked_ms: u64) -> Verdict {
        Verdict { network: "blue".into(), asked_ms, answered_ms: asked_ms + 10, is_well: true }
    }

    /// Judges a gap from 20 to 40 s, with a fault in its first half.
    fn judge(effect: Effect, verdicts: &[Verdict]) -> Vec<u64> {
        let (pair, hosts, from_ms) = ("office - a".into(), vec![OWN], 20_000);
        let timeline = Timeline {
            hosts_per_pool: 3,
            gateway_pool: Some(1),
            is_main_shared: false,
            faults: vec![Fault { effect, from_ms, until_ms: 30_000 }],
            gaps: vec![Gap { pair, hosts, is_main: true, from_ms, until_ms: 40_000, ..Gap::default() }],
            verdicts: verdicts.into(),
            ..Timeline::default()
        };
        timeline.judge_verdicts().iter().map(|violation| violation.at_ms).collect()
    }

    #[test]
    fn all_is_well_is_false_after_five_seconds_of_silence_whatever_the_fault() {
        for effect in
            [VlanGone, VlanBroken(OWN), HostDown(OWN), NoLeader, Stall, VmsStopped(HostName::new(1, 2))]
        {
            assert_eq!(judge(effect, &[1_000, 25_000, 25_001, 26_000].map(well)), [25_001], "{effect:?}");
        }
    }

    #[test]
    fn only_a_good_verdict_on_the_same_network_counts() {
        let bad = Verdict { is_well: false, ..well(30_000) };
        let other = Verdict { network: "red".into(), ..well(31_000) };
        assert_eq!(judge(VlanGone, &[bad, other, well(32_000)]), [32_000]);
    }

    #[test]
    fn a_verdict_may_be_from_any_moment_of_its_call() {
        let early = Verdict { answered_ms: 27_000, ..well(24_000) };
        let late = Verdict { answered_ms: 39_000, ..well(37_000) };
        assert_eq!(judge(VlanGone, &[early, late, well(41_000), well(38_900)]), [38_900]);
    }

    #[test]
    fn the_silence_of_a_stopped_vm_counts_from_its_start() {
        assert_eq!(judge(VmsStopped(OWN), &[29_000, 35_000, 35_001].map(well)), [35_001]);
    }
}
