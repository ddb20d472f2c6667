//! Tests the cause and the text of every refusal.

use std::collections::BTreeSet;

use asterism_model::{NetworkState, Operation, Refusal, Reply, stored::encode_state};
use asterism_testkit::model::{World, script};
use expect_test::{expect, expect_file};

use crate::stored::{variant, variants_of};

/// What each case begins with: two pools, three hosts, two networks.
const LAB: &str = "
    init lab
    claim c1
    session
    pool p1
    pool p2
    pool p3
    host p1/a lan=10.0.0.1 san=10.1.0.1
    host p1/b lan=10.0.0.2 san=10.1.0.2
    host p2/a lan=10.0.1.1 san=fd00::1
    network n1 p1:lan:b p2 vni=7
    network n2 p3
";

const CASES: &[&str] = &[
    "init other",
    "s9#1 pool p4",
    "s1#5 pool p4",
    "pool p1",
    "remove-pool p9",
    "remove-pool p1",
    "remove-pool p3",
    "enable p1/z",
    "enable p3/z",
    "host p1/a 10.0.0.9",
    "host p1/c 10.0.0.9 ovsdb=unix:db.sock",
    "host p1/c 10.0.0.9 ovsdb=ssl:10.0.0.1",
    "host p1/c 10.0.0.1 ovsdb=tcp:10.0.0.9",
    "host p1/c 127.0.0.1",
    "host p1/c ovsdb=tcp:10.0.0.9",
    "host p1/c 10.0.0.9/100",
    "host p1/c san=10.1.0.9",
    "remove p1/b",
    "update n9",
    "network n1 p1",
    "network n3",
    "network n3 p1 prefer=p2",
    "network n3 p1 p2:wan",
    "network n3 p1:san p2:san",
    "network n3 p1 mtu=1500",
    "network n3 p1 encap=gre mtu=1500",
    "network n3 p1 mtu=500",
    "network n3 p1 vni=7",
    "update n1 set=p1 remove=p1",
    "adopt epoch=0",
    "adopt based=0",
    "adopt n1:vni=8",
    "move n1 p1/a",
    "move n1 p1/b",
    "move n2 p1/b",
    "move-pool n1 p2",
    "settings bfd=99",
    "settings bfd=1000001 mode=read-only",
];

/// The same of a XAPI pool.
const XAPI: &str = "
    init lab
    claim c1
    xapi-pool x1
    inventory x1 a#1@10.0.0.1,xenbr1=10.1.0.1 b#2@10.0.0.2,xenbr1=10.1.0.2,disabled
    pool p1
    network n1 x1:xenbr1
    xapi-pool x2
    inventory x2 a#3@10.0.0.3
    remove-pool x2
";

const XAPI_CASES: &[&str] = &[
    "xapi-pool x3 uuid=49",
    "xapi-pool x1",
    "access p1",
    "host x1/c 10.0.0.9",
    "inventory x1 uuid=7",
    "remove x1/a",
    "network n2 x1:xenbr9",
    "network n2 x1:xenbr1 encap=geneve",
    "network n2 x2:xenbr1",
    "move n1 x1/b",
    "access x1 address=-",
];

/// Refusals of host updates and of batches: with `level 3` after [`LAB`].
const UPDATE_CASES: &[&str] = &[
    "host p1/a 10.0.0.9",
    "change-host p1/a wan=-/9000",
    "change-host p1/a remove=wan",
    "change-host p1/a san=10.1.0.9 remove=san",
    r#"batch {"preconditions":{"pool/p1":"absent"}}"#,
    r#"batch {"steps":[{"resource":"pool/p1","operation":{"add_pool":{"name":"p1"}}}]}"#,
    r#"batch {"identity":{"cluster_id":"00000000000000000000000000000009","timeline":0,"last_host_id":1,"last_network_id":0,"hosts":{},"networks":{}}}"#,
];

/// The same of networks that Xen Orchestra's plugin made.
const ADOPTED: &str = "
    init lab
    claim c1
    xapi-pool x1
    xapi-pool x2
    inventory x1 a#1@10.0.0.1,xenbr1=10.1.0.1 b#2@10.0.0.2,xenbr1=10.1.0.2
    inventory x2 a#3@10.0.0.3,xenbr1=10.1.0.3
    network n1 x1:xenbr1
    take n2 vni=8 one-star x1:10:xapi0:xenbr1:b x2:11:xapi0:xenbr1:a
    take n3 vni=9 x1:12:xapi1:xenbr1:a
    update n3 set=x2:xenbr1
    take n4 vni=10 x1:13:xapi2:xenbr1:a
    update n4 resilience=dual
    take n5 vni=11 x1:14:xapi3:xenbr1:a
    release n5
    take n6 vni=12 x1:15:xapi4:xenbr1:a
    adopt n6:vni=12:p1=h1+h2:center=p1
