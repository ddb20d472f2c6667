//! Streams the progress of a committed change to waiting clients.

mod hosts;
mod measure;
mod touched;
mod unseen;

use std::{sync::Arc, time::Duration};

use asterism_api::{ApiError, FieldError, v1};
use asterism_model::config::Resource;
use asterism_planner::timing::HealthTimeouts;
use asterism_raft::Replica;
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, sleep},
};

use self::measure::{Measured, Moment};
use super::{
    Streamed,
    read::Reader,
    stream::{self, Sender},
};
use crate::{
    base::{busy::run_on_thread, clock::Clock},
    leader::LeaderWatch,
};

/// How often a wait checks without news, since a host also becomes unreachable by time alone.
const RECHECK: Duration = Duration::from_millis(500);
/// How long an obstacle must last before it ends a wait. The leader's picture of a pool is seconds old.
const BLOCKED_AFTER: Duration = Duration::from_secs(3);
/// Twice the number of resources that a cluster can have, for a configuration that replaces them all.
const MAX_GOALS: usize = 17_000;

/// Answers `Await`.
#[derive(Clone)]
pub struct ProgressTracker {
    replica: Replica,
    reader: Reader,
    clock: Clock,
    timeouts: HealthTimeouts,
    view: LeaderWatch,
    stopped: watch::Receiver<bool>,
    /// One measurement runs at a time, so any number of clients use at most one core.
    lock: Arc<Mutex<()>>,
}

impl ProgressTracker {
    pub fn new(
        replica: Replica,
        reader: Reader,
        clock: Clock,
        timeouts: HealthTimeouts,
        view: LeaderWatch,
        stopped: watch::Receiver<bool>,
    ) -> Self {
        Self { replica, reader, clock, timeouts, view, stopped, lock: Arc::default() }
    }

    pub fn stream(&self, request: v1::AwaitRequest) -> Result<Streamed<v1::Progress>, ApiError> {
        if request.goals.len() > MAX_GOALS {
            return Err(FieldError::new(
                "goals",
                format_args!("there are too many; expected at most {MAX_GOALS}"),
            )
            .into());
        }
        for goal in &request.goals {
            goal.resource.parse::<Resource>().map_err(|error| FieldError::new("goals.resource", error))?;
        }
        Ok(stream::spawn(|sender| self.clone().send_progress(Arc::new(request), sender)))
    }

    /// Runs `work` away from Raft's thread, and returns how long it took. `None` unless this controller
    /// leads.
    pub async fn measure<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Moment<'_>) -> T + Send + 'static,
    ) -> Option<(T, Duration)> {
        let (this, lock) = (self.clone(), Arc::clone(&self.lock).lock_owned().await);
        let measured = run_on_thread(move || {
            let (_lock, start, shown) = (lock, Instant::now(), this.view.borrow().clone());
            let Self { reader, timeouts, .. } = &this;
            let (view, now) = (&this.replica.read_stale(), this.clock.heard());
            Some((
                work(&Moment { reader, view, leading: shown.leading.as_ref()?, timeouts, now }),
                start.elapsed(),
            ))
        });
        measured.await?
    }

    async fn send_progress(
        self,
        request: Arc<v1::AwaitRequest>,
        sender: Sender<v1::Progress>,
    ) -> Result<(), ApiError> {
        let (mut view, mut stopped) = (self.view.clone(), self.stopped.clone());
        let (mut shown, mut blocked_since) = (None, None);
        loop {
            view.mark_unchanged();
            let request = Arc::clone(&request);
            if let Some((measured, took)) = self.measure(move |moment| moment.measure(&request)).await {
                let progress = conclude(measured, &mut blocked_since);
                if shown.as_ref() != Some(&progress) {
                    sender.send(progress.clone()).await;
                }
                if shown.insert(progress).is_reached {
                    return Ok(());
                }
                sleep(pause_after(took)).await;
            } else if !self.replica.watch_leadership().borrow().is_leader {
                return Err(ApiError::NotLeader { leader: None });
            }
            tokio::select! {
                changed = view.changed() => changed.map_err(|_| ApiError::ShuttingDown)?,
                () = sleep(RECHECK) => {}
                _ = stopped.wait_for(|stopped| *stopped) => return Err(ApiError::ShuttingDown),
            }
        }
    }
}

/// Limits one wait to a fifth of a core.
pub fn pause_after(measurement: Duration) -> Duration {
    measurement * 4
}

/// Obstacles and deferred goals count as pending until they have lasted.
fn conclude(
    Measured { mut progress, obstacles }: Measured,
    blocked_since: &mut Option<Instant>,
) -> v1::Progress {
    let Some(goals) = &mut progress.goals else { return progress };
    if obstacles.is_empty() && goals.deferred.is_empty() {
        *blocked_since = None;
    } else if blocked_since.get_or_insert_with(Instant::now).elapsed() < BLOCKED_AFTER {
        goals.pending.extend(obstacles.into_iter().chain(goals.deferred.drain(..)));
    } else {
        goals.failed.extend(obstacles);
    }
    progress.is_reached &= goals.pending.is_empty() && goals.failed.is_empty();
    progress
}
