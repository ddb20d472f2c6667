//! The VLAN of a gateway fails or changes. All faults but the first leave the carrier up.

use asterism_lab::{HostName, Loss, OFFICE_TAG, Result, SITE_BRIDGE, SITE_NIC, Underlay};

use super::{Injected, Installed, Nemesis, target};
use crate::{
    process::{Effect, Options, world::World},
    sim::Rng,
};

/// A VLAN that nobody has confirmed. The site counts each frame in it.
const OTHER_TAG: u16 = 66;

pub(super) const LINK: Nemesis = Nemesis {
    name: "carrier",
    about: "a host loses the VLAN of the gateway",
    weight: 5,
    lasts_ms: (200, 8_000),
    available: |world| pool(world).map(drop),
    inject: pull,
};

pub(super) const BLOCK: Nemesis = Nemesis {
    name: "vlan-block",
    about: "the site's switch drops a host's frames, in one direction or both",
    weight: 4,
    lasts_ms: (500, 10_000),
    inject: block,
    ..LINK
};

pub(super) const OUTAGE: Nemesis = Nemesis {
    name: "vlan-outage",
    about: "the site's switch drops the frames of all hosts",
    weight: 2,
    lasts_ms: (4_000, 12_000),
    inject: block_all,
    ..LINK
};

pub(super) const ROWS: Nemesis = Nemesis {
    name: "vlan-rows",
    about: "a host's bridge to the site is in secure mode, or its NIC or patches have another tag",
    available: has_static_pool,
    inject: edit,
    ..BLOCK
};

pub(super) const BRIDGE: Nemesis = Nemesis {
    name: "vlan-bridge",
    about: "a host's NIC with the VLAN moves to another bridge",
    weight: 2,
    inject: move_nic,
    ..ROWS
};

pub(super) const RETAG: Nemesis = Nemesis {
    name: "vlan-retag",
    about: "a XAPI pool gives the gateway's network another VLAN",
    available: |world| match world.lab.is_behind_xapi(pool(world)?) {
        true => Ok(()),
        false => Err("the gateway is in a XAPI pool only if --faults names this fault".into()),
    },
    inject: retag,
    ..OUTAGE
};

/// The pool with the gateway of the main network. Half of the runs with all faults have one.
pub(in crate::process) fn gateway_pool(options: &Options) -> Option<u8> {
    let is_named = |fault: &Nemesis| options.faults.iter().flatten().any(|name| name == fault.name);
    if is_named(&RETAG) && options.xapi_pools > 0 {
        return Some(1);
    }
    let is_wanted = options.faults.is_none() && options.seed % 2 == 1
        || [LINK, BLOCK, OUTAGE, ROWS, BRIDGE].iter().any(is_named);
    (is_wanted && options.pools > options.xapi_pools).then_some(options.pools)
}

fn pool(world: &World) -> Result<u8, String> {
    gateway_pool(&world.options).ok_or_else(|| "this run has no gateway".into())
}

fn has_static_pool(world: &World) -> Result<(), String> {
    if world.lab.is_behind_xapi(pool(world)?) { Err("XAPI owns the gateway's bridge".into()) } else { Ok(()) }
}

fn pull(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(pick_host(world, rng));
    world.record.begin(Effect::LinkDown(host));
    world.lab.cut(host, Underlay::Vlan)?;
    let heal = move |world: &mut World| {
        world.record.end(Effect::LinkDown(host));
        world.lab.fabric().put_back(&host.flat(), Underlay::Vlan)
    };
    Ok(Installed::of_host(host, format!("{host} lost the VLAN"), heal))
}

fn block(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(pick_host(world, rng));
    let [from, to] = losses(host);
    let (way, losses) = match rng.below(3) {
        0 => ("from", vec![from]),
        1 => ("to", vec![to]),
        _ => ("from and to", vec![from, to]),
    };
    let what = format!("the site drops frames {way} {host}");
    install(world, Effect::VlanBroken(host), vec![host], what, dropping(losses))
}

fn block_all(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let hosts = target!(all_hosts(world));
    let losses = hosts.iter().copied().flat_map(losses).collect();
    install(world, Effect::VlanGone, hosts, "the site drops all frames".into(), dropping(losses))
}

