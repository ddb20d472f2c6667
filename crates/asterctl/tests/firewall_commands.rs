//! `asterctl firewall`, and the firewall in previews and traces. No switch runs here, so nothing has hits.

use std::fs;

use asterism_api::v1;
use expect_test::expect;

use crate::{setup::Setup, vms::on_a_terminal};

/// The network `blue` with the VMs `web1` and `db1`, and the port `bare` with a tag and no MAC address.
async fn network(setup: &mut Setup) {
    setup.add_pool("p1", &["a"]);
    setup.ok("network create blue --pool p1:storage");
    setup.hosts[0].vsctl(&["add-port", "ast1", "bare", "tag=7"]);
    for (port, number) in [("web1", 1), ("db1", 2)] {
        let mac = format!("external_ids:attached-mac=\"02:00:00:00:00:0{number}\"");
        setup.hosts[0].vsctl(&["add-port", "ast1", port, "--", "set", "Interface", port, &mac]);
    }
    let has_all = |list: &v1::ListVmsResponse| list.interfaces.len() == 3;
    setup.cluster.until_answer("the ports are known", v1::ListVmsRequest::default(), has_all).await;
}

async fn until_members_are_known(setup: &mut Setup) {
    let request = v1::GetFirewallRequest { network: "blue".into() };
    setup
        .cluster
        .until_answer("the VMs are members", request, |it: &v1::Firewall| it.members.len() == 2)
        .await;
}

fn change(setup: &Setup, words: &str) -> String {
    setup.ok(&format!("firewall {words} --wait committed"))
}

