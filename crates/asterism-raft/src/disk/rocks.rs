//! The log on RocksDB. Only this file calls RocksDB.
//!
//! One column family and so one write-ahead log: its order is the order of our batches, votes and entries
//! alike. Batches go to the page cache; [`LogDisk::sync`] syncs the write-ahead log once for all of them.

use std::{io, ops::Range, path::Path};

use rocksdb::{
    BlockBasedOptions, Cache, DB, DBCompressionType, DBRecoveryMode, Direction, ErrorKind, IteratorMode,
    LogLevel, Options, ReadOptions, WriteBatch,
};

use super::{Batch, LogDisk, Slot, wal};

/// Records first, so that a removal of records never touches a value.
const RECORD: u8 = b'l';
const VALUE: u8 = b'm';

/// The size of the memtable. A restart replays at most a few times as much.
const WRITE_BUFFER_BYTES: usize = 16 << 20;

/// The newest format of table files that RocksDB 7.8 reads. The first release links that version, and must
/// open the directory after a downgrade.
const TABLE_FORMAT: i32 = 5;

/// Table files are read only at a start and for a lagging follower, so the default of 32 MiB is wasted.
const BLOCK_CACHE_BYTES: usize = 8 << 20;

/// A RocksDB database.
pub struct RocksLog {
    db: DB,
}

impl RocksLog {
    /// Opens the database in `dir`, making it if `create`.
    ///
    /// # Errors
    /// `InvalidData`: damaged. `WouldBlock`: another process has it open. `NotFound`: absent, and not to be
    /// made.
    pub fn open(dir: &Path, create: bool) -> io::Result<Self> {
        let mut options = Options::default();
        options.create_if_missing(create);
        // A record that a crash truncated was never synced, and is dropped. Any other damage is an error.
        // RocksDB's default would treat it as the end of the log and lose acknowledged votes and entries
        // (docs/adr/0001). Even this mode mistakes some damage for a crash.
        options.set_wal_recovery_mode(match wal::check(dir)? {
            wal::End::Plain => DBRecoveryMode::TolerateCorruptedTailRecords,
            wal::End::Zeros => DBRecoveryMode::PointInTime,
        });
        options.set_paranoid_checks(true);
        options.set_compression_type(DBCompressionType::None);
        let mut tables = BlockBasedOptions::default();
        tables.set_format_version(TABLE_FORMAT);
        tables.set_block_cache(&Cache::new_lru_cache(BLOCK_CACHE_BYTES));
        options.set_block_based_table_factory(&tables);
        options.set_write_buffer_size(WRITE_BUFFER_BYTES);
        options.set_max_open_files(64);
        options.set_max_background_jobs(2);
        // In a RocksDB that is built with assertions, the second line that it logs to a full disk aborts the
        // process without a message.
        options.set_log_level(LogLevel::Fatal);
        options.set_keep_log_file_num(2);
        DB::open(&options, dir).map(|db| Self { db }).map_err(to_io)
    }
}

impl LogDisk for RocksLog {
    fn read(&self, range: Range<u64>, max_bytes: usize) -> io::Result<Vec<(u64, Vec<u8>)>> {
        let mut options = ReadOptions::default();
        options.set_iterate_upper_bound(record_key(range.end).to_vec());
        let start = record_key(range.start);
        let mut records = Vec::new();
        let mut bytes = 0;
        for item in self.db.iterator_opt(IteratorMode::From(&start, Direction::Forward), options) {
            let (key, value) = item.map_err(to_io)?;
            bytes += value.len();
            records.push((record_number(&key)?, value.into_vec()));
            if bytes >= max_bytes {
                break;
            }
        }
        Ok(records)
    }

    fn value(&self, slot: Slot) -> io::Result<Option<Vec<u8>>> {
        self.db.get(value_key(slot)).map_err(to_io)
    }

    fn write(&self, batch: Batch) -> io::Result<()> {
        let mut writes = WriteBatch::default();
        if let Some(range) = batch.remove {
            writes.delete_range(record_key(range.start), record_key(range.end));
        }
        for (number, record) in batch.records {
            writes.put(record_key(number), record);
        }
        for (slot, value) in batch.values {
            writes.put(value_key(slot), value);
        }
        self.db.write(writes).map_err(to_io)
    }

    fn sync(&self) -> io::Result<()> {
        self.db.flush_wal(true).map_err(to_io)
    }
}

