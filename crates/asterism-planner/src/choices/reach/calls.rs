//! Decides when a leader hands over because the bridges of firewalls can't call it, that is, open their
//! OpenFlow connections to it.
//!
//! Bridges call only the leader, so nobody knows whether they reach another controller. Each controller
//! therefore passes the leadership to the next, and then keeps it for a long time if it comes back.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::NodeId;

use crate::base::tick::Tick;

/// How long most bridges may fail to call before the leader hands over. Older switches retry only every 8 s,
/// so this time covers two of their attempts.
const MAX_TIME_UNCALLED: Duration = Duration::from_secs(18);
/// The least time between two such handovers of one controller. If bridges reach no controller, a shorter
/// time would pass the leadership round more often for nothing. A longer one would leave it longer with an
/// unreachable controller after another has been repaired.
const HANDOVER_HOLD_DOWN: Duration = Duration::from_secs(3600);

/// Tracks how long bridges have not called one controller, and its last handover. Outlives a leadership.
#[derive(Debug, Default)]
pub struct MissedCalls {
    uncalled_since: Option<Tick>,
    handed_over: Option<Tick>,
}

impl MissedCalls {
    pub fn begin_leadership(&mut self) {
        self.uncalled_since = None;
    }

    /// Whether to look for a successor now. `is_uncalled` says that most bridges with a firewall have not
    /// called this leader.
    pub fn is_due(&mut self, is_uncalled: bool, now: Tick) -> bool {
        self.uncalled_since = is_uncalled.then_some(self.uncalled_since.unwrap_or(now));
        self.uncalled_since.take_if(|since| now >= *since + MAX_TIME_UNCALLED).is_some()
            && self.handed_over.is_none_or(|at| now >= at + HANDOVER_HOLD_DOWN)
    }

    /// Chooses the successor among `able`, the other controllers that may lead: the next id after `own`, or
    /// else the lowest. Starts the hold-down time.
    pub fn hand_over(&mut self, own: NodeId, able: &BTreeSet<NodeId>, now: Tick) -> Option<NodeId> {
        let next = *able.range(own..).next().or(able.first())?;
        self.handed_over = Some(now);
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lasting_silence_causes_a_handover_and_only_one_in_an_hour() {
        let (mut calls, at) = (MissedCalls::default(), |second| Tick(0) + Duration::from_secs(second));
        for (second, is_uncalled) in [(0, true), (17, false), (18, true), (35, true)] {
            assert!(!calls.is_due(is_uncalled, at(second)), "{second}");
        }
        assert!(calls.is_due(true, at(36)));
        for (own, next) in [(2, 3), (4, 1)] {
            assert_eq!(
                calls.hand_over(NodeId(own), &[NodeId(1), NodeId(3)].into(), at(36)),
                Some(NodeId(next))
            );
        }
        assert!((37..3636).all(|second| !calls.is_due(true, at(second))));
        assert!((3636..3660).any(|second| calls.is_due(true, at(second))));
    }
}
