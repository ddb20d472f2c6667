//! Runs blocking work: syncs and I/O on large files.

use std::{fmt, io, sync::Arc};

/// Where blocking work runs.
#[derive(Debug, Clone)]
pub enum Blocking {
    /// On dedicated threads.
    Threads,
    /// In the caller, at once: deterministic, for simulations.
    Inline,
    /// Log syncs are queued to simulate a slow disk; other work runs as with [`Blocking::Inline`].
    Queued(Arc<dyn SyncQueue>),
}

/// Syncs whose timing a simulation controls.
pub trait SyncQueue: fmt::Debug + Send + Sync {
    /// Queues a sync. Queued syncs run in order, or never after a crash.
    fn push(&self, sync: Box<dyn FnOnce() + Send>);
}

impl Blocking {
    /// Runs `work` without holding up the tasks of the runtime.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        match self {
            Self::Inline | Self::Queued(_) => work(),
            Self::Threads => match tokio::task::spawn_blocking(work).await {
                Ok(result) => result,
                Err(_) => Err(io::Error::other("the work on the disk panicked or was cancelled")),
            },
        }
    }
}
