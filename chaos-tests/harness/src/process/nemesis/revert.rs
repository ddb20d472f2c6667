//! Reverts a controller's disk to a snapshot, or empties it. The controller has lost acknowledged data, so it
//! must not count toward a quorum until it has rejoined with an empty data directory.

use std::{collections::BTreeSet, fs, io, path::Path};

use asterism_lab::{LabError, Result};

use super::{super::world::World, Injected, Installed, Nemesis, reset::judge_return, target};
use crate::sim::Rng;

pub(super) const REVERT: Nemesis = Nemesis {
    name: "revert",
    about: "a follower's machine is reverted to a snapshot of some seconds ago",
    weight: 3,
    lasts_ms: (500, 8_000),
    available: super::always,
    inject: revert,
};

pub(super) const WIPE: Nemesis = Nemesis {
    name: "wipe",
    about: "a follower comes back with an empty disk",
    weight: 2,
    lasts_ms: (100, 3_000),
    available: super::always,
    inject: wipe,
};

/// If two of three controllers lose data at once, an operator must intervene.
pub(super) fn others_are_faulted(world: &World) -> bool {
    world.free_controllers().len() < world.members().len() || !world.rejoining.is_empty()
}

/// Waits for readmissions that other faults have delayed, once these are healed.
pub(in super::super) fn await_readmissions(world: &mut World) {
    let free = world.free_controllers();
    if free.len() < world.members().len() {
        return;
    }
    for node in std::mem::take(&mut world.rejoining).into_iter().filter(|node| free.contains(node)) {
        judge_return(world, node, "lost data");
        world.release(&[node].into(), &BTreeSet::new());
    }
}

fn revert(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    if others_are_faulted(world) {
        return Ok(Injected::Skipped("another controller has a fault".into()));
    }
    let node = target!(world.pick_follower(rng));
    let controller = world.lab.controller_mut(node)?;
    let (data, saved) = (controller.data_dir(), controller.dir().join("saved"));
    controller.kill()?;
    on_disk(&saved, || {
        if saved.exists() {
            fs::remove_dir_all(&saved)?;
        }
        copy(&data, &saved)
    })?;
    world.start(node)?;
    let heal = move |world: &mut World| {
        loses_data(world, node);
        world.lab.controller_mut(node)?.kill()?;
        on_disk(&data, || empty(&data).and_then(|()| copy(&saved, &data)))?;
        world.start(node)?;
        judge_return(world, node, "was reverted");
        Ok(())
    };
    Ok(Installed::of_controller(node, format!("c{node} will be reverted to its current state"), heal))
}

fn wipe(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    if others_are_faulted(world) {
        return Ok(Injected::Skipped("another controller has a fault".into()));
    }
    let node = target!(world.pick_follower(rng));
    let controller = world.lab.controller_mut(node)?;
    let data = controller.data_dir();
    controller.kill()?;
    on_disk(&data, || empty(&data))?;
    loses_data(world, node);
    let heal = move |world: &mut World| {
        world.start(node)?;
        judge_return(world, node, "was wiped");
        Ok(())
    };
    Ok(Installed::of_controller(node, format!("c{node}'s disk is empty"), heal))
}

/// The controller will log the loss and start in an earlier term.
fn loses_data(world: &mut World, node: u8) {
    world.damaged.insert(node);
    world.rejoining.insert(node);
    world.record.seen().lost_data.insert(node);
}

fn on_disk(path: &Path, act: impl FnOnce() -> io::Result<()>) -> Result<()> {
    act().map_err(|source| LabError::io(format!("changing {}", path.display()), source))
}

/// The directory stays: it may be where a disk is mounted.
fn empty(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
    }
    Ok(())
}

/// The copy is synced, as a machine's snapshot is: a power cut may follow.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target)?
        } else {
            fs::copy(entry.path(), &target)?;
            fs::File::open(target)?.sync_all()?
        }
    }
    fs::File::open(to)?.sync_all()
}
