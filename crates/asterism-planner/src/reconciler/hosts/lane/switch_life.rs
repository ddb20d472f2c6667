//! Whether a host's switch runs. Its database answers, and shows tunnels as up, even if it does not.
//!
//! A switch proves that it runs by changing its counters, or by confirming a transaction. If its counters
//! stand still, the leader asks it with a transaction that changes no row (ADR 63).

use crate::base::{tick::Tick, timing};

/// What a switch owes the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SwitchLife {
    /// Since when the switch has not confirmed a transaction.
    lags_since: Option<Tick>,
    /// The first and the last report of unchanged counters in a row, unless a confirmation has followed.
    quiet: Option<[Tick; 2]>,
    /// Whether the next transaction should ask for a confirmation.
    is_question_due: bool,
}

impl SwitchLife {
    pub fn lags_since(&self) -> Option<Tick> {
        self.lags_since
    }

    /// Since when the switch has changed no counter and confirmed nothing.
    pub fn quiet_since(&self, now: Tick) -> Option<Tick> {
        // Counters that change again are not reported. The next report is then missing.
        let [first, _] = self.quiet.filter(|[_, last]| now < *last + timing::SWITCH_QUIET * 3 / 2)?;
        Some(first)
    }

    /// Follows a picture, which shows whether the switch has confirmed all transactions.
    pub(super) fn observe(&mut self, lags: bool, now: Tick) {
        if lags {
            self.lags_since.get_or_insert(now);
        } else if self.lags_since.is_some() {
            *self = Self::default();
        }
    }

    /// Records a report of unchanged counters. Returns whether the switch should be asked.
    pub(in crate::reconciler) fn note_quiet(&mut self, now: Tick) -> bool {
        self.quiet = Some([self.quiet_since(now).unwrap_or(now), now]);
        self.is_question_due = self.lags_since.is_none();
        self.is_question_due
    }

    /// Whether the transaction that is being built should ask. If it fails, the next report repeats the
    /// question.
    pub(in crate::reconciler) fn take_question(&mut self) -> bool {
        std::mem::take(&mut self.is_question_due)
    }

    /// Records that the host has applied a transaction. Each one asks for a confirmation, which may arrive in
    /// the same picture as its rows. If it does not, the switch lags.
    pub(super) fn note_asked(&mut self) {
        self.quiet = None;
    }
}
