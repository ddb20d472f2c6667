//! A busy machine excuses gaps. This module finds the stalls of each pair, and how much of a run they excuse.

use super::{Effect, Fault, Gap, Stalled, Timeline};

impl Timeline {
    /// The time in which some gap was within its limit only because of a stall.
    pub fn excused_ms(&self) -> u64 {
        let mut strict = Self { stalls: Vec::new(), ..self.clone() };
        strict.faults.retain(|fault| fault.effect != Effect::Stall);
        let verdicts = self.judge().0.into_iter().zip(strict.judge().0);
        let excused = verdicts.filter(|(given, strict)| strict.is_too_long && !given.is_too_long);
        let excess = excused.map(|(_, gap)| Fault {
            effect: Effect::Stall,
            from_ms: gap.from_ms + gap.limit_ms,
            until_ms: gap.until_ms,
        });
        merged(excess.collect()).iter().map(Fault::length_ms).sum()
    }

    /// All faults, and the stalls that touched this pair, ordered by their start.
    pub(super) fn faults_of(&self, gap: &Gap) -> Vec<Fault> {
        let touches = |stalled: &Stalled| match stalled {
            Stalled::Pair(pair) => *pair == gap.pair,
            // Roles are unknown, so any host of the pool may be on the path, or any host at all between
            // pools.
            Stalled::Switch(host) => gap.pool(self.gateway_pool).is_none_or(|pool| pool == host.pool),
        };
        let (mut stalls, mut faults): (Vec<Fault>, Vec<Fault>) =
            self.faults.iter().partition(|fault| fault.effect == Effect::Stall);
        stalls.extend(self.stalls.iter().filter(|(stalled, _)| touches(stalled)).map(|(_, stall)| *stall));
        faults.extend(merged(stalls));
        faults.sort_by_key(|fault| fault.from_ms);
        faults
    }
}

/// Joins the stalls that overlap.
fn merged(mut stalls: Vec<Fault>) -> Vec<Fault> {
    stalls.sort_by_key(|stall| stall.from_ms);
    stalls.dedup_by(|next, last| {
        let overlaps = next.from_ms < last.until_ms;
        if overlaps {
            last.until_ms = last.until_ms.max(next.until_ms);
        }
        overlaps
    });
    stalls
}