";

const ADOPTED_CASES: &[&str] = &[
    "take n9 vni=13 x1:10:xapi9:xenbr1:b",
    "take n9 vni=13 x1:19:xapi/9:xenbr1:b",
    "take n9 vni=13 center=x2 x1:19:xapi9:xenbr1:b",
    "release n1",
    "release n3",
    "release n4",
    "release n6",
    "move-pool n2 x2",
    "update n5 mtu=1300",
];

/// The same of encrypted networks, before the cluster has a secret for them.
const ENCRYPTING: &str = "
    init lab
    claim c1
    level 3
    pool p1
    host p1/a 10.0.0.1
    host p1/b 10.0.0.2
    guard h1 present
    pool p2
    host p2/a fd00::1
    xapi-pool x1
    inventory x1 a#1@10.0.9.1,xenbr1=10.1.9.1
    take n1 vni=8 x1:10:xapi0:xenbr1:a
";

#[test]
fn reworded_refusals_say_what_is_wrong_and_what_would_be_valid() {
    let reworded = cases().into_iter().filter(|(_, refusal)| refusal.to_string() != refusal.audit_text());
    let messages: Vec<String> = reworded.map(|(case, refusal)| format!("{case}\n    {refusal}\n")).collect();
    expect![[r#"
        (last epoch) claim c1
            all epoch numbers are used, and numbers are never reused
        (proposed) pool p1
            this version needs feature level 7, and the cluster is at level 6: upgrade all controllers, then run `asterctl upgrade finalize`
        init other
            the cluster is already initialised, as `lab`
        s9#1 pool p4
            session s9 is unknown or has expired, so the outcome of its requests is unknown; check the state, then open a new session
        host p1/c 10.0.0.9 ovsdb=unix:db.sock
            ovsdb: unix:db.sock is not the address of a host; expected tcp:IP[:PORT], ssl:IP[:PORT] or unix:/PATH
        host p1/c 10.0.0.9 ovsdb=ssl:10.0.0.1
            ovsdb: ssl:10.0.0.1:6640 is already the endpoint of host `p1/a`; a host can be in one pool only. For another name, use `asterctl host rename` or `asterctl pool rename`
        host p1/c 10.0.0.1 ovsdb=tcp:10.0.0.9
            transport `lan`: host `p1/a` already has the address 10.0.0.1
        network n3 p1:san p2:san
            transport: host `p2/a` uses IPv6, and other hosts of network `n3` do not; all need the same IP version
        network n3 p1 mtu=1500
            mtu: 1500 is too large for network `n3`: on transport `lan` of host `p1/a`, the MTU of 1500 less 50 bytes of vxlan leaves 1450
        network n3 p1 encap=gre mtu=1500
            mtu: 1500 is too large for network `n3`: on transport `lan` of host `p1/a`, the MTU of 1500 less 42 bytes of gre leaves 1458
        update n1 set=p1 remove=p1
            pools: `p1` can't be both set and removed; name it once
        adopt based=0
            the plan is based on revision 0, but the state is at 8: plan again
        (level 3) change-host p1/a san=10.1.0.9 remove=san
            transport: `san` can't be both changed and removed; name it once
        (xapi) change-host x1/a xenbr1=10.1.0.9
            host `x1/a`: its pool's XAPI sets its endpoint and transports; change them there (`xe pif-reconfigure-ip`, `xe network-param-set MTU=`)
        (xapi) rename-host x1/a kvm
            host `x1/a`: its pool's XAPI sets its name; change it there (`xe host-param-set name-label=`)
        (xapi) xapi-pool x3 uuid=49
            pool: this pool, 00000000-0000-0000-0000-000000000031, was already added as `x1`
        (xapi) xapi-pool x1
            pool: this pool, 00000000-0000-0000-0000-000000000031, was already added as `x1`
        (xapi) access p1
            pool: `p1` is a static pool and has no XAPI
        (xapi) inventory x1 uuid=7
            pool `x1`: the inventory belongs to another pool, 00000000-0000-0000-0000-000000000007
        (xapi) network n2 x1:xenbr1 encap=geneve
            encapsulation: the XAPI of pool `x1` does not support geneve; expected vxlan or gre
        (xapi) network n2 x2:xenbr1
            pool: `x2` is leaving; `asterctl pool add x2` keeps it
        (xapi) move n1 x1/b
            host `x1/b` can't be a center: its pool has disabled it, or does not list it
        (adopted) take n9 vni=13 x1:10:xapi9:xenbr1:b
            pool `x1`: its network 00000000-0000-0000-0000-00000000000a was already adopted as `n2`
        (adopted) take n9 vni=13 x1:19:xapi/9:xenbr1:b
            pool `x1`: `xapi/9` is not a valid bridge name; expected 1 to 15 letters and digits
        (adopted) release n1
            network `n1` was not adopted from Xen Orchestra, so it can't be released; see `asterctl network delete`
        (adopted) release n4
            resilience: network `n4` is dual, and Xen Orchestra supports only single; run `asterctl network update n4 --resilience single` first
        (adopted) release n6
            network `n6` still has standbys, or a center is moving; release it when `asterctl topology n6` shows neither
        (adopted) move-pool n2 x2
            network `n2` is one star over all of its pools; its pool-center can't move while that pool has a host
        (encrypting) network n2 p1 encrypted=yes
            encrypted: the cluster has no secret for tunnel keys yet; try again
        (encrypting) update n1 encrypted=yes
            encrypted: network `n1` was adopted from Xen Orchestra and can't be encrypted; create an encrypted network and move the VMs there
        (encrypting) move n2 p1/b
            host `p1/b` can't be in network `n2`, which is encrypted: it reports no active IPsec guard; install IPsec and the guard (`cluster-config/host/README.md`)
        (encrypting) network n3 p2 encap=gre encrypted=yes
            encrypted: network `n3` would be GRE over IPv6 on host `p2/a`, which IPsec can't encrypt; expected vxlan or geneve
        (encrypting) update n3 encrypted=yes
            encrypted: network `n3` would be GRE over IPv6 on host `p2/a`, which IPsec can't encrypt; expected vxlan or geneve
        (leaving) enable p1/a
            host `p1/a` is leaving; `asterctl host undrain p1/a` keeps it
        (disabled) move n1 p1/b
            host `p1/b` can't be a center: it is drained; run `asterctl host undrain p1/b` first
        (c4 invited, c2 retired) invite c2 10.9.0.2:7400
            controller 2 was removed from this cluster, and its id is used up; choose one that was never used
        (c4 invited, c2 retired) invite c4 10.9.0.5:7400
            controller 4 is already joining, at 10.9.0.4:7400; remove it first, and choose another id for the new one
        (another cluster's) restore
            the backup belongs to another cluster, `other` (00000000000000000000000000000009); expected a backup of this cluster
    "#]].assert_eq(&messages.concat());
}

/// Add new texts, but change none: they are replicated state.
#[test]
fn the_audit_trail_keeps_the_wording_of_each_refusal() {
    let messages: Vec<String> =
        cases().iter().map(|(case, refusal)| format!("{case}\n    {}\n", refusal.audit_text())).collect();
    expect_file!["audited_refusals.txt"].assert_eq(&messages.concat());
}

#[test]
fn there_is_a_case_of_every_refusal() {
    let met: BTreeSet<String> = cases().iter().map(|(_, refusal)| variant(refusal)).collect();
    let all = variants_of(include_str!("../../src/state/requests/refusal/mod.rs"), "Refusal");
    assert!(all.len() > 30, "{all:?}");
    assert_eq!(met, all);
}

#[test]
fn long_lists_are_cut() {
    expect!["pool: there is no pool `p1`; pools: pool0, pool1, pool2, pool3, pool4, pool5, pool6, pool7 and 3 more"].assert_eq(&refuse(&mut with_pools(11), "remove-pool p1").to_string());
}

/// All cases, those included that need more than a line.
fn cases() -> Vec<(String, Refusal)> {
    let mut cases = vec![
        ("(empty) pool p1".to_owned(), refuse(&mut NetworkState::default(), "pool p1")),
        ("(256 pools) pool p1".to_owned(), refuse(&mut with_pools(256), "pool p1")),
        ("(last epoch) claim c1".to_owned(), refuse(&mut at_last_epoch(), "claim c1")),
    ];
    let old = World::of("init lab\nlevel 6").state;
    for (state, case) in
        [(&old, "pool p1"), (&World::of(&format!("{LAB}\nlevel 8")).state, "update n1 detection=fast")]
    {
        let refusal = state.check_open(&script::parse(case, state).operation).unwrap_err();
        cases.push((format!("(proposed) {case}"), refusal));
    }
    cases.extend(after("", LAB, CASES));
    cases.extend(after("(level 3) ", &format!("{LAB}\nlevel 3"), UPDATE_CASES));
    cases.extend(after("(xapi) ", &format!("{XAPI}\nlevel 3"), &["change-host x1/a xenbr1=10.1.0.9"]));
    cases.extend(after("(xapi) ", &format!("{XAPI}\nlevel 7"), &["rename-host x1/a kvm"]));
    cases.extend(after("(xapi) ", XAPI, XAPI_CASES));
    for (case, _) in super::gateway::CASES {
        cases.extend(after("(gateway) ", super::gateway::LAB, &[case]));
    }
    cases.extend(after("(firewall) ", super::firewall::LAB, super::firewall::CASES));
    cases.extend(after("(subnet) ", super::subnet::LAB, super::subnet::CASES));
    let removal = r#"json {"update_network":{"network":"n","change":{"interfaces":{"db":null}}}}"#;
    cases.extend(after("(level 8) ", &format!("{}\nlevel 8", super::subnet::LAB), &[removal]));
    cases.extend(after("(shared) ", super::trunk::LAB, super::trunk::CASES));
    cases.extend(after("(adopted) ", ADOPTED, ADOPTED_CASES));
    let mut encrypting = World::of(ENCRYPTING).state;
    for (case, between) in [
        ("network n2 p1 encrypted=yes", Some("keys 00112233445566778899aabbccddeeff first")),
        ("update n1 encrypted=yes", Some("network n2 p1 encrypted=yes")),
        ("move n2 p1/b", None),
        ("network n3 p2 encap=gre encrypted=yes", Some("network n3 p2 encap=gre")),
        ("update n3 encrypted=yes", None),
    ] {
        cases.push((format!("(encrypting) {case}"), refuse(&mut encrypting, case)));
        if let Some(line) = between {
            let reply = encrypting.apply(&script::parse(line, &encrypting));
            assert!(matches!(reply, Reply::Applied { .. }), "{line}: {reply:?}");
        }
    }
    cases.extend(super::mesh::refusals());
    cases.extend(super::undo::refusals());
    for (label, more, case) in [
        ("(leaving) ", "remove p1/a", "enable p1/a"),
        ("(same address) ", "host p3/a lan=10.0.2.1 wan=10.0.0.1", "network n3 p1 p3:wan"),
        ("(disabled) ", "disable p1/b", "move n1 p1/b"),
        ("(preferring p1) ", "update n1 prefer=p1", "move-pool n1 p2"),
        ("(c4 invited, c2 retired) ", "invite c4 10.9.0.4:7400\nretire c2", "invite c2 10.9.0.2:7400"),
        ("(c4 invited, c2 retired) ", "invite c4 10.9.0.4:7400\nretire c2", "invite c4 10.9.0.5:7400"),
    ] {
        cases.extend(after(label, &format!("{LAB}\n{more}"), &[case]));
    }
    let backup = Box::new(World::of("init other id=9").state.for_restore());
    let restore = Operation::RestoreState { state: backup, members: BTreeSet::new() };
    if let Reply::Refused(refusal) = World::of(LAB).execute(restore) {
        cases.push(("(another cluster's) restore".to_owned(), refusal));
    }
    cases
}

/// The refusal of each case in the state after a script.
pub fn after(label: &str, script: &str, cases: &[&str]) -> Vec<(String, Refusal)> {
    let state = World::of(script).state;
    cases.iter().map(|case| (format!("{label}{case}"), refuse(&mut state.clone(), case))).collect()
}

#[test]
fn a_changed_address_is_taken_and_the_earlier_one_is_free() {
    let changed = format!("{LAB}\nlevel 3\nchange-host p1/a lan=10.0.0.77");
    let newcomer = |address| format!("host p1/c lan={address} san=10.1.0.9 ovsdb=tcp:10.0.0.9");
    let mut state = World::of(&changed).state;
    let refusal = refuse(&mut state, &newcomer("10.0.0.77"));
    assert!(matches!(refusal, Refusal::TransportAddressTaken { .. }), "{refusal}");
    let reply = state.apply(&script::parse(&newcomer("10.0.0.1"), &state));
    assert!(matches!(reply, Reply::Applied { .. }), "{reply:?}");
}

fn with_pools(count: usize) -> NetworkState {
    let mut world = World::of("init lab");
    for pool in 0..count {
        world.execute(Operation::AddPool { name: format!("pool{pool}").parse().unwrap() });
    }
    world.state
}

fn at_last_epoch() -> NetworkState {
    let mut stored: serde_json::Value =
        serde_json::from_slice(&encode_state(&World::of("init lab").state)).unwrap();
    stored["value"]["epoch"] = u64::MAX.into();
    serde_json::from_value(stored["value"].clone()).unwrap()
}

fn refuse(state: &mut NetworkState, line: &str) -> Refusal {
    match state.apply(&script::parse(line, state)) {
        Reply::Refused(refusal) => refusal,
        applied @ Reply::Applied { .. } => panic!("`{line}` was not refused: {applied:?}"),
    }
}
