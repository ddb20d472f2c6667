//! Work that keeps a thread busy for longer than heartbeats can wait.

use std::panic::resume_unwind;

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::{block_in_place, spawn_blocking},
};

/// Does `work` here, and has another thread carry on with all other tasks meanwhile.
pub fn run_blocking<T>(work: impl FnOnce() -> T) -> T {
    // A runtime of one thread, as in tests, has no other.
    let has_others = Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread;
    if has_others { block_in_place(work) } else { work() }
}

/// Does `work` on another thread; `None` if the process ends first. A panic continues in the caller.
pub async fn run_on_thread<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    match spawn_blocking(work).await {
        Ok(done) => Some(done),
        Err(failed) => resume_unwind(failed.try_into_panic().ok()?),
    }
}
