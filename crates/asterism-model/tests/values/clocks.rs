use asterism_model::{NodeId, Timestamp, clocks::*};

const DAY: i64 = 86_400_000;

/// Compares the clocks of nodes 1, 2 and so on. Returns the agreed time and the nodes that differ.
fn compare(clocks: &[i64], voters: usize) -> Option<(i64, Vec<u64>)> {
    let ahead = (1..).map(NodeId).zip(clocks.iter().copied()).collect();
    ComparedClocks::of(&ahead, voters)
        .map(|compared| (compared.agreed, compared.off.into_keys().map(|node| node.0).collect()))
}

#[test]
fn every_node_accepts_the_majoritys_clock() {
    assert_eq!(compare(&[0, 20, -30], 3), Some((0, vec![])));
    assert_eq!(compare(&[0, 20 * DAY, 40], 3), Some((40, vec![2])));
    assert_eq!(compare(&[0, -20 * DAY, 40 - 20 * DAY], 3), Some((40 - 20 * DAY, vec![1])));
    assert_eq!(compare(&[0, DAY, 2 * DAY, 5, 9], 5), Some((5, vec![2, 3])));
    assert_eq!(compare(&[0], 1), Some((0, vec![])));
}

#[test]
fn without_an_agreeing_majority_no_clock_counts_as_wrong() {
    assert_eq!(compare(&[0, DAY], 3), None);
    assert_eq!(compare(&[0, DAY, -DAY], 3), None);
    assert_eq!(compare(&[0, 5], 4), None);
    assert_eq!(compare(&[], 0), None);
    assert_eq!(compare(&[i64::MIN, 0, i64::MAX], 3), None);
}

#[test]
fn gaps_have_the_unit_that_fits() {
    let shown = [2500, 70_000, 3_600_000, 10_800_000, 20 * 86_400_000].map(|ms| Gap(ms).to_string());
    assert_eq!(shown, ["2500 ms", "70 s", "60 minutes", "3 hours", "20 days"]);
}

#[test]
fn a_clock_that_jumps_is_not_believed() {
    let expected = Timestamp(1_800_000_000_000);
    let near = Timestamp(expected.0 + CLOCK_TOLERANCE_MS);
    assert_eq!(plausible_time(near, expected), near);
    assert_eq!(plausible_time(Timestamp(near.0 + 1), expected), expected);
    assert_eq!(plausible_time(Timestamp(0), expected), expected);
    assert!(!runs_ahead(near, expected) && runs_ahead(Timestamp(near.0 + 1), expected));
    assert!(!runs_ahead(Timestamp(0), expected));
}
