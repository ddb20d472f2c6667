//! File operations whose errors name the path.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use crate::error::{LabError, Result};

pub fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).map_err(|source| LabError::io(format!("reading {}", path.display()), source))
}

pub fn write(path: &Path, text: &str) -> Result<()> {
    fs::write(path, text).map_err(|source| LabError::io(format!("writing {}", path.display()), source))
}

/// Writes a file that only its owner may read.
pub(crate) fn write_secret(path: &Path, text: &str) -> Result<()> {
    write(path, text)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o600))
        .map_err(|source| LabError::io(format!("closing {}", path.display()), source))
}

pub(crate) fn create_dir(path: &Path) -> Result<()> {
    fs::create_dir_all(path).map_err(|source| LabError::io(format!("creating {}", path.display()), source))
}
