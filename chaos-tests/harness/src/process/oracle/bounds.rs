//! Checks that each controller's disk use stays bounded.

use std::{fs, io, path::Path};

use super::super::world::World;

/// A controller's data in a laboratory: a snapshot each hundred entries, the log since the one before, and
/// RocksDB's own files.
const DISK_MAX: u64 = 256 << 20;

/// # Errors
/// Names the controller that exceeds the limit.
pub(super) fn judge(world: &mut World) -> Result<(), String> {
    for node in world.members().clone() {
        let Ok(controller) = world.lab.controller_mut(node) else { continue };
        let dir = controller.data_dir();
        let size = size_of(&dir).map_err(|error| format!("reading {}: {error}", dir.display()))?;
        if size > DISK_MAX {
            return Err(format!("c{node} keeps {} MiB on its disk", size >> 20));
        }
    }
    Ok(())
}

fn size_of(dir: &Path) -> io::Result<u64> {
    let mut size = 0;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        size += match entry.metadata() {
            Ok(file) if file.is_dir() => size_of(&entry.path())?,
            Ok(file) => file.len(),
            // The running controller has just deleted the file.
            Err(gone) if gone.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
    }
    Ok(size)
}
