//! Measures how long operators' changes take: from the request to the commit, to all OVSDBs, and until all
//! tunnels are up.
//!
//! Changes are measured whether or not anybody waits for them. The task checks when the leader's view changes
//! and a change is open. Nothing waits for this task, and a change that does not fit into its queue is not
//! measured.

use std::{collections::VecDeque, time::Duration};

use asterism_api::v1::Stage;
use asterism_raft::Replica;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep, timeout},
};

use super::progress::ProgressTracker;
use crate::{base::counters::Counters, controller::traces::Trace, leader::LeaderWatch};

/// How many changes may wait for the task.
const QUEUE: usize = 256;
/// The shortest pause between two checks. A view changes with each picture.
const PAUSE: Duration = Duration::from_millis(20);
/// The checks use at most one part in this many of a thread.
const SHARE: u32 = 30;
/// The interval for checks without a new view, since a host also becomes unreachable by time alone.
const RECHECK: Duration = Duration::from_millis(500);
/// How long a change is measured.
const MAX_AGE: Duration = Duration::from_secs(600);

/// Reports committed changes to the task.
#[derive(Clone)]
pub struct Receipts {
    committed: mpsc::Sender<Change>,
    counters: Counters,
}

/// The task that measures committed changes.
pub struct ReceiptTimer {
    committed: mpsc::Receiver<Change>,
    counters: Counters,
    progress: ProgressTracker,
    replica: Replica,
    view: LeaderWatch,
}

struct Change {
    revision: u64,
    since: Instant,
    is_programmed: bool,
    trace: Trace,
}

/// Creates the task and its handle.
pub fn receipts(
    counters: Counters,
    progress: ProgressTracker,
    replica: Replica,
    view: LeaderWatch,
) -> (Receipts, ReceiptTimer) {
    let (sender, committed) = mpsc::channel(QUEUE);
    (
        Receipts { committed: sender, counters: counters.clone() },
        ReceiptTimer { committed, counters, progress, replica, view },
    )
}

impl Receipts {
    /// A change that was requested at `since` was committed as this revision.
    pub fn committed(&self, revision: u64, since: Instant, trace: Trace) {
        self.counters.wrote("applied");
        self.counters.received("committed", since.elapsed().as_secs_f64());
        // Not measured if there are too many at a time.
        let _ = self.committed.try_send(Change { revision, since, is_programmed: false, trace });
    }

    /// The state refused a change.
    pub fn refused(&self) {
        self.counters.wrote("refused");
    }

    /// A change was not committed, as far as is known.
    pub fn failed(&self) {
        self.counters.wrote("failed");
    }
}

impl ReceiptTimer {
    /// Measures changes until the controller stops.
    pub async fn run(mut self, mut stopped: watch::Receiver<bool>) {
        tokio::select! {
            () = self.measure_changes() => {}
            _ = stopped.wait_for(|stopped| *stopped) => {}
        }
    }

    async fn measure_changes(&mut self) {
        let mut view = self.view.clone();
        let mut open: VecDeque<Change> = VecDeque::new();
        loop {
            if open.is_empty() {
                match self.committed.recv().await {
                    Some(change) => open.push_back(change),
                    None => return,
                }
            }
            while let Ok(change) = self.committed.try_recv() {
                open.push_back(change);
            }
            view.mark_unchanged();
            let took = self.check(&mut open).await;
            sleep(PAUSE.max(took * SHARE)).await;
            // The next check shows whether it changed.
            let _ = timeout(RECHECK, view.changed()).await;
        }
    }

    /// Returns how long it took.
    async fn check(&self, open: &mut VecDeque<Change>) -> Duration {
        let mut revisions: Vec<u64> = open.iter().map(|change| change.revision).collect();
        let measured = self.progress.measure(move |moment| {
            revisions.retain(|revision| *revision <= moment.revision());
            revisions.sort_unstable();
            // A later revision covers less, so it has reached at least the stage of an earlier one.
            [Stage::Programmed, Stage::Verified].map(|stage| {
                let first = revisions.partition_point(|revision| moment.stage_since(*revision) < stage);
                revisions.get(first).copied().unwrap_or(u64::MAX)..=moment.revision()
            })
        });
        let Some(([programmed, verified], took)) = measured.await else {
            // A new leader measures its own changes.
            if !self.replica.watch_leadership().borrow().is_leader {
                open.clear();
            }
            return Duration::ZERO;
        };
        let counters = &self.counters;
        open.retain_mut(|change| {
            let seconds = change.since.elapsed().as_secs_f64();
            if !change.is_programmed && programmed.contains(&change.revision) {
                change.is_programmed = true;
                counters.received("programmed", seconds);
                change.trace.programmed();
            }
            if verified.contains(&change.revision) {
                counters.received("verified", seconds);
                change.trace.reached("verified");
                return false;
            }
            let is_overdue = change.since.elapsed() > MAX_AGE;
            if is_overdue {
                counters.overdue();
                change.trace.fail("change not verified in time");
            }
            !is_overdue
        });
        took
    }
}
