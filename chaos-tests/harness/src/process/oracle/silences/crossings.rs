//! A bad link between sites excuses a gap inside a pool only if that pool's own traffic was seen to cross the
//! link. It does so while the star-center is moved (ADR 7), and while the standby is on a detour (ADR 39).

use serde::{Deserialize, Serialize};

use super::{
    BFD_RESTART_MS, Case, FAILOVER_MS, Fault, LOSSY_LINK_MS, Limit, TUNNEL_CHANGE_MS, collect::IN_FLIGHT_MS,
};

/// A time in which traffic between two hosts of one pool passed another site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Crossing {
    pub network: String,
    pub pool: u8,
    pub cause: CrossingCause,
    pub from_ms: u64,
    pub until_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CrossingCause {
    /// The replicated state shows the pool's center, or its former center, as drained.
    Move,
    /// The standby's switch sends to a host of another site.
    Detour,
}

impl Case<'_> {
    /// The limit of a gap inside a pool that began at `start`, while `link` was bad.
    pub(super) fn limit_inside_pool(&self, link: &Fault, start: u64) -> Option<Limit> {
        let is_evidence = |crossing: &&Crossing| {
            let until_ms = match crossing.cause {
                // The drain ends before the tunnel between the two centers is up.
                CrossingCause::Move => crossing.until_ms + BFD_RESTART_MS,
                CrossingCause::Detour => crossing.until_ms,
            };
            crossing.network == self.gap.network()
                && Some(crossing.pool) == self.gap.pool(self.gateway_pool)
                && (crossing.from_ms..=until_ms).contains(&start)
                && start <= link.until_ms + IN_FLIGHT_MS
        };
        let noticed_ms = start + if self.slowed_from_ms <= start + FAILOVER_MS { LOSSY_LINK_MS } else { 0 };
        let limit = |crossing: &Crossing| match crossing.cause {
            CrossingCause::Move => Limit {
                until_ms: self
                    .postponed(start, noticed_ms + TUNNEL_CHANGE_MS, link)
                    .min(self.recovered_at(link)),
                promise: "the link between sites fails while a star-center is moved",
            },
            CrossingCause::Detour => Limit {
                until_ms: noticed_ms + self.failover_ms(),
                promise: "the link between sites fails while a standby is on a detour",
            },
        };
        self.crossings.iter().filter(is_evidence).map(limit).max()
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Effect::*, Timeline, tests::*},
        CrossingCause::{Detour, Move},
        *,
    };

    const CUT: (super::super::Effect, u64, u64) = (SiteTransport, 19_990, 30_000);

    fn seen(cause: CrossingCause) -> Crossing {
        Crossing { network: "blue".into(), pool: OWN.pool, cause, from_ms: 19_000, until_ms: 20_500 }
    }

    fn inside_pool(faults: Faults, crossing: Crossing) -> Timeline {
        let timeline = with_gap(faults, &[OWN, NEAR], true, None);
        Timeline { crossings: vec![crossing], slowed_from_ms: 90_000, ..timeline }
    }

    fn limit(faults: Faults, crossing: Crossing) -> u64 {
        inside_pool(faults, crossing).judge().0[0].limit_ms
    }

    #[test]
    fn a_pause_inside_a_pool_passes_only_with_evidence_and_within_its_limit() {
        for (cause, limit_ms) in [(Move, 3_000), (Detour, 500)] {
            let mut timeline = inside_pool(&[CUT], seen(cause));
            timeline.gaps[0].until_ms = 20_000 + limit_ms;
            assert_eq!(timeline.judge().1, []);
            assert_ne!(Timeline { crossings: Vec::new(), ..timeline.clone() }.judge().1, []);
            timeline.gaps[0].until_ms += 50;
            assert_ne!(timeline.judge().1, []);
        }
    }

    #[test]
    fn evidence_counts_only_for_its_network_pool_and_time_and_while_the_link_is_bad() {
        for cause in [Move, Detour] {
            let others = [
                Crossing { network: "red".into(), ..seen(cause) },
                Crossing { pool: PEER.pool, ..seen(cause) },
                Crossing { from_ms: 20_001, ..seen(cause) },
                Crossing { from_ms: 10_000, until_ms: 17_499, ..seen(cause) },
            ];
            assert_eq!(others.map(|crossing| limit(&[CUT], crossing)), [250; 4]);
            assert_eq!(limit(&[(SiteTransport, 10_000, 19_000)], seen(cause)), 250);
            assert_eq!(limit(&[], seen(cause)), 250);
        }
    }

    #[test]
    fn only_a_move_waits_for_a_leader_and_both_wait_for_slowed_bfd() {
        let apart = [CUT, (SiteManagement, 19_990, 30_000)];
        assert_eq!([Move, Detour].map(|cause| limit(&apart, seen(cause))), [26_000, 500]);
        let slowed = |cause| Timeline { slowed_from_ms: 5_000, ..inside_pool(&[CUT], seen(cause)) };
        assert_eq!([Move, Detour].map(|cause| slowed(cause).judge().0[0].limit_ms), [5_700, 3_200]);
    }
}
