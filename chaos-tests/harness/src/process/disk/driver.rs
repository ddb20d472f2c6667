//! The FUSE driver. Kernel caching is off, because a power cut changes the contents.

use std::{
    ffi::OsStr,
    sync::Arc,
    thread,
    time::{Duration, UNIX_EPOCH},
};

use fuser::{
    BsdFileFlags, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo,
    LockOwner, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty,
    ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request, TimeOrNow, WriteFlags,
};

use super::{
    Shared,
    storage::{Directory, File, Node, Storage},
};

/// How long the kernel may cache an answer.
const AT_ONCE: Duration = Duration::ZERO;
const FIRST: Generation = Generation(0);
const BLOCK: u32 = 4096;
/// Far more than a controller of a small cluster needs.
const BLOCKS: u64 = (4 << 30) / BLOCK as u64;

pub(super) struct Driver(pub Arc<Shared>);

impl Driver {
    fn add(&self, parent: INodeNo, name: &OsStr, node: Node) -> Result<FileAttr, Errno> {
        if self.0.behavior().is_full {
            return Err(Errno::ENOSPC);
        }
        let mut storage = self.0.storage();
        let number = storage.add(parent.0, &text(name), node).ok_or(Errno::ENOENT)?;
        attributes(&storage, number)
    }

    fn remove(&self, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        match self.0.storage().remove(parent.0, &text(name)) {
            Some(_) => reply.ok(),
            None => reply.error(Errno::ENOENT),
        }
    }

    fn sync(&self, number: u64, reply: ReplyEmpty) {
        let behavior = self.0.behavior();
        thread::sleep(behavior.sync_takes);
        if behavior.fails_to_sync {
            return reply.error(Errno::EIO);
        }
        if !behavior.lies {
            self.0.storage().sync(number);
        }
        reply.ok();
    }
}

fn text(name: &OsStr) -> String {
    name.to_string_lossy().into_owned()
}

fn size(size: u64) -> usize {
    usize::try_from(size).unwrap_or(usize::MAX)
}

fn attributes(storage: &Storage, number: u64) -> Result<FileAttr, Errno> {
    let (kind, perm, size) = match storage.node(number).ok_or(Errno::ENOENT)? {
        Node::File(file) => (FileType::RegularFile, 0o600, file.seen.len() as u64),
        Node::Directory(_) => (FileType::Directory, 0o700, 0),
    };
    Ok(FileAttr {
        ino: INodeNo(number),
        size,
        blocks: size.div_ceil(512),
        atime: UNIX_EPOCH,
        mtime: UNIX_EPOCH,
        ctime: UNIX_EPOCH,
        crtime: UNIX_EPOCH,
        kind,
        perm,
        nlink: 1,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: BLOCK,
        flags: 0,
    })
}

