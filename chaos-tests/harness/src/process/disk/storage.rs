//! The contents of a disk, both visible and durable. Pure.
//!
//! A write is visible at once, and durable after its file is synced. Creating, renaming and removing are
//! durable after the directory is synced. POSIX guarantees no more, although real file systems often keep
//! more.

use std::collections::{BTreeMap, BTreeSet};

use crate::sim::Rng;

/// The number of the root directory.
pub(super) const ROOT: u64 = 1;

/// Files and directories by number.
#[derive(Debug)]
pub(super) struct Storage {
    nodes: BTreeMap<u64, Node>,
    next: u64,
}

#[derive(Debug)]
pub(super) enum Node {
    File(File),
    Directory(Directory),
}

#[derive(Debug, Default)]
pub(super) struct File {
    pub seen: Vec<u8>,
    synced: Vec<u8>,
    /// The changes from `synced` to `seen`, oldest first.
    pending: Vec<Change>,
    /// Open files outlive their names.
    opens: u32,
}

#[derive(Debug)]
enum Change {
    Write { at: usize, bytes: Vec<u8> },
    Resize(usize),
}

#[derive(Debug, Default)]
pub(super) struct Directory {
    pub seen: BTreeMap<String, u64>,
    synced: BTreeMap<String, u64>,
}

impl Default for Storage {
    fn default() -> Self {
        Self { nodes: [(ROOT, Node::Directory(Directory::default()))].into(), next: ROOT + 1 }
    }
}

impl Storage {
    pub fn node(&self, number: u64) -> Option<&Node> {
        self.nodes.get(&number)
    }

    pub fn file(&self, number: u64) -> Option<&File> {
        match self.nodes.get(&number)? {
            Node::File(file) => Some(file),
            Node::Directory(_) => None,
        }
    }

    pub fn directory(&self, number: u64) -> Option<&Directory> {
        match self.nodes.get(&number)? {
            Node::Directory(directory) => Some(directory),
            Node::File(_) => None,
        }
    }

    pub fn child(&self, parent: u64, name: &str) -> Option<u64> {
        self.directory(parent)?.seen.get(name).copied()
    }

    /// Bytes that all files take.
    pub fn used(&self) -> u64 {
        let files = self.nodes.values().map(|node| match node {
            Node::File(file) => file.seen.len() as u64,
            Node::Directory(_) => 0,
        });
        files.sum()
    }

    /// Adds a directory entry. Returns `None` if the directory does not exist.
    pub fn add(&mut self, parent: u64, name: &str, node: Node) -> Option<u64> {
        let number = self.next;
        self.directory_mut(parent)?.seen.insert(name.to_owned(), number);
        self.nodes.insert(number, node);
        self.next += 1;
        Some(number)
    }

    /// Removes a directory entry.
    pub fn remove(&mut self, parent: u64, name: &str) -> Option<u64> {
        self.directory_mut(parent)?.seen.remove(name)
    }

    /// Renames an entry and replaces any existing destination.
    pub fn rename(&mut self, from: (u64, &str), to: (u64, &str)) -> Option<()> {
        self.directory(to.0)?;
        let number = self.remove(from.0, from.1)?;
        self.directory_mut(to.0)?.seen.insert(to.1.to_owned(), number);
        Some(())
    }

    pub fn opened(&mut self, number: u64) {
        if let Some(file) = self.file_mut(number) {
            file.opens += 1;
        }
    }

    pub fn closed(&mut self, number: u64) {
        if let Some(file) = self.file_mut(number) {
            file.opens = file.opens.saturating_sub(1);
        }
    }

    pub fn write(&mut self, number: u64, at: usize, bytes: &[u8]) -> Option<()> {
        self.file_mut(number)?.change(Change::Write { at, bytes: bytes.to_vec() });
        Some(())
    }

    pub fn resize(&mut self, number: u64, size: usize) -> Option<()> {
        self.file_mut(number)?.change(Change::Resize(size));
        Some(())
    }

    /// Makes a file's data or a directory's entries durable.
    pub fn sync(&mut self, number: u64) {
        match self.nodes.get_mut(&number) {
            Some(Node::File(file)) => {
                for change in std::mem::take(&mut file.pending) {
                    change.apply(&mut file.synced);
                }
            }
            Some(Node::Directory(directory)) => {
                directory.synced.clone_from(&directory.seen);
                self.remove_unlinked();
            }
            None => {}
        }
    }

    /// Cuts the power. Each file keeps a random prefix of its unsynced writes; the last one may be torn.
    pub fn lose_power(&mut self, rng: &mut Rng) {
        for node in self.nodes.values_mut() {
            match node {
                Node::File(file) => file.lose_power(rng),
                Node::Directory(directory) => directory.seen.clone_from(&directory.synced),
            }
        }
        self.remove_unlinked();
    }

    /// Flips a bit at offset `place`, modulo the file's length. Returns false for an empty file.
    pub fn damage(&mut self, number: u64, place: usize) -> bool {
        let Some(file) = self.file_mut(number).filter(|file| !file.seen.is_empty()) else { return false };
        let place = place % file.seen.len();
        file.change(Change::Write { at: place, bytes: vec![file.seen[place] ^ 0x10] });
        self.sync(number);
        true
    }

