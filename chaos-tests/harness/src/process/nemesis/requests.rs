//! An administrator's requests that arrive among the faults.

use asterism_api::v1::{Consistency, SaveBackupRequest, TransferLeadershipRequest};
use asterism_lab::Result;
use asterism_model::backup::Backup;

use super::{
    super::{
        firewall::{self, FIRST_RULE},
        setup::OTHER,
        world::World,
    },
    Injected, Installed, Nemesis, always,
};
use crate::{process::Effect, sim::Rng};

/// Converts the second network between stars and a mesh, while other faults are active.
pub(super) const CONVERT: Nemesis = Nemesis {
    name: "convert",
    about: "a network in use becomes a mesh, or stars again",
    weight: 5,
    lasts_ms: (0, 0),
    available: always,
    inject: convert,
};

fn convert(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let shape = ["mesh", "stars"][world.conversions % 2];
    world.conversions += 1;
    // With another shape, a network can't stay in its shared tunnels.
    let effects = [Effect::Conversion].into_iter().chain(world.may_share.then_some(Effect::TunnelChange));
    Ok(update(world, &format!("--shape {shape}"), format!("{OTHER} is converted to {shape}"), effects))
}

/// Converts the second network between own and shared tunnels, while other faults are active.
pub(super) const SHARE: Nemesis = Nemesis {
    name: "share",
    about: "a network in use gets shared tunnels, or its own again",
    weight: 5,
    lasts_ms: (0, 0),
    available: always,
    inject: share,
};

fn share(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let mode = if world.may_share { "own" } else { "shared" };
    let what = format!("{OTHER} gets {mode} tunnels");
    let injected = update(world, &format!("--tunnels {mode}"), what, [Effect::TunnelChange]);
    world.may_share = !world.may_share || matches!(injected, Injected::Indeterminate(_));
    Ok(injected)
}

fn update(world: &World, options: &str, what: String, effects: impl IntoIterator<Item = Effect>) -> Injected {
    let from_ms = world.record.now_ms();
    let answer =
        world.lab.ctl(&format!("network update {OTHER} {options} --yes --wait committed --timeout 3s"));
    effects.into_iter().for_each(|effect| world.record.passed(effect, from_ms));
    match answer {
        Ok(_) => Injected::passed(what),
        Err(error) => Injected::Indeterminate(Installed::passed(format!("{what}: {error}"))),
    }
}

/// Changes the table of each host, but no verdict on a probe.
pub(super) const RULES: Nemesis = Nemesis {
    name: "rules",
    about: "a firewall in use gets another rule in front of the others",
    weight: 5,
    lasts_ms: (0, 0),
    available: always,
    inject: add_rule,
};

fn add_rule(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let (network, number) = (firewall::network(&world.options), rng.below(50));
    let what = format!("{network} gets rule r{number}");
    let rule = format!("r{number} --before {FIRST_RULE} --from 10.9.{number}.0/24 udp");
    Ok(match world.lab.ctl(&format!("firewall allow {network} {rule} --yes --wait committed --timeout 3s")) {
        Ok(_) => Injected::passed(what),
        Err(error) => Injected::Indeterminate(Installed::passed(format!("{what}: {error}"))),
    })
}

/// A backup is taken while operators write. Controllers take snapshots of their own every hundred entries in
/// any case.
pub(super) const SNAPSHOT: Nemesis = Nemesis {
    name: "snapshot",
    about: "a backup is taken under load, and must be complete",
    weight: 2,
    lasts_ms: (0, 0),
    available: always,
    inject: back_up,
};

fn back_up(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let file = match world.ask(SaveBackupRequest { consistency: Consistency::Linearizable.into() }) {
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
    Ok(Injected::passed(what))
}

/// Leadership is handed over though nothing is wrong.
pub(super) const TRANSFER: Nemesis = Nemesis {
    name: "transfer",
    about: "leadership is handed over",
    weight: 4,
    lasts_ms: (0, 0),
    available: always,
    inject: transfer,
};

fn transfer(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    if world.record.leader().is_none() {
        return Ok(Injected::Skipped("there is no leader".into()));
    }
    // The target is any member, dead or alive, or the most up-to-date one.
    let members: Vec<u8> = world.members().iter().copied().collect();
    let to = rng.chance(60).then(|| rng.pick(&members)).flatten();
    let whom = to.map_or_else(|| "anybody".to_owned(), |node| format!("c{node}"));
    Ok(match world.ask(TransferLeadershipRequest { to: to.map(u64::from) }) {
        Ok(taken) => Injected::passed(format!("leadership handed to c{}", taken.leader)),
        Err((true, why)) => {
            Injected::Indeterminate(Installed::passed(format!("leadership transfer to {whom} failed: {why}")))
        }
        Err((false, why)) => Injected::Skipped(format!("leadership transfer to {whom} failed: {why}")),
    })
}
