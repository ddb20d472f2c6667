//! Tests invited, drained and retired nodes.

use expect_test::expect;

use super::check;

#[test]
fn a_removed_id_never_comes_back_and_an_invitation_is_taken_back_by_a_removal() {
    check(
        "
        init lab
        invite c4 10.9.0.4:7400 replaces=c2
        invite c4 10.9.0.4:7400 replaces=c2
        invite c4 10.9.0.5:7400 replaces=c2
        invite c4 10.9.0.4:7400
        join c4
        join c4
        retire c2
        retire c2
        invite c2 10.9.0.2:7400
        invite c5 10.9.0.5:7400 learner
        invite c5 10.9.0.5:7400
        retire c5
        invite c5 10.9.0.5:7400
        show events
        ",
        expect![[r#"
            > init lab
            r0
            > invite c4 10.9.0.4:7400 replaces=c2
            r0
            > invite c4 10.9.0.4:7400 replaces=c2
            r0
            > invite c4 10.9.0.5:7400 replaces=c2
            refused: node c4 is already joining, at 10.9.0.4:7400; remove it first, and choose another id for the new node
            > invite c4 10.9.0.4:7400
            refused: node c4 is already joining, at 10.9.0.4:7400; remove it first, and choose another id for the new node
            > join c4
            r0
            > join c4
            r0
            > retire c2
            r0
            > retire c2
            r0
            > invite c2 10.9.0.2:7400
            refused: node c2 was removed from this cluster, and its id is used up; choose one that was never used
            > invite c5 10.9.0.5:7400 learner
            r0
            > invite c5 10.9.0.5:7400
            r0
            > retire c5
            r0
            > invite c5 10.9.0.5:7400
            refused: node c5 was removed from this cluster, and its id is used up; choose one that was never used
            > show events
            1 @0 cluster lab initialised
            2 @0 controller c4 joins as voter at 10.9.0.4:7400 and replaces c2
            3 @0 controller c4 is a voter
            4 @0 controller c2 is removed; its id is never used again
            5 @0 controller c5 joins as learner at 10.9.0.5:7400
            6 @0 controller c5 joins as voter at 10.9.0.5:7400
            7 @0 controller c5 is removed; its id is never used again
        "#]],
    );
}

#[test]
fn a_drained_one_stays_so_until_it_may_lead_again_or_is_removed() {
    check(
        "
        init lab
        drain-node c1
        drain-node c1
        undrain-node c1
        undrain-node c1
        drain-node c2
        retire c2
        undrain-node c2
        show events
        ",
        expect![[r#"
            > init lab
            r0
            > drain-node c1
            r0
            > drain-node c1
            r0
            > undrain-node c1
            r0
            > undrain-node c1
            r0
            > drain-node c2
            r0
            > retire c2
            r0
            > undrain-node c2
            r0
            > show events
            1 @0 cluster lab initialised
            2 @0 controller c1 is drained: it does not lead
            3 @0 controller c1 may lead again
            4 @0 controller c2 is drained: it does not lead
            5 @0 controller c2 is removed; its id is never used again
        "#]],
    );
}

#[test]
fn a_node_that_lost_its_data_leaves_and_joins_again_with_another_directory() {
    check(
        "
        init lab
        level 3
        readmit c3 000000000000000000000000000000aa
        renew c3 10.9.0.3:7400
        renew c3 10.9.0.3:7400
        readmit c3 000000000000000000000000000000aa
        readmit c3 000000000000000000000000000000bb
        join c3
        retire c3
        renew c3 10.9.0.3:7400
        show events
        ",
        expect![[r#"
            > init lab
            r0
            > level 3
            r0
            > readmit c3 000000000000000000000000000000aa
            r0
            > renew c3 10.9.0.3:7400
            r0
            > renew c3 10.9.0.3:7400
            r0
            > readmit c3 000000000000000000000000000000aa
            r0
            > readmit c3 000000000000000000000000000000bb
            r0
            > join c3
            r0
            > retire c3
            r0
            > renew c3 10.9.0.3:7400
            refused: node c3 was removed from this cluster, and its id is used up; choose one that was never used
            > show events
            1 @0 cluster lab initialised
            2 @0 the cluster's feature level is 3
            3 @0 controller c3 lost data that it had acknowledged: it leaves and rejoins with an empty data directory
            4 @0 controller c3 rejoins with an empty data directory
            5 @0 controller c3 is a voter
            6 @0 controller c3 is removed; its id is never used again
        "#]],
    );
}
