//! An in-memory FUSE disk for one controller. It can lose power, fill up, slow down, fail and skip syncs.
//!
//! Writes are visible at once, but a power cut may lose those that were not synced.

mod driver;
mod storage;

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use fuser::{BackgroundSession, Config, MountOption};

use crate::sim::Rng;
use driver::Driver;
use storage::Storage;

/// The FUSE device.
const FUSE: &str = "/dev/fuse";

/// How a disk behaves at the moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Behavior {
    /// Files cannot be created or extended.
    pub is_full: bool,
    /// Duration of a sync. All other operations wait, as on a hung device.
    pub sync_takes: Duration,
    /// Syncing fails with an I/O error.
    pub fails_to_sync: bool,
    /// Syncs succeed without persisting the data.
    pub lies: bool,
}

/// State shared by the driver and the harness.
#[derive(Debug, Default)]
struct Shared {
    storage: Mutex<Storage>,
    behavior: Mutex<Behavior>,
}

/// A mounted disk, until it is dropped.
#[derive(Debug)]
pub struct Disk {
    shared: Arc<Shared>,
    _session: BackgroundSession,
}

impl Disk {
    /// Mounts an empty disk on a directory.
    ///
    /// # Errors
    /// When the mount fails.
    pub fn mount(on: &Path) -> io::Result<Self> {
        let shared = Arc::new(Shared::default());
        let mut options = Config::default();
        options.mount_options = vec![MountOption::FSName("chaos".into()), MountOption::NoAtime];
        let session = fuser::spawn_mount(Driver(Arc::clone(&shared)), on, &options)?;
        Ok(Self { shared, _session: session })
    }

    /// # Errors
    /// When the FUSE device cannot be opened.
    pub fn available() -> Result<(), String> {
        match std::fs::File::options().read(true).write(true).open(FUSE) {
            Ok(_) => Ok(()),
            Err(error) => Err(format!("cannot open {FUSE} ({error}); try `modprobe fuse`")),
        }
    }

    /// Cuts the power. The process that uses the disk must have exited.
    pub fn lose_power(&self, rng: &mut Rng) {
        self.shared.storage().lose_power(rng);
    }

    /// Flips a bit in a random file that `which` selects, and returns the file's path.
    pub fn damage(&self, rng: &mut Rng, which: impl Fn(&str) -> bool) -> Option<String> {
        let mut storage = self.shared.storage();
        let paths: Vec<(String, u64)> = storage.paths().into_iter().filter(|(path, _)| which(path)).collect();
        let (path, number) = paths.get(rng.index(paths.len()))?.clone();
        storage.damage(number, rng.index(usize::MAX)).then_some(path)
    }

    pub fn set(&self, behavior: Behavior) {
        *self.shared.behavior.lock().unwrap_or_else(PoisonError::into_inner) = behavior;
    }
}

impl Shared {
    fn storage(&self) -> MutexGuard<'_, Storage> {
        self.storage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn behavior(&self) -> Behavior {
        *self.behavior.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
