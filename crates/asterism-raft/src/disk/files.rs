//! Snapshots as files in a directory.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use asterism_file::{Existing, Readers, UNFINISHED};

use super::SnapshotDisk;

const DAMAGED: &str = "damaged";

/// A directory of snapshots.
pub struct SnapshotFiles {
    dir: PathBuf,
}

impl SnapshotFiles {
    /// Makes the directory if absent, and removes what a crash left half-written.
    ///
    /// # Errors
    /// The directory can't be made or read.
    pub fn open(dir: &Path) -> io::Result<Self> {
        make_dir(dir)?;
        for entry in fs::read_dir(dir)? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == UNFINISHED) {
                fs::remove_file(path)?;
            }
        }
        sync_dir(dir)?;
        Ok(Self { dir: dir.to_owned() })
    }
}

impl SnapshotDisk for SnapshotFiles {
    fn list(&self) -> io::Result<Vec<String>> {
        fs::read_dir(&self.dir)?
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .filter(|name| !matches!(name, Ok(name) if name.ends_with(DAMAGED)))
            .collect()
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.dir.join(name))
    }

    fn write(&self, name: &str, content: &[u8]) -> io::Result<()> {
        asterism_file::write(&self.dir.join(name), content, Readers::All, Existing::Replace)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.dir.join(name))?;
        sync_dir(&self.dir)
    }

    fn set_aside(&self, name: &str) -> io::Result<()> {
        fs::rename(self.dir.join(name), self.dir.join(format!("{name}.{DAMAGED}")))?;
        sync_dir(&self.dir)
    }
}

/// Creates a directory if absent, and syncs its entry. A power cut could otherwise lose the directory with
/// all its synced files.
pub fn make_dir(dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    sync_dir(dir.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new(".")))
}

/// Makes the names in a directory survive a power cut.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}
