//! A removal names all VMs that it disconnects, and is done only when the hosts show it.

use asterism_api::v1;
use asterism_rig::until_true;

use crate::setup::Setup;

/// Each host has a VM, and p1/a is the root.
async fn two_pools(setup: &mut Setup) {
    setup.add_pool("p1", &["a"]);
    setup.add_pool("p2", &["b", "c"]);
    setup.ok("host drain p2/c");
    setup.ok("network create blue --pool p1:storage --pool p2:storage --prefer-pool p1 --resilience single");
    setup.report_tunnels_up(3, "astz0001");
    for (host, vm) in ["web", "db", "mail"].into_iter().enumerate() {
        setup.attach(host, "ast1", vm).await;
    }
}

fn says(setup: &Setup, code: i32, words: &str, parts: &[&str]) {
    let shown = setup.exits(code, words);
    assert!(parts.iter().all(|part| shown.contains(part)), "{words}: {shown}");
}

test!(a_removed_pool_is_open_at_a_silent_host_until_that_is_forgotten, |setup| {
    two_pools(&mut setup).await;
    setup.hosts[1].kill();
    let (open, forget) =
        ("a tunnel of the removed pool p2 is still open at p2/b", "host remove p2/b --force");
    says(&setup, 8, "network update blue --remove-pool p2", &[open, forget]);
    for (code, words) in [(0, "network show blue"), (0, "topology blue"), (9, "verify blue"), (9, "doctor")] {
        says(&setup, code, words, &[open]);
    }
    says(&setup, 0, "vm find mail", &["`asterctl network update blue --pool p2`"]);
    setup.ok("network create red --pool p1:storage --wait verified");

    setup.cluster.restart(1);
    let is_open = |found: &v1::Verification| {
        found.problems.iter().any(|it| it.text.ends_with("may still be open at p2/b"))
    };
    setup.cluster.until_answer("the next leader knows it", v1::VerifyRequest::default(), is_open).await;
    says(&setup, 0, forget, &["keep forgotten hosts powered off"]);
    assert!(!setup.ok("network show blue").contains("open"));
});

test!(a_preview_names_the_vms_behind_a_center_and_a_role_that_stays, |setup| {
    two_pools(&mut setup).await;
    says(
        &setup,
        10,
        "host remove p2/b --dry-run",
        &["db on p2/b", "cut off from other hosts of blue: mail on p2/c"],
    );
    says(&setup, 10, "host drain p2/b --dry-run", &["host/p2/b: it stays star-center of blue"]);
    assert!(!setup.exits(10, "host remove p2/c --dry-run").contains("cut off"));
});

test!(a_host_that_has_never_answered_is_told_apart_by_the_next_leader_too, |setup| {
    setup.add_pool("p1", &[]);
    setup.ok("host add p1/new --ovsdb unix:$DIR/absent --transport storage=10.20.1.9");
    let never = ["has never answered", "asterctl host prepare p1/new"];
    says(&setup, 8, "doctor", &never);
    setup.add_pool("p2", &["old"]);
    setup.ok("network create blue --pool p1:storage --pool p2:storage");
    setup.hosts[0].kill();
    setup.cluster.restart(1);
    until_true("the leader has tried both", || {
        let shown = String::from_utf8(setup.run("verify").stdout).unwrap();
        shown.contains("p1/new: it has never answered") && shown.contains("p2/old: its OVSDB does not answer")
    })
    .await;
});

test!(each_diagnosis_of_a_deleted_network_leads_to_its_restore, |setup| {
    setup.add_pool("p1", &["a"]);
    setup.ok("network create blue --pool p1:storage");
    setup.attach(0, "ast1", "web").await;
    std::fs::write(setup.path("before.yaml"), setup.ok("export")).unwrap();
    setup.ok("network delete blue");
    let stranded = ["1 VM is on deleted network blue: web on p1/a", "`asterctl network restore blue`"];
    for (code, words) in [(9, "doctor"), (0, "vm list"), (0, "vm find web"), (4, "trace web p1/a")] {
        says(&setup, code, words, &stranded);
    }
    for words in ["vm list", "vm show web"] {
        says(&setup, 0, words, &["blue (deleted)"]);
    }
    says(&setup, 0, "network list --deleted", &["blue     1   p1     1"]);

    setup.ok("network create blue --pool p1:storage");
    let (rename, apply) =
        ("`asterctl network rename blue NAME`", "apply -f $DIR/before.yaml --wait verified");
    let found = setup.exits(9, "doctor");
    assert!(found.contains(rename) && !found.contains("blocked"), "{found}");
    says(&setup, 3, apply, &["before.yaml:", "web on p1/a", rename]);
    setup.ok("network rename blue hasty");
    setup.ok(apply);
    setup.ok("vm find web");

    setup.ok("network rename blue azure");
    setup.ok("network rename hasty blue");
    says(&setup, 0, apply, &["network/blue: this is not the exported network"]);
    says(&setup, 3, &format!("{apply} --prune"), &[rename]);
});
