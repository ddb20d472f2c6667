//! The model of broadcasts, with which the oracles find duplicates.

use asterism_testkit::broadcast::{End, find_duplicate, flood};

#[test]
fn a_triangle_duplicates_unless_all_its_ports_are_protected() {
    let triangle = |relay| {
        [[1, 2], [2, 3], [3, 1]].map(|link| link.map(|host| End { host, is_protected: host != relay }))
    };
    assert_eq!(flood(&triangle(0), 1), Ok([1, 2, 3].into()));
    assert_eq!(find_duplicate(&triangle(0)), None);
    assert_eq!(find_duplicate(&triangle(2)), Some([1, 3]));
    assert_eq!(flood(&triangle(0)[..2], 1), Ok([1, 2].into()), "a mesh has no detours");
}