    /// Every file that has a name, by its path.
    pub fn paths(&self) -> BTreeMap<String, u64> {
        let mut found = BTreeMap::new();
        let mut open = vec![(String::new(), ROOT)];
        while let Some((path, number)) = open.pop() {
            match self.nodes.get(&number) {
                Some(Node::Directory(directory)) => {
                    let below =
                        directory.seen.iter().map(|(name, number)| (format!("{path}/{name}"), *number));
                    open.extend(below);
                }
                Some(Node::File(_)) => {
                    found.insert(path, number);
                }
                None => {}
            }
        }
        found
    }

    /// Frees nodes that are not open and have neither a visible nor a durable name.
    fn remove_unlinked(&mut self) {
        let mut reached = BTreeSet::new();
        let mut open = vec![ROOT];
        while let Some(number) = open.pop() {
            if let (true, Some(directory)) = (reached.insert(number), self.directory(number)) {
                open.extend(directory.seen.values().chain(directory.synced.values()).copied());
            }
        }
        self.nodes.retain(|number, node| {
            reached.contains(number) || matches!(node, Node::File(file) if file.opens > 0)
        });
    }

    fn file_mut(&mut self, number: u64) -> Option<&mut File> {
        match self.nodes.get_mut(&number)? {
            Node::File(file) => Some(file),
            Node::Directory(_) => None,
        }
    }

    fn directory_mut(&mut self, number: u64) -> Option<&mut Directory> {
        match self.nodes.get_mut(&number)? {
            Node::Directory(directory) => Some(directory),
            Node::File(_) => None,
        }
    }
}

impl File {
    fn change(&mut self, change: Change) {
        change.apply(&mut self.seen);
        self.pending.push(change);
    }

    fn lose_power(&mut self, rng: &mut Rng) {
        let mut pending = std::mem::take(&mut self.pending);
        let arrived = rng.index(pending.len() + 1);
        let torn = pending.drain(arrived..).next();
        for change in pending {
            change.apply(&mut self.synced);
        }
        if let Some(Change::Write { at, mut bytes }) = torn {
            bytes.truncate(rng.index(bytes.len()));
            Change::Write { at, bytes }.apply(&mut self.synced);
        }
        self.seen.clone_from(&self.synced);
        self.opens = 0;
    }
}

impl Change {
    fn apply(&self, content: &mut Vec<u8>) {
        match self {
            Self::Write { bytes, .. } if bytes.is_empty() => {}
            Self::Write { at, bytes } => {
                let end = at + bytes.len();
                if content.len() < end {
                    content.resize(end, 0);
                }
                content[*at..end].copy_from_slice(bytes);
            }
            Self::Resize(size) => content.resize(*size, 0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rng() -> Rng {
        Rng::of(1, "power")
    }

    /// A file with a durable directory entry.
    fn with_file() -> (Storage, u64) {
        let mut storage = Storage::default();
        let file = storage.add(ROOT, "log", Node::File(File::default())).unwrap();
        storage.sync(ROOT);
        (storage, file)
    }

    fn content(storage: &Storage, name: &str) -> Option<Vec<u8>> {
        Some(storage.file(storage.child(ROOT, name)?)?.seen.clone())
    }

    #[test]
    fn synced_data_and_a_prefix_of_the_rest_survive() {
        let mut lengths = BTreeSet::new();
        for seed in 0..200 {
            let (mut storage, file) = with_file();
            storage.write(file, 0, b"kept").unwrap();
            storage.sync(file);
            storage.write(file, 4, b"12").unwrap();
            storage.write(file, 6, b"345").unwrap();
            storage.lose_power(&mut Rng::of(seed, "power"));
            let left = content(&storage, "log").unwrap();
            assert!(b"kept12345".starts_with(&left) && left.len() >= 4, "{left:?}");
            lengths.insert(left.len());
        }
        assert!(lengths.len() >= 5, "writes are cut at any byte: {lengths:?}");
    }

    #[test]
    fn a_new_name_needs_its_directory_to_be_synced() {
        let (mut storage, file) = with_file();
        storage.write(file, 0, b"old").unwrap();
        storage.sync(file);
        let new = storage.add(ROOT, "log.tmp", Node::File(File::default())).unwrap();
        storage.write(new, 0, b"new").unwrap();
        storage.sync(new);
        storage.rename((ROOT, "log.tmp"), (ROOT, "log")).unwrap();
        assert_eq!(content(&storage, "log").unwrap(), b"new");
        storage.lose_power(&mut rng());
        assert_eq!(content(&storage, "log").unwrap(), b"old", "the old one has its name again");
        assert_eq!(content(&storage, "log.tmp"), None);
    }

    #[test]
    fn a_removed_file_comes_back_until_its_directory_is_synced() {
        let (mut storage, _) = with_file();
        storage.remove(ROOT, "log").unwrap();
        storage.lose_power(&mut rng());
        assert!(content(&storage, "log").is_some());
        storage.remove(ROOT, "log").unwrap();
        storage.sync(ROOT);
        storage.lose_power(&mut rng());
        assert_eq!(content(&storage, "log"), None);
        assert_eq!(storage.nodes.len(), 1, "its bytes are free");
    }

    #[test]
    fn a_flipped_bit_stays() {
        let (mut storage, file) = with_file();
        storage.write(file, 0, b"aaaa").unwrap();
        assert!(storage.damage(file, 6));
        storage.lose_power(&mut rng());
        assert_eq!(content(&storage, "log").unwrap(), b"aaqa");
    }
}
