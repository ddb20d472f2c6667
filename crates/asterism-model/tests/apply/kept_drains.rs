//! A drained host is still drained when its removal is undone.

use asterism_model::{
    NetworkState, Operation, Standing,
    config::{Configuration, Request, plan},
    stored::encode_state,
};
use asterism_testkit::model::state_at;

const POOLS: &str = "xapi-pool x1\ninventory x1 a#1@10.0.0.1 b#2@10.0.0.2\npool p1\nhost p1/c 10.0.0.3";
const REMOVALS: &str = "remove-pool x1\nremove-pool x1\nremove p1/c";
const ADDITIONS: &str = "pool x1\nhost p1/c 10.0.0.3";

fn drained(level: u32, rest: &[&str]) -> NetworkState {
    state_at(level.try_into().unwrap(), &format!("{POOLS}\ndisable x1/a\ndisable p1/c\n{}", rest.join("\n")))
}

fn standings(state: &NetworkState) -> Vec<Standing> {
    state.hosts().values().map(|host| host.standing).collect()
}

#[test]
fn only_an_undrain_ends_the_drain_of_a_leaving_host() {
    assert_eq!(standings(&drained(5, &[REMOVALS, ADDITIONS])), standings(&drained(5, &[])));
    let undrained = drained(5, &[REMOVALS, "enable p1/c", REMOVALS, ADDITIONS]);
    assert_eq!(standings(&undrained), [Standing::Drained, Standing::Enabled, Standing::Enabled]);
}

#[test]
fn a_configuration_keeps_the_drain_unless_it_names_a_standing() {
    let before = drained(5, &[]);
    let unlisted = "inventory x1 b#2@10.0.0.2\nremove x1/a";
    for leaving in [drained(5, &[REMOVALS]), drained(5, &[unlisted])] {
        for standing in [None, Some(Standing::Enabled), Some(Standing::Drained)] {
            let mut wanted = Configuration::of(&before);
            wanted.hosts.iter_mut().for_each(|host| host.standing = standing);
            let batch = plan(&leaving, &Request { wanted, ..Request::default() }).unwrap().batch;
            let kept = leaving.after(&Operation::Batch(batch.into())).unwrap();
            assert_eq!(standings(&kept), standing.map_or(standings(&before), |standing| vec![standing; 3]));
        }
    }
}

/// A released version may apply the same log.
#[test]
fn level_4_stores_no_drain_of_a_leaving_host() {
    let is_stored =
        |level| String::from_utf8_lossy(&encode_state(&drained(level, &[REMOVALS]))).contains("was_drained");
    assert_eq!([4, 5].map(is_stored), [false, true]);
    assert_eq!(standings(&drained(4, &[REMOVALS, ADDITIONS])), [Standing::Enabled; 3]);
}
