//! Deadlines for the answers of peers. They count only the time in which this process could listen (ADR 60).
//!
//! A deadline passes in slices. If the timer of a slice fires late, the process was stopped or its thread was
//! busy. It may then have failed to send the request, or to read the answer, so the slice is repeated.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// A timer that fires later than this shows that its task could not run.
const OWN_DELAY: Duration = Duration::from_millis(100);
const LEAST_SLICES: u32 = 4;
const LONGEST_SLICE: Duration = Duration::from_secs(1);
/// A process that is always late must still notice a dead peer.
const MOST_REPETITIONS: u8 = 8;

#[derive(Debug)]
pub struct Deadline {
    /// Including the current slice.
    left: Duration,
    slice: Duration,
    slice_began: Instant,
    repetitions: u8,
}

/// The peer has had its time.
#[derive(Debug, PartialEq, Eq)]
pub struct Overdue;

impl Deadline {
    pub fn after(time: Duration) -> Self {
        let slice = (time / LEAST_SLICES).clamp(Duration::from_millis(1), LONGEST_SLICE);
        Self { left: time, slice, slice_began: Instant::now(), repetitions: 0 }
    }

    /// Cancel safe.
    pub async fn passed(&mut self) {
        while !self.left.is_zero() {
            let slice = self.slice.min(self.left);
            let end = self.slice_began + slice;
            sleep_until(end).await;
            let is_late = end.elapsed() > OWN_DELAY;
            self.slice_began = if is_late { Instant::now() } else { end };
            if is_late && self.repetitions < MOST_REPETITIONS {
                self.repetitions += 1;
            } else {
                self.left -= slice;
            }
        }
    }

    /// An answer that has arrived is in time, however late it is read. Cancel safe if `answer` is.
    pub async fn wait_for<T>(&mut self, answer: impl Future<Output = T>) -> Result<T, Overdue> {
        tokio::select! {
            biased;
            answer = answer => Ok(answer),
            () = self.passed() => Err(Overdue),
        }
    }
}

/// Like tokio's `timeout`, with a [`Deadline`].
pub fn timeout<F: Future>(time: Duration, answer: F) -> impl Future<Output = Result<F::Output, Overdue>> {
    // Each `async` layer would otherwise keep room for a copy of the future.
    let answer = Box::pin(answer);
    async move { Deadline::after(time).wait_for(answer).await }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::{
        task::yield_now,
        time::{advance, sleep},
    };

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_silent_peer_gets_exactly_its_time() {
        for time in [Duration::ZERO, SECOND / 100, SECOND * 11 / 2] {
            let start = Instant::now();
            assert_eq!(timeout(time, pending::<()>()).await, Err(Overdue));
            assert_eq!(start.elapsed(), time);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_of_this_process_does_not_count() {
        let two_round_trips = async {
            sleep(SECOND / 10).await;
            sleep(SECOND * 8 / 10).await;
        };
        let (answer, ()) = tokio::join!(timeout(SECOND, two_round_trips), advance(SECOND * 60));
        assert_eq!(answer, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_process_that_is_always_late_gives_up_in_the_end() {
        let waiting = tokio::spawn(timeout(SECOND, pending::<()>()));
        for _ in 0..20 {
            advance(SECOND).await;
            yield_now().await;
        }
        assert!(waiting.is_finished());
    }
}
