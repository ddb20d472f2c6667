//! Leadership is handed over though nothing is wrong.

use asterism_api::v1::TransferLeadershipRequest;
use asterism_lab::Result;

use super::{super::world::World, Injected, Installed, Nemesis, always};
use crate::sim::Rng;

pub(super) const TRANSFER: Nemesis = Nemesis {
    name: "transfer",
    about: "leadership is handed over",
    weight: 4,
    lasts_ms: (0, 0),
    available: always,
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    if world.record.leader().is_none() {
        return Ok(Injected::Skipped("there is no leader".into()));
    }
    // The target is any member, dead or alive, or the most up-to-date one.
    let members: Vec<u8> = world.members().iter().copied().collect();
    let to = rng.chance(60).then(|| rng.pick(&members)).flatten();
    let whom = to.map_or_else(|| "anybody".to_owned(), |node| format!("c{node}"));
    Ok(match world.ask(TransferLeadershipRequest { to: to.map(u64::from) }) {
        Ok(taken) => {
            Injected::Installed(Installed::passed(format!("leadership handed to c{}", taken.leader)))
        }
        Err((true, why)) => {
            Injected::Indeterminate(Installed::passed(format!("leadership transfer to {whom} failed: {why}")))
        }
        Err((false, why)) => Injected::Skipped(format!("leadership transfer to {whom} failed: {why}")),
    })
}
