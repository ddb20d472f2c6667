//! Reads the parts of a module from the table in its documentation, for tests of their imports.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// The parts that a file's documentation lists, in rows like ``//! | `base` | ... |``.
pub fn parts(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap();
    let rows = text.lines().filter_map(|line| line.strip_prefix("//! | `")?.split('`').next());
    let parts = Vec::from_iter(rows.map(str::to_owned));
    assert!(parts.len() > 1, "{} has no table of its parts", file.display());
    parts
}

/// The files of a module, without those of its tests.
pub fn sources(module: PathBuf) -> Vec<PathBuf> {
    match fs::read_dir(&module) {
        _ if module.file_stem().is_some_and(|name| name == "tests") => Vec::new(),
        Ok(entries) => entries.flat_map(|entry| sources(entry.unwrap().path())).collect(),
        Err(_) => vec![module.with_extension("rs")],
    }
}
