//! Streams the progress of a committed change to waiting clients.

mod hosts;
mod measure;
mod touched;

use std::{sync::Arc, time::Duration};

use asterism_api::{ApiError, FieldError, v1};
use asterism_model::config::Resource;
use asterism_planner::HealthTimeouts;
use asterism_raft::Replica;
use tokio::{
    sync::{Mutex, mpsc, watch},
    task::spawn_blocking,
    time::{Instant, sleep},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use self::measure::{Measured, Moment};
use super::{STREAM_QUEUE, Streamed, read::Reader};
use crate::{clock::Clock, leader::LeaderWatch};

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
    turn: Arc<Mutex<()>>,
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
        Self { replica, reader, clock, timeouts, view, stopped, turn: Arc::default() }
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
        let (sender, receiver) = mpsc::channel(STREAM_QUEUE);
        let tracker = self.clone();
        tokio::spawn(async move {
            let _ = tracker.send_progress(Arc::new(request), &sender).await;
        });
        Ok(Box::pin(ReceiverStream::new(receiver)))
    }

    /// Runs `work` away from Raft's thread, and returns how long it took. `None` unless this replica leads.
    pub async fn measure<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Moment<'_>) -> T + Send + 'static,
    ) -> Option<(T, Duration)> {
        let (this, turn) = (self.clone(), Arc::clone(&self.turn).lock_owned().await);
        let measured = spawn_blocking(move || {
            let (_turn, start, shown) = (turn, Instant::now(), this.view.borrow().clone());
            let Self { reader, timeouts, .. } = &this;
            let (view, now) = (&this.replica.read_stale(), this.clock.tick());
            Some((
                work(&Moment { reader, view, leading: shown.leading.as_ref()?, timeouts, now }),
                start.elapsed(),
            ))
        });
        measured.await.ok()?
    }

    async fn send_progress(
        &self,
        request: Arc<v1::AwaitRequest>,
        sender: &mpsc::Sender<Result<v1::Progress, Status>>,
    ) -> Result<(), mpsc::error::SendError<Result<v1::Progress, Status>>> {
        let (mut view, mut stopped) = (self.view.clone(), self.stopped.clone());
        let (mut shown, mut blocked_since) = (None, None);
        loop {
            view.mark_unchanged();
            let request = Arc::clone(&request);
            if let Some((measured, took)) = self.measure(move |moment| moment.measure(&request)).await {
                let progress = conclude(measured, &mut blocked_since);
                if shown.as_ref() != Some(&progress) {
                    sender.send(Ok(progress.clone())).await?;
                }
                if shown.insert(progress).is_reached {
                    return Ok(());
                }
                sleep(pause_after(took)).await;
            } else if !self.replica.watch_leadership().borrow().is_leader {
                return sender.send(Err(ApiError::NotLeader { leader: None }.into())).await;
            }
            if !self.wait_for_news(&mut view, &mut stopped, sender).await {
                return Ok(());
            }
        }
    }

    /// Waits for news; false if the client has disconnected.
    async fn wait_for_news<T>(
        &self,
        view: &mut LeaderWatch,
        stopped: &mut watch::Receiver<bool>,
        sender: &mpsc::Sender<Result<T, Status>>,
    ) -> bool {
        let is_stopping = tokio::select! {
            changed = view.changed() => changed.is_err(),
            () = tokio::time::sleep(RECHECK) => false,
            _ = stopped.wait_for(|stopped| *stopped) => true,
            () = sender.closed() => return false,
        };
        if is_stopping {
            // The client may have disconnected.
            let _ = sender.send(Err(ApiError::ShuttingDown.into())).await;
        }
        !is_stopping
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