/// Big-endian, so that records lie in the order of their numbers.
fn record_key(number: u64) -> [u8; 9] {
    let mut key = [RECORD; 9];
    key[1..].copy_from_slice(&number.to_be_bytes());
    key
}

fn record_number(key: &[u8]) -> io::Result<u64> {
    match key {
        [RECORD, number @ ..] => number.try_into().map(u64::from_be_bytes).ok(),
        _ => None,
    }
    .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "a record has a key that is not a number"))
}

fn value_key(slot: Slot) -> [u8; 2] {
    let name = match slot {
        Slot::Identity => b'i',
        Slot::Vote => b'v',
        Slot::Committed => b'c',
        Slot::Purged => b'p',
        Slot::Peers => b'r',
        Slot::Promises => b'a',
        Slot::Starts => b's',
        Slot::StartCount => b'n',
        Slot::Truncated => b't',
        Slot::Refusal => b'x',
        Slot::Awaited => b'w',
        Slot::Probe => b'h',
    };
    [VALUE, name]
}

/// RocksDB reports errors as text. This maps those that callers distinguish to an error kind.
fn to_io(error: rocksdb::Error) -> io::Error {
    let text = error.as_ref();
    let contains = |part| text.contains(part);
    let kind = if error.kind() == ErrorKind::Corruption {
        io::ErrorKind::InvalidData
    } else if contains("No space left on device") {
        io::ErrorKind::StorageFull
    } else if contains("lock file") || contains("lock hold by current process") {
        // Another process: fcntl's EAGAIN; another handle in this one: RocksDB's own table.
        io::ErrorKind::WouldBlock
    } else if contains("does not exist (create_if_missing is false)") {
        io::ErrorKind::NotFound
    } else {
        io::ErrorKind::Other
    };
    io::Error::new(kind, error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_lie_in_the_order_of_their_numbers_and_apart_from_values() {
        assert!(record_key(255) < record_key(256));
        assert!(record_key(u64::MAX).as_slice() < value_key(Slot::Committed).as_slice());
        assert_eq!(record_number(&record_key(77)).unwrap(), 77);
    }

    #[test]
    fn a_second_handle_on_a_directory_is_refused_as_in_use() {
        let dir = tempfile::tempdir().unwrap();
        let _first = RocksLog::open(dir.path(), true).unwrap();
        let second = RocksLog::open(dir.path(), true).err().unwrap();
        assert_eq!(second.kind(), io::ErrorKind::WouldBlock, "{second}");
    }

    #[test]
    fn table_files_have_a_format_that_rocksdb_7_8_reads() {
        let dir = tempfile::tempdir().unwrap();
        let log = RocksLog::open(dir.path(), true).unwrap();
        log.write(Batch { records: vec![(1, b"entry".to_vec())], ..Batch::default() }).unwrap();
        log.db.flush().unwrap();
        let name = log.db.live_files().unwrap().remove(0).name;
        let table = std::fs::read(dir.path().join(name.trim_start_matches('/'))).unwrap();
        // The footer ends with four bytes of format version and eight bytes of magic number.
        assert_eq!(table.last_chunk::<12>().unwrap()[..4], 5_u32.to_le_bytes());
    }

    #[test]
    fn a_last_record_whose_later_sectors_were_not_written_is_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let log = RocksLog::open(dir.path(), true).unwrap();
        for (number, len) in [(1, 100), (2, 2000)] {
            log.write(Batch { records: vec![(number, vec![7; len])], ..Batch::default() }).unwrap();
        }
        drop(log);
        let mut files = std::fs::read_dir(dir.path()).unwrap().map(|file| file.unwrap().path());
        let wal = files.find(|path| path.extension().is_some_and(|it| it == "log")).unwrap();
        let mut content = std::fs::read(&wal).unwrap();
        content[1024..].fill(0);
        std::fs::write(wal, content).unwrap();
        for _ in 0..2 {
            let log = RocksLog::open(dir.path(), false).unwrap();
            assert_eq!(log.read(0..9, usize::MAX).unwrap(), [(1, vec![7; 100])]);
        }
    }

    #[test]
    fn an_absent_database_is_not_made_unasked() {
        let dir = tempfile::tempdir().unwrap();
        let error = RocksLog::open(dir.path(), false).err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::NotFound, "{error}");
    }
}
