//! Group commit: one sync for everything that was written during the previous one.
//!
//! Each writer submits what to do once its data is durable. One thread collects all submissions, syncs the
//! disk once, and runs them in order. In a simulation there is no thread: each submission syncs at once, or
//! when the simulation decides.

use std::{
    io,
    sync::{
        Arc, Mutex, MutexGuard,
        mpsc::{self, Receiver, Sender},
    },
    thread::{self, JoinHandle},
    time::Instant,
};

use prometheus_client::metrics::histogram::Histogram;

use super::hang::HangWatch;
use crate::{
    blocking::{Blocking, SyncQueue},
    disk::LogDisk,
    failure::Failure,
    meters,
};

/// What to do once everything that was written before is durable, or is known not to be.
pub type Completion = Box<dyn FnOnce(io::Result<()>) + Send>;

pub struct Flusher {
    state: Mutex<State>,
    sync: Histogram,
    pub hang: Arc<HangWatch>,
}

enum State {
    Thread { submissions: Sender<Completion>, thread: JoinHandle<()>, failure: Failure },
    Inline(Worker),
    Queued(Worker, Arc<dyn SyncQueue>),
    Closed,
}

#[derive(Clone)]
struct Worker {
    disk: Arc<dyn LogDisk>,
    failure: Failure,
    sync: Histogram,
    hang: Arc<HangWatch>,
}

impl Flusher {
    /// # Errors
    /// The thread can't be started.
    pub fn new(blocking: Blocking, disk: Arc<dyn LogDisk>, failure: Failure) -> io::Result<Self> {
        let (sync, hang) = (meters::sync_histogram(), Arc::<HangWatch>::default());
        let worker = Worker { disk, failure: failure.clone(), sync: sync.clone(), hang: hang.clone() };
        let state = match blocking {
            Blocking::Inline => State::Inline(worker),
            Blocking::Queued(queue) => State::Queued(worker, queue),
            Blocking::Threads => {
                let (submissions, submitted) = mpsc::channel();
                let thread = thread::Builder::new().name("raft-log-sync".to_owned());
                let thread = thread.spawn(move || worker.run(&submitted))?;
                State::Thread { submissions, thread, failure }
            }
        };
        Ok(Self { state: Mutex::new(state), sync, hang })
    }

    /// How long each sync took, in seconds.
    pub fn meter(&self) -> Histogram {
        self.sync.clone()
    }

    /// Calls `done` when everything that was written before this call is durable.
    pub fn submit(&self, done: Completion) {
        let worker = match &*self.lock() {
            State::Inline(worker) => worker.clone(),
            State::Queued(worker, queue) => {
                let worker = worker.clone();
                return queue.push(Box::new(move || worker.complete(vec![done])));
            }
            State::Thread { submissions, .. } => match submissions.send(done) {
                Ok(()) => return,
                Err(refused) => return refused.0(Err(closed())),
            },
            State::Closed => return done(Err(closed())),
        };
        worker.complete(vec![done]);
    }

    /// Completes all submissions, then releases the disk.
    pub fn close(&self) {
        let state = std::mem::replace(&mut *self.lock(), State::Closed);
        let State::Thread { submissions, thread, failure } = state else { return };
        drop(submissions);
        if thread.join().is_err() {
            failure.stop("the thread that syncs the log panicked".to_owned());
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no code panics while it holds the lock")
    }
}

/// The disk is released together with the last handle.
impl Drop for Flusher {
    fn drop(&mut self) {
        self.close();
    }
}

fn closed() -> io::Error {
    io::Error::other("the log is closed")
}

impl Worker {
    fn run(&self, submitted: &Receiver<Completion>) {
        while let Ok(first) = submitted.recv() {
            let mut batch = vec![first];
            batch.extend(submitted.try_iter());
            self.complete(batch);
        }
    }

    fn complete(&self, batch: Vec<Completion>) {
        let start = Instant::now();
        let result = self.failure.guard("sync the log", || self.disk.sync());
        self.sync.observe(start.elapsed().as_secs_f64());
        if result.is_ok() {
            self.hang.record_sync();
        }
        for done in batch {
            done(result.as_ref().copied().map_err(|error| io::Error::new(error.kind(), error.to_string())));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use super::*;
    use crate::disk::sim::{Fault, SimLog};

    #[test]
    fn after_a_failed_sync_nothing_is_synced_again() {
        let disk = Arc::new(SimLog::default());
        let failure = Failure::default();
        let flusher = Flusher::new(Blocking::Threads, disk.clone(), failure.clone()).unwrap();
        disk.fail(Fault::Sync);
        let (done, seen) = sync_channel(2);
        let submit = || {
            let done = done.clone();
            flusher.submit(Box::new(move |result| done.send(result.is_ok()).unwrap()));
            seen.recv().unwrap()
        };
        assert!(!submit());
        disk.crash(0); // the fault goes, the failure stays
        assert!(!submit());
        assert_eq!(disk.syncs(), 0);
        assert!(failure.get().unwrap().to_string().contains("sync the log"));
        flusher.close();
    }
}
