//! Hosts die, reboot with an empty database, hang, lose a path, and have a loose cable. Switches restart, or
//! all stop.

use std::time::Duration;

use asterism_lab::{Daemons, HostName, Result, Underlay};

use super::{super::world::World, Injected, Installed, Nemesis, always, target};
use crate::{
    process::{Effect, host_ports, oracle::MINUTE_MS},
    sim::Rng,
};

pub(super) const DEATH: Nemesis = Nemesis {
    name: "host-death",
    about: "a host loses its power, and comes back",
    weight: 5,
    lasts_ms: (1_000, 12_000),
    available: always,
    inject: kill,
};

pub(super) const REBOOT: Nemesis = Nemesis {
    name: "host-reboot",
    about: "a host reboots, and its database is empty",
    weight: 4,
    lasts_ms: (0, 0),
    available: always,
    inject: reboot,
};

pub(super) const RESTART: Nemesis = Nemesis {
    name: "switch-restart",
    about: "a switch crashes, and starts again without its flows",
    weight: 4,
    lasts_ms: (0, 0),
    available: always,
    inject: restart_switch,
};

pub(super) const FREEZE: Nemesis = Nemesis {
    name: "host-freeze",
    about: "a whole host hangs, its switch too",
    weight: 4,
    lasts_ms: (200, 8_000),
    available: always,
    inject: freeze,
};

pub(super) const HANG: Nemesis = Nemesis {
    name: "ovsdb-hang",
    about: "a host's database hangs, and its switch forwards",
    weight: 4,
    lasts_ms: (200, 8_000),
    available: always,
    inject: hang,
};

fn kill(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(world.pick_host(rng));
    world.keep_journal(host)?;
    host_ports::judge_before_restart(world, host)?;
    world.record.begin(Effect::HostDown(host));
    world.lab.kill_host(host)?;
    let heal = move |world: &mut World| {
        world.lab.revive_host(host)?;
        // A host of a static pool has its VMs at once; one of a XAPI pool starts with an empty database.
        if world.lab.is_behind_xapi(host.pool) {
            world.came_back_empty(host);
        } else {
            world.record.end(Effect::HostDown(host));
        }
        Ok(())
    };
    Ok(Installed::of_host(host, format!("{host} died"), heal))
}

fn reboot(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(world.pick_host(rng));
    world.keep_journal(host)?;
    host_ports::judge_before_restart(world, host)?;
    world.record.begin(Effect::HostDown(host));
    world.lab.reboot_host(host)?;
    world.came_back_empty(host);
    Ok(Injected::passed(format!("{host} rebooted")))
}

fn restart_switch(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(world.pick_host(rng));
    host_ports::judge_before_restart(world, host)?;
    let from_ms = world.record.now_ms();
    world.lab.restart_vswitchd(host)?;
    world.record.passed(Effect::HostDown(host), from_ms);
    Ok(Injected::passed(format!("the switch of {host} restarted")))
}

fn freeze(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(world.pick_host(rng));
    world.record.begin(Effect::HostDown(host));
    world.lab.freeze(host, Daemons::Both)?;
    let heal = move |world: &mut World| {
        world.lab.thaw(host)?;
        world.record.end(Effect::HostDown(host));
        Ok(())
    };
    Ok(Installed::of_host(host, format!("{host} hangs"), heal))
}

fn hang(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(world.pick_host(rng));
    world.lab.freeze(host, Daemons::Ovsdb)?;
    Ok(Installed::of_host(host, format!("{host}'s database hangs"), move |world| world.lab.thaw(host))
        .with_effect(world, Effect::Unmanaged(host)))
}

/// No peer is left to contradict the states of tunnels in the databases. It outlasts the minute in which the
/// leader must tell that.
pub(super) const STOP: Nemesis = Nemesis {
    name: "switches-stop",
    about: "all switches stop at once, and their databases answer",
    weight: 1,
    lasts_ms: (MINUTE_MS + 3_000, MINUTE_MS + 8_000),
    available: always,
    inject: stop_switches,
};

fn stop_switches(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let hosts = world.free_hosts();
    if hosts.len() < world.lab.hosts().count() {
        return Ok(Injected::Skipped("a host already has a fault".into()));
    }
    for host in &hosts {
        world.record.begin(Effect::HostDown(*host));
        world.lab.freeze(*host, Daemons::Switch)?;
    }
    let installed =
        Installed { hosts: hosts.iter().copied().collect(), ..Installed::passed("all switches stop".into()) };
    let heal = move |world: &mut World| {
        // The first switch that runs again ends the fault: it contradicts the others.
        world.record.end(Effect::SwitchesStopped);
        hosts.iter().try_for_each(|host| world.lab.thaw(*host))?;
        hosts.iter().for_each(|host| world.record.end(Effect::HostDown(*host)));
        Ok(())
    };
    world.record.begin(Effect::SwitchesStopped);
    Ok(Injected::Installed(Installed { heal: Box::new(heal), ..installed }))
}

/// Cuts the path between two hosts, which still reach all others.
pub(super) const PATH: Nemesis = Nemesis {
    name: "path",
    about: "no tunnel works between two hosts",
    weight: 4,
    lasts_ms: (500, 10_000),
    available: |world| if world.lab.hosts().count() < 2 { Err("there is one host".into()) } else { Ok(()) },
    inject: cut_path,
};

fn cut_path(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let one = target!(world.pick_host(rng));
    let others: Vec<HostName> = world.free_hosts().into_iter().filter(|host| *host != one).collect();
    let other =
        target!(rng.pick(&others).ok_or_else(|| format!("all hosts except {one} already have a fault")));
    world.record.begin(Effect::PathCut(one, other));
    world.lab.cut_path(one, other)?;
    let heal = move |world: &mut World| {
        world.lab.restore_path(one, other)?;
        world.record.end(Effect::PathCut(one, other));
        Ok(())
    };
    let what = format!("nothing passes between {one} and {other}");
    let hosts = [one, other].into();
    Ok(Injected::Installed(Installed { hosts, heal: Box::new(heal), ..Installed::passed(what) }))
}

/// Each outage is too short for an alarm, and together they cost a third of the packets.
pub(super) const FLAP: Nemesis = Nemesis {
    name: "flap",
    about: "the transport link of a host fails for 1.5 s every 6 s",
    weight: 1,
    lasts_ms: (32_000, 40_000),
    available: PATH.available,
    inject: flap,
};

fn flap(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(world.pick_host(rng));
    let [down, up] = [1_500, 4_500].map(Duration::from_millis);
    world.record.begin(Effect::HostDown(host));
    let mut cable = world.lab.fabric().flap(host.flat(), Underlay::Transport, down, up)?;
    let heal = move |world: &mut World| {
        cable.end();
        // The remedy for its slowed BFD. The limits of later failovers assume the normal one.
        world.lab.asterctl(&["host", "undrain", &host.to_string(), "--wait", "committed"])?;
        world.record.end(Effect::HostDown(host));
        Ok(())
    };
    Ok(Installed::of_host(host, format!("the transport link of {host} flaps"), heal))
}
