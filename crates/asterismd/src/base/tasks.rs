//! tokio catches the panic of a task, and the process continues without that task. A controller could then
//! stay leader and never change a host again. [`Tasks`] reports such a panic, so that the process restarts.

use std::{future::pending, time::Duration};

use futures::future::select_all;
use tokio::{
    sync::watch,
    task::{JoinError, JoinHandle},
    time::{Instant, Interval, MissedTickBehavior, interval, timeout_at},
};
use tracing::{error, warn};

/// The running tasks of a controller, with their names.
#[derive(Default)]
pub struct Tasks(Vec<(&'static str, JoinHandle<()>)>);

impl Tasks {
    pub fn add(&mut self, what: &'static str, task: JoinHandle<()>) {
        self.0.push((what, task));
    }

    pub fn spawn(&mut self, what: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        self.add(what, tokio::spawn(task));
    }

    /// Waits until a task panics. A task that has nothing to do may end early.
    pub async fn failed(&mut self) -> (&'static str, JoinError) {
        while !self.0.is_empty() {
            let (ended, place, _) = select_all(self.0.iter_mut().map(|(_, task)| task)).await;
            let (what, _) = self.0.remove(place);
            if let Err(failed) = ended {
                return (what, failed);
            }
        }
        pending().await
    }

    /// Waits for all tasks, which were told to stop.
    pub async fn join(self, patience: Duration) {
        let deadline = Instant::now() + patience;
        for (what, task) in self.0 {
            match timeout_at(deadline, task).await {
                Ok(Ok(())) => {}
                Ok(Err(failed)) => error!(what, %failed, "task failed"),
                Err(_) => warn!(what, ?patience, "did not stop in time"),
            }
        }
    }
}

/// The timer of a periodic task. The first tick comes at once, and missed ticks are not repeated.
pub struct Ticks {
    interval: Interval,
    stopped: watch::Receiver<bool>,
}

impl Ticks {
    pub fn new(period: Duration, stopped: watch::Receiver<bool>) -> Self {
        let mut interval = interval(period);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self { interval, stopped }
    }

    /// Waits for the next tick; false when the controller stops.
    pub async fn tick(&mut self) -> bool {
        tokio::select! {
            _ = self.interval.tick() => true,
            _ = self.stopped.wait_for(|stopped| *stopped) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_task_that_panics_is_a_failure() {
        let mut tasks = Tasks::default();
        tasks.spawn("finished", async {});
        tasks.spawn("running", pending());
        tasks.spawn("leader", async { panic!("a bug") });
        let (what, failed) = tasks.failed().await;
        assert_eq!((what, failed.is_panic()), ("leader", true));
        // A finished task must not be polled again.
        tasks.join(Duration::ZERO).await;
    }
}
