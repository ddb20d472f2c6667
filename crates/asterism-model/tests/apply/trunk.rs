//! Which networks share a trunk, and with which tags.

use std::collections::BTreeMap;

use asterism_model::{
    NetworkId, Operation, PrivateNetwork, TopologyPlan, Vni, config::Identity, trunk::tag_of,
};
use asterism_testkit::model::World;

use super::config::{apply, edited, restoring, run};

pub(super) const LAB: &str = "init lab\nclaim c1\nlevel 5\npool p1\npool p2\nhost p1/a 10.0.0.1
    host p2/b 10.0.0.2\nnetwork a p1 tunnels=shared\nnetwork b p1 tunnels=shared mtu=1400\nnetwork c p1";

pub(super) const CASES: &[&str] =
    &["network x p1 vni=7 tunnels=shared", "update a gateway=p1:site:7", "update c tunnels=shared"];

fn network<'a>(world: &'a World, name: &str) -> &'a PrivateNetwork {
    world.state.network_named(&name.parse().unwrap()).unwrap()
}

/// The names of the members of each trunk.
fn groups(World { state }: &World) -> Vec<String> {
    state.trunks().keys().map(|trunk| state.members_of(*trunk).map(|it| it.name.as_str()).collect()).collect()
}

fn with_topology() -> (World, NetworkId) {
    let mut world = World::of(LAB);
    let trunk = network(&world, "a").trunk.unwrap();
    let changes = [(trunk, TopologyPlan::empty(Vni::MIN))].into();
    world.execute(Operation::AdoptTopology { epoch: 1, based_on: world.state.revision(), changes });
    (world, trunk)
}

#[test]
fn networks_with_equal_settings_share_and_an_empty_trunk_goes() {
    let (mut world, _) = with_topology();
    assert_eq!(network(&world, "a").mtu, 1446);
    assert_eq!(world.state.events().back().unwrap().shared.unwrap().others, 1);
    for (line, expected) in [
        ("update c tunnels=shared mtu=1446", &["abc"][..]),
        ("update a shape=mesh", &["bc", "a"]),
        ("update b tunnels=own", &["c", "a"]),
        ("update c shape=mesh", &["ac"]),
        ("delete a", &["c"]),
        ("undelete a", &["ac"]),
    ] {
        run(&mut world, line);
        assert_eq!(groups(&world), expected, "{line}");
    }
    assert!(world.state.topologies().is_empty());
}

#[test]
fn a_file_that_changes_all_members_alike_keeps_their_tunnels() {
    let (mut world, trunk) = with_topology();
    let request = edited(&world, &[("dual", "single")]);
    apply(&mut world, &request).unwrap();
    assert_eq!(world.state.members_of(trunk).count(), 2);
    assert!(world.state.topologies().contains_key(&trunk));
}

#[test]
fn the_default_applies_only_to_new_networks_that_can_share() {
    let mut world = World::of(&format!("{LAB}\nnetwork d p1\ndelete d"));
    let request = edited(&world, &[(r#""mode""#, r#""default_tunnels":"shared","mode""#)]);
    apply(&mut world, &request).unwrap();
    for line in ["undelete d", "network e p1", "network f p1 vni=9", "network g p1 tunnels=own"] {
        run(&mut world, line);
    }
    assert_eq!(groups(&world), ["abe"]);
}

#[test]
fn no_tag_of_a_trunk_is_used_twice() {
    let (mut world, mut holders) = (World::of(LAB), BTreeMap::new());
    for _ in 0..1500 {
        run(&mut world, "network x p1 tunnels=shared");
        for member in world.state.networks().values().filter(|it| it.trunk.is_some()) {
            assert!((1..=4094).contains(&tag_of(member.id)));
            assert_eq!(*holders.entry((member.trunk, tag_of(member.id))).or_insert(member.id), member.id);
        }
        run(&mut world, "delete x");
    }
}

#[test]
fn a_take_over_keeps_the_trunk_and_its_vni() {
    let (lost, _) = with_topology();
    let (mut world, request) = (World::of("init lab id=9\nclaim c1\nlevel 5"), restoring(&lost.state));

    let mut forged = request.clone();
    let networks = &mut forged.wanted.identity.as_mut().unwrap().networks;
    networks.values_mut().next().unwrap().trunk = Some(NetworkId(3));
    assert!(apply(&mut world, &forged).unwrap_err().contains("trunk 3"));

    apply(&mut world, &request).unwrap();
    let [old, new] = [&lost, &world].map(|world| Identity::of(&world.state).unwrap().networks);
    assert_eq!(old, new);
}

#[test]
fn gateways_in_one_pool_share_from_level_6_on() {
    let mut world = World::of(&format!("{LAB}\nlevel 6\nsettings default-tunnels=shared"));
    for (line, expected) in [
        ("update a gateway=p1:site:7", &["b", "a"][..]),
        ("network d p1 gateway=p1:site:8", &["b", "ad"]),
        ("network e p1 gateway=p1:site:9 mtu=1450", &["b", "ad"]),
        ("update a gateway=-", &["ab", "d"]),
    ] {
        run(&mut world, line);
        assert_eq!(groups(&world), expected, "{line}");
    }
}
