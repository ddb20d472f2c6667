//! The cluster of all trials.
//!
//! ```text
//! pool p1                                     pool p2
//!   h1  preferred center and root, no VM        h1  VMs of blue and red
//!   h2  a VM of blue                            h2  VMs of blue and red
//!   h3  a leaf with a VM of blue
//!   h4  a spare leaf, no VM
//! ```
//!
//! `blue` spans both pools. `red` is only in p2, so faults of p1 must not concern its changes.

use asterism_model::{
    Detection, Encapsulation, NetworkId, NetworkSpec, Operation, PoolAttachmentSpec, Resilience, Shape,
    trunk::TunnelMode,
};

use crate::sim::{
    Options, Time,
    ethernet::Vm,
    operator::name,
    world::{SimEvent, World, transport},
};

/// The numbers of the machines that faults aim at.
pub const CENTER: usize = 0;
pub const LEAF: usize = 2;
pub const SPARE: usize = 3;

/// The machines with VMs, for each network.
const VMS: [(&str, &[usize]); 2] = [("blue", &[1, LEAF, 4, 5]), ("red", &[4, 5])];
/// All tunnels are up and measured by then.
const READY_MS: u64 = 12_000;

/// Returns the cluster when all is well.
pub fn build(seed: u64, shares_tunnels: bool, options: &Options) -> World {
    let mut world = World::without_hosts(seed, options, 3, Vec::new());
    world.measures_paths = true;
    world.add_pool(0, 4, false);
    world.add_pool(1, 2, false);
    let tunnels = if shares_tunnels { TunnelMode::Shared } else { TunnelMode::Own };
    world.commit_at_start(create("blue", &["p1", "p2"], tunnels));
    world.commit_at_start(create("red", &["p2"], TunnelMode::Own));
    world.later(std::time::Duration::ZERO, SimEvent::RaftTick);
    world.run_until(Time::millis(READY_MS / 2));
    for (network, machines) in VMS {
        let network = id_of(&world, network);
        for &machine in machines {
            world.last_mac += 1;
            let vm = Vm { machine, is_idle: false, is_in_inventory: true, has_id: true, migration: None };
            world.plug(network, world.last_mac, vm);
        }
    }
    world.run_until(Time::millis(READY_MS));
    world
}

fn id_of(world: &World, network: &str) -> NetworkId {
    world.consensus.state().network_named(&name(network)).expect("the network has been created").id
}

fn create(network: &str, pools: &[&str], tunnels: TunnelMode) -> Operation {
    let attachment = |pool: &&str| {
        let preferred_host = (*pool == "p1").then(|| name("h1"));
        (name(pool), PoolAttachmentSpec { transport: transport(), preferred_host })
    };
    Operation::CreateNetwork(NetworkSpec {
        name: name(network),
        encapsulation: Encapsulation::Vxlan,
        mtu: None,
        vni: None,
        resilience: Resilience::Dual,
        detection: Detection::Normal,
        pools: pools.iter().map(attachment).collect(),
        preferred_pool: Some(name(pools[0])),
        shape: Shape::Stars,
        is_encrypted: false,
        authentication: Default::default(),
        description: String::new(),
        gateway: None,
        tunnels: Some(tunnels),
    })
}
