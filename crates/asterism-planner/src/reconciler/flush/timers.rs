//! Timers for flushes that happen once if a condition lasts.

use std::collections::BTreeMap;

use crate::Tick;

/// One timer per condition. An expired timer stays as `None`, so that the same condition starts no other.
#[derive(Debug)]
pub struct Timers<Condition>(BTreeMap<Condition, Option<Tick>>);

impl<Condition: Ord + Copy> Timers<Condition> {
    /// Keeps only the timers of these conditions. Those of new conditions expire `at`.
    pub fn set(&mut self, conditions: impl Iterator<Item = Condition>, at: Tick) {
        self.0 = conditions.map(|it| (it, self.0.get(&it).copied().unwrap_or(Some(at)))).collect();
    }

    /// The conditions whose timers have expired since the last call.
    pub fn expire(&mut self, now: Tick) -> impl Iterator<Item = Condition> {
        self.0.iter_mut().filter_map(move |(condition, at)| at.take_if(|at| *at <= now).map(|_| *condition))
    }

    pub fn deadline(&self) -> Option<Tick> {
        self.0.values().flatten().min().copied()
    }
}

impl<Condition> Default for Timers<Condition> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_timer_expires_once_while_its_condition_lasts() {
        let at = |seconds| Tick::default() + Duration::from_secs(seconds);
        let mut timers = Timers::default();
        timers.set("ab".chars(), at(1));
        timers.set("ac".chars(), at(2));
        assert_eq!(String::from_iter(timers.expire(at(1))), "a");
        assert_eq!(timers.deadline(), Some(at(2)));

        timers.set("a".chars(), at(3));
        assert_eq!(timers.deadline(), None);

        timers.set("".chars(), at(4));
        timers.set("a".chars(), at(5));
        assert_eq!(timers.deadline(), Some(at(5)));
    }
}
