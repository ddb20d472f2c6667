//! Machine clocks that can jump. Controllers handle them with the product's own logic.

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

/// What a controller knows of the time.
#[derive(Debug, Clone, Copy, Default)]
pub struct Timekeeping {
    /// The majority's time when the clocks were last compared.
    agreed: Option<(Time, Timestamp)>,
    /// Since when the replicated clock is ahead, as this controller finds while it leads.
    ahead_since: Option<Time>,
}

impl World {
    /// The true time.
    pub fn present(&self) -> Timestamp {
        Timestamp(EPOCH_MS + self.now.0 / 1000)
    }

    fn machine_clock(&self, controller: usize) -> Timestamp {
        Timestamp(self.present().0.saturating_add_signed(self.controllers[controller].clock_skew_ms()))
    }

    /// The time that a controller writes into commands.
    pub fn wall_clock(&self, controller: usize) -> Timestamp {
        let machine = self.machine_clock(controller);
        self.controllers[controller].timekeeping.agreed.map_or(machine, |(at, time)| {
            let since = u64::try_from(self.now.since(at).as_millis()).unwrap_or(u64::MAX);
            plausible_time(machine, Timestamp(time.0.saturating_add(since)))
        })
    }

    /// A controller asks the voters that it reaches for their clocks.
    pub fn compare_clocks(&mut self, controller: usize) {
        let own = self.machine_clock(controller);
        if self.controllers.iter().all(|controller| controller.skews.is_empty()) {
            // The common case: all clocks agree.
            if self.has_majority(controller) {
                self.controllers[controller].timekeeping.agreed = Some((self.now, own));
            }
            return;
        }
        let reached = (0..self.controllers.len()).filter(|other| self.is_linked(controller, *other));
        let ahead: BTreeMap<NodeId, i64> = reached
            .map(|other| {
                let its = self.machine_clock(other);
                (self.controllers[other].node, its.0.wrapping_sub(own.0).cast_signed())
            })
            .collect();
        let Some(compared) = ComparedClocks::of(&ahead, self.controllers.len()) else { return };
        let it = &mut self.controllers[controller];
        let correction = if compared.off.contains_key(&it.node) { compared.agreed } else { 0 };
        it.timekeeping.agreed = Some((self.now, Timestamp(own.0.saturating_add_signed(correction))));
    }

    /// The leader resets a replicated clock that has been ahead for long enough.
    pub fn correct_clock(&mut self, controller: usize) {
        let (state, wall) = (self.controllers[controller].state.clone(), self.wall_clock(controller));
        let leads = self.controllers[controller].leads.is_some();
        let keeping = &mut self.controllers[controller].timekeeping;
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
        self.propose(controller, command, Proposer::Timekeeping);
    }
}
