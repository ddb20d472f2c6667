//! VMs migrate live, in the order of real hypervisors: the overlap, the pause, the announcement, and then the
//! removal of the old port. The fault's duration is the overlap. Other faults spare the two hosts.

use asterism_lab::{Announcement, HostName, Migration, Result, Vm};

use super::{Heal, Injected, Installed, Nemesis, host::PATH, target};
use crate::{
    process::{MigrationRecord, firewall, world::World},
    sim::Rng,
};

pub(super) const MIGRATE: Nemesis = Nemesis {
    name: "migrate",
    about: "a VM migrates live, or its migration is aborted",
    weight: 10,
    lasts_ms: (100, 15_000),
    available: PATH.available,
    inject: migrate_one,
};

pub(super) const EMPTY: Nemesis = Nemesis {
    name: "host-empty",
    about: "all VMs of a host migrate to another one",
    weight: 3,
    lasts_ms: (100, 8_000),
    available: PATH.available,
    inject: empty_host,
};

const ABORT_PERCENT: u64 = 15;
/// Switches relearn the old port after a pause below `max-revalidator`, so half of the pauses are short.
const PAUSES_MS: [(u64, u64); 2] = [(20, 80), (80, 1_200)];
/// How long the unused port stays after the VM has resumed.
const LINGER_MS: (u64, u64) = (200, 2_000);

fn migrate_one(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let vm = target!(pick_vm(world, rng));
    let (from, names) = (vm.host(), vec![vm.name().to_owned()]);
    begin(world, rng, from, names)
}

fn empty_host(world: &mut World, rng: &mut Rng) -> Result<Injected> {
    let from = target!(pick_vm(world, rng)).host();
    let names = world.lab.vms().filter(|vm| vm.host() == from).map(|vm| vm.name().to_owned()).collect();
    begin(world, rng, from, names)
}

/// A probed VM on a host without a fault. Crowded hosts are picked more often, so the VMs spread again.
fn pick_vm<'a>(world: &'a World, rng: &mut Rng) -> Result<&'a Vm, String> {
    let free = world.free_hosts();
    let vms = world.lab.vms().filter(|vm| !firewall::is_denied(vm) && free.contains(&vm.host()));
    rng.pick(&Vec::from_iter(vms)).ok_or_else(|| "all hosts with VMs already have a fault".to_owned())
}

/// Whether the host has the VM's network, and the firewall knows the VM there. Each XAPI pool names its own
/// VMs, and static pools name their ports.
fn can_take(world: &World, name: &str, to: HostName) -> bool {
    let keeps_name = |vm: &Vm| {
        let pools = [vm.host().pool, to.pool];
        vm.spec().network != firewall::network(&world.options)
            || pools[0] == pools[1]
            || !pools.into_iter().any(|pool| world.lab.is_behind_xapi(pool))
    };
    world.lab.vm(name).is_ok_and(keeps_name) && world.lab.can_run_vm(name, to)
}

/// Gives the VMs their waiting ports on another host, and returns the remaining steps.
fn begin(world: &mut World, rng: &mut Rng, from: HostName, names: Vec<String>) -> Result<Injected> {
    let mut hosts = world.free_hosts();
    hosts.retain(|host| *host != from);
    let first = rng.index(hosts.len().max(1));
    hosts.rotate_left(first);
    let to = hosts.into_iter().find(|to| names.iter().all(|name| can_take(world, name, *to)));
    let to = target!(to.ok_or_else(|| format!("no host without a fault can take {}", names.join(", "))));
    // A pool whose database forgets a VM's arrival or departure is not the controllers' fault.
    let save = move |world: &mut World| if from.pool == to.pool { Ok(()) } else { world.save_pools() };
    let (mut courses, mut resumes, mut ends) = (Vec::new(), Vec::new(), Vec::new());
    for name in names {
        let course = draw(rng);
        match world.lab.begin_migration(&name, to, course) {
            Ok(migrating) => drop(world.migrating.insert(name.clone(), migrating)),
            // Its pool may refuse, for example while the host's toolstack restarts.
            Err(error) if courses.is_empty() => return Ok(Injected::Skipped(error.chain())),
            Err(_) => break,
        }
        let end = if course.aborts { "aborted".to_owned() } else { course.announcement.to_string() };
        courses.push(format!("{name} (pause of {} ms, {end})", course.pause.as_millis()));
        let vm = name.clone();
        resumes.push((Box::new(move |world: &mut World| switch_over(world, &vm)) as Heal, 0));
        ends.push((
            Box::new(move |world: &mut World| end_migration(world, &name).and_then(|()| save(world))) as Heal,
            0,
        ));
    }
    if let Some((_, wait_ms)) = resumes.last_mut() {
        *wait_ms = rng.between(LINGER_MS.0, LINGER_MS.1);
    }
    save(world)?;
    Ok(Injected::Installed(Installed {
        hosts: [from, to].into(),
        steps: resumes.into_iter().chain(ends).collect(),
        ..Installed::passed(format!("from {from} to {to}: {}", courses.join(", ")))
    }))
}

/// The scheduler keeps the times of the overlap and of the lingering.
fn draw(rng: &mut Rng) -> Migration {
    let (shortest, longest) = PAUSES_MS[rng.index(PAUSES_MS.len())];
    Migration {
        pause: rng.millis(shortest, longest),
        announcement: Announcement::ALL[rng.index(Announcement::ALL.len())],
        aborts: rng.chance(ABORT_PERCENT),
        ..Migration::QUICK
    }
}

/// Pauses the VM, and resumes it.
fn switch_over(world: &mut World, name: &str) -> Result<()> {
    let vm = world.lab.vm(name)?;
    let (from, find) = (vm.host(), format!("find Interface external_ids:attached-mac=\"{}\"", vm.mac()));
    let old_port = world.lab.host(from)?.vsctl().run(&format!("--bare --columns=name {find}"))?;
    let migrating = world.migrating.get_mut(name).expect("this step follows the beginning");
    let paused_ms = world.record.now_ms();
    migrating.pause()?;
    let host = world.lab.resume_vm(migrating)?;
    let (resumed_ms, hosts) = (world.record.now_ms(), (host != from).then_some((from, host)));
    world.left_ports.extend(hosts.map(|_| (from, old_port.trim().to_owned())));
    world.migrations.push(MigrationRecord {
        vm: name.into(),
        hosts,
        paused_ms,
        resumed_ms,
        ended_ms: resumed_ms,
    });
    Ok(())
}

fn end_migration(world: &mut World, name: &str) -> Result<()> {
    let migrating = world.migrating.remove(name).expect("this step follows the beginning");
    let port_gone = world.lab.end_migration(migrating)?.port_gone;
    let record = world.migrations.iter_mut().rfind(|it| it.vm == name).expect("the VM has resumed");
    record.ended_ms = world.record.ms_at(port_gone.into());
    Ok(())
}
