//! Checks whether a replica could start from a data directory, without changing the directory.
//!
//! RocksDB writes into a directory that it opens, even if only to read. So a copy is opened, by the code that
//! a start runs.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use nix::{
    fcntl::{FcntlArg, fcntl},
    libc::{F_WRLCK, SEEK_SET, flock},
    unistd::{AccessFlags, access},
};

use crate::{
    ReplicaConfig, StartError,
    data_dir::{DataDir, require_own_directory},
    failure::Failure,
};

/// The parts of the directory that are checked. The rest belongs to the daemon.
const PARTS: [&str; 2] = ["log", "snapshots"];

/// The other process that has the data directory open, if any does. Changes nothing. Not for a process that
/// has it open itself: the system drops its locks on a file with the first handle that it closes (fcntl(2)).
///
/// # Errors
/// It is no directory, or another node's.
pub fn occupant(config: &ReplicaConfig) -> Result<Option<u32>, StartError> {
    require_own_directory(&config.data_dir, &config.cluster, config.node)?;
    // RocksDB's own lock, which the system drops with the process.
    let Ok(lock) = File::open(config.data_dir.join("log/LOCK")) else { return Ok(None) };
    let kind = |number: i32| i16::try_from(number).unwrap_or_default();
    let mut held = flock { l_type: kind(F_WRLCK), l_whence: kind(SEEK_SET), l_start: 0, l_len: 0, l_pid: 0 };
    let asked = fcntl(&lock, FcntlArg::F_GETLK(&mut held));
    let process = u32::try_from(held.l_pid).ok().filter(|process| *process > 0);
    Ok(process.filter(|_| asked.is_ok() && held.l_type == kind(F_WRLCK)))
}

/// Opens a copy of the data directory of a replica that doesn't run. `scratch` is an empty directory for it,
/// and the caller's to remove. Blocks.
///
/// # Errors
/// What a start would refuse.
pub fn rehearse(config: &ReplicaConfig, scratch: &Path) -> Result<(), StartError> {
    config.validate()?;
    let dir = &config.data_dir;
    let failed = |source: io::Error| StartError::DataDir { path: dir.clone(), source };
    let nearest = dir.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    access(nearest, AccessFlags::W_OK | AccessFlags::X_OK).map_err(|error| failed(error.into()))?;
    if !dir.exists() {
        return Ok(());
    }
    for part in PARTS {
        copy(&dir.join(part), &scratch.join(part)).map_err(failed)?;
    }
    for entry in fs::read_dir(dir).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path.is_file() {
            copy_file(&path, scratch).map_err(failed)?;
        }
    }
    let opened = DataDir::open(scratch, &config.cluster, config.node, Failure::default());
    opened.map(|data| data.log.close()).map_err(|error| error.with_directory(scratch, dir))
}

/// Copies a directory of files, if it exists.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let mut entries = match fs::read_dir(from) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    fs::create_dir_all(to)?;
    entries.try_for_each(|entry| copy_file(&entry?.path(), to))
}

fn copy_file(file: &Path, into: &Path) -> io::Result<()> {
    let name = file.file_name().map(PathBuf::from).unwrap_or_default();
    fs::copy(file, into.join(name)).map(drop)
}

impl StartError {
    /// The same error, naming another directory than the one that was opened.
    fn with_directory(mut self, opened: &Path, meant: &Path) -> Self {
        if let Self::DataDir { path, .. }
        | Self::InUse { path }
        | Self::Foreign { path, .. }
        | Self::Damaged { path, .. }
        | Self::Newer { path, .. } = &mut self
            && let Ok(rest) = path.strip_prefix(opened)
        {
            *path = if rest.as_os_str().is_empty() { meant.to_owned() } else { meant.join(rest) };
        }
        if let Self::Damaged { what, .. } | Self::Newer { what, .. } = &mut self {
            *what = what.replace(&opened.display().to_string(), &meant.display().to_string());
        }
        self
    }
}
