//! Polls a condition until it holds or its deadline passes.
//!
//! Only this module sleeps. Each wait has a name and keeps its last observation, so a timeout explains what
//! was missing.

use std::{
    thread,
    time::{Duration, Instant},
};

use crate::error::{LabError, Result};

/// First pause between two polls; grows by half each time up to [`PAUSE_MAX`].
const PAUSE_FIRST: Duration = Duration::from_millis(2);
/// Longest pause: short enough that a wait adds little to what it waits for.
const PAUSE_MAX: Duration = Duration::from_millis(50);
/// A poll that starts a program is followed by a longer pause, up to this, to leave the CPU to others.
const RELIEF_MAX: Duration = Duration::from_millis(150);

/// Polls `look` until it returns `Ok`. An `Err` holds the reason to keep waiting.
///
/// # Errors
/// [`LabError::Deadline`] with the last reason. `look` runs at least once, and once more after the deadline,
/// so that an overloaded machine does not miss a state that was reached.
pub fn until<T>(
    what: impl Into<String>,
    deadline: Duration,
    look: impl FnMut() -> Result<T, String>,
) -> Result<T> {
    poll(what.into(), deadline, (PAUSE_FIRST, PAUSE_MAX), look)
}

/// Like [`until`] with a fixed interval, for expensive polls.
///
/// # Errors
/// As [`until`].
pub fn until_every<T>(
    what: impl Into<String>,
    deadline: Duration,
    pause: Duration,
    look: impl FnMut() -> Result<T, String>,
) -> Result<T> {
    poll(what.into(), deadline, (pause, pause), look)
}

/// Sleeps when the duration itself is under test, such as a fault that lasts a minute. Do not use it to wait
/// for a state.
pub fn pause(time: Duration) {
    thread::sleep(time);
}

fn poll<T>(
    what: String,
    deadline: Duration,
    (first, most): (Duration, Duration),
    mut look: impl FnMut() -> Result<T, String>,
) -> Result<T> {
    let start = Instant::now();
    let mut pause = first;
    loop {
        let asked = Instant::now();
        let expired = start.elapsed() >= deadline;
        match look() {
            Ok(value) => return Ok(value),
            Err(last) if expired => {
                return Err(LabError::Deadline { what, deadline, last });
            }
            Err(_) => thread::sleep(pause.max((asked.elapsed() * 4).min(RELIEF_MAX))),
        }
        pause = (pause * 3 / 2).min(most);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_that_runs_out_says_what_it_saw_last() {
        let error = until::<()>("the moon", Duration::from_millis(5), || Err("a cloud".into())).unwrap_err();
        assert_eq!(error.to_string(), "the moon: timed out after 5ms; last seen: a cloud");
    }

    #[test]
    fn a_state_that_holds_at_once_needs_one_look() {
        let mut looks = 0;
        until("now", Duration::ZERO, || {
            looks += 1;
            Ok(())
        })
        .unwrap();
        assert_eq!(looks, 1);
    }
}
