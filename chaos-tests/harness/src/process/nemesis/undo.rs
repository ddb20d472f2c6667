//! An operator deletes the network with the firewall and restores it, or restores a backup. Its VMs keep
//! running, and must stay apart.

use asterism_lab::Result;

use super::{Injected, Installed, Nemesis, always};
use crate::{
    process::{
        Effect, Options, firewall,
        world::{Guarded, World},
    },
    sim::Rng,
};

const WAIT: &str = "--wait committed --timeout 3s";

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
    if world.guarded != Guarded::Present || world.record.leader().is_none() {
        return Ok(Injected::Skipped("the network is deleted already, or no controller leads".into()));
    }
    let network = firewall::network(&world.options);
    world.guarded = Guarded::Deleted;
    world.record.begin(Effect::Deleted);
    let answer = world.lab.ctl(&format!("network delete {network} --yes {WAIT}"));
    let heal = Box::new(|world: &mut World| {
        world.guarded = Guarded::Returning;
        Ok(())
    });
    let installed = Installed { heal, ..Installed::passed(format!("{network} is deleted")) };
    Ok(if answer.is_ok() { Injected::Installed(installed) } else { Injected::Indeterminate(installed) })
}

/// Tries once to bring the deleted network back, if that is due. A backup may have done so.
pub(in crate::process) fn restore_network(world: &mut World) {
    let (network, lab) = (firewall::network(&world.options), &world.lab);
    if world.guarded == Guarded::Returning
        && world.record.leader().is_some()
        && (lab.ctl(&format!("network restore {network} {WAIT}")).is_ok()
            || lab.ctl(&format!("network show {network} --timeout 1s")).is_ok())
    {
        world.guarded = Guarded::Present;
        world.record.end(Effect::Deleted);
    }
}

fn back_up(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    if world.guarded != Guarded::Present {
        return Ok(Injected::Skipped("the backup would lack a network".into()));
    }
    let file = world.lab.dir().join(format!("{}.snapshot", rng.below(u64::MAX))).display().to_string();
    if let Err(error) = world.lab.ctl(&format!("backup save {file} --timeout 3s")) {
        return Ok(Injected::Skipped(error.to_string()));
    }
    let may_share = world.may_share;
    Ok(Installed::without_target("a backup is taken".into(), move |world| {
        let from_ms = world.record.now_ms();
        // Without a leader, it fails, or takes effect unacknowledged.
        let answer = world.lab.ctl(&format!("backup restore {file} --yes --timeout 3s"));
        world.rollbacks += usize::from(answer.is_ok());
        world.record.passed(Effect::Rollback, from_ms);
        world.may_share |= may_share;
        Ok(())
    }))
}
