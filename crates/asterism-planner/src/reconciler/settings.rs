//! Limits and pauses, with their reasons.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ProposalOutcome;
use crate::HealthTimeouts;

/// See the fields.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Settings {
    pub timeouts: HealthTimeouts,
    /// How long a claim, a transaction or a proposal may have no answer before its outcome is unknown. Longer
    /// than the deadlines of `asterismd`, so this applies only if `asterismd` hangs.
    pub answer: Duration,
    /// How long a picture may take to show what was applied.
    pub look: Duration,
    /// The pause after a refusal. It doubles with each consecutive refusal, up to `longest_pause`.
    pub shortest_pause: Duration,
    pub longest_pause: Duration,
    /// How long news is collected before the next plan. When a host fails, many tunnels go down at almost the
    /// same time.
    pub plan_delay: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            timeouts: HealthTimeouts::default(),
            answer: Duration::from_secs(15),
            look: Duration::from_secs(5),
            shortest_pause: Duration::from_millis(200),
            longest_pause: Duration::from_secs(30),
            plan_delay: Duration::from_millis(10),
        }
    }
}

impl Settings {
    /// The pause after this number of consecutive failures.
    pub(super) fn pause(&self, failures: u32) -> Duration {
        self.shortest_pause.saturating_mul(1 << failures.min(16)).min(self.longest_pause)
    }

    /// The pause before a report to the log is repeated. A lost quorum may be back at once.
    pub(crate) fn report_pause(&self, outcome: &ProposalOutcome) -> Option<Duration> {
        match outcome {
            ProposalOutcome::Applied => None,
            ProposalOutcome::Refused(_) => Some(self.longest_pause),
            ProposalOutcome::Unknown(_) => Some(self.pause(2)),
        }
    }

    /// The same for calls of a pool, which are more expensive.
    pub(crate) fn pool_pause(&self, failures: u32) -> Duration {
        const FIRST: u32 = 3;
        self.pause(failures.saturating_add(FIRST))
    }
}
