//! Commands about VMs: confirmation before they lose a network, VIF maps, listing and tracing.

use std::{
    fs::File,
    io::{Read as _, Write as _},
};

use asterism_api::v1;
use asterism_rig::{pool::pool, until_true};
use asterism_xapi_sim::Simulator;
use expect_test::expect;
use nix::{
    fcntl::{FcntlArg, OFlag, fcntl},
    pty::openpty,
};

use crate::setup::Setup;

/// The network `blue` over two XCP-ng pools. In `p1`, the VM `web` runs and `db` is halted.
async fn xapi_pools(setup: &mut Setup) -> [Simulator; 2] {
    let pools = [pool(91, 1), pool(92, 1)];
    setup.cluster.add_xapi_pool("p1", &pools[0]).await;
    setup.cluster.add_xapi_pool("p2", &pools[1]).await;
    setup.ok("network create blue --pool p1:xenbr1 --pool p2:xenbr1 --wait committed");
    let has_blue = |pool: &Simulator| pool.database().find_by_name("network", "blue").is_some();
    until_true("both pools have the network", || pools.iter().all(has_blue)).await;
    pools[0].create_vm("web", &["blue"]);
    until_true("the VM starts", || pools[0].start_vm("web", "h1").is_ok()).await;
    pools[0].create_vm("db", &["blue"]);
    until_both_are_named(setup).await;
    pools
}

/// The leader sees a VM's interface first, and then looks up its name.
async fn until_both_are_named(setup: &mut Setup) {
    let has_both =
        |list: &v1::ListNetworksResponse| list.networks[0].vms.iter().map(|vm| &vm.name).eq(["db", "web"]);
    setup.cluster.until_answer("the VMs are named", v1::ListNetworksRequest::default(), has_both).await;
}

/// The network `blue` on the plain host `p1/a`, with these ports: names and further arguments of `add-port`.
async fn plain_host(setup: &mut Setup, ports: &[(&str, &str)]) {
    setup.add_pool("p1", &["a"]);
    setup.ok("network create blue --pool p1:storage");
    setup.ok("network create red --pool p1:storage");
    for (port, settings) in ports {
        let bridge = if port.starts_with("red") { "ast2" } else { "ast1" };
        let line = format!("add-port {bridge} {port} {settings}");
        setup.hosts[0].vsctl(&Vec::from_iter(line.split_whitespace()));
    }
    let has_all = |list: &v1::ListVmsResponse| list.interfaces.len() == ports.len();
    setup.cluster.until_answer("the ports are known", v1::ListVmsRequest::default(), has_all).await;
}

/// Runs the program on a pseudo-terminal and types `answer`. Returns the exit code and the terminal's output.
pub fn on_a_terminal(setup: &Setup, words: &str, answer: &str) -> (i32, String) {
    with_terminal(setup, words, answer, false)
}

/// Likewise, and stdout may go to the terminal too.
pub fn with_terminal(setup: &Setup, words: &str, answer: &str, has_stdout: bool) -> (i32, String) {
    let terminal = openpty(None, None).unwrap();
    let mut screen = File::from(terminal.master);
    screen.write_all(answer.as_bytes()).unwrap();
    let mut command = setup.command(words);
    if has_stdout {
        command.stdout(terminal.slave.try_clone().unwrap());
    }
    let status = command.stdin(terminal.slave.try_clone().unwrap()).stderr(terminal.slave).status();
    // The output is complete. Children of other tests may keep the terminal open, so don't wait for more.
    fcntl(&screen, FcntlArg::F_SETFL(OFlag::O_NONBLOCK)).unwrap();
    let mut shown = Vec::new();
    let _ = screen.read_to_end(&mut shown);
    (status.unwrap().code().unwrap(), String::from_utf8(shown).unwrap())
}

