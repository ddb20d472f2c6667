//! The last entries of the log in memory, for followers that are almost up to date.

use std::{collections::VecDeque, ops::Range};

use crate::types::Entry;

/// The limit for the entries' stored size in bytes: many commands, or a large one.
const MOST: usize = 1 << 20;

/// Consecutive entries up to the end of the log.
#[derive(Default)]
pub struct Tail {
    /// Each entry with the length of its record.
    entries: VecDeque<(Entry, usize)>,
    bytes: usize,
}

impl Tail {
    /// Entries that were written behind the last one.
    pub fn extend(&mut self, entries: impl Iterator<Item = (Entry, usize)>) {
        for (entry, bytes) in entries {
            self.bytes += bytes;
            self.entries.push_back((entry, bytes));
        }
        while self.bytes > MOST {
            self.pop_front();
        }
    }

    /// The entries with an index in `range`; `None` if the disk has to be asked.
    pub fn read(&self, range: &Range<u64>) -> Option<Vec<Entry>> {
        let first = self.entries.front()?.0.log_id.index;
        let start = usize::try_from(range.start.checked_sub(first)?).ok()?;
        let entries = self.entries.iter().skip(start).map(|(entry, _)| entry);
        Some(entries.take_while(|entry| entry.log_id.index < range.end).cloned().collect())
    }

    /// The entries behind `last` are gone.
    pub fn truncate(&mut self, last: Option<u64>) {
        while self.entries.back().is_some_and(|(entry, _)| Some(entry.log_id.index) > last) {
            self.bytes -= self.entries.pop_back().map_or(0, |(_, bytes)| bytes);
        }
    }

    /// The entries up to `upto` are gone.
    pub fn purge(&mut self, upto: u64) {
        while self.entries.front().is_some_and(|(entry, _)| entry.log_id.index <= upto) {
            self.pop_front();
        }
    }

    fn pop_front(&mut self) {
        self.bytes -= self.entries.pop_front().map_or(0, |(_, bytes)| bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{CommittedLeaderId, LogId, Payload};

    fn entry(index: u64) -> Entry {
        Entry { log_id: LogId::new(CommittedLeaderId::new(1), index), payload: Payload::Blank }
    }

    #[test]
    fn it_answers_for_what_it_has_and_for_nothing_else() {
        let mut tail = Tail::default();
        assert_eq!(tail.read(&(0..9)), None);
        tail.extend((5..10).map(|index| (entry(index), 1)));
        let read = |tail: &Tail, range| {
            let indexes = |entries: Vec<Entry>| entries.iter().map(|entry| entry.log_id.index).collect();
            tail.read(&range).map(indexes).map(|indexes: Vec<u64>| indexes)
        };
        assert_eq!(read(&tail, 4..9), None, "the disk may have the one before");
        assert_eq!(read(&tail, 7..9), Some(vec![7, 8]));
        assert_eq!(read(&tail, 10..99), Some(vec![]));
        tail.truncate(Some(8));
        tail.purge(6);
        assert_eq!(read(&tail, 7..99), Some(vec![7, 8]));
        assert_eq!(read(&tail, 6..99), None);
        tail.extend([(entry(9), MOST)].into_iter());
        assert_eq!(read(&tail, 9..99), Some(vec![9]), "the bytes are bounded");
        assert_eq!(read(&tail, 8..99), None);
    }
}
