//! The laws of verdicts hold under each pair of faults, and each law finds a planted bug.

use asterism_simulation::{
    laws::{Trial, Trouble, Trouble::*, trials},
    sim::{Breakage, Options, Tally},
};

/// Runs the trials that begin with one of these faults. Each of the `counted` cases must occur in them.
fn assert_kept(first: &[Trouble], counted: &[&str]) {
    let (mut tally, mut failed) = (Tally::default(), Vec::new());
    for trial in trials().into_iter().filter(|trial| first.contains(&trial.troubles[0])) {
        let outcome = trial.run(&Options::default());
        failed
            .extend(outcome.violation.map(|it| format!("{trial}: {} at {}: {}", it.oracle, it.at, it.what)));
        tally.merge(&outcome.tally);
    }
    assert!(failed.is_empty(), "{} trials failed:\n{}", failed.len(), failed.join("\n"));
    for case in counted {
        assert!(tally.counts.contains_key(case), "no {case}: {:?}", tally.counts);
    }
}

const OF_EACH_LAW: [&str; 4] = [
    "losses that lasted a minute",
    "alarms that had to outlast their evidence",
    "waits that the list holds up",
    "waits that succeed beside other problems",
];

#[test]
fn the_laws_hold_for_each_fault_after_a_sick_center() {
    assert_kept(
        &[CenterLoses, CenterDropsLarge],
        &[&OF_EACH_LAW[..], &["sick centers that were replaced"]].concat(),
    );
}

#[test]
fn the_laws_hold_for_each_fault_after_a_sick_leaf_or_link() {
    assert_kept(&[LeafLoses, LinkLoses, DrainedHostDropsLarge], &OF_EACH_LAW);
}

#[test]
fn the_laws_hold_for_each_fault_after_an_outage() {
    assert_kept(&[SwitchesStop, CenterDies, LeafCutOff], &OF_EACH_LAW);
}

#[test]
fn the_laws_hold_for_each_fault_after_a_loss_of_evidence() {
    assert_kept(&Vec::from_iter(Trouble::ALL.into_iter().filter(|it| it.takes_evidence())), &OF_EACH_LAW);
}

fn trial_of(troubles: [Trouble; 2]) -> Trial {
    trials().into_iter().find(|trial| trial.troubles == troubles).unwrap()
}

#[test]
fn each_law_finds_its_planted_bugs() {
    let bugs = [
        (Breakage::QuietUnreported, [SwitchesStop, NewLeader], "told"),
        (Breakage::DefectsUnseen, [CenterDropsLarge, NewLeader], "told"),
        (Breakage::AlarmsMisplaced, [LeafCutOff, NewLeader], "told"),
        (Breakage::LossIsWarning, [LeafLoses, NewLeader], "told"),
        (Breakage::UnmeasuredIsClean, [CenterDropsLarge, DeafLeader], "evidence"),
        (Breakage::AlarmsForgotten, [LinkLoses, DeafLeader], "evidence"),
        (Breakage::WaitsIgnoreLoss, [LeafLoses, NewLeader], "waits"),
        (Breakage::WaitsCountMaintenance, [DrainedHostDropsLarge, NewLeader], "waits"),
    ];
    for (broken, troubles, law) in bugs {
        let outcome = trial_of(troubles).run(&Options { broken: Some(broken), ..Options::default() });
        assert_eq!(outcome.violation.map(|it| it.oracle), Some(law), "{broken}");
    }
    let mut of_trials = Breakage::ALL.iter().filter(|broken| broken.needs_trials());
    assert!(of_trials.all(|broken| bugs.iter().any(|(listed, ..)| listed == broken)));
}
