//! The limits of the history.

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
