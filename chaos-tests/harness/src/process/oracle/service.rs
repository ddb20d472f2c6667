//! Checks availability: writes are accepted once a majority of controllers has been healthy for a while.

use std::collections::BTreeSet;

use super::super::{
    record::CallOutcome,
    world::{FaultWindow, World},
};

/// How long a majority must have been healthy. Covers an election, leader discovery and a busy machine.
const SETTLED_MS: u64 = 8_000;
/// Longest allowed time without an accepted write. Operators pause for at most a third of a second.
const TIMEOUT_MS: u64 = 5_000;

/// Reports a period in which writes should have been accepted and were not.
pub(super) fn judge(world: &World, (from, until): (u64, u64)) -> Result<(), (u64, String)> {
    let seen = world.record.seen();
    let is_write = |what: &str| ["add ", "remove ", "set "].iter().any(|verb| what.starts_with(verb));
    let done = seen.calls.iter().filter(|call| call.outcome == CallOutcome::Done && is_write(&call.what));
    let mut done: Vec<u64> = done.map(|call| call.ended_ms).collect();
    done.sort_unstable();
    judge_times(&world.fault_windows, &world.rosters, &done, (from, until))
}

fn judge_times(
    fault_windows: &[FaultWindow],
    rosters: &[(u64, BTreeSet<u8>)],
    done: &[u64],
    (from, until): (u64, u64),
) -> Result<(), (u64, String)> {
    let ends = done.iter().copied().filter(|at| *at > from).chain([until]);
    let mut last = from;
    for next in ends {
        // Moments at which nothing had been accepted for too long.
        let mut at = last + TIMEOUT_MS;
        while at < next.min(until) {
            if is_healthy(fault_windows, rosters, at) {
                return Err((
                    last,
                    format!("no write was accepted for {} ms, despite a healthy majority", next - last),
                ));
            }
            at += TIMEOUT_MS / 5;
        }
        last = next;
    }
    Ok(())
}

/// Whether a majority had been free of faults for long enough at the given time.
fn is_healthy(fault_windows: &[FaultWindow], rosters: &[(u64, BTreeSet<u8>)], at: u64) -> bool {
    let Some((_, members)) = rosters.iter().rfind(|(since, _)| *since <= at) else { return false };
    let is_ill = |node: &u8| {
        fault_windows.iter().any(|fault_window| {
            fault_window.node == *node
                && fault_window.from_ms <= at
                && fault_window.until_ms.is_none_or(|until| until + SETTLED_MS > at)
        })
    };
    2 * members.iter().filter(|node| is_ill(node)).count() < members.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fault_window(node: u8, from_ms: u64, until_ms: u64) -> FaultWindow {
        FaultWindow { node, from_ms, until_ms: Some(until_ms) }
    }

    #[test]
    fn unavailability_is_excused_by_current_or_recent_faults_of_a_majority() {
        let all = (0, 40_000);
        let first = [(0, [1, 2, 3].into())];
        let often: Vec<u64> = (0..40).map(|second| second * 1_000).collect();
        let broken: Vec<u64> = often.iter().copied().filter(|at| !(10_000..20_000).contains(at)).collect();
        assert_eq!(judge_times(&[], &first, &often, all), Ok(()));
        assert_eq!(judge_times(&[], &first, &broken, all).unwrap_err().0, 9_000);
        let one = [fault_window(1, 9_000, 14_000)];
        assert!(judge_times(&one, &first, &broken, all).is_err(), "two of three are a majority");
        let two = [fault_window(1, 9_000, 14_000), fault_window(2, 8_000, 14_000)];
        assert_eq!(judge_times(&two, &first, &broken, all), Ok(()));
        let others = [(0, [1, 2, 3].into()), (5_000, [3, 4, 5].into())];
        assert!(judge_times(&two, &others, &broken, all).is_err(), "neither is a member any more");
    }
}
