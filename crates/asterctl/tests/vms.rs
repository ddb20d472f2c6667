//! Commands about VMs: confirmation before they lose a network, VIF maps, listing and tracing.

use std::{
    fs::File,
    io::{Read as _, Write as _},
    process::Command,
};

use asterism_api::v1;
use expect_test::expect;
use nix::pty::openpty;

use crate::setup::Setup;

async fn setup() -> Setup {
    let setup = Setup::new(1).await;
    let create = "network create blue --pool p1:storage --pool p2:storage --wait committed";
    for words in ["pool add p1", "pool add p2", create] {
        assert!(setup.run(words).await.status.success(), "{words}");
    }
    let vm = |name: &str, is_plugged| v1::PoolVm {
        pool: "p1".into(),
        name: name.into(),
        kind: v1::pool_vm::Kind::Vm.into(),
        is_plugged,
        ..Default::default()
    };
    setup.cluster.set_vms(vec![vm("web", true), vm("db", false)]);
    setup
}

/// Runs the program on a pseudo-terminal and types `answer`. Returns the exit code and the terminal's output.
async fn on_a_terminal(setup: &Setup, words: &str, answer: &str) -> (i32, String) {
    let terminal = openpty(None, None).unwrap();
    let mut command: Command = setup.command(words);
    command.stdin(terminal.slave.try_clone().unwrap()).stderr(terminal.slave);
    let answer = answer.to_owned();
    let run = move || {
        let mut screen = File::from(terminal.master);
        screen.write_all(answer.as_bytes()).unwrap();
        let status = command.status().unwrap();
        // Reading ends only when all handles of the slave side are closed.
        drop(command);
        let mut shown = Vec::new();
        let _ = screen.read_to_end(&mut shown);
        (status.code().unwrap(), String::from_utf8(shown).unwrap())
    };
    tokio::task::spawn_blocking(run).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_script_is_warned_and_goes_on() {
    let setup = setup().await;
    setup.check("network update blue --remove-pool p2 --wait committed", expect![[r#"
        exit 0
        stdout:
        network blue updated (committed, revision 4)
        stderr:
        note: pool p1 has no hosts yet, so the network does not reach it; add one with `asterctl host add p1/NAME ...`
    "#]]).await;
    setup.run("network update blue --pool p2:storage --wait committed").await;
    setup.check("network update blue --remove-pool p1 --wait committed", expect![[r#"
        exit 0
        stdout:
        network blue updated (committed, revision 6)
        stderr:
        warning: VMs have interfaces on network blue: web, db (unplugged) in pool p1; the interfaces stay, but no longer reach VMs on other hosts
        note: pool p2 has no hosts yet, so the network does not reach it; add one with `asterctl host add p2/NAME ...`
    "#]]).await;
    setup.check("network delete blue --wait committed", expect![[r#"
        exit 0
        stdout:
        network blue deleted (committed, revision 7)
        stderr:
        warning: VMs have interfaces on network blue: web, db (unplugged) in pool p1; the interfaces stay, but no longer reach VMs on other hosts
    "#]]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_terminal_gets_a_confirmation_prompt() {
    let setup = setup().await;
    let delete = "network delete blue --wait committed";
    let (code, shown) = on_a_terminal(&setup, delete, "\n").await;
    assert!(code == 2 && shown.contains("web, db (unplugged) in pool p1"), "{code}: {shown}");
    assert!(shown.contains("Delete network blue? [y/N]") && shown.contains("nothing was changed"), "{shown}");
    assert_eq!(setup.cluster.state().networks().len(), 1);
    let (code, shown) = on_a_terminal(&setup, &format!("{delete} --yes"), "").await;
    assert!(code == 0 && !shown.contains("[y/N]"), "{code}: {shown}");
    assert_eq!(setup.cluster.state().networks().len(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_yes_deletes() {
    let setup = setup().await;
    let (code, shown) = on_a_terminal(&setup, "network delete blue --wait committed", "y\n").await;
    assert_eq!(code, 0, "{shown}");
    assert_eq!(setup.cluster.state().networks().len(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_vif_map_is_printed_for_xe_and_xen_orchestra() {
    let setup = setup().await;
    let vif = |uuid: &str, to_network: &str, problem: &str| v1::MappedVif {
        uuid: uuid.into(),
        device: "0".into(),
        snapshot: String::new(),
        network: "blue".into(),
        to_network: to_network.into(),
        problem: problem.into(),
    };
    let mut map = v1::VifMap {
        vm: "web".into(),
        uuid: "a1".into(),
        pool: "p1".into(),
        to: "p2".into(),
        vifs: vec![vif("b1", "c1", ""), vif("b2", "c2", "")],
    };
    setup.cluster.set_vif_map(map.clone());
    setup
        .check(
            "pool vif-map web --to p2",
            expect![[r#"
        exit 0
        stdout:
        VM:    web (a1)
        from:  p1
        to:    p2
        DEVICE  NETWORK  VIF  TARGET NETWORK
        0       blue     b1   c1
        0       blue     b2   c2
        for `xe vm-migrate`:
        vif:b1=c1 vif:b2=c2
    "#]],
        )
        .await;
    setup
        .check(
            "pool vif-map web --to p2 -o json",
            expect![[r#"
        exit 0
        stdout:
        {
          "api": "asterism/v1",
          "kind": "VifMap",
          "vm": "web",
          "uuid": "a1",
          "pool": "p1",
          "to": "p2",
          "vifs": [
            {
              "uuid": "b1",
              "device": "0",
              "snapshot": "",
              "network": "blue",
              "to_network": "c1",
              "problem": ""
            },
            {
              "uuid": "b2",
              "device": "0",
              "snapshot": "",
              "network": "blue",
              "to_network": "c2",
              "problem": ""
            }
          ],
          "map": {
            "b1": "c1",
            "b2": "c2"
          },
          "xe": "vif:b1=c1 vif:b2=c2"
        }
    "#]],
        )
        .await;
    map.vifs[1] = vif("b2", "", "network blue does not span pool p2");
    setup.cluster.set_vif_map(map);
    setup
        .check(
            "pool vif-map web --to p2",
            expect![[r#"
        exit 9
        stdout:
        VM:    web (a1)
        from:  p1
        to:    p2
        DEVICE  NETWORK  VIF  TARGET NETWORK
        0       blue     b1   c1
        0       blue     b2   network blue does not span pool p2
        for `xe vm-migrate`:
        vif:b1=c1
        stderr:
        asterctl: interfaces without a network in the target pool: 1
    "#]],
        )
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn vms_are_listed_and_found() {
    let setup = setup().await;
    let interface = |name: &str, vm: &str, port: &str, mac: &str| v1::VmInterface {
        network: "blue".into(),
        host: "p1/a".into(),
        port: port.into(),
        mac: mac.into(),
        vm: vm.into(),
        name: name.into(),
        ..Default::default()
    };
    setup.cluster.set_vm_list(v1::ListVmsResponse {
        mark: None,
        interfaces: vec![
            interface("", "100", "tap100i0", ""),
            interface("web", "5c1a", "vif1.0", "0a:00:00:00:00:01"),
        ],
        silent_hosts: vec!["p1/b".into()],
    });
    setup
        .check(
            "vm list",
            expect![[r#"
                exit 0
                stdout:
                VM   NETWORK  HOST  PORT      MAC                ADDRESSES
                100  blue     p1/a  tap100i0  -                  -
                web  blue     p1/a  vif1.0    0a:00:00:00:00:01  -
                stderr:
                warning: no answer from p1/b: VMs on these hosts are missing
            "#]],
        )
        .await;
    setup
        .check(
            "vm find web -o json",
            expect![[r#"
                exit 0
                stdout:
                {
                  "api": "asterism/v1",
                  "kind": "VmList",
                  "index": 0,
                  "items": [
                    {
                      "name": "web",
                      "vm": "5c1a",
                      "network": "blue",
                      "host": "p1/a",
                      "port": "vif1.0",
                      "mac": "0a:00:00:00:00:01",
                      "interface": "",
                      "vlan": null,
                      "addresses": [],
                      "mtu": null,
                      "link": "unknown",
                      "error": ""
                    }
                  ]
                }
                stderr:
                warning: no answer from p1/b: VMs on these hosts are missing
            "#]],
        )
        .await;
    setup.cluster.set_vm_list(v1::ListVmsResponse::default());
    setup
        .check(
            "vm find nobody",
            expect![[r#"
                exit 4
                stdout:
                VM  NETWORK  HOST  PORT  MAC  ADDRESSES
                stderr:
                asterctl: no VM `nobody` is on a private network
            "#]],
        )
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_path_between_two_vms_is_traced() {
    let setup = setup().await;
    let interface = |name: &str, vm: &str, network: &str| v1::VmInterface {
        network: network.into(),
        host: "p1/a".into(),
        port: format!("vif{vm}.0"),
        vm: vm.into(),
        name: name.into(),
        ..Default::default()
    };
    setup.cluster.set_vm_list(v1::ListVmsResponse {
        interfaces: vec![
            interface("web", "1", "blue"),
            interface("db", "2", "blue"),
            interface("mail", "3", "red"),
            v1::VmInterface { vlan: Some(5), ..interface("log", "6", "blue") },
            interface("twin", "4", "blue"),
            interface("twin", "5", "blue"),
        ],
        ..Default::default()
    });
    setup.check("trace web db", expect![[r#"
        exit 0
        stdout:
        network blue
        VM OR HOST  HOST  PORT    MAC  LINK     MTU  VLAN
        web         p1/a  vif1.0  -    unknown  -    -
        db          p1/a  vif2.0  -    unknown  -    -
        path: p1/a
        no problem on this path. If the VMs do not reach each other, check their addresses, firewalls and MTU (at most 1430; 1426 with a VLAN tag)
    "#]]).await;
    setup
        .check(
            "trace web mail",
            expect![[r#"
        exit 9
        stderr:
        asterctl: no network connects web (on blue) and mail (on red)
    "#]],
        )
        .await;
    setup.check("trace web log", expect![[r#"
        exit 9
        stdout:
        network blue
        VM OR HOST  HOST  PORT    MAC  LINK     MTU  VLAN
        web         p1/a  vif1.0  -    unknown  -    -
        log         p1/a  vif6.0  -    unknown  -    5
        path: p1/a
        SEVERITY  WHAT
        broken    port vif1.0 has no VLAN tag, and port vif6.0 VLAN tag 5; give both the same tag: `ovs-vsctl set port PORT tag=TAG`, or `clear port PORT tag`
        stderr:
        asterctl: port vif1.0 has no VLAN tag, and port vif6.0 VLAN tag 5
    "#]]).await;
    setup
        .check(
            "trace web twin",
            expect![[r#"
        exit 2
        stderr:
        asterctl: `twin` names several VMs: give one of 4, 5
    "#]],
        )
        .await;
    setup.check("trace web nobody", expect![[r#"
        exit 4
        stderr:
        asterctl: no VM `nobody` is on a private network: if it is running, its interface is not attached to one
    "#]]).await;
    setup
        .check(
            "trace web p1/x",
            expect![[r#"
        exit 4
        stderr:
        asterctl: host: there is no host `p1/x`; there are no hosts of that pool
    "#]],
        )
        .await;
    setup.cluster.set_verification(v1::Verification {
        problems: vec![v1::Problem {
            network: Some("blue".into()),
            host: Some("p1/a".into()),
            kind: v1::problem::Kind::FramesLost.into(),
            severity: v1::problem::Severity::Broken.into(),
            text: "host p1/a: bridge ast1 forwards nothing".into(),
            remedy: "set `fail_mode=standalone`".into(),
            ..Default::default()
        }],
        ..Default::default()
    });
    setup
        .check(
            "trace web db",
            expect![[r#"
                exit 9
                stdout:
                network blue
                VM OR HOST  HOST  PORT    MAC  LINK     MTU  VLAN
                web         p1/a  vif1.0  -    unknown  -    -
                db          p1/a  vif2.0  -    unknown  -    -
                path: p1/a
                SEVERITY  WHAT
                broken    host p1/a: bridge ast1 forwards nothing; set `fail_mode=standalone`
                stderr:
                asterctl: host p1/a: bridge ast1 forwards nothing
            "#]],
        )
        .await;
    setup
        .check(
            "trace web db -o json",
            expect![[r#"
                exit 9
                stdout:
                {
                  "api": "asterism/v1",
                  "kind": "TraceList",
                  "index": 7,
                  "items": [
                    {
                      "network": "blue",
                      "from": {
                        "name": "web",
                        "host": "p1/a",
                        "port": "vif1.0",
                        "mac": "",
                        "vlan": null,
                        "mtu": null,
                        "link": "unknown"
                      },
                      "to": {
                        "name": "db",
                        "host": "p1/a",
                        "port": "vif2.0",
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
                      "mtu": 1430
                    }
                  ]
                }
                stderr:
                {
                  "api": "asterism/v1",
                  "kind": "Error",
                  "class": "not_well",
                  "message": "host p1/a: bridge ast1 forwards nothing"
                }
            "#]],
        )
        .await;
}
