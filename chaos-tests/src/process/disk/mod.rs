//! A disk of a replica's own, in memory and mounted through FUSE: it can lose its power, be full, be slow,
//! fail, and lie.
//!
//! What processes write is theirs to read at once, and gone with the power unless they synced it (the
//! platter's affair).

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

/// Where the kernel takes file systems from programs.
const FUSE: &str = "/dev/fuse";

/// How a disk behaves at the moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Behavior {
    /// Nothing grows, and nothing new fits.
    pub is_full: bool,
    /// How long it takes to sync; all else waits meanwhile, as with a device that hangs.
    pub sync_takes: Duration,
    /// Syncing fails with an I/O error.
    pub fails_to_sync: bool,
    /// It says that it synced, and did not.
    pub lies: bool,
}

/// What the driver and the harness share.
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
    /// When the kernel takes none.
    pub fn mount(on: &Path) -> io::Result<Self> {
        let shared = Arc::new(Shared::default());
        let mut options = Config::default();
        options.mount_options = vec![MountOption::FSName("chaos".into()), MountOption::NoAtime];
        let session = fuser::spawn_mount(Driver(Arc::clone(&shared)), on, &options)?;
        Ok(Self { shared, _session: session })
    }

    /// # Errors
    /// Says what is missing.
    pub fn available() -> Result<(), String> {
        match std::fs::File::options().read(true).write(true).open(FUSE) {
            Ok(_) => Ok(()),
            Err(error) => Err(format!("{FUSE} can't be opened ({error}): `modprobe fuse` may bring it")),
        }
    }

    /// The power goes. Whoever used the disk must be dead.
    pub fn lose_power(&self, rng: &mut Rng) {
        self.shared.storage().lose_power(rng);
    }

    /// Flips a bit of some file whose path `which` chooses, and tells which.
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
