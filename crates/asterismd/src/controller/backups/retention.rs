//! Decides which backups are deleted. Pure.

use asterism_model::Timestamp;

use super::BackupPlan;

/// So many backups are never deleted for their age, since all clocks may be wrong at once.
const MIN_KEPT: usize = 10;

/// The backups to delete among `files`, after `written` was added to them. `now` is `None` while no majority
/// has confirmed the clock.
///
/// A backup is current until the next one is written, and ages from then on.
pub fn surplus(
    plan: &BackupPlan,
    mut files: Vec<Timestamp>,
    written: Timestamp,
    now: Option<Timestamp>,
) -> Vec<Timestamp> {
    // The new file is the newest, whatever the clock says.
    files.sort_by_key(|taken| std::cmp::Reverse((*taken == written, *taken)));
    let has_expired = |replaced: Timestamp| {
        now.is_some_and(|now| u128::from(now.0.saturating_sub(replaced.0)) > plan.max_age.as_millis())
    };
    let older = files.iter().zip(&files[1.min(files.len())..]).zip(1..);
    let surplus =
        older.filter(|((next, _), place)| *place >= plan.keep || *place >= MIN_KEPT && has_expired(**next));
    surplus.map(|((_, taken), _)| *taken).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const DAY: u64 = 86_400_000;

    /// The days of the deleted files, with a `max_age` of thirty days.
    fn deleted(keep: usize, days: impl Iterator<Item = u64>, written: u64, is_compared: bool) -> Vec<u64> {
        let plan = BackupPlan { dir: "".into(), every: None, keep, max_age: Duration::from_millis(30 * DAY) };
        let at = |day| Timestamp(day * DAY);
        let files = days.chain([written]).map(at).collect();
        let surplus = surplus(&plan, files, at(written), is_compared.then(|| at(written)));
        surplus.into_iter().map(|taken| taken.0 / DAY).rev().collect()
    }

    #[test]
    fn backups_go_by_count_and_by_the_age_of_their_successors() {
        assert_eq!(deleted(3, 1..=4, 5, true), [1, 2]);
        assert_eq!(deleted(48, 1..=34, 35, true), [1, 2, 3]);
    }

    #[test]
    fn a_wrong_clock_or_a_quiet_month_leaves_a_minimum() {
        assert_eq!(deleted(48, 1..=20, 60, false), [0; 0]);
        assert_eq!(deleted(48, 1..=20, 60, true), Vec::from_iter(1..=11));
        assert_eq!(deleted(48, 1..=8, 60, true), [0; 0]);
        assert_eq!(deleted(3, 101..=103, 1, false), [101], "a clock that is behind");
    }
}
