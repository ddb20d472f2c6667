//! Finds configuration files and reads their text, within limits.

use std::{
    fmt,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

use anyhow::Result;
use asterism_model::text;

use crate::exit::usage;

/// For all files together.
pub const MAX_BYTES: usize = 4 << 20;
/// Directory entries of any kind. This also ends a loop of symbolic links.
const MAX_ENTRIES: usize = 20_000;
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];
const STDIN: &str = "-";

/// A file, or stdin.
pub struct Source {
    pub path: PathBuf,
    pub text: String,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&name(&self.path))
    }
}

/// Also returns the signs of missing input: links without a target, and empty files and directories.
pub fn all(paths: &[PathBuf]) -> Result<(Vec<Source>, Vec<String>)> {
    let (mut files, mut gaps) = (Vec::new(), Vec::new());
    for path in paths {
        files.extend(if path != STDIN && path.is_dir() {
            files_in(path, &mut gaps)?
        } else {
            vec![path.clone()]
        });
    }
    let mut remaining = MAX_BYTES;
    let sources = files.into_iter().map(|path| {
        let bytes = read(&path, remaining + 1).map_err(|error| failure(&path, error))?;
        remaining = remaining.checked_sub(bytes.len()).ok_or_else(|| {
            failure(
                &path,
                format_args!("the input is too large; expected at most {} MiB in all", MAX_BYTES >> 20),
            )
        })?;
        let text = decode(&bytes).map_err(|error| failure(&path, error))?;
        gaps.extend(text.trim().is_empty().then(|| format!("{}: the file is empty", name(&path))));
        Ok(Source { path, text })
    });
    Ok((sources.collect::<Result<_>>()?, gaps))
}

/// Searches subdirectories too, since `--prune` would remove what they define. Skips hidden entries.
fn files_in(root: &Path, gaps: &mut Vec<String>) -> Result<Vec<PathBuf>> {
    let (mut files, mut directories, mut entries) = (Vec::new(), vec![root.to_owned()], 0);
    while let Some(directory) = directories.pop() {
        let entries_before = entries;
        for entry in fs::read_dir(&directory).map_err(|error| failure(&directory, error))? {
            let entry = entry.map_err(|error| failure(&directory, error))?;
            entries += 1;
            if entries > MAX_ENTRIES {
                return Err(failure(root, format_args!("too many files; expected at most {MAX_ENTRIES}")));
            }
            if entry.file_name().as_encoded_bytes().starts_with(b".") {
                continue;
            }
            let path = entry.path();
            let extension = path.extension().unwrap_or_default();
            if path.is_dir() {
                directories.push(path);
            } else if EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known)) {
                files.push(path);
            } else if let Err(error) = path.metadata() {
                gaps.push(format!("{}: the link can't be followed: {error}", name(&path)));
            }
        }
        gaps.extend(
            (entries == entries_before).then(|| format!("{}: the directory is empty", name(&directory))),
        );
    }
    if files.is_empty() {
        return Err(failure(root, "no file here ends in .yaml, .yml or .json"));
    }
    files.sort();
    Ok(files)
}

fn read(path: &Path, limit: usize) -> io::Result<Vec<u8>> {
    let input: Box<dyn Read> =
        if path == STDIN { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut bytes = Vec::new();
    input.take(limit as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// YAML also allows UTF-16, which Windows PowerShell writes for `asterctl export > FILE`.
fn decode(bytes: &[u8]) -> Result<String> {
    let unit = match bytes {
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => return Ok(text::decode(bytes)?.into_owned()),
    };
    let (pairs, []) = bytes.as_chunks() else { anyhow::bail!("the UTF-16 text is truncated") };
    let text: String = char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<_, _>>()?;
    Ok(text::decode(text.as_bytes())?.into_owned())
}

fn name(path: &Path) -> String {
    if path == STDIN { "<stdin>".into() } else { path.display().to_string() }
}

fn failure(path: &Path, problem: impl fmt::Display) -> anyhow::Error {
    usage(format!("{}: {problem}", name(path)))
}
