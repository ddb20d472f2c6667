//! Hosts are changed in place.

use expect_test::expect;

use super::check;

#[test]
fn only_the_named_fields_change() {
    check(
        "
        init lab
        level 3
        pool p1
        host p1/a lan=10.0.0.1 san=10.1.0.1/9000
        change-host p1/a lan=10.0.0.9
        change-host p1/a lan=-/9000
        change-host p1/a ovsdb=ssl:10.0.0.9
        change-host p1/a ovsdb=ssl:10.0.0.9 lan=10.0.0.9/9000
        change-host p1/a wan=10.2.0.1 san=10.1.0.9 remove=lan
        change-host p1/a
        show hosts
        show events
        ",
        expect![[r#"
            > init lab
            r0
            > level 3
            r0
            > pool p1
            r1 pool p1
            > host p1/a lan=10.0.0.1 san=10.1.0.1/9000
            r2 host h1
            > change-host p1/a lan=10.0.0.9
            r3
            > change-host p1/a lan=-/9000
            r4
            > change-host p1/a ovsdb=ssl:10.0.0.9
            r5
            > change-host p1/a ovsdb=ssl:10.0.0.9 lan=10.0.0.9/9000
            r5
            > change-host p1/a wan=10.2.0.1 san=10.1.0.9 remove=lan
            r6
            > change-host p1/a
            r6
            > show hosts
            host h1 p1/a Enabled system ssl:10.0.0.9:6640 san=10.1.0.9/9000 wan=10.2.0.1/1500 r6
            > show events
            1 @0 cluster lab initialised
            2 @0 the cluster's feature level is 3
            3 @0 pool p1 added
            4 @0 host p1/a added
            5 @0 host p1/a updated: transport lan 10.0.0.1 -> 10.0.0.9
            6 @0 host p1/a updated: MTU of lan 1500 -> 9000
            7 @0 host p1/a updated: OVSDB tcp:10.0.0.1:6640 -> ssl:10.0.0.9:6640
            8 @0 host p1/a updated: transport lan removed, transport san 10.1.0.1 -> 10.1.0.9, transport wan 10.2.0.1 with MTU 1500 added
        "#]],
    );
}

#[test]
fn a_changed_host_must_be_what_a_new_one_must_be() {
    check(
        "
        init lab
        level 3
        pool p1
        pool p2
        host p1/a lan=10.0.0.1 san=10.1.0.1/9000
        host p1/b lan=10.0.0.2 san=10.1.0.2/9000
        host p2/a lan=10.0.1.1
        change-host p1/a 10.0.0.2
        change-host p1/a 127.0.0.1
        change-host p1/a -/1279
        change-host p1/a ovsdb=ssl:10.0.0.2
        change-host p1/a ovsdb=unix:db.sock
        change-host p2/a remove=lan
        change-host p1/z 10.0.0.9
        network big p1:san mtu=8950
        network wide p1:san p2:lan
        change-host p1/a remove=san
        change-host p1/a san=-/8999
        change-host p1/a san=fd00::1
        change-host p1/a san=10.0.1.1
        remove p1/b
        change-host p1/b 10.0.0.9
        show hosts
        ",
        expect![[r#"
            > init lab
            r0
            > level 3
            r0
            > pool p1
            r1 pool p1
            > pool p2
            r2 pool p2
            > host p1/a lan=10.0.0.1 san=10.1.0.1/9000
            r3 host h1
            > host p1/b lan=10.0.0.2 san=10.1.0.2/9000
            r4 host h2
            > host p2/a lan=10.0.1.1
            r5 host h3
            > change-host p1/a 10.0.0.2
            refused: transport `lan`: host `p1/b` already has the address 10.0.0.2
            > change-host p1/a 127.0.0.1
            refused: transport `lan`: 127.0.0.1 can't carry tunnels; expected the host's own unicast address
            > change-host p1/a -/1279
            refused: transport `lan`: MTU 1279 is out of range; expected 1280 to 65535 bytes
            > change-host p1/a ovsdb=ssl:10.0.0.2
            refused: ovsdb: ssl:10.0.0.2:6640 is already the endpoint of host `p1/b`; a host can be in one pool only
            > change-host p1/a ovsdb=unix:db.sock
            refused: ovsdb: unix:db.sock is not the address of a host; expected tcp:IP[:PORT], ssl:IP[:PORT] or unix:/PATH
            > change-host p2/a remove=lan
            refused: transport: a host needs at least one, as NAME=ADDRESS
            > change-host p1/z 10.0.0.9
            refused: host: there is no host `p1/z`; hosts of that pool: a, b
            > network big p1:san mtu=8950
            r6 network n1
            > network wide p1:san p2:lan
            r7 network n2
            > change-host p1/a remove=san
            refused: transport: network `big` needs transport `san`, which host `p1/a` does not have; other transports: lan
            > change-host p1/a san=-/8999
            refused: mtu: 8950 is too large for network `big`: on transport `san` of host `p1/a`, the MTU of 8999 less 50 bytes of vxlan leaves 8949
            > change-host p1/a san=fd00::1
            refused: transport: host `p1/a` uses IPv6, and other hosts of network `big` do not; all need the same IP version
            > change-host p1/a san=10.0.1.1
            refused: transport: hosts p2/a, p1/a would carry network `wide` from one address, 10.0.1.1; each needs its own
            > remove p1/b
            r8
            > change-host p1/b 10.0.0.9
            refused: host `p1/b` is leaving; from feature level 4 on, `asterctl host undrain p1/b` keeps it
            > show hosts
            host h1 p1/a Enabled system tcp:10.0.0.1:6640 lan=10.0.0.1/1500 san=10.1.0.1/9000 r3
            host h2 p1/b Leaving system tcp:10.0.0.2:6640 lan=10.0.0.2/1500 san=10.1.0.2/9000 r8
            host h3 p2/a Enabled system tcp:10.0.1.1:6640 lan=10.0.1.1/1500 r5
        "#]],
    );
}

/// The new address need not match the host's own old one.
#[test]
fn the_only_host_of_a_network_may_change_its_ip_version() {
    check(
        "
        init lab
        level 3
        pool p1
        host p1/a 10.0.0.1
        network n1 p1
        change-host p1/a fd00::1
        change-host p1/a -/1519
        change-host p1/a -/1520
        ",
        expect![[r#"
            > init lab
            r0
            > level 3
            r0
            > pool p1
            r1 pool p1
            > host p1/a 10.0.0.1
            r2 host h1
            > network n1 p1
            r3 network n1
            > change-host p1/a fd00::1
            refused: mtu: 1450 is too large for network `n1`: on transport `lan` of host `p1/a`, the MTU of 1500 less 70 bytes of vxlan leaves 1430
            > change-host p1/a -/1519
            r4
            > change-host p1/a -/1520
            r5
        "#]],
    );
}

#[test]
fn a_host_is_changed_in_place_when_every_replica_knows_how() {
    check(
        "
        init lab
        pool p1
        host p1/a 10.0.0.1
        host p1/a 10.0.0.9
        change-host p1/a 10.0.0.9
        level 3
        host p1/a 10.0.0.9
        change-host p1/a 10.0.0.9
        ",
        expect![[r#"
            > init lab
            r0
            > pool p1
            r1 pool p1
            > host p1/a 10.0.0.1
            r2 host h1
            > host p1/a 10.0.0.9
            refused: host: the name `p1/a` is taken; choose another
            > change-host p1/a 10.0.0.9
            refused: changing a host in place needs feature level 3, and the cluster is at level 1: upgrade all replicas, then run `asterctl upgrade finalize`
            > level 3
            r2
            > host p1/a 10.0.0.9
            refused: host: the name `p1/a` is taken; choose another, or change that host with `asterctl host update p1/a`
            > change-host p1/a 10.0.0.9
            r3
        "#]],
    );
}
