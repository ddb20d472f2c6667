//! Bad input: each gets an exit code and a sentence that says what is wrong and what would be valid, and
//! changes nothing.

use std::{fs, process::Output};

use asterism_rig::{Cluster, certificates};

use crate::setup::Setup;

const REFUSED: i32 = 3;
const NOT_FOUND: i32 = 4;
const UNAVAILABLE: i32 = 5;
const NOT_PERMITTED: i32 = 7;

/// A command line, its exit code, and what its sentence must contain.
type Case = (&'static str, i32, &'static [&'static str]);

const CASES: &[Case] = &[
    ("network create red --pool p9:storage", NOT_FOUND, &["no pool `p9`", "p1, p2, idle"]),
    (
        "host add p9/h1 --ovsdb tcp:127.10.9.1 --transport storage=10.20.9.1",
        NOT_FOUND,
        &["no pool `p9`", "p1, p2, idle"],
    ),
    (
        "host add p2/again --ovsdb $OVSDB1 --transport storage=10.20.2.99",
        REFUSED,
        &["endpoint of host `p1/h1`", "one pool only"],
    ),
    (
        "host add p2/copy --ovsdb tcp:127.10.2.99 --transport storage=10.20.1.1",
        REFUSED,
        &["10.20.1.1", "host `p1/h1` already"],
    ),
    (
        "network create red --pool p2:elsewhere",
        REFUSED,
        &["transport `elsewhere`", "host `p2/h1` does not have", "storage"],
    ),
    (
        "host add p1/bare --ovsdb tcp:127.10.1.99 --transport other=10.20.1.99",
        REFUSED,
        &["network `blue` needs transport `storage`", "`p1/bare`", "other"],
    ),
    ("network create blue --pool p1:storage", REFUSED, &["the name `blue` is taken", "another"]),
    (
        "network create red --pool p1:storage --vni 77",
        REFUSED,
        &["vni: 77 is taken by network `blue`", "leave it out"],
    ),
    (
        "network create red --pool p1:storage --mtu 1451",
        REFUSED,
        &["1451", "1500 less 50 bytes of vxlan leaves 1450"],
    ),
    (
        "network create red --pool p1:storage --encapsulation gre --mtu 1459",
        REFUSED,
        &["1459", "1500 less 42 bytes of gre leaves 1458"],
    ),
    ("network update blue --mtu 1451", REFUSED, &["1451", "leaves 1450"]),
    ("pool remove p1", REFUSED, &["pool `p1`", "h1", "remove them first"]),
    ("pool remove idle", REFUSED, &["pool `idle` is part of networks: blue", "delete them"]),
    ("pool add p1", REFUSED, &["the name `p1` is taken"]),
    ("network delete red", NOT_FOUND, &["no network `red`", "blue"]),
    ("host remove p1/h9", NOT_FOUND, &["no host `p1/h9`", "h1"]),
];

test!(bad_input_is_refused_with_the_valid_values_and_changes_nothing, |setup| {
    setup.add_pool("p1", &["h1"]);
    setup.add_pool("p2", &["h1"]);
    setup.add_pool("idle", &[]);
    setup.ok("network create blue --pool p1:storage --pool idle:storage --vni 77");
    let before = setup.ok("export");
    for (words, code, sentence) in CASES {
        assert_refused(words, &setup.run(words), *code, sentence);
    }
    assert_eq!(setup.ok("export"), before);
});

test!(an_operator_and_controllers_of_another_ca_are_not_trusted, |setup| {
    certificates::make(&setup.path("other"), [1]);
    for (options, sentence) in [
        ("--cert $DIR/other/admin.pem --key $DIR/other/admin.key", "another CA signed it"),
        ("--ca $DIR/other/ca.pem", "signed by a CA that this client does not trust"),
    ] {
        let output = setup.run(&format!("pool add mine --endpoints $NODE {options}"));
        assert_refused(options, &output, NOT_PERMITTED, &["certificate", sentence]);
    }
    assert_eq!(setup.cluster.pools().await, [""; 0]);
});

test!(a_certificate_without_a_role_is_not_permitted, |setup| {
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=visitor -CA ca.pem \
        -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:visitor.asterism \
        -out visitor.pem -keyout visitor.key";
    let mut openssl = std::process::Command::new("openssl");
    let issued = openssl.args(request.split_whitespace()).current_dir(setup.cluster.dir()).output().unwrap();
    assert!(issued.status.success(), "{issued:?}");
    let words = "pool add mine --endpoints $NODE --cert $DIR/visitor.pem --key $DIR/visitor.key";
    assert_refused(words, &setup.run(words), NOT_PERMITTED, &["expected exactly one of viewer.asterism"]);
});

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_change_is_refused_while_two_of_three_controllers_are_down() {
    let mut setup = Setup::of(Cluster::start(3, "").await);
    let endpoints = Vec::from_iter(setup.cluster.addresses.values().map(ToString::to_string)).join(",");
    for is_leader_lost in [true, false] {
        let leader = setup.cluster.leader().await;
        let lost = [leader % 3 + 1, if is_leader_lost { leader } else { (leader + 1) % 3 + 1 }];
        lost.into_iter().for_each(|node| setup.cluster.kill(node));
        let output = setup.run(&format!("pool add late --timeout 5s --endpoints {endpoints}"));
        assert_refused("no quorum", &output, UNAVAILABLE, &["within 5s", "majority of the controllers"]);
        lost.into_iter().for_each(|node| setup.cluster.spawn(node));
        assert_eq!(setup.cluster.pools().await, [""; 0]);
    }
}

#[tokio::test]
async fn a_controller_with_a_malformed_configuration_does_not_start_and_names_the_key() {
    let cluster = Cluster::prepare(&[1], "");
    let valid = fs::read_to_string(cluster.config(1)).unwrap();
    for (from, to, sentence) in [
        ("node_id = 1", "node_id = 0", ["node_id", "1 or more"]),
        ("node_id = 1", "node_id = \"one\"", ["node_id", "expected a whole number"]),
        ("\"test\"", "\"two words\"", ["cluster", "letters"]),
        ("listen = \"", "listen = \"x", ["listen", "IP:PORT"]),
        ("advertise =", "advertise = \"0.0.0.0:7400\" #", ["advertise", "HOST:PORT"]),
        ("ca.pem", "none.pem", ["tls.ca", "none.pem"]),
        ("node_id", "raft.heartbeat_interval = \"100\"\nnode_id", ["raft.heartbeat_interval", "100ms"]),
        ("data_dir", "data_directory", ["data_directory", "data_dir"]),
    ] {
        assert!(valid.contains(from), "{from}: {valid}");
        fs::write(cluster.config(1), valid.replacen(from, to, 1)).unwrap();
        assert_refused(to, &cluster.command(1).output().unwrap(), 1, &sentence);
    }
}

fn assert_refused(words: &str, output: &Output, code: i32, sentence: &[&str]) {
    assert_eq!(output.status.code(), Some(code), "{words}: {output:?}");
    assert!(output.stdout.is_empty(), "{words}: {output:?}");
    let message = String::from_utf8_lossy(&output.stderr);
    for part in sentence {
        assert!(message.contains(part), "{words}: no `{part}` in {message}");
    }
}
