//! Work that keeps a thread busy for longer than heartbeats can wait.

use tokio::{
    runtime::{Handle, RuntimeFlavor},
    task::block_in_place,
};

/// Does `work` here, and has another thread carry on with all other tasks meanwhile.
pub fn run_blocking<T>(work: impl FnOnce() -> T) -> T {
    // A runtime of one thread, as in tests, has no other.
    let has_others = Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread;
    if has_others { block_in_place(work) } else { work() }
}
