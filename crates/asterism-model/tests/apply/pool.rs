//! Pools come and go.

use asterism_model::{NetworkState, PoolAuthority, Timestamp, pool_report::WINDOW_MS};
use asterism_testkit::model::{World, script};
use expect_test::expect;

use super::check;

#[test]
fn a_pools_id_is_not_given_out_again() {
    check(
        "
        init lab
        pool p1
        pool p2
        remove-pool p1
        pool p1
        show state
        show events
        ",
        expect![[r#"
            > init lab
            r0
            > pool p1
            r1 pool p1
            > pool p2
            r2 pool p2
            > remove-pool p1
            r3
            > pool p1
            r4 pool p3
            > show state
            cluster lab, epoch 0, revision 4
            pool p2 p2
            pool p3 p1
            > show events
            1 @0 cluster lab initialised
            2 @0 pool p1 added
            3 @0 pool p2 added
            4 @0 pool p1 removed
            5 @0 pool p1 added
        "#]],
    );
}

#[test]
fn a_pool_that_is_used_stays() {
    check(
        "
        init lab
        pool p1
        pool p2
        host p1/a 10.0.0.1
        network n1 p2
        network n2 p2
        remove-pool p1
        remove-pool p2
        delete n1
        delete n2
        remove-pool p2
        remove p1/a force
        remove-pool p1
        show state
        ",
        expect![[r#"
            > init lab
            r0
            > pool p1
            r1 pool p1
            > pool p2
            r2 pool p2
            > host p1/a 10.0.0.1
            r3 host h1
            > network n1 p2
            r4 network n1
            > network n2 p2
            r5 network n2
            > remove-pool p1
            refused: pool `p1` still has hosts: a; remove them first
            > remove-pool p2
            refused: pool `p2` is part of networks: n1, n2; delete them or remove the pool from them first
            > delete n1
            r6
            > delete n2
            r7
            > remove-pool p2
            r8
            > remove p1/a force
            r9
            > remove-pool p1
            r10
            > show state
            cluster lab, epoch 0, revision 10
        "#]],
    );
}

fn authority(state: &NetworkState) -> &PoolAuthority {
    state.pools().values().next().unwrap().xapi().unwrap().authority.as_ref().unwrap()
}

#[test]
fn a_pools_trust_causes_an_event_only_when_it_changes() {
    check(
        "
        init lab
        report x1 refuses
        level 3
        xapi-pool x1
        report x1 trusts-other=cd
        report x1 trusts=ab
        report x1 trusts=ab
        report x1 trusts-other=cd
        report x1 trusts-other=cd
        report x1 refuses
        report x1 refuses
        access x1 address=10.0.0.9
        report x1 accepts
        report x1 refuses
        report x1 accepts
        report x1 accepts epoch=7
        show events
        ",
        expect![[r#"
            > init lab
            r0
            > report x1 refuses
            refused: repair of a replaced CA in XCP-ng pools needs feature level 3, and the cluster is at level 1: upgrade all replicas, then run `asterctl upgrade finalize`
            > level 3
            r0
            > xapi-pool x1
            r1 pool p1
            > report x1 trusts-other=cd
            r1
            > report x1 trusts=ab
            r1
            > report x1 trusts=ab
            r1
            > report x1 trusts-other=cd
            r1
            > report x1 trusts-other=cd
            r1
            > report x1 refuses
            r1
            > report x1 refuses
            r1
            > access x1 address=10.0.0.9
            r2
            > report x1 accepts
            r2
            > report x1 refuses
            r2
            > report x1 accepts
            r2
            > report x1 accepts epoch=7
            refused: epoch 7 is not the current one, 0: another controller leads
            > show events
            1 @0 cluster lab initialised
            2 @0 the cluster's feature level is 3
            3 @0 pool x1 added
            4 @0 pool x1: its hosts trust the cluster's CA, with fingerprint AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB
            5 @0 pool x1: the cluster's CA was replaced by another SDN controller's, with fingerprint CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD:CD
            6 @0 pool x1: it refuses the cluster's user name or password
            7 @0 pool x1: access to its XAPI changed
            8 @0 pool x1: it refuses the cluster's user name or password
            9 @0 pool x1: it accepts the cluster's user name and password again
        "#]],
    );
}

/// A CA that is replaced repeatedly is not restored until an operator acts or a day has passed.
#[test]
fn a_ca_that_is_replaced_again_and_again_is_contested() {
    let mut world = World::of("init lab\nlevel 3\nxapi-pool x1\nreport x1 trusts=ab");
    for hour in 1..=4_u64 {
        assert!(!authority(&world.state).is_contested(world.state.clock()), "before hour {hour}");
        let at = hour * 3_600_000;
        world.apply(&script::parse(&format!("@{at} report x1 trusts-other=cd"), &world.state));
        if hour < 4 {
            world.apply(&script::parse("report x1 trusts=ab", &world.state));
        }
    }
    let contested = authority(&world.state).clone();
    assert!(contested.is_contested(world.state.clock()));
    assert!(!contested.is_contested(Timestamp(3_600_000 + WINDOW_MS)));
    world.apply(&script::parse("access x1 address=10.0.0.9", &world.state));
    assert!(!authority(&world.state).is_contested(world.state.clock()));
}
