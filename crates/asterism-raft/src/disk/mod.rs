//! The storage interface of a replica: two small traits, which the real and the simulated disk implement.
//!
//! *Written* data is readable at once; only *synced* data survives a power cut. A disk knows nothing of Raft;
//! [`crate::log`] and [`crate::machine`] do.

pub mod files;
pub mod rocks;
pub mod sim;
mod wal;

use std::{io, ops::Range};

/// A disk for the log of one replica: records under consecutive numbers, and a few named values beside them.
pub trait LogDisk: Send + Sync + 'static {
    /// The records with numbers in `range`, ascending. Stops after the record that reaches `max_bytes`, so
    /// the first record is always returned.
    ///
    /// # Errors
    /// `InvalidData` if the disk knows that what it holds is damaged.
    fn read(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<(u64, Vec<u8>)>>;

    /// # Errors
    /// As [`LogDisk::read`].
    fn value(&self, slot: Slot) -> io::Result<Option<Vec<u8>>>;

    /// Writes the batch: all of it or, after a crash, nothing; never a later batch without an earlier one.
    ///
    /// # Errors
    /// Nothing may be assumed of the batch then, nor of later ones.
    fn write(&self, batch: Batch) -> io::Result<()>;

    /// Returns when every batch written before the call survives a power cut.
    ///
    /// # Errors
    /// What was written since the last sync may be lost, and syncing again may succeed without having kept
    /// it.
    fn sync(&self) -> io::Result<()>;
}

/// The named values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Slot {
    /// Whose log this is.
    Identity,
    Vote,
    /// The last known committed entry. Only this slot may be lost.
    Committed,
    /// The last purged entry.
    Purged,
    /// The known data directories of peers.
    Peers,
    /// The votes and acknowledgements of peers; see `history.rs`.
    Promises,
    /// A number for each start on this directory.
    Starts,
    /// How many starts there were up to one of those.
    StartCount,
    /// The greatest entry that was ever removed from the log's end.
    Truncated,
    /// Why this directory must not take part any more.
    Refusal,
    /// The greatest entry that this node is known to have sent as a leader, if it was missing at a start.
    Awaited,
    /// Never read. An idle replica writes it to test the disk, since a sync without data may not reach it.
    Probe,
}

/// Changes that take effect together: first the removal, then the records and values.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    pub remove: Option<Range<u64>>,
    pub records: Vec<(u64, Vec<u8>)>,
    pub values: Vec<(Slot, Vec<u8>)>,
}

impl Batch {
    pub fn is_empty(&self) -> bool {
        self.remove.is_none() && self.records.is_empty() && self.values.is_empty()
    }
}

/// A place for snapshots: whole files under a name.
pub trait SnapshotDisk: Send + Sync + 'static {
    /// The names of all files, in any order.
    ///
    /// # Errors
    /// The place can't be read.
    fn list(&self) -> io::Result<Vec<String>>;

    /// # Errors
    /// There is no such file, or it can't be read.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;

    /// Writes a file atomically, and returns when it is durable.
    ///
    /// # Errors
    /// The file may or may not be there, but never in part.
    fn write(&self, name: &str, content: &[u8]) -> io::Result<()>;

    /// # Errors
    /// The file may or may not be there.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Renames a damaged file, and keeps it for inspection.
    ///
    /// # Errors
    /// The file is where it was.
    fn set_aside(&self, name: &str) -> io::Result<()>;
}
