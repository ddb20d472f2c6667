//! Cuts the path between two hosts, which still reach all others.

use asterism_lab::{HostName, Result};

use super::{super::world::World, Injected, Installed, Nemesis, target};
use crate::{process::Effect, sim::Rng};

pub(super) const PATH: Nemesis = Nemesis {
    name: "path",
    about: "no tunnel works between two hosts",
    weight: 4,
    lasts_ms: (500, 10_000),
    available: |world| if world.lab.hosts().count() < 2 { Err("there is one host".into()) } else { Ok(()) },
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let one = target!(world.pick_host(rng));
    let others: Vec<HostName> = world.free_hosts().into_iter().filter(|host| *host != one).collect();
    let other =
        target!(rng.pick(&others).ok_or_else(|| format!("all hosts except {one} already have a fault")));
    let hosts = [one, other];
    world.record.begin(Effect::PathCut(one, other));
    world.lab.cut_path(one, other)?;
    let heal = move |world: &mut World| {
        world.lab.restore_path(one, other)?;
        world.record.end(Effect::PathCut(one, other));
        Ok(())
    };
    let what = format!("nothing passes between {one} and {other}");
    Ok(Injected::Installed(Installed {
        what,
        controllers: std::collections::BTreeSet::new(),
        hosts: hosts.into(),
        heal: Box::new(heal),
    }))
}
