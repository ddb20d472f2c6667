//! The limits of the history, and what it says about changes.

use asterism_model::{
    Operation,
    history::{Observation, Report},
};
use asterism_testkit::model::World;

#[test]
fn a_report_counts_once_is_no_change_and_displaces_only_its_own_kind() {
    let before = World::of("init lab\nclaim c1\nlevel 4").state;
    for (bytes, kept) in [(1, 1000), (4096, 256)] {
        let one = Observation { kind: "kind".into(), fields: [].into(), text: "x".repeat(bytes) };
        let report =
            Report { number: 1, of_outages: vec![one.clone()], of_vms: vec![one; 2000], ..Report::default() };
        let record = Operation::RecordHistory { epoch: 1, report: report.into() };
        let state = before.after(&record).unwrap().after(&record).unwrap();
        assert_eq!((state.history().of_outages.len(), state.history().of_vms.len()), (1, kept));
        assert_eq!((state.version(), state.events()), (before.version(), before.events()));
    }
}

#[test]
fn from_level_5_a_change_records_its_difference() {
    let changes = [
        ("update blue mtu=1400 gateway=p1:site:120", "gateway.vlan none -> 120, mtu 1430 -> 1400"),
        ("network red p1 gateway=p1:site:7", "gateway.vlan none -> 7"),
        ("settings bfd=100", "bfd_budget 4000 -> 100"),
    ];
    for (change, end) in changes {
        for level in [4, 5] {
            let script =
                format!("init lab\nlevel {level}\npool p1\nnetwork blue p1\nby=eve:operator@::1 {change}");
            let state = World::of(&script).state;
            let difference = &state.events().back().unwrap().difference;
            assert!(
                if level == 4 { difference.is_empty() } else { difference.ends_with(end) },
                "{difference}"
            );
            assert_eq!(*difference, state.audit().back().unwrap().difference);
        }
    }
}
