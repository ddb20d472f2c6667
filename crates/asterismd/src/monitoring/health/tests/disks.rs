//! Controllers whose disks hang.

use super::*;
use asterism_client::view::{cluster::ClusterView, member::members, upgrade::UpgradeView};

fn hung(nodes: &[usize]) -> Facts {
    let mut facts = healthy();
    for node in nodes {
        status(&mut facts, *node).vitals.as_mut().unwrap().hung_disk = "/var/lib/asterism".into();
    }
    facts
}

#[test]
fn a_hung_disk_is_one_warning_that_takes_the_margin() {
    let mut facts = hung(&[2]);
    status(&mut facts, 2).lag = Some(5000);
    status(&mut facts, 2).vitals.as_mut().unwrap().backups.as_mut().unwrap().overdue = "late".into();
    let [symptom] = &examine(&facts)[..] else { panic!("{:?}", examine(&facts)) };
    assert_eq!((symptom.id.as_str(), symptom.severity), ("disk_hangs:controller/2", Severity::Warning));
    assert!(symptom.what.contains("/var/lib/asterism") && symptom.effects.contains_key(&Kind::QuorumAtRisk));
    assert!([Check::Disk, Check::QuorumCritical].into_iter().all(|it| !symptom.for_check(it).is_empty()));
}

#[test]
fn a_cluster_that_can_store_nothing_is_critical() {
    let (mut one_down, mut alone) = (hung(&[1]), hung(&[1]));
    lose(&mut one_down, 3);
    alone.cluster.controllers.truncate(1);
    for (facts, cause) in [
        (one_down, "1 of 3 voters works (the disk of controller 1 hangs)"),
        (alone, "0 of 1 voters work (the disk of controller 1 hangs)"),
        (hung(&[2, 3]), "1 of 3 voters works (the disks of controllers 2, 3 hang)"),
    ] {
        let found = examine(&facts);
        let critical = |kind| found.iter().find(|it| it.alarm == kind && it.severity == Severity::Critical);
        assert!(critical(Kind::DiskHangs).is_some(), "{found:?}");
        let Symptom { what, remedy, .. } = critical(Kind::NoQuorum).unwrap();
        assert!(what.contains(cause) && !remedy.contains("recover"), "{what}: {remedy}");
        assert_eq!(ClusterView::from(facts.cluster).has_quorum, Some(false));
    }
}

#[test]
fn each_view_of_the_controllers_names_a_hung_disk() {
    let cluster = hung(&[2]).cluster;
    let view = ClusterView::from(cluster.clone());
    assert_eq!(view.voters_text(), "2 of 3 voters work (the disk of controller 2 hangs)");
    assert!(view.text().contains("controller 2: its disk hangs (/var/lib/asterism)"));
    assert!(members(cluster.clone())[1].text().contains("its disk hangs"));
    assert!(UpgradeView::from(cluster).waits_for.contains(&"the disk of controller 2, which hangs".into()));
}
