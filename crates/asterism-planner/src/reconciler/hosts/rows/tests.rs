//! Which pictures are worth a comparison.

use std::sync::Arc;

use asterism_model::{HostTarget, RowUuid};
use asterism_testkit::{host::empty, observed::observed};
use proptest::prelude::*;

use super::*;
use crate::{
    diff::{diff, diff_within},
    scope::Scope,
    target,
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
        let read = Picture::after(Some(&before.into()), Arc::new(after.clone()));
        let rebuilt = Picture::from(after);
        prop_assert_eq!(read.layouts(), rebuilt.layouts());
        prop_assert!(read.tunnels().eq(rebuilt.tunnels()));
        prop_assert!(read.active().eq(rebuilt.active()));
        for network in (0..8).map(NetworkId) {
            prop_assert!(read.ports_of(network).eq(rebuilt.ports_of(network)));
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

/// The state of a path after a picture with that BFD state.
fn way(state: BfdState, before: Option<Option<Path>>) -> Path {
    let mut rows = ObservedHost { root: RowUuid(1), ..empty() };
    let target = wanted();
    let found = diff(&target, &rows).diff;
    rows = asterism_testkit::observed::carry_out(&rows, &found);
    for port in rows.bridges.values_mut().flat_map(|bridge| bridge.ports.values_mut()) {
        port.interfaces.values_mut().for_each(|interface| interface.bfd_state = state);
    }
    let before = before.map(|path| path.into_iter().map(|path| (HostId(2), path)).collect());
    paths(&rows.into(), before.as_ref(), Tick(9))[&HostId(2)]
}

#[test]
fn a_path_keeps_the_time_of_its_last_state_change() {
    let since = Tick(3);
    let known = |path| Some(Some(path));
    assert_eq!(way(BfdState::Up, known(Path::Up { since })), Path::Up { since });
    assert_eq!(way(BfdState::Up, known(Path::Down { since })), Path::Up { since: Tick(9) });
    assert_eq!(way(BfdState::Down, known(Path::Up { since })), Path::Down { since: Tick(9) });
    assert_eq!(way(BfdState::Down, known(Path::Down { since })), Path::Down { since });
    // Never up since it was made.
    assert_eq!(way(BfdState::Down, Some(None)), Path::Pending { since: Tick(9) });
    assert_eq!(way(BfdState::Down, known(Path::Pending { since })), Path::Pending { since });
    // The database server restarted, and the switch did not reconnect in time.
    assert_eq!(way(BfdState::Unreported, known(Path::Up { since })), Path::Pending { since: Tick(9) });
    assert_eq!(way(BfdState::Unreported, known(Path::Pending { since })), Path::Pending { since });
    // The switch was restarted.
    assert_eq!(way(BfdState::Unknown, known(Path::Up { since })), Path::Down { since: Tick(9) });
}

#[test]
fn a_path_that_is_down_in_a_new_leaders_first_picture_was_up_before() {
    assert_eq!(way(BfdState::Down, None), Path::Down { since: Tick(9) });
    assert_eq!(way(BfdState::Unknown, None), Path::Pending { since: Tick(9) });
}
