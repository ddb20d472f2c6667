//! Pulls the cable between a host and the gateway's VLAN.

use asterism_lab::{HostName, Result, Underlay};

use super::{super::world::World, Injected, Installed, Nemesis, target};
use crate::{process::Effect, sim::Rng};

pub(in crate::process) const LINK: Nemesis = Nemesis {
    name: "carrier",
    about: "a host loses the VLAN of the gateway",
    weight: 5,
    lasts_ms: (200, 8_000),
    available: |world| world.lab.office().map(drop).ok_or_else(|| "this run has no gateway".into()),
    inject,
};

fn inject(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let hosts: Vec<HostName> =
        world.free_hosts().into_iter().filter(|it| it.pool == world.options.pools).collect();
    let host =
        target!(rng.pick(&hosts).ok_or_else(|| "all hosts with the VLAN already have a fault".to_owned()));
    world.record.begin(Effect::LinkDown(host));
    world.lab.cut(host, Underlay::Site)?;
    let heal = move |world: &mut World| {
        world.record.end(Effect::LinkDown(host));
        world.lab.fabric().put_back(&host.flat(), Underlay::Site)
    };
    Ok(Installed::of_host(host, format!("{host} lost the VLAN"), heal))
}
