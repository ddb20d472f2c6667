//! Checks that no controller panicked, or logged an error without a disk fault. Ignores the consensus
//! library, which also logs requests to a non-leader as errors.

use std::fs;

use asterism_lab::{LabError, Result};

use super::super::world::World;

const PANIC: &str = " panicked at ";
/// Marks an error line.
const ERROR: &str = " ERROR ";
const OF_LIBRARY: &str = " ERROR openraft::";

pub(super) fn judge(world: &World) -> Result<Result<(), String>> {
    for controller in world.lab.controllers() {
        let (node, file) = (controller.node(), controller.log());
        if !file.exists() {
            continue; // never started
        }
        let text = fs::read(&file);
        let text = text.map_err(|source| LabError::io(format!("reading {}", file.display()), source))?;
        let may_err = world.damaged.contains(&node);
        let is_bad = |line: &str| {
            let is_error = line.contains(ERROR) && !line.contains(OF_LIBRARY);
            line.contains(PANIC) || (is_error && !may_err)
        };
        if let Some(line) = String::from_utf8_lossy(&text).lines().find(|line| is_bad(line)) {
            return Ok(Err(format!("c{node}: {line}")));
        }
    }
    Ok(Ok(()))
}
