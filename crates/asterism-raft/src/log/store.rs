//! The log of one replica: entries, vote, and where it begins and ends.

use std::{
    io,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, OnceLock, RwLock},
};

use prometheus_client::metrics::histogram::Histogram;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{runtime::Handle, sync::oneshot, time::sleep};

use super::{
    flusher::{Completion, Flusher},
    hang::TICK,
    pending_values::{MAX_DELAY, PendingValues},
    record::{RecordError, decode_entry, decode_value, encode_entry, encode_value},
    tail::Tail,
    writer::Writer,
};
use crate::{
    blocking::Blocking,
    disk::{Batch, LogDisk, Slot},
    failure::Failure,
    machine::Snapshots,
    types::{Entry, LogId, Vote},
};

/// How much of the log is read in one go: what one message to a follower carries, unless one entry is larger.
const READ_BYTES: usize = 2 << 20;

/// A handle on the log; clones are the same log.
#[derive(Clone)]
pub struct LogStore {
    shared: Arc<Shared>,
}

struct Shared {
    /// Taken at the end, so that the disk is closed even if other handles still exist.
    disk: RwLock<Option<Arc<dyn LogDisk>>>,
    flusher: Flusher,
    failure: Failure,
    bounds: Mutex<Bounds>,
    tail: Mutex<Tail>,
    pending_values: Mutex<PendingValues>,
    /// False in simulations, whose disks must lose the same data in each run.
    may_wait: bool,
    snapshots: OnceLock<Snapshots>,
}

/// The first and the last entry of the log. On disk, this follows from the entries and [`Slot::Purged`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Bounds {
    /// The last entry that was dropped.
    pub purged: Option<LogId>,
    /// The last entry, or `purged` if there is none.
    pub last: Option<LogId>,
    /// The greatest entry that was removed from the end for a later leader's.
    pub truncated: Option<LogId>,
}

impl LogStore {
    /// Reads the whole log and checks every entry, so that damage shows before this replica promises
    /// anything.
    ///
    /// # Errors
    /// `InvalidData`, with a [`RecordError`] inside where a record is at fault: damaged, or newer than this
    /// program.
    pub fn open(disk: Arc<dyn LogDisk>, blocking: Blocking, failure: Failure) -> io::Result<Self> {
        let bounds = check(disk.as_ref())?;
        let may_wait = matches!(blocking, Blocking::Threads);
        let disk = if may_wait { Arc::new(Writer::start(disk)?) } else { disk };
        let flusher = Flusher::new(blocking, disk.clone(), failure.clone())?;
        let shared = Shared {
            disk: RwLock::new(Some(disk)),
            flusher,
            failure,
            bounds: Mutex::new(bounds),
            tail: Mutex::default(),
            pending_values: Mutex::default(),
            may_wait,
            snapshots: OnceLock::new(),
        };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// From now on, keeps all entries that the spare snapshot needs. openraft can't be configured this way:
    /// it counts entries, and the number between two snapshots depends on how many are committed at once.
    pub fn reach_back_to(&self, snapshots: &Snapshots) {
        self.shared.snapshots.get_or_init(|| snapshots.clone());
    }

    /// How long each sync took, in seconds.
    pub fn sync_meter(&self) -> Histogram {
        self.shared.flusher.meter()
    }

    /// Whether the disk hangs. Always false unless [`Self::watch_disk`] runs.
    pub fn hangs(&self) -> bool {
        self.shared.flusher.hang.hangs()
    }

    /// Keeps [`Self::hangs`] up to date, also while the log is idle. Ends when the log is closed or fails.
    pub async fn watch_disk(self) {
        loop {
            // A sleep makes up for no missed ticks, so the time of a frozen process does not count.
            sleep(TICK).await;
            if self.shared.flusher.hang.tick() && self.note_last(Slot::Probe, &()).is_err() {
                return;
            }
        }
    }

    pub fn bounds(&self) -> Bounds {
        *self.lock()
    }

    /// The entries with an index in `range`, as many as fit into one message, and one at least if there is
    /// one.
    pub fn read(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        let disk = self.disk()?;
        let tail = self.shared.tail.lock().expect(POISON).read(&range);
        if let Some(entries) = tail {
            return self.shared.failure.check().map(|()| entries);
        }
        self.shared.failure.guard("read the log", || {
            let records = disk.read(range, READ_BYTES)?;
            records.iter().map(|(index, bytes)| Ok(decode_entry(*index, bytes)?)).collect()
        })
    }

    /// All the entries with an index in `range`.
    pub fn read_all(&self, mut range: Range<u64>) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        loop {
            let more = self.read(range.clone())?;
            let Some(last) = more.last() else { return Ok(entries) };
            range.start = last.log_id.index + 1;
            entries.extend(more);
        }
    }

