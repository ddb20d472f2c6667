//! Machine clocks that can jump. Replicas handle them with the product's own logic.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{
    Command, NodeId, Operation, Timestamp,
    clocks::{ComparedClocks, plausible_time, runs_ahead},
};

use super::{Time, consensus::Proposer, world::World};

/// When virtual time began.
const EPOCH_MS: u64 = 1_800_000_000_000;
/// How long the replicated clock has to be ahead before it is corrected, as in the product.
const LASTING: Duration = Duration::from_secs(30);

/// What a replica knows of the time.
#[derive(Debug, Clone, Copy, Default)]
pub struct Timekeeping {
    /// The majority's time when the clocks were last compared.
    agreed: Option<(Time, Timestamp)>,
    /// Since when the replicated clock is ahead, as this replica finds while it leads.
    ahead_since: Option<Time>,
}

impl World {
    /// The true time.
    pub fn present(&self) -> Timestamp {
        Timestamp(EPOCH_MS + self.now.0 / 1000)
    }

    fn machine_clock(&self, replica: usize) -> Timestamp {
        Timestamp(self.present().0.saturating_add_signed(self.replicas[replica].clock_skew_ms()))
    }

    /// The time that a replica writes into commands.
    pub fn wall_clock(&self, replica: usize) -> Timestamp {
        let machine = self.machine_clock(replica);
        self.replicas[replica].timekeeping.agreed.map_or(machine, |(at, time)| {
            let since = u64::try_from(self.now.since(at).as_millis()).unwrap_or(u64::MAX);
            plausible_time(machine, Timestamp(time.0.saturating_add(since)))
        })
    }

    /// A replica asks the voters that it reaches for their clocks.
    pub fn compare_clocks(&mut self, replica: usize) {
        let own = self.machine_clock(replica);
        if self.replicas.iter().all(|replica| replica.skews.is_empty()) {
            // The common case: all clocks agree.
            if self.has_majority(replica) {
                self.replicas[replica].timekeeping.agreed = Some((self.now, own));
            }
            return;
        }
        let reached = (0..self.replicas.len()).filter(|other| self.is_linked(replica, *other));
        let ahead: BTreeMap<NodeId, i64> = reached
            .map(|other| {
                let its = self.machine_clock(other);
                (self.replicas[other].node, its.0.wrapping_sub(own.0).cast_signed())
            })
            .collect();
        let Some(compared) = ComparedClocks::of(&ahead, self.replicas.len()) else { return };
        let it = &mut self.replicas[replica];
        let correction = if compared.off.contains_key(&it.node) { compared.agreed } else { 0 };
        it.timekeeping.agreed = Some((self.now, Timestamp(own.0.saturating_add_signed(correction))));
    }

    /// The leader resets a replicated clock that has been ahead for long enough.
    pub fn correct_clock(&mut self, replica: usize) {
        let (state, wall) = (self.replicas[replica].state.clone(), self.wall_clock(replica));
        let leads = self.replicas[replica].leads.is_some();
        let keeping = &mut self.replicas[replica].timekeeping;
        if !leads || keeping.agreed.is_none() || !runs_ahead(state.clock(), wall) {
            keeping.ahead_since = None;
            return;
        }
        if self.now.since(*keeping.ahead_since.get_or_insert(self.now)) < LASTING {
            return;
        }
        keeping.ahead_since = None;
        self.tally.count("clock corrections");
        let operation = Operation::CorrectClock { epoch: state.epoch(), to: wall };
        let command = Command { request: None, caller: None, at: wall, operation };
        self.propose(replica, command, Proposer::Timekeeping);
    }
}
