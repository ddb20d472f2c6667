//! A latch that is set when the disk fails or openraft stops. Nothing is retried afterwards: a second sync
//! would report success for data that the failed sync lost.

use std::{fmt, io, panic::AssertUnwindSafe};

use futures::FutureExt as _;
use tokio::{sync::watch, task::JoinHandle};

use asterism_model::chain;

use crate::{FatalError, Remedy};

/// Shared by everything that touches the disk; the first failure stays.
#[derive(Clone, Default)]
pub struct Failure {
    first: watch::Sender<Option<FatalError>>,
}

impl Failure {
    /// Runs `act` unless something has failed before, and remembers its failure. `what` completes "can't …".
    pub fn guard<T>(&self, what: impl fmt::Display, act: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        self.check()?;
        act().map_err(|error| self.fail(format!("can't {what}: {}", chain(&error)), error.kind()))
    }

    /// # Errors
    /// Something failed before.
    pub fn check(&self) -> io::Result<()> {
        match &*self.first.borrow() {
            None => Ok(()),
            Some(fatal) => Err(io::Error::other(fatal.clone())),
        }
    }

    /// Records a failure that needs an operator. Only the first failure is kept and returned.
    pub fn fail(&self, sentence: String, kind: io::ErrorKind) -> io::Error {
        let first = self.latch(FatalError::new(sentence, Remedy::Operator));
        io::Error::new(kind, first)
    }

    /// Remembers a failure of the program, unless there is one of any kind already.
    pub fn stop(&self, sentence: String) {
        self.latch(FatalError::new(sentence, Remedy::Restart));
    }

    /// Starts a task without which the replica can't work. Its panic is a failure.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        let failure = self.clone();
        tokio::spawn(async move {
            if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                failure.stop("a task panicked; its message is in the log before this line".to_owned());
            }
        })
    }

    fn latch(&self, new: FatalError) -> FatalError {
        self.first.send_if_modified(|first| {
            let is_first = first.is_none();
            if is_first {
                tracing::error!(error = %new, "this controller has failed");
                *first = Some(new.clone());
            }
            is_first
        });
        self.get().unwrap_or(new)
    }

    pub fn get(&self) -> Option<FatalError> {
        self.first.borrow().clone()
    }

    /// Resolves at the first failure.
    pub async fn failed(&self) -> FatalError {
        let mut first = self.first.subscribe();
        let failed = first.wait_for(Option::is_some).await.expect("`self` holds the sender");
        failed.clone().expect("waited for")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_panics_asks_for_a_restart() {
        let failure = Failure::default();
        failure.spawn(async { panic!("a bug") }).await.unwrap();
        assert_eq!(failure.get().unwrap().remedy, Remedy::Restart);
    }
}
