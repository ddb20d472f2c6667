//! Linearizability check of a single read/write register.
//!
//! Every write has a value of its own. A write and the reads that saw it span a *zone*: from the first end
//! among them to the last beginning, or the other way round. If the first end comes before the last
//! beginning, the value must have held all the time between; else it may have held for an instant, anywhere
//! between. A history is linearizable just when no read ends before its write begins, no two zones of the
//! first kind overlap, and none of the second kind lies within one of the first (P. B. Gibbons and E. Korach,
//! "Testing Shared Memories", SIAM Journal on Computing 26, 1997). The test below compares that with trying
//! all orders.

use std::collections::BTreeMap;

use super::Moment;

/// The reads and writes of one register.
#[derive(Debug, Clone)]
pub struct Register {
    writes: BTreeMap<u64, Access>,
    reads: Vec<(u64, Access)>,
}

#[derive(Debug, Clone, Copy)]
struct Access {
    begun: Moment,
    /// [`Moment::MAX`] if the outcome is unknown.
    ended: Moment,
}

#[derive(Debug, Clone, Copy)]
struct Zone {
    value: u64,
    first_end: Moment,
    last_begin: Moment,
}

impl Register {
    /// A register with the initial value `value`.
    pub fn new(value: u64) -> Self {
        Self { writes: [(value, Access { begun: 0, ended: 0 })].into(), reads: Vec::new() }
    }

    /// `ended` is absent where the write may take effect at any time, or never.
    pub fn wrote(&mut self, value: u64, begun: Moment, ended: Option<Moment>) {
        self.writes.insert(value, Access { begun, ended: ended.unwrap_or(Moment::MAX) });
    }

    pub fn read(&mut self, value: u64, begun: Moment, ended: Moment) {
        self.reads.push((value, Access { begun, ended }));
    }

    pub fn reads(&self) -> usize {
        self.reads.len()
    }

    /// # Errors
    /// No order of the operations explains what was read.
    pub fn judge(&self) -> Result<(), String> {
        let mut zones: BTreeMap<u64, Zone> = BTreeMap::new();
        for (value, access) in &self.writes {
            let zone = Zone { value: *value, first_end: access.ended, last_begin: access.begun };
            zones.insert(*value, zone);
        }
        for (value, read) in &self.reads {
            let Some((zone, write)) = zones.get_mut(value).zip(self.writes.get(value)) else {
                return Err(format!("{value} was read but never written"));
            };
            if read.ended < write.begun {
                return Err(format!("{value} was read before its write began"));
            }
            zone.first_end = zone.first_end.min(read.ended);
            zone.last_begin = zone.last_begin.max(read.begun);
        }
        let (mut lasting, brief): (Vec<Zone>, Vec<Zone>) =
            zones.into_values().partition(|zone| zone.first_end < zone.last_begin);
        lasting.sort_by_key(|zone| zone.first_end);
        if let Some(pair) = lasting.windows(2).find(|pair| pair[1].first_end < pair[0].last_begin) {
            return Err(describe_overlap(pair[0], pair[1]));
        }
        for inner in brief {
            let before = lasting.partition_point(|outer| outer.first_end < inner.last_begin);
            let outer = before.checked_sub(1).map(|last| lasting[last]);
            if let Some(outer) = outer.filter(|outer| inner.first_end < outer.last_begin) {
                return Err(describe_overlap(outer, inner));
            }
        }
        Ok(())
    }
}

fn describe_overlap(one: Zone, other: Zone) -> String {
    format!(
        "{} was the value until at least {}, but {} was seen in between, from {} to {}",
        one.value, one.last_begin, other.value, other.first_end, other.last_begin
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::Rng;

    #[derive(Clone, Copy, Debug)]
    struct Step {
        access: Access,
        value: u64,
        is_write: bool,
    }

    /// Tries every order that is consistent with real time.
    fn has_order(left: &[Step], holds: u64) -> bool {
        if left.iter().all(|step| step.access.ended == Moment::MAX) {
            return true; // what is unknown may never have happened
        }
        (0..left.len()).any(|next| {
            let step = left[next];
            let mut rest = left.to_vec();
            rest.remove(next);
            rest.iter().all(|other| other.access.ended > step.access.begun)
                && (step.is_write || step.value == holds)
                && has_order(&rest, step.value)
        })
    }

    #[test]
    fn the_zone_algorithm_agrees_with_exhaustive_search() {
        let mut verdicts = [0, 0];
        for seed in 0..4000 {
            let mut rng = Rng::of(seed, "register");
            let writes = rng.between(1, 3);
            let mut register = Register::new(0);
            let mut steps = Vec::new();
            for number in 0..rng.between(2, 6) {
                // No two moments are the same, as with a clock of nanoseconds.
                let begun = rng.between(1, 30) * 100 + number * 2;
                let ended = begun + rng.between(1, 12) * 100 + 1;
                let is_write = number < writes;
                let value = if is_write { number + 1 } else { rng.below(writes + 1) };
                let is_unknown = is_write && rng.chance(20);
                let access = Access { begun, ended: if is_unknown { Moment::MAX } else { ended } };
                if is_write {
                    register.wrote(value, begun, (!is_unknown).then_some(ended));
                } else {
                    register.read(value, begun, ended);
                }
                steps.push(Step { access, value, is_write });
            }
            let expected = has_order(&steps, 0);
            assert_eq!(register.judge().is_ok(), expected, "seed {seed}: {steps:?} {:?}", register.judge());
            verdicts[usize::from(expected)] += 1;
        }
        assert!(verdicts.iter().all(|count| *count > 500), "both happen: {verdicts:?}");
    }

    #[test]
    fn an_old_value_after_a_new_one_is_reported() {
        let mut register = Register::new(7);
        register.wrote(8, 10, Some(20));
        register.read(7, 30, 40);
        let problem = register.judge().unwrap_err();
        assert!(
            problem.starts_with("7 was the value until at least 30, but 8 was seen in between"),
            "{problem}"
        );
    }
}
