//! A machine hangs and is reset. While it hangs, its kernel accepts connections that get no answer. The reset
//! then drops them silently. Other controllers must not wait forever on such a connection.

use std::time::Duration;

use asterism_api::v1::{GetClusterStatusRequest, controller};
use asterism_lab::{Loss, Result, Underlay, wait};

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::sim::Rng;

pub(super) const RESET: Nemesis = Nemesis {
    name: "reset",
    about: "a controller's machine hangs and is reset: its connections end silently",
    weight: 4,
    lasts_ms: (200, 5_000),
    available: always,
    inject,
};

/// Longer than the peers' idle timeout of 3 s, so they have reconnected and wait for an answer.
const HANGS_MS: (u64, u64) = (3_500, 5_000);
/// Time limit for catching up after a restart, with a margin for a debug build on a busy machine.
const FOLLOWS: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Entries that may be in flight while the controllers are queried.
const LAG: u64 = 20;
/// Timeout of one request.
const ANSWER: Duration = Duration::from_secs(3);

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let node = target!(world.pick_controller(rng));
    let what = format!("the machine of {} hangs and is reset", world.title(node));
    world.lab.controller_mut(node)?.pause()?;
    wait::pause(rng.millis(HANGS_MS.0, HANGS_MS.1));
    // The kernel would tell the others that the process is gone.
    let silence = [
        Loss::From { node: format!("c{node}"), underlay: Underlay::Management },
        Loss::To { node: format!("c{node}"), underlay: Underlay::Management },
    ];
    for loss in &silence {
        world.lab.lose(loss.clone())?;
    }
    world.lab.controller_mut(node)?.kill()?;
    let heal = move |world: &mut World| {
        world.lab.end_losses(|loss| silence.contains(loss))?;
        world.start(node)?;
        judge_return(world, node, "was reset");
        Ok(())
    };
    Ok(Installed::of_controller(node, what, heal))
}

/// Waits until a restarted controller votes and has caught up. This is not required while others have faults.
pub(super) fn judge_return(world: &mut World, node: u8, cause: &str) {
    if world.free_controllers().len() + 1 < world.members().len() {
        return;
    }
    let followed = wait::until_every("it follows again", FOLLOWS, POLL_INTERVAL, || follows(world, node));
    let verdict = followed.map_err(|error| format!("c{node} {cause}: {}", error.chain()));
    world.record.judge("follows again", verdict);
    world.rejoining.remove(&node);
}

/// Checks that a controller votes and has caught up.
fn follows(world: &World, node: u8) -> std::result::Result<(), String> {
    let request = GetClusterStatusRequest::default();
    let status = world.query(request, ANSWER)?;
    let applied = |is_it: bool| {
        let of =
            status.controllers.iter().filter(move |controller| (controller.node == u64::from(node)) == is_it);
        let reached = of.filter_map(|controller| match &controller.status {
            Some(controller::Status::Reachable(status)) => Some(status.applied_index),
            Some(controller::Status::Unreachable(_)) | None => None,
        });
        reached.max()
    };
    let own = status.controllers.iter().find(|controller| controller.node == u64::from(node));
    if !own.is_some_and(|own| own.is_voter && own.refused.is_empty()) {
        return Err(format!("it does not vote: {:?}", own.map(|own| &own.refused)));
    }
    match (applied(true), applied(false)) {
        (Some(own), Some(others)) if own + LAG >= others => Ok(()),
        (own, others) => Err(format!("it has applied up to {own:?}, and others up to {others:?}")),
    }
}
