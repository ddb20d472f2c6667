//! Replaces a controller under load: the new one catches up and becomes a voter, and the old one is removed.

use asterism_api::v1::{
    AddMember, ChangeMembersRequest, GetClusterStatusRequest, ReplaceMember, change_members_request::Change,
};
use asterism_lab::Result;

use super::{super::world::World, Injected, Installed, Nemesis, target};
use crate::sim::Rng;

/// Number of attempts, of a few seconds each, to learn whether a replacement was accepted.
const ASKED_MAX: usize = 5;

pub(super) const REPLACE: Nemesis = Nemesis {
    name: "replace",
    about: "a controller is replaced by a new one",
    weight: 2,
    lasts_ms: (4_000, 10_000),
    available: |world| {
        if world.options.nodes < 3 {
            Err("a replacement needs at least three controllers".into())
        } else {
            Ok(())
        }
    },
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    // The last one is kept for a controller whose data is lost.
    if world.spares.len() < 2 {
        return Ok(Injected::Skipped("there is no new controller left".into()));
    }
    let old = target!(world.pick_controller(rng));
    let new = world.spares.remove(0);
    let title = world.title(old);
    world.start(new)?;
    Ok(match replace(world, old, new) {
        Ok(()) => {
            Installed::of_controller(old, format!("{title} is being replaced by c{new}"), move |world| {
                retire(world, old, new)
            })
        }
        Err((may_be_so, why)) => {
            let what = format!("replacing {title} by c{new} failed: {why}");
            if may_be_so {
                let heal = Box::new(move |world: &mut World| find_out(world, old, new));
                let (controllers, hosts) = ([old].into(), std::collections::BTreeSet::new());
                return Ok(Injected::Indeterminate(Installed {
                    controllers,
                    hosts,
                    heal,
                    ..Installed::passed(what)
                }));
            }
            world.lab.controller_mut(new)?.kill()?;
            world.spares.insert(0, new);
            Injected::Skipped(what)
        }
    })
}

/// Invites a running new controller in the place of another.
///
/// # Errors
/// As [`World::ask`].
pub(in super::super) fn replace(world: &mut World, old: u8, new: u8) -> Result<(), (bool, String)> {
    let address = format!("{}:7400", asterism_lab::controller_address(new));
    let by = Some(AddMember { node: new.into(), address, as_learner: false });
    let change = Some(Change::Replace(ReplaceMember { node: old.into(), by }));
    world.ask(ChangeMembersRequest { change, force: false }).map(drop)
}

/// Resolves an unknown outcome of a replacement from the leader's member list.
fn find_out(world: &mut World, old: u8, new: u8) -> Result<()> {
    for _ in 0..ASKED_MAX {
        if let Ok(status) = world.ask(GetClusterStatusRequest::default()) {
            let listed = status.controllers.iter().map(|controller| controller.node);
            let invited = status.invited.iter().map(|invited| invited.node);
            if listed.chain(invited).any(|node| node == u64::from(new)) {
                return retire(world, old, new);
            }
            // Followers may lag behind.
            if status.leader == Some(status.node) {
                world.lab.controller_mut(new)?.kill()?;
                world.spares.insert(0, new);
                return Ok(());
            }
        }
    }
    // Resolved after all faults are healed.
    Ok(())
}

/// Makes the new controller a target for faults, even before it votes. The old one keeps running and learns
/// of its removal.
fn retire(world: &mut World, old: u8, new: u8) -> Result<()> {
    world.succeed(old, new);
    Ok(())
}
