//! A background thread that ends with its owner.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
};

use crate::error::{LabError, Result};

/// Dropping it asks the thread to end, and waits for that.
#[derive(Debug)]
pub struct Worker {
    ending: Ending,
    thread: Option<JoinHandle<()>>,
}

/// The request to end, which threads and tasks poll. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Ending(Arc<AtomicBool>);

impl Worker {
    /// # Errors
    /// When no thread can be started.
    pub fn start(name: &str, work: impl FnOnce(Ending) + Send + 'static) -> Result<Self> {
        let ending = Ending::default();
        let shared = ending.clone();
        let thread = thread::Builder::new().name(name.into()).spawn(|| work(shared));
        let thread = thread.map_err(|source| LabError::io(format!("starting the {name}"), source))?;
        Ok(Self { ending, thread: Some(thread) })
    }

    /// Ends the thread now, and passes on its panic.
    pub fn end(&mut self) {
        self.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    }

    fn join(&mut self) -> thread::Result<()> {
        self.ending.0.store(true, Ordering::SeqCst);
        self.thread.take().map_or(Ok(()), JoinHandle::join)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        drop(self.join());
    }
}

impl Ending {
    pub fn is_requested(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }
}
