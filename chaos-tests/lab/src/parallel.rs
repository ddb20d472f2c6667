//! Sets up several hosts or VMs at a time. Each of them mostly waits for the kernel or for a daemon.

use std::{panic, thread};

/// More would take the CPU from the switches that run already.
const AT_ONCE: usize = 6;

/// Applies `work` to each item. The results have the order of the items.
pub(crate) fn map<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let mut results = Vec::new();
    for batch in items.chunks(AT_ONCE) {
        thread::scope(|scope| {
            let threads: Vec<_> = batch.iter().map(|item| scope.spawn(|| work(item))).collect();
            for thread in threads {
                results.push(thread.join().unwrap_or_else(|panic| panic::resume_unwind(panic)));
            }
        });
    }
    results
}