test!(a_script_is_warned_and_goes_on, |setup| {
    let _pools = xapi_pools(&mut setup).await;
    setup.check(expect![[r#"
        $ network update blue --remove-pool p2 --wait committed
        network blue updated (committed, revision [..])
        $ network update blue --pool p2:xenbr1 --wait committed
        network blue updated (committed, revision [..])
        $ network update blue --remove-pool p1 --wait committed
        network blue updated (committed, revision [..])
        ! warning: network/blue: in pool p1, VMs lose this network: db, web
    "#]]);
    setup.ok("network update blue --pool p1:xenbr1 --wait committed");
    until_both_are_named(&mut setup).await;
    assert!(
        setup
            .ok("network delete blue --wait committed")
            .contains("warning: network/blue: VMs lose this network: db, web")
    );
});

test!(a_terminal_gets_a_confirmation_prompt, |setup| {
    let _pools = xapi_pools(&mut setup).await;
    let (code, shown) = on_a_terminal(&setup, "network delete blue --wait committed", "\n");
    assert!(code == 2 && shown.contains("db, web"), "{code}: {shown}");
    assert!(shown.contains("Apply this change? [y/N]") && shown.contains("nothing was changed"), "{shown}");
    let (code, shown) = on_a_terminal(&setup, "network delete blue --wait committed --yes", "");
    assert!(code == 0 && !shown.contains("[y/N]"), "{code}: {shown}");
    setup.exits(4, "network show blue");
});

test!(each_command_that_disconnects_a_vm_of_a_plain_host_asks_first, |setup| {
    plain_host(&mut setup, &[("web", "")]).await;
    setup.ok("pool add p2");
    let before = setup.ok("export");
    for words in [
        "network delete blue",
        "network update blue --pool p2:storage --remove-pool p1",
        "network update blue --encrypted on --mtu 1400",
        "host remove p1/a",
        "host remove p1/a --force",
    ] {
        let (code, shown) = on_a_terminal(&setup, words, "\n");
        assert!(code == 2 && shown.contains(": web on p1/a") && shown.contains("[y/N]"), "{words}: {shown}");
    }
    assert_eq!(setup.ok("export"), before);
    assert_eq!(on_a_terminal(&setup, "network delete red", "\n").0, 0, "it has no VMs");
});

test!(a_yes_deletes, |setup| {
    let _pools = xapi_pools(&mut setup).await;
    let (code, shown) = on_a_terminal(&setup, "network delete blue --wait committed", "y\n");
    assert!(code == 0 && shown.contains("[y/N]"), "{code}: {shown}");
    setup.exits(4, "network show blue");
});

test!(a_vif_map_is_printed_for_xe_and_xen_orchestra, |setup| {
    let _pools = xapi_pools(&mut setup).await;
    until_true("the network is known in both pools", || {
        setup.run("pool vif-map web --to p2").status.success()
    })
    .await;
    setup.check(expect![[r#"
        $ pool vif-map web --to p2
        VM:    web ([..])
        from:  p1
        to:    p2
        DEVICE  NETWORK  VIF                                   TARGET NETWORK
        0       blue     [..]  [..]
        for `xe vm-migrate`:
        vif:[..]=[..]
        $ pool vif-map web --to p2 -o json
        {
          "api": "asterism/v1",
          "kind": "VifMap",
          "vm": "web",
          "uuid": "[..]",
          "pool": "p1",
          "to": "p2",
          "vifs": [
            {
              "uuid": "[..]",
              "device": "0",
              "snapshot": "",
              "network": "blue",
              "to_network": "[..]",
              "problem": ""
            }
          ],
          "map": {
            "[..]": "[..]"
          },
          "xe": "vif:[..]=[..]"
        }
        $ network update blue --remove-pool p2 --wait committed
        network blue updated (committed, revision [..])
        $ pool vif-map web --to p2
        VM:    web ([..])
        from:  p1
        to:    p2
        DEVICE  NETWORK  VIF                                   TARGET NETWORK
        0       blue     [..]  network blue does not span pool p2: `asterctl network update blue --pool p2:TRANSPORT`
        ! asterctl: interfaces without a network in the target pool: 1
        exit 9
    "#]]);
});

test!(the_dry_run_of_a_restore_follows_networks_by_id_and_lists_their_vms, |setup| {
    plain_host(&mut setup, &[("kept0", "")]).await;
    setup.ok("backup save $DIR/snapshot");
    setup.ok("network rename blue azure");
    setup.ok("network create blue --pool p1:storage");
    setup.attach(0, "ast3", "lost0").await;
    setup.ok("host update p1/a --transport storage,mtu=9000");
    setup.check(expect![[r#"
        $ backup restore $DIR/snapshot --dry-run
        ~ host/p1/a
            transports.storage.mtu: 9000 -> 1500
        ~ network/blue
            name: azure -> blue
        - network/blue
            ! VMs lose this network: lost0 on p1/a
        0 to create, 2 to change, 1 to remove (dry run)
        exit 10
    "#]]);
});

test!(vms_are_listed_and_found, |setup| {
    let web = "-- set Interface vnet0 external_ids:vm-id=web external_ids:attached-mac=\"0a:00:00:00:00:01\"";
    plain_host(&mut setup, &[("tap100i0", ""), ("vnet0", web)]).await;
    setup.check(expect![[r#"
        $ vm find nobody
        VM  NETWORK  HOST  PORT  MAC  ADDRESSES  SENT  RECEIVED
        ! asterctl: no running VM `nobody` is on a private network
        exit 4
    "#]]);
    setup.ok("host add p1/b --ovsdb unix:$DIR/absent --transport storage=10.20.1.2");
    setup.check(expect![[r#"
        $ vm list
        VM   NETWORK  HOST  PORT      MAC                ADDRESSES  SENT  RECEIVED
        100  blue     p1/a  tap100i0  -                  -          -     -
        web  blue     p1/a  vnet0     0a:00:00:00:00:01  -          -     -
        ! warning: no answer from p1/b: VMs on these hosts are missing, or shown as last seen
        $ vm find web -o json
        {
          "api": "asterism/v1",
          "kind": "VmList",
          "index": [..],
          "items": [
            {
              "name": "",
              "vm": "web",
              "network": "blue",
              "deleted_network": null,
              "host": "p1/a",
              "port": "vnet0",
              "mac": "0a:00:00:00:00:01",
              "interface": "",
              "vlan": null,
              "addresses": [],
              "mtu": null,
              "link": "unknown",
              "error": "",
              "last_seen": null,
              "is_waiting": false
            }
          ]
        }
        ! warning: no answer from p1/b: VMs on these hosts are missing, or shown as last seen
    "#]]);
});

test!(a_waiting_port_is_marked_and_no_end_of_a_trace, |setup| {
    let set = |port: &str, vm: u8, mac: u8, columns: &str| {
        format!(
            "-- set Interface {port} external_ids:vm-id={vm} external_ids:attached-mac=\"02:00:00:00:00:0{mac}\" {columns}"
        )
    };
    let ports = [
        ("web", set("web", 1, 1, "")),
        ("old", set("old", 2, 2, "statistics:rx_packets=9")),
        ("new", set("new", 2, 2, "link_state=down mtu=9000")),
        ("backup", set("backup", 3, 2, "statistics:rx_packets=0")),
    ];
    plain_host(&mut setup, &ports.each_ref().map(|(port, settings)| (*port, settings.as_str()))).await;
    let two_wait = |list: &v1::ListVmsResponse| {
        list.interfaces.iter().map(|it| it.is_waiting).eq([false, true, false, true])
    };
    setup.cluster.until_answer("two ports wait", v1::ListVmsRequest::default(), two_wait).await;
    let two_run = |list: &v1::ListNetworksResponse| list.networks[0].vm_count == Some(2);
    setup.cluster.until_answer("two VMs count", v1::ListNetworksRequest::default(), two_run).await;
    setup.check(expect![[r#"
        $ vm find 02:00:00:00:00:02
        VM  NETWORK  HOST  PORT              MAC                ADDRESSES  SENT  RECEIVED
        2   blue     p1/a  new (waiting)     02:00:00:00:00:02  -          -     -
        2   blue     p1/a  old               02:00:00:00:00:02  -          -     -
        3   blue     p1/a  backup (waiting)  02:00:00:00:00:02  -          -     -
        $ trace 1 02:00:00:00:00:02
        network blue
        VM OR HOST  HOST  PORT  MAC                LINK     MTU  VLAN
        1           p1/a  web   02:00:00:00:00:01  unknown  -    -
        2           p1/a  old   02:00:00:00:00:02  unknown  -    -
        path: p1/a
        SEVERITY  WHAT
        note      port new on p1/a is waiting: its VM migrates, or is paused; leave the port to its hypervisor
        note      port backup on p1/a is waiting: its VM migrates, or is paused; leave the port to its hypervisor
        $ trace 2 1
        network blue
        VM OR HOST  HOST  PORT  MAC                LINK     MTU  VLAN
        2           p1/a  old   02:00:00:00:00:02  unknown  -    -
        1           p1/a  web   02:00:00:00:00:01  unknown  -    -
        path: p1/a
        SEVERITY  WHAT
        note      port new on p1/a is waiting: its VM migrates, or is paused; leave the port to its hypervisor
        $ trace 1 new
        network blue
        VM OR HOST  HOST  PORT  MAC                LINK     MTU   VLAN
        1           p1/a  web   02:00:00:00:00:01  unknown  -     -
        2           p1/a  new   02:00:00:00:00:02  down     9000  -
        path: p1/a
        SEVERITY  WHAT
        note      port new on p1/a is waiting: its VM migrates, or is paused; leave the port to its hypervisor
        $ network delete blue --dry-run
        - network/blue
            ! VMs lose this network: backup on p1/a, old on p1/a, web on p1/a
        0 to create, 0 to change, 1 to remove (dry run)
        ! warning: network/blue: to undo this, run `asterctl network restore blue`
        exit 10
    "#]]);
});

test!(the_path_between_two_vms_is_traced, |setup| {
    let mail = "-- set Interface red0 external_ids:vm-id=mail";
    plain_host(&mut setup, &[("tap1i0", ""), ("tap2i0", ""), ("tap3i0", "tag=5"), ("red0", mail)]).await;
    setup.check(expect![[r#"
        $ trace 1 2
        network blue
        VM OR HOST  HOST  PORT    MAC  LINK     MTU  VLAN
        1           p1/a  tap1i0  -    unknown  -    -
        2           p1/a  tap2i0  -    unknown  -    -
        path: p1/a
        no problem on this path. If the VMs do not reach each other, check their addresses, firewalls and MTU (at most 1446; 1442 with a VLAN tag)
        $ trace 1 mail
        ! asterctl: no network connects 1 (on blue) and mail (on red)
        exit 9
        $ trace 1 3
        network blue
        VM OR HOST  HOST  PORT    MAC  LINK     MTU  VLAN
        1           p1/a  tap1i0  -    unknown  -    -
        3           p1/a  tap3i0  -    unknown  -    5
        path: p1/a
        SEVERITY  WHAT
        broken    port tap1i0 has no VLAN tag, and port tap3i0 VLAN tag 5; give both the same tag: `ovs-vsctl set port PORT tag=TAG`, or `clear port PORT tag`
        exit 9
        $ trace 1 nobody
        ! asterctl: no VM `nobody` is on a private network: if it is running, its interface is not attached to one
        exit 4
        $ trace 1 p1/x
        ! asterctl: host: there is no host `p1/x`; hosts of that pool: a
        exit 4
    "#]]);
    // A problem that only a switch reports.
    setup.relay.edit_answers("Verify", |found: &mut v1::Verification| {
        found.problems = vec![v1::Problem {
            network: Some("blue".into()),
            host: Some("p1/a".into()),
            kind: v1::problem::Kind::FramesLost.into(),
            severity: v1::problem::Severity::Broken.into(),
            text: "host p1/a: bridge ast1 forwards nothing".into(),
            remedy: "set `fail_mode=standalone`".into(),
            ..Default::default()
        }];
    });
    setup.check(expect![[r#"
        $ trace 1 2
        network blue
        VM OR HOST  HOST  PORT    MAC  LINK     MTU  VLAN
        1           p1/a  tap1i0  -    unknown  -    -
        2           p1/a  tap2i0  -    unknown  -    -
        path: p1/a
        SEVERITY  WHAT
        broken    host p1/a: bridge ast1 forwards nothing; set `fail_mode=standalone`
        exit 9
        $ trace 1 2 -o json
        {
          "api": "asterism/v1",
          "kind": "TraceList",
          "index": [..],
          "items": [
            {
              "network": "blue",
              "from": {
                "name": "1",
                "host": "p1/a",
                "port": "tap1i0",
                "mac": "",
                "vlan": null,
                "mtu": null,
                "link": "unknown"
              },
              "to": {
                "name": "2",
                "host": "p1/a",
                "port": "tap2i0",
                "mac": "",
                "vlan": null,
                "mtu": null,
                "link": "unknown"
              },
              "path": [
                "p1/a"
              ],
              "tunnels": [],
              "problems": [
                {
                  "severity": "broken",
                  "kind": "frames_lost",
                  "network": "blue",
                  "host": "p1/a",
                  "peer": null,
                  "text": "host p1/a: bridge ast1 forwards nothing",
                  "remedy": "set `fail_mode=standalone`"
                }
              ],
              "mtu": 1446
            }
          ]
        }
        ! {
        !   "api": "asterism/v1",
        !   "kind": "Error",
        !   "class": "not_well",
        !   "message": "host p1/a: bridge ast1 forwards nothing"
        ! }
        exit 9
    "#]]);
    setup.ok("vm find p1/1");
    // Only XCP-ng pools have names, which need not be unique.
    setup.relay.edit_requests("ListVms", |request: &mut v1::ListVmsRequest| request.find = None);
    setup.relay.edit_answers("ListVms", |list: &mut v1::ListVmsResponse| {
        list.interfaces.iter_mut().for_each(|interface| interface.name = "same".into());
    });
    assert!(
        setup
            .exits(2, "trace same p1/1")
            .contains("`same` names several VMs: give one of mail, p1/1, p1/2, p1/3")
    );
});
