//! The leader's own threads.
//!
//! Planning, reports, and reading hundreds of hosts can each occupy a thread for seconds. So each of them has
//! its own threads. Heartbeats, echoes and repairs then wait for none of the others (ADR 60).

use std::{future::Future, io, thread, time::Duration};

use tokio::{
    runtime::{Builder, Handle, Runtime},
    task::JoinHandle,
};

/// How long to wait for the threads at the end. After that they are abandoned, since a shutdown that hangs
/// would be worse.
const LAST_STEP: Duration = Duration::from_secs(2);

/// A runtime that may be dropped anywhere. Its tasks are aborted at their next `await`.
pub struct LeaderThreads {
    handle: Handle,
    /// `None` only after it was dropped.
    runtime: Option<Runtime>,
}

impl LeaderThreads {
    /// The threads for the sessions to hosts and pools.
    ///
    /// # Errors
    /// The system gives no threads.
    pub fn for_sessions() -> io::Result<Self> {
        // One processor is left for the other threads.
        let processors = thread::available_parallelism().map_or(1, usize::from);
        Self::named("sessions", processors.saturating_sub(1).max(1))
    }

    /// One thread for one kind of work.
    ///
    /// # Errors
    /// The system gives no thread.
    pub fn single(name: &str) -> io::Result<Self> {
        Self::named(name, 1)
    }

    fn named(name: &str, threads: usize) -> io::Result<Self> {
        let runtime =
            Builder::new_multi_thread().worker_threads(threads).thread_name(name).enable_all().build()?;
        Ok(Self { handle: runtime.handle().clone(), runtime: Some(runtime) })
    }

    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Tasks that this one spawns also run on these threads.
    pub fn spawn(&self, leading: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        self.handle.spawn(leading)
    }
}

/// Waits for the threads. They hold the state's database; if the process ended before they release it,
/// RocksDB would be closed during the destruction of global objects. Without this wait, a test ended with a
/// segmentation fault after it had passed.
impl Drop for LeaderThreads {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            // A thread of another runtime must not wait for this one, but a thread without a runtime may.
            let waiting = thread::spawn(move || runtime.shutdown_timeout(LAST_STEP));
            drop(waiting.join());
        }
    }
}
