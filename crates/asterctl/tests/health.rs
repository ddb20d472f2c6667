//! Status, health checks and the support bundle.

use std::{fs, io::Read as _};

use asterism_api::v1;
use asterism_rig::{Fault, pool::PASSWORD, until_true};
use expect_test::expect;

use crate::setup::Setup;

test!(health_goes_through_the_log_or_says_that_there_is_no_quorum, |setup| {
    assert!(setup.ok("health").starts_with("healthy: controller 1 committed entry"));
    setup.relay.fail(vec![Fault::no_quorum(); 50]);
    setup.exits(5, "health --timeout 100ms");
});

test!(checks_end_with_the_code_of_the_worst, |setup| {
    setup.check(expect![[r#"
        $ check disk clock
        CHECK  RESULT  FOUND
        clock  ok      -
        disk   ok      -
        $ check quorum-critical
        CHECK            RESULT  FOUND
        quorum-critical  ok      -

        SEVERITY  ABOUT    WHAT
        note      cluster  one voter tolerates no failure; do: run three controllers
        $ doctor
        note  cluster: one voter tolerates no failure
            do: run three controllers
        1 note
        $ check weather
        ! error: invalid value 'weather' for '<CHECK>...'
        !   [possible values: quorum-critical, elections, digest, lost-changes, certs, clock, disk, backups, hosts, pools, networks, webhooks, all]
        !
        ! For more information, try '--help'.
        exit 2
    "#]]);
});

test!(nagios_gets_its_own_exit_codes_and_one_first_line_for_each_outcome, |setup| {
    let first_line = |setup: &Setup, words: &str| {
        let output = setup.run(words);
        let text = String::from_utf8(output.stdout).unwrap();
        format!("{} {}", output.status.code().unwrap(), text.lines().next().unwrap_or_default())
    };
    let starts = |setup: &Setup, words: &str, start: &str| first_line(setup, words).starts_with(start);
    assert_eq!(first_line(&setup, "check disk -o nagios"), "0 ASTERISM OK - nothing is wrong");
    for wrong in ["check weather -o nagios", "-o nagios check", "check all --output=nagios --timeout x"] {
        assert!(starts(&setup, wrong, "3 ASTERISM UNKNOWN - error: "), "{}", first_line(&setup, wrong));
    }
    for other in ["doctor", "verify", "pool check p1"] {
        assert!(
            setup.exits(2, &format!("{other} -o nagios")).contains("[possible values: table, json, yaml]")
        );
    }
    setup.add_pool("p1", &["a", "b"]);
    setup.add_pool("p2", &["c"]);
    setup.ok("network create blue --pool p2");
    setup.attach(2, "ast1", "web").await;
    for (host, start) in [
        (0, "1 ASTERISM WARNING - host p1/a: its OVSDB does not answer"),
        (2, "2 ASTERISM CRITICAL - affected VMs: web (blue); host p2/c: its OVSDB does not answer"),
    ] {
        setup.hosts[host].kill();
        until_true(start, || starts(&setup, "check all -o nagios", start)).await;
    }
    assert!(!setup.exits(9, "doctor").contains("os error"));
    setup.cluster.kill(1);
    assert!(starts(&setup, "check all -o nagios --endpoints $NODE --timeout 200ms", "3 ASTERISM UNKNOWN - "));
});

test!(a_bundle_holds_all_that_helps_and_no_secret, |setup| {
    let pool = setup.start_xapi(81);
    setup.cluster.add_xapi_pool("x1", &pool).await;
    setup.add_pool("p1", &["a"]);
    setup.ok("network create blue --pool p1:storage --wait committed");
    setup.ok("support-bundle $DIR/bundle.tar --log $DIR/node1.log");
    setup.exits(1, "support-bundle $DIR/bundle.tar");

    let (mut names, mut texts) = (Vec::new(), String::new());
    for entry in tar::Archive::new(fs::File::open(setup.path("bundle.tar")).unwrap()).entries().unwrap() {
        let mut entry = entry.unwrap();
        names.push(entry.path().unwrap().display().to_string());
        entry.read_to_string(&mut texts).unwrap();
    }
    names.sort();
    let expected = "cluster.json doctor.txt events.jsonl explain/blue.txt hosts.json logs/1-node1.log \
        metrics/controller1.txt networks.json plan.json pools.json status.txt topologies.json verify.json version.txt";
    assert_eq!(names.join(" "), expected);
    for wanted in ["p1/a", "blue", "pool_added", "controller started", "asterism_raft_role"] {
        assert!(texts.contains(wanted), "{wanted} is missing");
    }
    let in_hex: String = PASSWORD.bytes().map(|byte| format!("{byte:02x}")).collect();
    for secret in [PASSWORD, &in_hex, "PRIVATE KEY", "\"sealed\": \""] {
        assert!(!texts.contains(secret), "{secret} is in the bundle");
    }
});

test!(a_bundle_that_failed_leaves_no_file_and_one_without_a_cluster_says_so, |setup| {
    setup.exits(7, "support-bundle $DIR/bundle.tar --ca $DIR/none.pem");
    assert!(!setup.path("bundle.tar").exists());
    setup.cluster.kill(1);
    let message = setup.exits(5, "support-bundle $DIR/bundle.tar --endpoints $NODE --timeout 200ms");
    assert!(
        setup.path("bundle.tar").exists() && message.contains("contains no data of the cluster"),
        "{message}"
    );
});

test!(a_live_view_prints_one_frame_where_there_is_no_terminal, |setup| {
    setup.add_pool("p1", &["a"]);
    setup.check(expect![[r#"
        $ top
        ! asterctl: top needs a terminal: `asterctl top --once` prints one frame, `asterctl status -o json` prints JSON
        exit 2
        $ top hosts --once --filter P1/
        test: controller 1 leads, 1 of 1 voters answer
         1 Cluster  2 Networks  3 Hosts  4 Events  5 VMs   filter `P1/`
        HOST    STATE    OVSDB  [..]  TRANSPORTS         SESSION    TARGET    TUNNELS    REMARK
        p1/a    enabled  $OVSDB1  storage=10.20.1.1  connected  reached   0/0        -
        $ top events --once --filter added
        test: controller 1 leads, 1 of 1 voters answer
         1 Cluster  2 Networks  3 Hosts  4 Events  5 VMs   filter `added`
        AT                        SEQUENCE    EVENT
        [..]  host p1/a added
        [..]  pool p1 added
    "#]]);
});

test!(the_exit_code_of_verify_follows_the_severity, |setup| {
    setup.check(expect![[r#"
        $ verify
        all is well: checked 0 networks, 0 hosts, 0 links
        $ verify blue
        ! asterctl: network: there is no network `blue`; there are no networks
        exit 4
    "#]]);
    setup.add_pool("p1", &["a"]);
    setup.ok("network create blue --pool p1:storage --wait verified");
    setup.hosts[0].kill();
    until_true("the host is lost", || setup.run("verify").status.code() == Some(9)).await;
    setup.check(expect![[r#"
        $ verify
        SEVERITY  NETWORK  WHERE  WHAT
        broken    -        p1/a   p1/a: its OVSDB does not answer, and no tunnel to it is up ([..]); do: check that p1/a is up [..]
        there are problems: 1 broken, 0 degraded, 0 coming up, 0 notes; checked 1 network, 1 host, 0 links
        exit 9
    "#]]);
    // A real tunnel is in this state for ten seconds only.
    setup.relay.edit_answers("Verify", |found: &mut v1::Verification| {
        (found.broken, found.degraded, found.coming_up) = (0, 0, 1);
        found.problems.iter_mut().for_each(|problem| problem.set_severity(v1::problem::Severity::ComingUp));
    });
    assert!(
        setup
            .exits(8, "verify")
            .contains("some tunnels are still coming up: 0 broken, 0 degraded, 1 coming up")
    );
});

test!(a_leader_that_reaches_no_host_is_one_alarm_and_programs_nothing, |setup| {
    setup.add_pool("p1", &["a", "b"]);
    setup.add_pool("p2", &["c"]);
    setup.hosts.iter_mut().for_each(|host| host.kill());
    let alarm = "controller 1: it leads and reaches none of the 3 hosts";
    until_true("the hosts are lost", || String::from_utf8_lossy(&setup.run("doctor").stdout).contains(alarm))
        .await;
    let created = setup.exits(0, "network create blue --pool p1:storage --pool p2:storage");
    assert!(created.contains("(committed, ") && created.contains("none is programmed"), "{created}");
    let found = setup.exits(9, "doctor");
    let critical = Vec::from_iter(found.lines().filter(|line| line.starts_with("critical")));
    assert!(matches!(critical[..], [only] if only.contains(alarm)), "{found}");
});

test!(files_go_to_stdout_and_through_links_and_replace_no_key, |setup| {
    let saved = setup.run("backup save -");
    assert!(asterism_model::backup::Backup::decode(&saved.stdout).is_ok(), "{saved:?}");
    let bundle = setup.run("support-bundle /dev/stdout").stdout;
    assert!(tar::Archive::new(bundle.as_slice()).entries().unwrap().all(|entry| entry.is_ok()));

    std::os::unix::fs::symlink("target", setup.path("link")).unwrap();
    setup.ok("backup save $DIR/link");
    setup.ok("backup verify $DIR/target");
    assert!(!setup.ok("backup save $DIR/link").contains("note:"));
    assert!(setup.ok("backup save $DIR/password").contains("was not a backup, and is replaced"));
    fs::copy(setup.path("cluster.key"), setup.path("copy")).unwrap();
    assert!(setup.exits(1, "backup save $DIR/copy").contains("it contains a key"));
});

test!(a_pasted_character_is_named_wherever_it_is, |setup| {
    assert!(setup.exits(2, "pool list \u{2013}stale").contains("argument 3: it contains a typographic dash"));
    let output = setup.command("pool list").env("ASTERISM_CA", "ca.pem\u{a0}").output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("ASTERISM_CA: it contains a no-break space"));
    fs::write(setup.path("pasted.yaml"), "pools:\n- name: \u{201c}p1\u{201d}\n").unwrap();
    assert!(setup.exits(2, "apply -f $DIR/pasted.yaml").contains("line 2 contains a typographic quote"));
    let pem = setup.cluster.ca().replace("-----", "\u{2014}\u{2013}");
    fs::write(setup.path("pasted.pem"), pem).unwrap();
    assert!(setup.exits(7, "pool list --ca $DIR/pasted.pem").contains("line 1 contains a typographic dash"));
});

test!(hosts_of_a_pool_without_networks_need_not_answer, |setup| {
    let pool = setup.start_xapi(82);
    setup.cluster.add_xapi_pool("x1", &pool).await;
    until_true("all checks pass", || setup.run("check all").status.success()).await;
});

test!(diagnoses_show_shared_tunnels_under_the_names_of_their_networks, |setup| {
    setup.add_pool("p1", &["a", "b", "c"]);
    for name in ["blue", "green"] {
        setup.ok(&format!("network create {name} --pool p1:storage --tunnels shared"));
    }
    setup.report_tunnels_up(3, "astz0001");
    until_true("all links are up", || setup.ok("network show green -o json").contains("\"links_up\": 3"))
        .await;
    for (command, expected) in [
        ("verify", "checked 2 networks, 3 hosts, 3 links"),
        ("explain green", "shared tunnels: VNI, centers and failover are also those of blue"),
        ("explain green", "uplink to p1/"),
        ("explain p1/c", "network blue and 1 other network: "),
        ("whatif host:p1/a", "blue, green:\n"),
    ] {
        let shown = setup.ok(command);
        assert!(shown.contains(expected) && !shown.contains("astz"), "{command}: {shown}");
    }
});
