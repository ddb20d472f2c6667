//! The time limit of a wait. The default one follows the work of XCP-ng pools, which take seconds per tunnel.

use std::{pin::pin, time::Duration};

use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

/// How long the default wait lasts after its start, and after each tunnel that a pool has finished.
const PATIENCE: Duration = Duration::from_secs(30);
/// Other clients may keep a pool busy for ever.
const LONGEST: Duration = Duration::from_secs(3600);

/// Returns the time that has passed when the limit is reached.
pub(super) async fn expiry(given: Option<Duration>, mut pool_calls: watch::Receiver<u32>) -> Duration {
    let (start, mut left, mut limit) = (Instant::now(), 0, given.unwrap_or(PATIENCE));
    let mut timer = pin!(sleep(limit));
    loop {
        tokio::select! {
            () = &mut timer => return limit,
            Ok(()) = pool_calls.changed(), if given.is_none() => {}
        }
        let now_left = *pool_calls.borrow_and_update();
        if now_left < left {
            limit = (Duration::from_secs(start.elapsed().as_secs()) + PATIENCE).min(LONGEST);
            timer.as_mut().reset(start + limit);
        }
        left = now_left;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_the_default_limit_follows_progress() {
        let endless = [2, 1].repeat(400);
        let cases = [
            (None, &[3, 3, 4][..], 30),
            (None, &[3, 2, 1, 0], 60),
            (Some(25), &[3, 2, 1], 25),
            (None, &endless, 3600),
        ];
        for (given, reports, expected) in cases {
            let (sender, receiver) = watch::channel(0);
            let report = async {
                for calls in reports {
                    sender.send_replace(*calls);
                    sleep(Duration::from_secs(10)).await;
                }
            };
            let (limit, ()) = tokio::join!(expiry(given.map(Duration::from_secs), receiver), report);
            assert_eq!(limit.as_secs(), expected);
        }
    }
}
