//! Writes to the disk on a thread of its own, so that a write that hangs does not stop the whole process.
//!
//! The caller waits for its write, which normally only reaches the page cache. A write that is late continues
//! in the background, and later ones queue behind it. The end of the process loses them, as a power cut
//! would. Nothing was promised for them, because a sync waits for the queue.

use std::{
    collections::VecDeque,
    io,
    ops::Range,
    sync::{
        Arc, Condvar, Mutex, MutexGuard,
        mpsc::{self, Receiver, Sender},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use asterism_model::chain;

use crate::disk::{Batch, LogDisk, Slot};

/// How long a caller waits for its write: one heartbeat, so that the wait costs no leadership.
const PATIENCE: Duration = Duration::from_millis(100);
const POISON: &str = "no code panics while it holds the lock";

pub struct Writer {
    shared: Arc<Shared>,
    /// Taken when the writer is dropped.
    thread: Option<(Sender<Batch>, JoinHandle<()>)>,
}

struct Shared {
    disk: Arc<dyn LogDisk>,
    queue: Mutex<Queue>,
    progress: Condvar,
}

#[derive(Default)]
struct Queue {
    /// What each unfinished batch changes, oldest first.
    unfinished: VecDeque<Extent>,
    finished: usize,
    /// The first error. No batch is written after it.
    error: Option<io::Error>,
}

struct Extent {
    records: [Option<Range<u64>>; 2],
    slots: Vec<Slot>,
}

impl Writer {
    /// # Errors
    /// The thread can't be started.
    pub fn start(disk: Arc<dyn LogDisk>) -> io::Result<Self> {
        let shared = Arc::new(Shared { disk, queue: Mutex::default(), progress: Condvar::new() });
        let ((batches, submitted), worker) = (mpsc::channel(), shared.clone());
        let thread = thread::Builder::new().name("raft-log-write".to_owned());
        Ok(Self { shared, thread: Some((batches, thread.spawn(move || worker.run(&submitted))?)) })
    }

    /// Waits for the batches in the queue that matter to the caller.
    fn wait_for(&self, matters: impl Fn(&Extent) -> bool) -> io::Result<()> {
        let queue = self.shared.lock();
        let goal = queue.finished + queue.unfinished.iter().rposition(matters).map_or(0, |last| last + 1);
        self.shared.progress.wait_while(queue, |queue| queue.finished < goal).expect(POISON).check()
    }
}

impl LogDisk for Writer {
    fn read(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<(u64, Vec<u8>)>> {
        let overlaps = |changed: &Range<u64>| changed.start < range.end && range.start < changed.end;
        self.wait_for(|extent| extent.records.iter().flatten().any(overlaps))?;
        self.shared.disk.read(range, max_bytes)
    }

    fn value(&self, slot: Slot) -> io::Result<Option<Vec<u8>>> {
        self.wait_for(|extent| extent.slots.contains(&slot))?;
        self.shared.disk.value(slot)
    }

    fn write(&self, batch: Batch) -> io::Result<()> {
        let (batches, _) = self.thread.as_ref().expect("only `drop` takes it");
        let mut queue = self.shared.lock();
        let patience = if queue.unfinished.is_empty() { PATIENCE } else { Duration::ZERO };
        let extent = Extent::of(&batch);
        batches.send(batch).map_err(|_| io::Error::other("the thread that writes the log has ended"))?;
        queue.unfinished.push_back(extent);
        let waited = self.shared.progress.wait_timeout_while(queue, patience, |it| !it.unfinished.is_empty());
        waited.expect(POISON).0.check()
    }

    fn sync(&self) -> io::Result<()> {
        self.wait_for(|_| true)?;
        self.shared.disk.sync()
    }
}

/// Finishes the queue, and releases the disk.
impl Drop for Writer {
    fn drop(&mut self) {
        let Some((batches, thread)) = self.thread.take() else { return };
        drop(batches);
        // A panic of the thread is in the log already.
        drop(thread.join());
    }
}

impl Shared {
    fn run(&self, submitted: &Receiver<Batch>) {
        let mut has_failed = false;
        for batch in submitted {
            let error = if has_failed { None } else { self.disk.write(batch).err() };
            has_failed |= error.is_some();
            let mut queue = self.lock();
            queue.error = queue.error.take().or(error);
            queue.unfinished.pop_front();
            queue.finished += 1;
            drop(queue);
            self.progress.notify_all();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().expect(POISON)
    }
}

impl Queue {
    fn check(&self) -> io::Result<()> {
        self.error.as_ref().map_or(Ok(()), |error| Err(io::Error::new(error.kind(), chain(error))))
    }
}

impl Extent {
    fn of(batch: &Batch) -> Self {
        let ends = batch.records.first().zip(batch.records.last());
        Self {
            records: [batch.remove.clone(), ends.map(|((first, _), (last, _))| *first..last + 1)],
            slots: batch.values.iter().map(|(slot, _)| *slot).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::sim::{Fault, SimLog};

    /// A disk whose writes wait until the sender of `gate` is dropped.
    struct Stuck {
        disk: Arc<SimLog>,
        gate: Mutex<Receiver<()>>,
    }

    impl LogDisk for Stuck {
        fn read(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<(u64, Vec<u8>)>> {
            self.disk.read(range, max_bytes)
        }

        fn value(&self, slot: Slot) -> io::Result<Option<Vec<u8>>> {
            self.disk.value(slot)
        }

        fn write(&self, batch: Batch) -> io::Result<()> {
            self.gate.lock().unwrap().recv().unwrap_err();
            self.disk.write(batch)
        }

        fn sync(&self) -> io::Result<()> {
            self.disk.sync()
        }
    }

    /// Record 0 is written, and 1 and 2 are in the queue.
    fn stuck() -> (Arc<SimLog>, Writer, Sender<()>) {
        let record = |number| Batch { records: vec![(number, vec![7])], ..Batch::default() };
        let (disk, (open, gate)) = (Arc::new(SimLog::default()), mpsc::channel());
        disk.write(record(0)).unwrap();
        let writer = Writer::start(Arc::new(Stuck { disk: disk.clone(), gate: gate.into() })).unwrap();
        [1, 2].into_iter().for_each(|number| writer.write(record(number)).unwrap());
        (disk, writer, open)
    }

    #[test]
    fn a_write_that_hangs_holds_up_only_syncs_and_reads_of_its_own_records() {
        let (disk, writer, open) = stuck();
        assert_eq!(writer.read(0..1, 100).unwrap().len(), 1);
        assert_eq!(writer.value(Slot::Vote).unwrap(), None);
        thread::scope(|scope| {
            let (sync, read) = (scope.spawn(|| writer.sync()), scope.spawn(|| writer.read(0..9, 100)));
            thread::sleep(PATIENCE);
            let has_returned = sync.is_finished() || read.is_finished();
            drop(open);
            assert!(!has_returned);
            sync.join().unwrap().unwrap();
            assert_eq!(read.join().unwrap().unwrap().len(), 3);
        });
        assert_eq!(disk.copy().read(0..9, 100).unwrap().len(), 3);
    }

    #[test]
    fn a_late_write_that_fails_is_never_synced() {
        let (disk, writer, open) = stuck();
        disk.fail(Fault::Write);
        drop(open);
        assert_eq!(writer.sync().unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(disk.syncs(), 0);
    }
}