test!(commands_set_and_remove_all_that_the_manuals_file_has, |setup| {
    network(&mut setup).await;
    let without = setup.ok("export");
    change(&setup, "set blue --mode audit");
    let empty = setup.ok("export");
    for words in [
        "set blue --mode enforce --default deny --fail closed --router vm:gw",
        "addresses blue vm:db1 192.168.7.2",
        "group blue web tag:web",
        "group blue db vm:db1 mac:52:54:00:00:00:07",
        "allow blue site --from 10.9.0.0/16 --to web tcp/8000-8099 icmp",
        "allow blue sql --from web --to db tcp/5432 --before site",
    ] {
        change(&setup, words);
    }
    let (_, example) = include_str!("../../../docs/tasks/FIREWALL.md").split_once("```yaml").unwrap();
    fs::write(setup.path("blue.yaml"), example.split_once("```").unwrap().0).unwrap();
    assert!(setup.ok("apply -f $DIR/blue.yaml --dry-run").contains("no changes"));
    until_members_are_known(&mut setup).await;
    change(&setup, "set blue --mode off");
    asterism_rig::until_true("no host is listed", || !setup.ok("firewall show blue").contains("p1/a")).await;
    setup.check(expect![[r#"
        $ firewall show blue
        network:        blue
        mode:           off (all traffic passes, and nothing is recorded)
        fail:           closed
        routers:        vm:gw
        matches no VM:  vm:gw, tag:web, mac:52:54:00:00:00:07

        RULE     ACTION  FROM         TO   PORTS                HITS
        sql      allow   web          db   tcp/5432             0
        site     allow   10.9.0.0/16  web  tcp/8000-8099, icmp  0
        default  deny    any          any  any                  0

        GROUP  SELECTORS
        db     vm:db1, mac:52:54:00:00:00:07
        web    tag:web

        SELECTOR  ONLY ADDRESSES
        vm:db1    192.168.7.2

        VM    MAC                GROUPS  TAGS
        db1   02:00:00:00:00:02  db      -
        web1  02:00:00:00:00:01  -       -
        $ firewall refused blue
        FROM  TO  PORT  PACKETS  AGE  HOST  NOW
        ! note: the mode is off (all traffic passes, and nothing is recorded)
        $ firewall group blue db --remove
        ! asterctl: firewall of network `blue`: rule `sql` uses group `db`; remove the rule first
        exit 3
        $ firewall allow blue ssh --to db1
        ! asterctl: firewall of network `blue`: rule `ssh`: to: there is no group `db1`, only db, web; for a VM, write vm:db1
        exit 3
        $ firewall remove blue ssh
        ! asterctl: firewall of network `blue`: there is no rule `ssh`, only sql, site
        exit 3
    "#]]);
    for words in ["set blue", "group blue db", "addresses blue vm:db1", "allow blue ssh tcp/70000"] {
        setup.exits(2, &format!("firewall {words}"));
    }
    for words in [
        "remove blue sql",
        "remove blue site",
        "group blue web --remove",
        "group blue db --remove",
        "addresses blue vm:db1 --remove",
        "set blue --mode audit --no-routers",
    ] {
        change(&setup, words);
    }
    assert_eq!(setup.ok("export"), empty);
    change(&setup, "delete blue");
    assert_eq!(setup.ok("export"), without);
    assert!(setup.exits(4, "firewall show blue").contains("has no firewall"));
    assert!(setup.ok("audit").contains("tcp/5432"));
});

test!(previews_warn_and_traces_name_the_rule, |setup| {
    network(&mut setup).await;
    setup.check(expect![[r#"
        $ firewall set blue --mode enforce --dry-run
        ~ network/blue
            firewall.mode: (none) -> enforce
            firewall.default: (none) -> deny
            firewall.fail: (none) -> closed
            ! traffic may pause for up to 1 s: bare on p1/a, db1 on p1/a, web1 on p1/a
            ! the rules are enforced without an audit, so it is unknown what they refuse: bare on p1/a, db1 on p1/a, web1 on p1/a
            ! VMs are cut off whose port has no attached-mac, or the MAC address of another VM: bare on p1/a
        0 to create, 1 to change, 0 to remove (dry run)
        exit 10
        $ firewall allow blue sql --from vm:web1 --to vm:dbl tcp/5432 --wait committed
        ! asterctl: firewall of network `blue`: no mode is chosen, so this would have no effect; first run `asterctl firewall set blue --mode MODE` with audit, enforce or off
        exit 3
    "#]]);
    assert!(change(&setup, "set blue --mode audit").contains("traffic may pause for up to 1 s"));
    let mistyped = change(&setup, "allow blue sql --from vm:web1 --to vm:dbl tcp/5432");
    assert!(mistyped.contains("no VM of this network matches vm:dbl"), "{mistyped}");
    until_members_are_known(&mut setup).await;
    assert!(!change(&setup, "allow blue sql --from vm:web1 --to vm:db1 tcp/5432").contains("warning"));
    // The exit code also depends on the missing switch.
    let traced = |words: &str, expected: &str| {
        let shown = String::from_utf8(setup.run(&format!("trace {words}")).stdout).unwrap();
        assert!(shown.contains(expected), "{words}: {shown}");
    };
    traced(
        "web1 db1 tcp/22",
        "all traffic passes in mode audit. When enforced: tcp/22 is refused by default",
    );
    change(&setup, "set blue --mode enforce");
    change(&setup, "addresses blue vm:web1 10.0.0.1");
    traced("web1 db1", "firewall: 1 rule, default deny; add a port");
    traced("web1 db1 tcp/5432", "firewall: tcp/5432 is allowed by rule sql");
    traced("web1 db1 tcp/5432 --from-address 10.0.0.2", "the sender may not use this address");
    traced("bare db1", "it has no attached-mac");
    assert!(setup.exits(9, "trace db1 web1 tcp/5432 -o json").contains("firewall_refuses"));
    assert!(setup.ok("network show blue").contains("enforce, 1 rule, default deny, fail closed"));
    assert!(setup.ok("network list").contains("enforce"));

    for words in ["remove blue sql", "deny blue all --before sql", "set blue --mode audit", "delete blue"] {
        let (code, shown) = on_a_terminal(&setup, &format!("firewall {words}"), "\n");
        assert!(code == 2 && shown.contains("[y/N]"), "{words}: {shown}");
    }
    assert_eq!(on_a_terminal(&setup, "firewall allow blue ping icmp --wait committed", "\n").0, 0);
});

test!(doubtful_rules_are_named_and_an_export_undoes_all, |setup| {
    network(&mut setup).await;
    let without = setup.ok("export");
    change(&setup, "set blue --mode audit --limits on --max-macs 8 --exempt vm:db1");
    until_members_are_known(&mut setup).await;
    change(&setup, "set blue --limits on --max-broadcasts 50");
    change(&setup, "macs blue vm:web1 00:00:5e:00:01:07");
    setup.check(expect![[r#"
        $ firewall allow blue icmp
        ! asterctl: `icmp` is the rule's name, and without a PORT it matches all traffic; expected `icmp icmp` or `icmp any`
        exit 2
        $ firewall allow blue 443
        ! asterctl: `443` is the rule's name, and without a PORT it matches all traffic; expected `443 tcp/443` or `443 any`
        exit 2
        $ firewall allow blue vrrp --to ip:10.0.0.0/8 --wait committed
        network blue: rule vrrp is `allow from any to ip:10.0.0.0/8 any` (committed, revision [..])
        ! warning: `vrrp` is the rule's name, and without a PORT it matches all traffic; expected `vrrp vrrp` or `vrrp any`
        ! warning: network/blue: once the rules are enforced, connections become allowed by rule vrrp (00:00:5e:00:01:07, db1, web1 -> 00:00:5e:00:01:07, db1, web1 any): db1, web1
        $ firewall deny blue ban --from 10.0.0.3 --to ip:10.0.0.1 gre --wait committed
        network blue: rule ban is `deny from 10.0.0.3 to ip:10.0.0.1 gre` (committed, revision [..])
        ! warning: network/blue: an earlier rule takes traffic from ban (behind vrrp); the first match counts, and `--before` moves a rule
        $ firewall set blue --limits on --max-macs 0
        ! asterctl: firewall of network `blue`: limits.max_macs: 0 is not valid; expected 1 to 4096
        exit 3
        $ firewall set blue --limits off --max-macs 9
        ! asterctl: --limits: expected `on` beside --max-broadcasts, --max-macs, --exempt and --no-exempt
        exit 2
    "#]]);
    let shown = setup.ok("firewall show blue");
    for part in ["50 broadcasts a second, 8 MAC addresses", "vm:db1", "00:00:5e:00:01:07"] {
        assert!(shown.contains(part), "{shown}");
    }
    change(&setup, "set blue --mode enforce --fail open");
    let deletion = setup.run("network delete blue --dry-run");
    assert!(String::from_utf8([deletion.stdout, deletion.stderr].concat()).unwrap().contains("unfiltered"));

    fs::write(setup.path("before.yaml"), &without).unwrap();
    setup.ok("network update blue --tunnels own --mtu 1450 --yes --wait committed");
    setup.ok("apply -f $DIR/before.yaml --yes --wait committed");
    assert!(setup.exits(4, "firewall show blue").contains("has no firewall"));
    assert!(setup.ok("export").contains("  tunnels: shared\n  interfaces: {}\n  firewall"));
});

test!(each_kind_of_change_warns_of_what_it_opens_without_saying_so, |setup| {
    network(&mut setup).await;
    change(&setup, "set blue --mode enforce");
    until_members_are_known(&mut setup).await;
    let spelled_out = change(&setup, "allow blue sql --from vm:web1 --to vm:db1 tcp/5432");
    assert!(!spelled_out.contains("warning"), "{spelled_out}");
    assert!(change(&setup, "allow blue out --to 0.0.0.0/0").contains("write `outside`"));
    let opened =
        "warning: network/blue: connections become allowed by rule out (web1 -> db1 any but tcp/5432";
    let assert_warns = |text: String| assert!(text.contains(opened), "{text}");
    assert_warns(change(&setup, "addresses blue vm:db1 192.168.7.2 --yes"));

    let (export, backup) = (setup.path("open.yaml"), setup.path("open.snapshot"));
    fs::write(&export, setup.ok("export")).unwrap();
    setup.ok(&format!("backup save {}", backup.display()));
    for undo in [
        format!("apply -f {} --wait committed -o json", export.display()),
        format!("backup restore {}", backup.display()),
    ] {
        change(&setup, "addresses blue vm:db1 --remove --yes");
        assert_warns(setup.ok(&format!("{undo} --yes")));
    }

    change(&setup, "allow blue out --to outside --yes");
    change(&setup, "addresses blue vm:db1 --remove --yes");
    let pinned = change(&setup, "addresses blue vm:db1 192.168.7.2 --yes");
    assert!(!pinned.contains("become allowed"), "{pinned}");
    assert!(change(&setup, "set blue --fail open --yes").contains("unfiltered"));
});

test!(a_file_beyond_a_limit_is_refused_at_the_first_entry_too_many, |setup| {
    let rule =
        |number| format!("    - {{name: r{number}, action: allow, from: any, to: any, ports: [any]}}\n");
    let host = |number| format!("- name: p1/h{number}\n");
    let firewall = "networks:\n- name: n\n  pools: {}\n  firewall:\n    rules:\n";
    // A reader that went on would stop at the last line instead.
    for (text, limit) in [
        (firewall.to_owned() + &String::from_iter((0..2100).map(rule)), "`rules`; the limit is 2000"),
        ("hosts:\n".to_owned() + &String::from_iter((0..4200).map(host)), "`hosts`; the limit is 4096"),
    ] {
        fs::write(setup.path("large.yaml"), text + "\t]").unwrap();
        let refusal = setup.exits(3, &format!("apply -f {}", setup.path("large.yaml").display()));
        assert!(refusal.contains("large.yaml:") && refusal.contains(limit), "{refusal}");
    }
});