fn edit(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(pick_host(world, rng));
    let trunk = |tag| format!("set Port {SITE_NIC} trunks={tag}");
    let all_vlans = format!("clear Port {SITE_NIC} trunks");
    let (what, lines) = match rng.below(3) {
        0 => (
            "its bridge is in secure mode",
            [format!("set-fail-mode {SITE_BRIDGE} secure"), format!("del-fail-mode {SITE_BRIDGE}")],
        ),
        1 => ("its NIC has another VLAN", [trunk(OTHER_TAG), all_vlans]),
        _ => {
            let find = format!("--bare --columns=name find Port tag={OFFICE_TAG}");
            let ports = world.lab.host(host)?.vsctl().run(&find)?;
            let tags = |tag| {
                let set = |port| format!(" -- --if-exists set Port {port} tag={tag}");
                String::from_iter(ports.split_whitespace().map(set))
            };
            // No leader can prevent these frames, so the NIC keeps them from the site.
            (
                "its patches have another tag",
                [trunk(OFFICE_TAG) + &tags(OTHER_TAG), all_vlans + &tags(OFFICE_TAG)],
            )
        }
    };
    install(world, Effect::VlanBroken(host), vec![host], format!("{host}: {what}"), running(host, lines))
}

fn move_nic(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let host = target!(pick_host(world, rng));
    let moved = |from: &str, to: &str| {
        format!(
            "--id=@nic get Port {SITE_NIC} -- remove Bridge {from} ports @nic -- add Bridge {to} ports @nic"
        )
    };
    let add = "--may-exist add-br other -- set Bridge other datapath_type=netdev fail_mode=secure";
    let lines = [format!("{add} -- {}", moved(SITE_BRIDGE, "other")), moved("other", SITE_BRIDGE)];
    let what = format!("the NIC of {host} is in another bridge");
    install(world, Effect::VlanBroken(host), vec![host], what, running(host, lines))
}

fn retag(world: &mut World, _: &mut Rng) -> Result<Injected> {
    let (pool, hosts) = (target!(pool(world)), target!(all_hosts(world)));
    let what = format!("the gateway's network of p{pool} has VLAN {OTHER_TAG}");
    install(world, Effect::VlanGone, hosts, what, move |world, is_on| {
        // XAPI refuses while the pool has high availability.
        world.lab.xapi(pool)?.simulator().set_high_availability(false);
        world.replaced_port = Some(world.lab.retag_vlan(pool, if is_on { OTHER_TAG } else { OFFICE_TAG })?);
        // A pool that forgets the repair would keep the gateway closed.
        world.save_pools()
    })
}

/// Switches a fault on. Its repair switches it off.
fn install(
    world: &mut World,
    effect: Effect,
    hosts: Vec<HostName>,
    what: String,
    switch: impl Fn(&mut World, bool) -> Result<()> + 'static,
) -> Result<Injected> {
    world.record.begin(effect);
    switch(world, true)?;
    let heal = Box::new(move |world: &mut World| switch(world, false).map(|()| world.record.end(effect)));
    Ok(Injected::Installed(Installed { hosts: hosts.into_iter().collect(), heal, ..Installed::passed(what) }))
}

fn dropping(losses: Vec<Loss>) -> impl Fn(&mut World, bool) -> Result<()> {
    move |world, is_on| match is_on {
        true => losses.iter().try_for_each(|loss| world.lab.lose(loss.clone())),
        false => world.lab.end_losses(|loss| losses.contains(loss)),
    }
}

fn running(host: HostName, [on, off]: [String; 2]) -> impl Fn(&mut World, bool) -> Result<()> {
    move |world, is_on| world.lab.host(host)?.vsctl().run(if is_on { &on } else { &off }).map(drop)
}

fn losses(host: HostName) -> [Loss; 2] {
    let underlay = Underlay::Vlan;
    [Loss::From { node: host.flat(), underlay }, Loss::To { node: host.flat(), underlay }]
}

/// A host with the VLAN and without a fault: mostly the root.
fn pick_host(world: &World, rng: &mut Rng) -> Result<HostName, String> {
    let free = free_hosts(world)?;
    let holder = world.role_holders().unwrap_or_default().into_iter().find(|host| free.contains(host));
    let picked = holder.filter(|_| rng.chance(70)).or_else(|| rng.pick(&free));
    picked.ok_or_else(|| "all hosts with the VLAN already have a fault".into())
}

fn all_hosts(world: &World) -> Result<Vec<HostName>, String> {
    let all = Some(free_hosts(world)?).filter(|free| free.len() == usize::from(world.options.hosts));
    all.ok_or_else(|| "a host with the VLAN already has a fault".into())
}

fn free_hosts(world: &World) -> Result<Vec<HostName>, String> {
    let pool = pool(world)?;
    Ok(world.free_hosts().into_iter().filter(|host| host.pool == pool).collect())
}
