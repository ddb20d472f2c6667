//! The secret numbers in the keys of tunnels.

use std::collections::BTreeSet;

use asterism_model::{NetworkId, NetworkState};
use asterism_testkit::model::World;

fn cluster(level: u8, secret: u8) -> NetworkState {
    let secret = serde_json::json!({ "set_bfd_secret": { "secret": vec![secret; 16] } });
    World::of(&format!("init lab\nlevel {level}\njson {secret}")).state
}

fn numbers(state: &NetworkState, count: u32) -> Vec<u32> {
    (1..=count).filter_map(|id| Some(state.secret_key(NetworkId(id))?.number)).collect()
}

/// Random numbers would collide about twelve times.
#[test]
fn no_two_networks_get_one_number_and_none_gets_one_before_level_8() {
    assert_eq!(BTreeSet::from_iter(numbers(&cluster(8, 1), 5000)).len(), 5000);
    assert!(numbers(&cluster(7, 1), 1).is_empty());
}

#[test]
fn a_number_follows_neither_from_the_id_nor_from_its_neighbour() {
    let [ours, theirs] = [1, 2].map(|secret| numbers(&cluster(8, secret), 100));
    assert!(ours.iter().zip(&theirs).all(|(one, other)| one != other));
    assert!(BTreeSet::from_iter(ours.windows(2).map(|pair| pair[0].wrapping_sub(pair[1]))).len() > 90);
}
