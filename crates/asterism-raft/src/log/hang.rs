//! Decides whether the disk of the log hangs: no sync has succeeded for too long.
//!
//! A sync waits for all earlier writes, so this covers a write that hangs. Time is counted in ticks that the
//! process has run, since a frozen process knows nothing of its disk.

use std::{
    sync::atomic::{AtomicU32, Ordering},
    time::Duration,
};

use tracing::{error, info};

/// How often [`HangWatch::tick`] is called.
pub const TICK: Duration = Duration::from_secs(1);
/// After so many ticks without a sync, the log gets a probe. This bounds the syncs of an idle controller.
const PROBE_TICKS: u32 = 5;
/// The probe has five seconds. Peers give up on an answer after three, so a slower disk is of no use.
const HANG_TICKS: u32 = PROBE_TICKS + 5;

/// Counts the ticks since the last successful sync.
#[derive(Default)]
pub struct HangWatch(AtomicU32);

impl HangWatch {
    /// Returns whether a probe is due.
    pub fn tick(&self) -> bool {
        let ticks = self.0.fetch_add(1, Ordering::SeqCst) + 1;
        if ticks == HANG_TICKS {
            error!(seconds = ticks, "the disk under data_dir hangs; this controller takes no part");
        }
        ticks == PROBE_TICKS
    }

    /// A sync has succeeded. Nothing else ends a hang.
    pub fn record_sync(&self) {
        let ticks = self.0.swap(0, Ordering::SeqCst);
        if ticks >= HANG_TICKS {
            info!(seconds = ticks, "the disk under data_dir works again");
        }
    }

    pub fn hangs(&self) -> bool {
        self.0.load(Ordering::SeqCst) >= HANG_TICKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One sign for each tick: `p` for a probe, `!` while the disk hangs.
    fn ticks(watch: &HangWatch, count: usize) -> String {
        let sign = |_| match (watch.tick(), watch.hangs()) {
            (true, _) => 'p',
            (false, true) => '!',
            (false, false) => '.',
        };
        (0..count).map(sign).collect()
    }

    #[test]
    fn an_idle_disk_gets_one_probe_and_hangs_until_a_sync_succeeds() {
        let watch = HangWatch::default();
        assert_eq!(ticks(&watch, 20), "....p....!!!!!!!!!!!");
        watch.record_sync();
        assert!(!watch.hangs());
    }

    #[test]
    fn a_slow_disk_does_not_hang_and_a_busy_one_gets_no_probe() {
        let watch = HangWatch::default();
        for expected in ["....p....", "....", "....p....", "...."] {
            assert_eq!(ticks(&watch, expected.len()), expected);
            watch.record_sync();
        }
    }
}
