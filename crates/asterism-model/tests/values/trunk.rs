use asterism_model::{NetworkId, trunk::Side};

#[test]
fn the_end_of_a_link_is_known_by_its_side_and_its_member() {
    let member = NetworkId(46);
    assert_eq!(Side::BOTH.map(|side| side.name(member, NetworkId(2))), ["am1a-2", "aq1a-2"]);
    for name in ["am1a-2", "am1a-z0002", "am1a-2-3"] {
        assert!(Side::Member.is_named(member, name), "{name}");
    }
    for name in ["aq1a-2", "am1a", "am1-2", "am1a0-2", "am01a-2", "am1A-2", "am+1a-2", "am-1a"] {
        assert!(!Side::Member.is_named(member, name), "{name}");
    }
}
