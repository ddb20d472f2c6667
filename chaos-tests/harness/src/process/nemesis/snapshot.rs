//! A backup is taken while operators write. Controllers take snapshots of their own every hundred entries in
//! any case.

use asterism_api::v1::{Consistency, SaveSnapshotRequest};
use asterism_lab::Result;
use asterism_model::backup::Backup;

use super::{super::world::World, Injected, Installed, Nemesis, always};
use crate::sim::Rng;

pub(super) const SNAPSHOT: Nemesis = Nemesis {
    name: "snapshot",
    about: "a backup is taken under load, and must be complete",
    weight: 2,
    lasts_ms: (0, 0),
    available: always,
    inject,
};

fn inject(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let file = match world.ask(SaveSnapshotRequest { consistency: Consistency::Linearizable.into() }) {
        Ok(file) => file,
        Err((_, why)) => return Ok(Injected::Skipped(why)),
    };
    let what = match Backup::decode(&file.content) {
        Ok(backup) => format!("a backup of index {} taken", backup.head.index),
        Err(error) => {
            world.record.judge("backups", Err(format!("a backup can't be read: {error}")));
            "a backup taken, and it can't be read".to_owned()
        }
    };
    Ok(Injected::Installed(Installed::passed(what)))
}
