//! When a leader hands over because the bridges of firewalls can't call it.
//!
//! Bridges call only the leader, so nobody knows whether they reach another controller. Each one therefore
//! passes the leadership to the next, and then keeps it for a long time if it comes back.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::NodeId;

use crate::base::tick::Tick;

/// Older switches call only every 8 s.
const PATIENCE: Duration = Duration::from_secs(18);
const HOLD: Duration = Duration::from_secs(3600);

/// Follows one controller over all its leaderships.
#[derive(Debug, Default)]
pub struct MissedCalls {
    since: Option<Tick>,
    handed_over: Option<Tick>,
}

impl MissedCalls {
    pub fn begin_leadership(&mut self) {
        self.since = None;
    }

    /// Whether to look for a successor now.
    pub fn is_due(&mut self, is_uncalled: bool, now: Tick) -> bool {
        self.since = is_uncalled.then_some(self.since.unwrap_or(now));
        self.since.take_if(|since| now >= *since + PATIENCE).is_some()
            && self.handed_over.is_none_or(|at| now >= at + HOLD)
    }

    /// Chooses among the other controllers that may lead.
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
