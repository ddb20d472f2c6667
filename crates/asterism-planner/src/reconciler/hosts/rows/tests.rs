//! Which pictures are worth a comparison.

use std::sync::Arc;

use asterism_model::{BfdState, HostId, HostTarget, RowUuid};
use asterism_testkit::{host::empty, observed::observed};
use proptest::prelude::*;

use super::*;
use crate::{
    base::{scope::Scope, tick::Tick},
    evidence::{Arrival, TunnelEvidence},
    rows::{
        diff::{diff, diff_within},
        target::target,
    },
    testing::state,
};

const SCRIPT: &str = "
    pool p
    host p/a 10.0.0.1
    host p/b 10.0.0.2
    network n p
    network m p
    network o p
    adopt n1:vni=1:p1=h1:center=p1 n2:vni=2:p1=h2:center=p1 n3:vni=3:p1=h1:center=p1";

fn wanted() -> HostTarget {
    target(&state(SCRIPT), HostId(1))
}

proptest! {
    /// The differences in all other networks are unchanged.
    #[test]
    fn what_is_not_named_compares_as_before(before in observed(wanted()), after in observed(wanted())) {
        // Rows that are alike in both are the same rows, as the uuids are counted up.
        let scope = changed(&before, &after);
        let networks: BTreeSet<NetworkId> =
            (1..8).map(NetworkId).filter(|network| !scope.contains(*network)).collect();
        let rest = Scope::Networks(networks.clone());
        let mut wanted = wanted();
        wanted.bridges.retain(|network, _| networks.contains(network));
        prop_assert_eq!(diff_within(&rest, &wanted, &before), diff_within(&rest, &wanted, &after));
    }

    #[test]
    fn nothing_is_named_where_nothing_changed(rows in observed(wanted())) {
        let mut flapped = rows.clone();
        for port in flapped.bridges.values_mut().flat_map(|bridge| bridge.ports.values_mut()) {
            for interface in port.interfaces.values_mut() {
                interface.bfd_state = BfdState::Up;
            }
        }
        flapped.foreign_names.insert("vif1.0".into());
        prop_assert_eq!(changed(&rows, &flapped), Scope::none());
        prop_assert_eq!(Picture::from(rows).layouts(), Picture::from(flapped).layouts());
    }

    #[test]
    fn shared_parts_of_pictures_read_like_fresh_ones(
        before in observed(wanted()),
        mut after in observed(wanted()),
    ) {
        after.share(&before);
        let arrival = Arrival { is_new_session: false, suspects: Default::default(), now: Tick(1) };
        let read = Picture::after(Some(&before.into()), Arc::new(after.clone()), &arrival);
        let rebuilt = Picture::from(after);
        prop_assert_eq!(read.layouts(), rebuilt.layouts());
        let report = |tunnel: &TunnelEvidence| (tunnel.network, tunnel.peer, tunnel.reported);
        prop_assert!(read.tunnels().all().iter().map(report).eq(rebuilt.tunnels().all().iter().map(report)));
        for network in (0..8).map(NetworkId) {
            prop_assert!(read.ports_of(network).eq(rebuilt.ports_of(network)));
            let is_assumed = !read.tunnels().assumptions().is_empty();
            prop_assert!(is_assumed || read.tunnels().active(network) == rebuilt.tunnels().active(network));
        }
    }
}

#[test]
fn a_possible_name_conflict_causes_a_full_comparison() {
    let before = ObservedHost { root: RowUuid(1), ..empty() };
    let mut after = before.clone();
    after.foreign_names.insert("at1-2".into());
    assert_eq!(changed(&before, &after), Scope::All);
    assert_ne!(diff(&wanted(), &before).conflicts, diff(&wanted(), &after).conflicts);
}
