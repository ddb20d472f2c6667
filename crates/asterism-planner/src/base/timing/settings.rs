//! The times that a caller passes to the planner. A recorded leadership contains them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{doubled, ms, secs};

/// The deadlines and pauses of a reconciler.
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
        Self::DEFAULT
    }
}

impl Settings {
    pub const DEFAULT: Self = Self {
        timeouts: HealthTimeouts {
            death: ms(500),
            contact: secs(3),
            fabric: secs(1),
            agreement: secs(120),
            silence: secs(10),
            come_up: secs(10),
            settle: ms(700),
            fail_back: secs(10),
        },
        answer: secs(15),
        look: secs(5),
        shortest_pause: ms(200),
        longest_pause: secs(30),
        plan_delay: ms(10),
    };

    /// The pause after this number of consecutive failures.
    pub(crate) fn pause(&self, failures: u32) -> Duration {
        doubled(self.shortest_pause, failures).min(self.longest_pause)
    }

    /// The pause after this number of consecutive failures of a pool's calls. It is longer than a host's,
    /// since these calls are more expensive.
    pub(crate) fn pool_pause(&self, failures: u32) -> Duration {
        const EXTRA_DOUBLINGS: u32 = 3;
        self.pause(failures.saturating_add(EXTRA_DOUBLINGS))
    }
}

/// How long a condition must last before it counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTimeouts {
    /// How long a host's session and all its tunnels must be down before it is dead. A restarted switch is
    /// back within this time.
    pub death: Duration,
    /// How long a host whose tunnels are all down may take to answer for the first time. A new leader needs
    /// this time to reach every host.
    pub contact: Duration,
    /// How long all tunnels of a host that answers must be down before it is dead. Longer than `death`, since
    /// the host itself is alive. Each of its flaps doubles this.
    pub fabric: Duration,
    /// How long lost tunnels don't count against a host that answers, after its IPsec daemon got new
    /// settings. Longer than the time after which a connection is re-created.
    pub agreement: Duration,
    /// How long a host on which no peer reports may have no session before it is dead. Longer than
    /// re-establishing a session takes.
    pub silence: Duration,
    /// How long BFD may take to come up for the first time, when both ends answer and have the port. Longer
    /// than any switch needs to start.
    pub come_up: Duration,
    /// The time between a change of a network's choices and the next planned change. A switch may learn an
    /// address on the wrong port while a change is in progress. It corrects this within the interval of its
    /// revalidators, 500 ms (schema: `Open_vSwitch.other_config:max-revalidator`).
    pub settle: Duration,
    /// How long a preferred center must be available before it replaces a working one.
    pub fail_back: Duration,
}

impl Default for HealthTimeouts {
    fn default() -> Self {
        Settings::DEFAULT.timeouts
    }
}
