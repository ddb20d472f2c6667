//! Status, health checks and the support bundle.

use std::io::Read as _;

use asterism_api::{testing::Fault, v1};
use expect_test::expect;

use crate::{pools, setup::Setup};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn health_goes_through_the_log_or_says_that_there_is_no_quorum() {
    let setup = Setup::new(1).await;
    let output = setup.run("health").await;
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.starts_with("healthy: replica 1 committed entry") && text.contains("in 1.5 ms"), "{text}");
    setup.cluster.replicas[0].fail(std::iter::repeat_n(Fault::NoQuorum, 50));
    let output = setup.run("health --timeout 100ms").await;
    assert_eq!(output.status.code(), Some(5));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn checks_end_with_the_code_of_the_worst() {
    let setup = Setup::new(1).await;
    setup
        .check(
            "check disk clock",
            expect![[r#"
        exit 0
        stdout:
        CHECK  RESULT  FOUND
        clock  ok      -
        disk   ok      -
    "#]],
        )
        .await;
    setup
        .check(
            "check quorum-critical",
            expect![[r#"
                exit 0
                stdout:
                CHECK            RESULT  FOUND
                quorum-critical  ok      -

                SEVERITY  ABOUT    WHAT
                note      cluster  one voter tolerates no failure
            "#]],
        )
        .await;
    setup
        .check(
            "doctor",
            expect![[r#"
                exit 0
                stdout:
                note  cluster: one voter tolerates no failure
                    do: run three replicas
                1 note
            "#]],
        )
        .await;
    setup
        .check(
            "check weather",
            expect![[r#"
                exit 2
                stderr:
                error: invalid value 'weather' for '<CHECK>...'
                  [possible values: quorum-critical, digest, lost-changes, certs, clock, disk, backups, hosts, pools, networks, all]

                For more information, try '--help'.
            "#]],
        )
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bundle_holds_all_that_helps_and_no_secret() {
    let setup = pools::setup(v1::Severity::Note).await;
    let log = setup.path("node1.log");
    std::fs::write(&log, "replica started\n").unwrap();
    for words in [
        "pool add p1".to_owned(),
        "host add p1/a --ovsdb tcp:10.10.1.1 --transport storage=10.20.1.1".to_owned(),
        "network create blue --pool p1:storage".to_owned(),
        pools::with_password(
            &setup,
            "pool add x1 --xapi https://10.30.0.1 --trust-on-first-use --wait committed",
        ),
    ] {
        let output = setup.run(&words).await;
        assert!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
    }
    let file = setup.path("bundle.tar");
    let words = format!("support-bundle {} --log {}", file.display(), log.display());
    let output = setup.run(&words).await;
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let mut names = Vec::new();
    let mut texts = String::new();
    let mut archive = tar::Archive::new(std::fs::File::open(&file).unwrap());
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        names.push(entry.path().unwrap().display().to_string());
        entry.read_to_string(&mut texts).unwrap();
    }
    names.sort();
    expect![[r#"
        cluster.json
        doctor.txt
        events.jsonl
        explain/blue.txt
        hosts.json
        logs/1-node1.log
        metrics/replica1.txt
        networks.json
        plan.json
        pools.json
        status.txt
        topologies.json
        verify.json
        version.txt"#]]
    .assert_eq(&names.join("\n"));
    for wanted in ["p1/a", "blue", "pool_added", "replica started", "test_node"] {
        assert!(texts.contains(wanted), "{wanted} is missing");
    }
    for secret in ["hunter2", "68756e74657232", "PRIVATE KEY", "sealed"] {
        assert!(!texts.contains(secret), "{secret} is in the bundle");
    }

    let again = setup.run(&words).await;
    assert_eq!(again.status.code(), Some(1), "an old bundle is not overwritten");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bundle_that_failed_leaves_no_file_and_one_without_a_cluster_says_so() {
    let setup = Setup::new(1).await;
    let file = setup.path("bundle.tar");
    let words = format!("support-bundle {}", file.display());
    let failed = setup.run(&format!("{words} --ca {}", setup.path("none.pem").display())).await;
    assert_eq!((failed.status.code(), file.exists()), (Some(7), false));
    let alone = setup.run(&format!("{words} --endpoints 127.0.0.1:1 --timeout 200ms")).await;
    assert_eq!((alone.status.code(), file.exists()), (Some(5), true));
    let message = String::from_utf8_lossy(&alone.stderr).into_owned();
    assert!(message.contains("contains no data of the cluster"), "{message}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_live_view_prints_one_frame_where_there_is_no_terminal() {
    let setup = Setup::new(1).await;
    for words in ["pool add p1", "host add p1/a --ovsdb tcp:10.10.1.1 --transport storage=10.20.1.1"] {
        assert!(setup.run(words).await.status.success());
    }
    setup.check("top", expect![[r#"
        exit 2
        stderr:
        asterctl: top needs a terminal: `asterctl top --once` prints one frame, `asterctl status -o json` prints JSON
    "#]]).await;
    setup
        .check(
            "top hosts --once --filter P1/",
            expect![[r#"
                exit 0
                stdout:
                test: replica 1 leads, 1 of 1 voters answer
                 1 Cluster  2 Networks  3 Hosts  4 Events  5 VMs   filter `P1/`
                HOST    STANDING    OVSDB               TRANSPORTS         SESSION    TARGET    TUNNELS    REMARK
                p1/a    enabled     tcp:10.10.1.1:6640  storage=10.20.1.1  -          -         -          -
            "#]],
        )
        .await;
    setup
        .check(
            "top events --once",
            expect![[r#"
                exit 0
                stdout:
                test: replica 1 leads, 1 of 1 voters answer
                 1 Cluster  2 Networks  3 Hosts  4 Events  5 VMs
                AT                        SEQUENCE    EVENT
                1970-01-01T00:00:05.000Z  3           host p1/a added
                1970-01-01T00:00:03.000Z  2           pool p1 added
                1970-01-01T00:00:01.000Z  1           cluster test initialised
            "#]],
        )
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_exit_code_of_verify_follows_the_severity() {
    let setup = Setup::new(1).await;
    setup
        .check(
            "verify",
            expect![[r#"
        exit 0
        stdout:
        all is well: checked 0 networks, 0 hosts, 0 links
    "#]],
        )
        .await;
    let problem = v1::Problem {
        host: Some("p1/a".into()),
        kind: v1::problem::Kind::Unreachable.into(),
        severity: v1::problem::Severity::Broken.into(),
        text: "p1/a does not answer".into(),
        ..Default::default()
    };
    let faulty = v1::Verification { problems: vec![problem], broken: 1, hosts: 1, ..Default::default() };
    setup.cluster.set_verification(faulty);
    setup
        .check(
            "verify",
            expect![[r#"
                exit 9
                stdout:
                SEVERITY  NETWORK  WHERE  WHAT
                broken    -        p1/a   p1/a does not answer
                there are problems: 1 broken, 0 degraded, 0 coming up, 0 notes; checked 0 networks, 1 host, 0 links
                stderr:
                asterctl: 1 broken, 0 degraded, 0 coming up, 0 notes
            "#]],
        )
        .await;
    let problem = v1::Problem {
        network: Some("blue".into()),
        kind: v1::problem::Kind::ComingUp.into(),
        severity: v1::problem::Severity::ComingUp.into(),
        text: "network blue: the tunnel between p1/b and p1/a is coming up".into(),
        ..Default::default()
    };
    let young = v1::Verification { problems: vec![problem], coming_up: 1, hosts: 2, ..Default::default() };
    setup.cluster.set_verification(young);
    setup.check("verify", expect![[r#"
        exit 8
        stdout:
        SEVERITY   NETWORK  WHERE  WHAT
        coming up  blue     -      network blue: the tunnel between p1/b and p1/a is coming up
        some tunnels are still coming up: 0 broken, 0 degraded, 1 coming up, 0 notes; checked 0 networks, 2 hosts, 0 links
        stderr:
        asterctl: 0 broken, 0 degraded, 1 coming up, 0 notes
    "#]]).await;
    setup
        .check(
            "verify blue",
            expect![[r#"
        exit 4
        stderr:
        asterctl: network: there is no network `blue`; there are no networks
    "#]],
        )
        .await;
}
