//! An operator deletes the network with the firewall and restores it, or restores a backup. Its VMs keep
//! running, and must stay apart.

use std::time::Duration;

use asterism_api::v1::{Consistency, GetSettingsRequest};
use asterism_lab::Result;

use super::{Injected, Installed, Nemesis, always};
use crate::{
    process::{
        Effect, Options, firewall,
        world::{Guarded, SavedBackup, World},
    },
    sim::Rng,
};

const WAIT: &str = "--yes --wait committed --timeout 3s";
const LOOK: Duration = Duration::from_secs(3);

pub(super) const DELETE: Nemesis = Nemesis {
    name: "network-delete",
    about: "the network with the firewall is deleted under its VMs, and restored",
    weight: 2,
    lasts_ms: (500, 6_000),
    available: always,
    inject: delete,
};

pub(super) const ROLLBACK: Nemesis = Nemesis {
    name: "backup-restore",
    about: "a backup is taken, and restored after other faults",
    weight: 2,
    lasts_ms: (1_000, 10_000),
    available: |world| match undoes_writes(&world.options) {
        true => Ok(()),
        false => Err("it undoes the operators' writes, so it runs only if --faults names it".into()),
    },
    inject: back_up,
};

/// Whether backups are restored. No operator may then write, since acknowledged writes would not persist.
pub(in crate::process) fn undoes_writes(options: &Options) -> bool {
    options.faults.iter().flatten().any(|name| name == ROLLBACK.name)
}

fn delete(world: &mut World, _: &mut Rng) -> Result<Injected> {
    if world.guarded != Guarded::Present || !has_leader(world) {
        return Ok(Injected::Skipped("the network is deleted already, or no controller leads".into()));
    }
    let network = firewall::network(&world.options);
    world.guarded = Guarded::Deleted;
    world.record.begin(Effect::Deleted);
    let answer = world.lab.ctl(&format!("network delete {network} {WAIT}"));
    let heal = Box::new(|world: &mut World| {
        world.guarded = Guarded::Returning;
        Ok(())
    });
    let installed = Installed { heal, ..Installed::passed(format!("{network} is deleted")) };
    Ok(if answer.is_ok() { Injected::Installed(installed) } else { Injected::Indeterminate(installed) })
}

/// Tries once to restore the deleted network and a backup, as far as that is due.
pub(in crate::process) fn restore_what_is_due(world: &mut World) {
    let is_returning = world.guarded == Guarded::Returning;
    if !is_returning && world.due_backups.is_empty() || !has_leader(world) {
        return;
    }
    let (network, lab) = (firewall::network(&world.options), &world.lab);
    // A backup may have brought it back.
    if is_returning
        && (lab.ctl(&format!("network restore {network} {WAIT}")).is_ok()
            || lab.ctl(&format!("network show {network} --timeout 1s")).is_ok())
    {
        world.guarded = Guarded::Present;
        world.record.end(Effect::Deleted);
    }
    if let Some(backup) = world.due_backups.pop() {
        let from_ms = world.record.now_ms();
        let answer = lab.ctl(&format!("backup restore {} --yes --timeout 3s", backup.file));
        // It may have taken effect without an answer.
        world.record.passed(Effect::Rollback, from_ms);
        world.may_share |= backup.may_share;
        match answer {
            Ok(_) => world.rollbacks += 1,
            Err(_) => world.due_backups.push(backup),
        }
    }
}

/// Asks only a majority without faults, since no other fault begins or ends while a call waits.
fn has_leader(world: &World) -> bool {
    let request = GetSettingsRequest { consistency: Consistency::Linearizable.into() };
    2 * world.free_controllers().len() > world.members().len() && world.query(request, LOOK).is_ok()
}

fn back_up(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    if world.guarded != Guarded::Present {
        return Ok(Injected::Skipped("the backup would lack a network".into()));
    }
    let file = world.lab.dir().join(format!("{}.snapshot", rng.below(u64::MAX))).display().to_string();
    if let Err(error) = world.lab.ctl(&format!("backup save {file} --timeout 3s")) {
        return Ok(Injected::Skipped(error.to_string()));
    }
    let backup = SavedBackup { file, may_share: world.may_share };
    Ok(Installed::without_target("a backup is taken".into(), move |world| {
        world.due_backups.push(backup);
        Ok(())
    }))
}
