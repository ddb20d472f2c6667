//! The two clocks of a controller, read here and nowhere else.
//!
//! The machine's clock may be wrong, and may jump. The time that the voters last agreed on is advanced with
//! the monotonic clock. It replaces the machine's time if the two differ too much.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use asterism_model::{
    NodeId, Timestamp,
    clocks::{ComparedClocks, plausible_time},
};
use asterism_planner::Tick;
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

/// Wall-clock time for commands, monotonic time for waiting.
#[derive(Debug, Clone)]
pub struct Clock {
    started: Instant,
    started_at: Timestamp,
    agreed: Arc<watch::Sender<Option<Agreed>>>,
    /// The limit of [`Self::heard`].
    heard_until: Arc<AtomicU64>,
}

/// The result of the last comparison of the voters' clocks.
#[derive(Debug, Clone, Copy)]
struct Agreed {
    at: Instant,
    time: Timestamp,
    /// How far this machine's clock was ahead, if that was too much.
    error: Option<i64>,
}

impl Clock {
    pub fn start() -> Self {
        Self {
            started: Instant::now(),
            started_at: machine(),
            agreed: Arc::new(watch::Sender::new(None)),
            heard_until: AtomicU64::new(u64::MAX).into(),
        }
    }

    /// When the process started.
    pub fn started_at(&self) -> Timestamp {
        self.started_at
    }

    /// The time for commands: the machine's clock, or the majority's time if the two differ too much.
    pub fn wall(&self) -> Timestamp {
        let machine = machine();
        self.agreed().map_or(machine, |agreed| {
            let since = u64::try_from(agreed.at.elapsed().as_millis()).unwrap_or(u64::MAX);
            plausible_time(machine, Timestamp(agreed.time.0.saturating_add(since)))
        })
    }

    /// [`Self::wall`] in seconds, for certificates.
    pub fn seconds(&self) -> i64 {
        i64::try_from(self.wall().0 / 1000).unwrap_or(i64::MAX)
    }

    /// The machine's uncorrected time, for comparisons with other clocks.
    pub fn machine(&self) -> Timestamp {
        machine()
    }

    /// Records the result of a comparison with the voters' clocks.
    pub fn agree(&self, own: NodeId, compared: &ComparedClocks) {
        // Offsets are relative to this clock, so the majority's offset is this clock's error.
        let error = compared.off.contains_key(&own).then_some(-compared.agreed);
        let time = Timestamp(machine().0.saturating_add_signed(error.map_or(0, |error| -error)));
        self.agreed.send_replace(Some(Agreed { at: Instant::now(), time, error }));
    }

    /// Whether a majority was found that agrees on the time.
    pub fn is_compared(&self) -> bool {
        self.agreed().is_some()
    }

    /// Waits until there is such a majority, and no longer than the deadline.
    pub async fn compared(&self, deadline: Duration) {
        // Without a comparison, the machine's clock is used.
        let _ = timeout(deadline, self.agreed.subscribe().wait_for(Option::is_some)).await;
    }

    /// How many milliseconds this machine's clock is ahead of the majority's, if that is too much for
    /// leading.
    pub fn error(&self) -> Option<i64> {
        self.agreed().and_then(|agreed| agreed.error)
    }

    fn agreed(&self) -> Option<Agreed> {
        *self.agreed.borrow()
    }

    /// What the reconciler measures by.
    pub fn tick(&self) -> Tick {
        let elapsed = self.started.elapsed().as_millis();
        Tick(u64::try_from(elapsed).unwrap_or(u64::MAX))
    }

    /// The time up to which the leader's view has all that hosts have sent. Reports judge hosts at this time.
    /// It is [`Self::tick`], unless the leader lags.
    pub fn heard(&self) -> Tick {
        self.tick().min(Tick(self.heard_until.load(Ordering::Acquire)))
    }

    /// `None` while this controller does not lead.
    pub fn set_heard(&self, until: Option<Tick>) {
        self.heard_until.store(until.map_or(u64::MAX, |tick| tick.0), Ordering::Release);
    }

    /// When that tick is.
    pub fn instant(&self, tick: Tick) -> Instant {
        self.started + Duration::from_millis(tick.0)
    }

    /// How long ago a moment is.
    pub fn since(&self, instant: Instant) -> Duration {
        Instant::now().saturating_duration_since(instant)
    }

    /// A tick of the past as wall-clock time, for people.
    pub fn wall_at(&self, tick: Tick) -> Timestamp {
        let ago = u64::try_from(self.tick().since(tick).as_millis()).unwrap_or(u64::MAX);
        Timestamp(self.wall().0.saturating_sub(ago))
    }
}

/// Wall-clock time as precise as the machine has it, for traces.
#[allow(clippy::disallowed_methods)] // the one place that reads the wall clock
pub fn moment() -> SystemTime {
    SystemTime::now()
}

fn machine() -> Timestamp {
    let since = moment().duration_since(UNIX_EPOCH).unwrap_or_default();
    Timestamp(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 86_400_000;

    /// A clock that was compared with two others, which are that far ahead.
    fn beside(others: i64) -> Clock {
        let clock = Clock::start();
        let ahead = [(NodeId(1), 0), (NodeId(2), others), (NodeId(3), others)].into();
        clock.agree(NodeId(1), &ComparedClocks::of(&ahead, 3).unwrap());
        clock
    }

    #[test]
    fn a_wrong_clock_gives_the_time_of_the_majority() {
        for (others, error) in [(-20 * DAY, Some(20 * DAY)), (3 * DAY, Some(-3 * DAY)), (900, None)] {
            let clock = beside(others);
            assert_eq!(clock.error(), error);
            let expected = clock.machine().0.saturating_add_signed(error.map_or(0, |error| -error));
            assert!(clock.wall().0.abs_diff(expected) < 10_000, "{others}");
        }
    }
}