    /// Writes entries behind the last one; calls `done` once they are durable.
    pub fn append(&self, entries: Vec<Entry>, done: Completion) -> io::Result<()> {
        let Some(last) = entries.last().map(|entry| entry.log_id) else {
            self.shared.flusher.submit(done);
            return Ok(());
        };
        let records: Vec<(u64, Vec<u8>)> =
            entries.iter().map(|entry| (entry.log_id.index, encode_entry(entry))).collect();
        let sizes: Vec<usize> = records.iter().map(|(_, record)| record.len()).collect();
        self.write("append to the log", Batch { records, ..Batch::default() })?;
        self.shared.tail.lock().expect(POISON).extend(entries.into_iter().zip(sizes));
        self.lock().last = Some(last);
        self.shared.flusher.submit(done);
        Ok(())
    }

    /// Removes the entries behind `last`, which may be absent to remove all; returns once that is durable.
    pub async fn truncate_after(&self, last: Option<LogId>) -> io::Result<()> {
        let bounds = self.bounds();
        let Some(end) = bounds.last.filter(|end| Some(end.index) > last.map(|last| last.index)) else {
            return Ok(());
        };
        let start = last.map_or(0, |last| last.index + 1);
        let remove = Some(start..end.index + 1);
        let truncated = Some(end).max(bounds.truncated);
        let values = vec![(Slot::Truncated, encode_value(Slot::Truncated, &truncated))];
        self.write("truncate the log", Batch { remove, values, ..Batch::default() })?;
        {
            let mut bounds = self.lock();
            bounds.last = last.or(bounds.purged);
            bounds.truncated = truncated;
        }
        self.shared.tail.lock().expect(POISON).truncate(last.map(|last| last.index));
        self.synced().await
    }

    /// Drops the entries up to `upto`, inclusive, but for those that the spare snapshot needs; returns once
    /// that is durable.
    pub async fn purge(&self, upto: LogId) -> io::Result<()> {
        let bounds = self.bounds();
        let spare = self.shared.snapshots.get().and_then(Snapshots::spare);
        // A log that ends before `upto` continues after it, and a log that begins after the spare snapshot
        // has no use for it.
        let is_needed = |spare: &LogId| {
            Some(*spare) >= bounds.purged && bounds.last.is_some_and(|last| last.index >= upto.index)
        };
        let upto = spare.filter(is_needed).map_or(upto, |spare| spare.min(upto));
        if Some(upto) <= bounds.purged {
            return Ok(());
        }
        let start = bounds.purged.map_or(0, |purged| purged.index + 1);
        let remove = (start <= upto.index).then_some(start..upto.index + 1);
        let values = vec![(Slot::Purged, encode_value(Slot::Purged, &upto))];
        self.write("drop the log's beginning", Batch { remove, values, ..Batch::default() })?;
        {
            let mut bounds = self.lock();
            bounds.purged = Some(upto);
            bounds.last = bounds.last.filter(|last| last.index > upto.index).or(Some(upto));
        }
        self.shared.tail.lock().expect(POISON).purge(upto.index);
        self.synced().await
    }

    /// Returns once the vote is durable: from then on it may be sent to others.
    pub async fn save_vote(&self, vote: &Vote) -> io::Result<()> {
        self.save(Slot::Vote, vote).await
    }

    pub fn vote(&self) -> io::Result<Option<Vote>> {
        self.value(Slot::Vote)
    }

    /// Not synced: after a restart with an older value, the replica applies the rest again when the leader
    /// reports it.
    pub fn save_committed(&self, committed: Option<LogId>) -> io::Result<()> {
        self.note_soon(Slot::Committed, &committed)
    }

    pub fn committed(&self) -> io::Result<Option<LogId>> {
        self.value(Slot::Committed).map(Option::flatten)
    }

    /// Saves a value of another module; returns once it is durable.
    pub async fn save<T: Serialize>(&self, slot: Slot, value: &T) -> io::Result<()> {
        let values = vec![(slot, encode_value(slot, value))];
        self.write(format_args!("save the {slot:?}"), Batch { values, ..Batch::default() })?;
        self.synced().await
    }

    /// Saves a value without waiting for the disk: it survives the end of the process unless the disk hangs,
    /// and a power cut once anything later is durable.
    pub fn note<T: Serialize>(&self, slot: Slot, value: &T) -> io::Result<()> {
        let values = vec![(slot, encode_value(slot, value))];
        self.write(format_args!("buffer the {slot:?}"), Batch { values, ..Batch::default() })
    }

    /// The same, and syncs it: for a value after which nothing may follow.
    pub fn note_last<T: Serialize>(&self, slot: Slot, value: &T) -> io::Result<()> {
        self.note(slot, value)?;
        // A failure is latched, and ends the replica.
        self.shared.flusher.submit(Box::new(|_| ()));
        Ok(())
    }

