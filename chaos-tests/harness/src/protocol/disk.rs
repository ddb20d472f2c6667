//! A simulated disk: writes are visible at once, syncs take time, and power may fail in between.

use std::{
    collections::VecDeque,
    fmt, io,
    ops::Range,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use asterism_raft::parts::{
    Batch, Fault, Identity, LogDisk, SimLog, SimSnapshots, Slot, SnapshotDisk, SyncQueue,
};
use openraft::AsyncRuntime as _;

use super::{Breakage, runtime::SimRuntime};
use crate::sim::Rng;

/// A machine's persistent storage, which survives reboots.
pub(super) struct Storage {
    pub identity: Identity,
    log: SimLog,
    snapshots: SimSnapshots,
    broken: Option<Breakage>,
}

impl Storage {
    pub fn new(identity: Identity, broken: Option<Breakage>) -> Arc<Self> {
        let (log, snapshots) = (SimLog::default(), SimSnapshots::default());
        Arc::new(Self { identity, log, snapshots, broken })
    }

    /// Takes a backup of the running machine.
    pub fn copy(&self) -> Arc<Self> {
        Arc::new(Self {
            identity: self.identity.clone(),
            log: self.log.copy(),
            snapshots: self.snapshots.copy(),
            broken: self.broken,
        })
    }

    /// Cuts the power. A random prefix of the unsynced writes survives.
    pub fn lose_power(&self, rng: &mut Rng) {
        let unsynced = self.log.unsynced();
        self.log.crash(rng.index(unsynced + 1));
    }

    /// Keeps all writes, as when only the process dies.
    pub fn keep_all(&self) {
        self.log.crash(usize::MAX);
    }

    pub fn fail(&self, fault: Fault) {
        self.log.fail(fault);
    }
}

/// The disk during one boot. After unmounting, no write reaches the storage.
pub(super) struct Mounted {
    pub storage: Arc<Storage>,
    pub is_gone: AtomicBool,
}

impl Mounted {
    pub fn new(storage: Arc<Storage>) -> Arc<Self> {
        Arc::new(Self { storage, is_gone: AtomicBool::new(false) })
    }

    pub fn unmount(&self) {
        self.is_gone.store(true, Ordering::SeqCst);
    }

    /// The storage, unless it is unmounted.
    fn storage(&self) -> io::Result<&Storage> {
        if self.is_gone.load(Ordering::SeqCst) {
            return Err(io::Error::other("the power is gone"));
        }
        Ok(&self.storage)
    }
}

impl LogDisk for Mounted {
    fn read(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<(u64, Vec<u8>)>> {
        self.storage()?.log.read(range, max_bytes)
    }

    fn value(&self, slot: Slot) -> io::Result<Option<Vec<u8>>> {
        self.storage()?.log.value(slot)
    }

    fn write(&self, mut batch: Batch) -> io::Result<()> {
        if self.storage()?.broken == Some(Breakage::VotesLost) {
            batch.values.retain(|(slot, _)| *slot != Slot::Vote);
        }
        self.storage.log.write(batch)
    }

    fn sync(&self) -> io::Result<()> {
        if self.storage()?.broken == Some(Breakage::NoSync) {
            return Ok(());
        }
        self.storage.log.sync()
    }
}

/// A snapshot's file is durable when it is written, as its trait demands.
impl SnapshotDisk for Mounted {
    fn list(&self) -> io::Result<Vec<String>> {
        self.storage()?.snapshots.list()
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.storage()?.snapshots.read(name)
    }

    fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        self.storage()?.snapshots.write(name, content)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.storage()?.snapshots.remove(name)
    }

    fn set_aside(&self, name: &str) -> io::Result<()> {
        self.storage()?.snapshots.set_aside(name)
    }
}

type Sync = Box<dyn FnOnce() + Send>;

/// Runs syncs in order. Most take a few milliseconds, and some much longer.
#[derive(Clone)]
pub(super) struct SyncWorker(Arc<SyncState>);

struct SyncState {
    waiting: Mutex<VecDeque<Sync>>,
    is_syncing: AtomicBool,
    rng: Mutex<Rng>,
}

impl SyncWorker {
    pub fn new(rng: Rng) -> Self {
        let state =
            SyncState { waiting: Mutex::default(), is_syncing: AtomicBool::new(false), rng: Mutex::new(rng) };
        Self(Arc::new(state))
    }

    fn start_syncing(&self) {
        let sync_worker = self.clone();
        let _detached = SimRuntime::spawn(async move {
            loop {
                let Some(sync) = sync_worker.next() else { return };
                let span = {
                    let mut rng = sync_worker.0.rng.lock().unwrap_or_else(PoisonError::into_inner);
                    if rng.chance(2) { rng.millis(20, 400) } else { rng.micros(200, 6_000) }
                };
                SimRuntime::sleep(span).await;
                sync();
            }
        });
    }

    fn next(&self) -> Option<Sync> {
        let mut waiting = self.0.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let next = waiting.pop_front();
        if next.is_none() {
            self.0.is_syncing.store(false, Ordering::SeqCst);
        }
        next
    }
}

impl SyncQueue for SyncWorker {
    fn push(&self, sync: Sync) {
        self.0.waiting.lock().unwrap_or_else(PoisonError::into_inner).push_back(sync);
        if !self.0.is_syncing.swap(true, Ordering::SeqCst) {
            self.start_syncing();
        }
    }
}

impl fmt::Debug for SyncWorker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SyncWorker")
    }
}
