//! A planned move never disconnects a host, in whatever order the hosts apply its steps.

use std::time::Duration;

use asterism_model::NetworkId;
use asterism_testkit::{World, oracle::Groups};
use proptest::{collection::vec, prelude::*};

use super::cuts::world;

const NETWORK: NetworkId = NetworkId(1);
const POOLS: u32 = 3;
const HOSTS_PER_POOL: u32 = 3;

/// A line of the model's script that moves a star-center or the pool-center.
fn planned_move() -> impl Strategy<Value = String> {
    prop_oneof![
        (1..=POOLS, 1..=HOSTS_PER_POOL).prop_map(|(pool, host)| format!("move n p{pool}/h{host}")),
        (1..=POOLS).prop_map(|pool| format!("move-pool n p{pool}")),
    ]
}

/// Whether the tunnels that carry frames join all hosts.
fn is_connected(world: &World) -> bool {
    let mut groups = Groups::default();
    let ends = world
        .hosts
        .iter()
        .flat_map(|(&id, host)| host.peers(NETWORK).into_iter().map(move |peer| (id, peer)));
    let used = ends.filter(|&(host, peer)| host < peer && world.carries(NETWORK, host, peer));
    used.filter(|&(host, peer)| groups.join(host, peer)).count() == world.hosts.len() - 1
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn planned_moves_disconnect_no_host(moves in vec(planned_move(), 1..5), order in vec(any::<usize>(), 97)) {
        let mut world = world(&[HOSTS_PER_POOL; POOLS as usize]);
        let mut order = order.into_iter().cycle();
        for line in moves {
            world.operate(&line);
            // A move takes up to six seconds, and bonds return to their first uplinks afterwards.
            for _ in 0..100 {
                while let all @ [_, ..] = world.deliverable().as_slice() {
                    world.deliver(all[order.next().unwrap() % all.len()]);
                    world.follow_bonds();
                    prop_assert!(is_connected(&world), "{line}:\n{}", world.describe());
                }
                world.pass(Duration::from_millis(100));
            }
            world.check_healed();
        }
    }
}
