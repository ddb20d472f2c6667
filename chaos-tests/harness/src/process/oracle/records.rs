//! Checks that leaders are deterministic: replaying their recorded events yields the same decisions.

use std::{
    fs,
    io::{self, BufReader},
    path::PathBuf,
};

use asterism_lab::{LabError, Result};

use super::super::{setup::RECORDS, world::World};

/// Returns the number of replayed leaderships and the first difference.
pub(super) fn judge(world: &World) -> Result<(usize, Result<(), String>)> {
    let mut count = 0;
    for file in files(world)? {
        let read = fs::File::open(&file)
            .map_err(|source| LabError::io(format!("reading {}", file.display()), source))?;
        let shown = file.display();
        match asterism_recording::replay(BufReader::new(read)) {
            Ok(replayed) => {
                count += 1;
                if let Some(difference) = replayed.difference {
                    return Ok((count, Err(format!("{shown}: another decision: {difference:?}"))));
                }
            }
            // Killed before it had written its first line.
            Err(_) if fs::read(&file).is_ok_and(|text| !text.contains(&b'\n')) => {}
            Err(problem) => return Ok((count, Err(format!("{shown}: {problem}")))),
        }
    }
    Ok((count, Ok(())))
}

fn files(world: &World) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for controller in world.lab.controllers() {
        let dir = controller.dir().join(RECORDS);
        if !dir.exists() {
            continue; // never led
        }
        let entries = fs::read_dir(&dir).and_then(|entries| entries.collect::<io::Result<Vec<_>>>());
        let entries = entries.map_err(|source| LabError::io(format!("reading {}", dir.display()), source))?;
        files.extend(entries.into_iter().map(|entry| entry.path()));
    }
    files.sort();
    Ok(files)
}