impl Filesystem for Driver {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let storage = self.0.storage();
        let found = storage.child(parent.0, &text(name)).ok_or(Errno::ENOENT);
        match found.and_then(|number| attributes(&storage, number)) {
            Ok(found) => reply.entry(&AT_ONCE, &found, FIRST),
            Err(error) => reply.error(error),
        }
    }

    fn getattr(&self, _: &Request, number: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match attributes(&self.0.storage(), number.0) {
            Ok(found) => reply.attr(&AT_ONCE, &found),
            Err(error) => reply.error(error),
        }
    }

    fn setattr(
        &self,
        _: &Request,
        number: INodeNo,
        _mode: Option<u32>,
        _uid: Option<u32>,
        _gid: Option<u32>,
        new_size: Option<u64>,
        _atime: Option<TimeOrNow>,
        _mtime: Option<TimeOrNow>,
        _ctime: Option<std::time::SystemTime>,
        _handle: Option<FileHandle>,
        _crtime: Option<std::time::SystemTime>,
        _chgtime: Option<std::time::SystemTime>,
        _bkuptime: Option<std::time::SystemTime>,
        _flags: Option<BsdFileFlags>,
        _kill_suid_gid: bool,
        reply: ReplyAttr,
    ) {
        let mut storage = self.0.storage();
        if let Some(new_size) = new_size {
            storage.resize(number.0, size(new_size));
        }
        match attributes(&storage, number.0) {
            Ok(found) => reply.attr(&AT_ONCE, &found),
            Err(error) => reply.error(error),
        }
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _mode: u32,
        _umask: u32,
        _: Owner,
        reply: ReplyEntry,
    ) {
        match self.add(parent, name, Node::Directory(Directory::default())) {
            Ok(made) => reply.entry(&AT_ONCE, &made, FIRST),
            Err(error) => reply.error(error),
        }
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _mode: u32,
        _umask: u32,
        _flags: i32,
        _kill_suid_gid: bool,
        _: Owner,
        reply: ReplyCreate,
    ) {
        match self.add(parent, name, Node::File(File::default())) {
            Ok(made) => {
                self.0.storage().opened(made.ino.0);
                reply.created(&AT_ONCE, &made, FIRST, FileHandle(0), FopenFlags::empty());
            }
            Err(error) => reply.error(error),
        }
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.remove(parent, name, reply);
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let is_empty = {
            let storage = self.0.storage();
            let found = storage.child(parent.0, &text(name)).and_then(|number| storage.directory(number));
            found.is_none_or(|directory| directory.seen.is_empty())
        };
        if is_empty { self.remove(parent, name, reply) } else { reply.error(Errno::ENOTEMPTY) }
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        _: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let (from, to) = (text(name), text(new_name));
        match self.0.storage().rename((parent.0, &from), (new_parent.0, &to)) {
            Some(()) => reply.ok(),
            None => reply.error(Errno::ENOENT),
        }
    }

    fn open(&self, _: &Request, number: INodeNo, _: OpenFlags, _kill_suid_gid: bool, reply: ReplyOpen) {
        self.0.storage().opened(number.0);
        reply.opened(FileHandle(0), FopenFlags::empty());
    }

    fn release(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _flush: bool,
        reply: ReplyEmpty,
    ) {
        self.0.storage().closed(number.0);
        reply.ok();
    }

    fn read(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let storage = self.0.storage();
        let Some(file) = storage.file(number.0) else { return reply.error(Errno::ENOENT) };
        let begin = size(offset).min(file.seen.len());
        let end = (begin + size(length.into())).min(file.seen.len());
        reply.data(&file.seen[begin..end]);
    }

    fn write(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let behavior = self.0.behavior();
        let mut storage = self.0.storage();
        let Some(file) = storage.file(number.0) else { return reply.error(Errno::ENOENT) };
        if behavior.is_full && size(offset) + data.len() > file.seen.len() {
            return reply.error(Errno::ENOSPC);
        }
        storage.write(number.0, size(offset), data);
        reply.written(u32::try_from(data.len()).unwrap_or(u32::MAX));
    }

    /// Closing syncs nothing.
    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.ok();
    }

    fn fsync(&self, _: &Request, number: INodeNo, _: FileHandle, _datasync: bool, reply: ReplyEmpty) {
        self.sync(number.0, reply);
    }

    fn fsyncdir(&self, _: &Request, number: INodeNo, _: FileHandle, _datasync: bool, reply: ReplyEmpty) {
        self.sync(number.0, reply);
    }

    fn readdir(&self, _: &Request, number: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let storage = self.0.storage();
        let Some(directory) = storage.directory(number.0) else { return reply.error(Errno::ENOTDIR) };
        let own = [(".", number.0), ("..", number.0)];
        let names =
            own.into_iter().chain(directory.seen.iter().map(|(name, number)| (name.as_str(), *number)));
        for (next, (name, number)) in (1..).zip(names).skip(size(offset)) {
            let kind = match storage.node(number) {
                Some(Node::File(_)) => FileType::RegularFile,
                Some(Node::Directory(_)) | None => FileType::Directory,
            };
            if reply.add(INodeNo(number), next, kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let used = self.0.storage().used().div_ceil(BLOCK.into());
        let free = if self.0.behavior().is_full { 0 } else { BLOCKS.saturating_sub(used) };
        reply.statfs(BLOCKS, free, free, 0, 0, BLOCK, 255, BLOCK);
    }
}
