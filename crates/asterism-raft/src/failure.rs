//! A latch that is set when the disk fails or openraft stops. Nothing is retried afterwards: a second sync
//! would report success for data that the failed sync lost.

use std::{fmt, io};

use tokio::sync::watch;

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
