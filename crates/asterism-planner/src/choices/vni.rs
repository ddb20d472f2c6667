//! Chooses the VNI of a network if the operator gave none.

use std::collections::BTreeSet;

use asterism_model::{NetworkId, NetworkState, Vni};

/// The first VNI for new networks if other software chooses its keys in flows (OVN, Neutron, Antrea), so that
/// the keys in use are unknown. Such software counts from 1, and this number is far above. With VXLAN, OVN
/// puts the port's number into the upper half of the key; that also counts from 1, and multicast groups use
/// the numbers above.
pub const BESIDE_FLOWS: u32 = 0x70_0000;

/// The first temporary VNI of networks that have become a mesh.
pub const TEMPORARY_MESH: u32 = 0xa0_0000;
/// The first temporary VNI of networks that have become stars. The range differs from [`TEMPORARY_MESH`]
/// because a host may miss the end of one conversion and the start of the next.
pub const TEMPORARY_STARS: u32 = 0xd0_0000;
/// The first [directed keys](asterism_model::DirectedKeys), up and down. No key is ever used in both
/// directions.
pub const DIRECTED: [u32; 2] = [0xb0_0000, 0xc0_0000];

/// The ranges of networks' own secret keys: all from [`BESIDE_FLOWS`] on that have no other use.
const SECRET: [u32; 5] = [BESIDE_FLOWS, 0x80_0000, 0x90_0000, 0xe0_0000, 0xf0_0000];

/// A network's own VNI. Without a secret, it is counted from `first`.
pub fn own(state: &NetworkState, network: NetworkId, first: u32, taken: &BTreeSet<Vni>) -> Option<Vni> {
    let range = state.secret_key(network).map(|key| SECRET[key.choice as usize % SECRET.len()]);
    in_range(state, network, range.unwrap_or(first), taken)
}

/// A VNI for a network in the range that begins at `first`. All keys of a network have the same low bits, by
/// which the guard of an encrypted network knows both directions of a tunnel.
pub fn in_range(state: &NetworkState, network: NetworkId, first: u32, taken: &BTreeSet<Vni>) -> Option<Vni> {
    allocate(state.secret_key(network).map_or(network, |key| NetworkId(key.number + 1)), first, taken)
}

/// The VNI of a network's number, or the next free one, counted from `first`. Numbers are never reused, so a
/// VNI is reused only after a million networks. A host that missed the deletion of a network still has its
/// tunnels, and must not find another network under their VNI.
fn allocate(number: NetworkId, first: u32, taken: &BTreeSet<Vni>) -> Option<Vni> {
    let width = Vni::MAX.get();
    let start = (number.0.saturating_sub(1) + first.saturating_sub(1)) % width;
    (0..width).filter_map(|step| Vni::new((start + step) % width + 1)).find(|vni| !taken.contains(vni))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vni(number: u32) -> Vni {
        Vni::new(number).unwrap()
    }

    #[test]
    fn the_vni_is_the_ids_number_unless_taken() {
        assert_eq!(allocate(NetworkId(7), 1, &BTreeSet::new()), Some(vni(7)));
        assert_eq!(allocate(NetworkId(7), 1, &BTreeSet::from([vni(7), vni(8)])), Some(vni(9)));
    }

    #[test]
    fn numbers_wrap_around_and_never_become_zero() {
        let last = Vni::MAX.get();
        assert_eq!(allocate(NetworkId(last), 1, &BTreeSet::new()), Some(Vni::MAX));
        assert_eq!(allocate(NetworkId(last), 1, &BTreeSet::from([Vni::MAX])), Some(vni(1)));
        assert_eq!(allocate(NetworkId(last + 1), 1, &BTreeSet::new()), Some(vni(1)));
        assert_eq!(allocate(NetworkId(1), last, &BTreeSet::new()), Some(Vni::MAX));
        assert_eq!(allocate(NetworkId(3), last, &BTreeSet::new()), Some(vni(2)));
    }
}
