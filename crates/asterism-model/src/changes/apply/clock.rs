//! Sets the replicated clock back after a leader's wrong clock has advanced it.

use super::ApplyResult;
use crate::state::{NetworkState, Timestamp, records::event::EventKind, requests::command::Effect};

impl NetworkState {
    /// Sets the clock back, which no other operation does. Sessions with a future time get the current time.
    /// Events and the audit trail keep their timestamps.
    pub(super) fn correct_clock(&mut self, epoch: u64, to: Timestamp) -> ApplyResult {
        self.require_epoch(epoch)?;
        let ahead_ms = self.clock.0.saturating_sub(to.0);
        if ahead_ms > 0 {
            self.clock = to;
            for session in self.sessions.values_mut() {
                session.last_used = session.last_used.min(to);
            }
            self.record_event(EventKind::ClockCorrected { ahead_ms });
        }
        Ok(Effect::Done)
    }
}