    /// Like [`Self::note`], but written with the next entries or after a short delay. The newest change may
    /// be lost if the process is killed.
    pub fn note_soon<T: Serialize>(&self, slot: Slot, value: &T) -> io::Result<()> {
        let runtime = Handle::try_current().ok().filter(|_| self.shared.may_wait);
        let Some(runtime) = runtime else { return self.note(slot, value) };
        self.shared.failure.check()?;
        if self.shared.pending_values.lock().expect(POISON).add(slot, encode_value(slot, value)) {
            let shared = Arc::downgrade(&self.shared);
            runtime.spawn(async move {
                sleep(MAX_DELAY).await;
                if let Some(shared) = shared.upgrade() {
                    // A failure is latched, and ends the replica.
                    let _ = Self { shared }.write("write buffered values", Batch::default());
                }
            });
        }
        Ok(())
    }

    /// The place of an entry that is still in the log.
    pub fn id_at(&self, index: u64) -> io::Result<Option<LogId>> {
        Ok(self.read(index..index.saturating_add(1))?.first().map(|entry| entry.log_id))
    }

    pub fn value<T: DeserializeOwned>(&self, slot: Slot) -> io::Result<Option<T>> {
        let disk = self.disk()?;
        if let Some(noted) = self.shared.pending_values.lock().expect(POISON).get(slot) {
            return Ok(Some(decode_value(slot, noted)?));
        }
        self.shared.failure.guard(format_args!("read the {slot:?}"), || read_value(disk.as_ref(), slot))
    }

    /// Syncs what was written and closes the disk; later calls fail.
    pub fn close(&self) {
        // A failure is latched.
        let _ = self.write("write buffered values", Batch::default());
        self.shared.flusher.submit(Box::new(|_| ()));
        self.shared.flusher.close();
        self.shared.disk.write().expect(POISON).take();
    }

    fn write(&self, what: impl std::fmt::Display, mut batch: Batch) -> io::Result<()> {
        let disk = self.disk()?;
        // Held until it is written, so that an older value never follows a newer one.
        let mut pending_values = self.shared.pending_values.lock().expect(POISON);
        pending_values.join(&mut batch);
        if batch.is_empty() {
            return Ok(());
        }
        self.shared.failure.guard(what, || disk.write(batch))
    }

    async fn synced(&self) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.shared.flusher.submit(Box::new(|result| {
            // The waiter is gone when its task was cancelled; the sync happened nevertheless.
            let _ = sender.send(result);
        }));
        receiver.await.unwrap_or_else(|_| Err(io::Error::other("the log was closed")))
    }

    fn disk(&self) -> io::Result<Arc<dyn LogDisk>> {
        let disk = self.shared.disk.read().expect(POISON).clone();
        disk.ok_or_else(|| io::Error::other("the log is closed"))
    }

    fn lock(&self) -> MutexGuard<'_, Bounds> {
        self.shared.bounds.lock().expect(POISON)
    }
}

const POISON: &str = "no code panics while it holds the lock";

pub(crate) fn read_value<T: DeserializeOwned>(disk: &dyn LogDisk, slot: Slot) -> io::Result<Option<T>> {
    let bytes = disk.value(slot)?;
    Ok(bytes.map(|bytes| decode_value(slot, &bytes)).transpose()?)
}

/// Reads every record once. The entries have to be consecutive, behind what was dropped, with terms that
/// don't fall.
fn check(disk: &dyn LogDisk) -> io::Result<Bounds> {
    read_value::<Vote>(disk, Slot::Vote)?;
    read_value::<Option<LogId>>(disk, Slot::Committed)?;
    let purged = read_value::<LogId>(disk, Slot::Purged)?;
    let truncated = read_value::<Option<LogId>>(disk, Slot::Truncated)?.flatten();
    let mut last = purged;
    let mut next = purged.map_or(0, |purged| purged.index + 1);
    loop {
        let records = disk.read(next..u64::MAX, READ_BYTES)?;
        if records.is_empty() {
            return Ok(Bounds { purged, last, truncated });
        }
        for (index, bytes) in records {
            let entry = decode_entry(index, &bytes)?;
            if index != next {
                return Err(RecordError::Missing { place: format!("entry {next} of the log") }.into());
            }
            if last.is_some_and(|last| last.committed_leader_id() > entry.log_id.committed_leader_id()) {
                let found = "one of an earlier term than the entry before it".to_owned();
                return Err(
                    RecordError::Misplaced { place: format!("entry {index} of the log"), found }.into()
                );
            }
            last = Some(entry.log_id);
            next = index + 1;
        }
    }
}
