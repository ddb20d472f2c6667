//! Hosts, cables and faults, with tunnels made by hand: the laboratory itself is under test, no controller
//! runs.

use std::time::Duration;

use asterism_lab::{
    Authority, BridgeRef, Daemons, HostName, Keys, Lab, LabError, Loss, Result, TRANSPORT_BRIDGE, Tool,
    Underlay, VmSpec, in_sandbox,
};

const A: HostName = HostName::new(1, 1);
const B: HostName = HostName::new(1, 2);
const SOON: Duration = Duration::from_secs(20);

/// Hosts with a bridge `net` and a tunnel to the first host, and their VMs `v1`, `v2` and so on.
pub(crate) fn star(hosts: u8) -> Result<Lab> {
    let mut lab = Lab::builder().pools(1).hosts(hosts).build()?;
    for leaf in lab.host_names().into_iter().skip(1) {
        join(&lab, A, leaf)?;
        join(&lab, leaf, A)?;
    }
    lab.add_vms(lab.host_names().into_iter().map(vm))?;
    (2..=hosts).try_for_each(|leaf| lab.wait_for_ping("v1", &format!("v{leaf}"), SOON))?;
    Ok(lab)
}

fn join(lab: &Lab, host: HostName, peer: HostName) -> Result<()> {
    let vsctl = lab.host(host)?.vsctl();
    vsctl.run("--may-exist add-br net -- set Bridge net datapath_type=netdev")?;
    vsctl.add_tunnel("net", &format!("t-{}", peer.flat()), "vxlan", lab.host(peer)?, 77)
}

fn vm(host: HostName) -> VmSpec {
    VmSpec { name: format!("v{}", host.host), ..VmSpec::new("net", BridgeRef::Named("net".into()), host) }
}

fn pings(lab: &Lab) -> Result<bool> {
    lab.vm("v1")?.netns().ping(lab.vm("v2")?.address().into())
}

/// A fault without effect would let every test pass that injects it.
#[test]
fn each_fault_stops_what_it_should_and_its_repair_restores_traffic_and_rows() {
    in_sandbox!(|| {
        let mut lab = star(2)?;
        let (rows, operator) = (lab.rows()?, lab.netns("operator")?);
        let check = |lab: &Lab, forwards: bool, accepts: bool| -> Result<()> {
            match forwards {
                true => lab.wait_for_ping("v1", "v2", SOON)?,
                false => assert!(!pings(lab)?),
            }
            assert_eq!(lab.host(B)?.accepts_from(&operator)?, accepts);
            Ok(())
        };
        for underlay in [Underlay::Transport, Underlay::Management] {
            lab.cut(B, underlay)?;
            check(&lab, underlay != Underlay::Transport, underlay != Underlay::Management)?;
            lab.restore(B, underlay)?;
        }
        lab.kill_host(B)?;
        check(&lab, false, false)?;
        lab.revive_host(B)?;
        lab.restart_vswitchd(B)?;
        // The operator may still wait for an answer to its ARP request.
        operator.ip("clearing the ARP cache", "neigh flush all\n")?;
        // The kernel accepts the connections of a frozen database.
        for (daemons, forwards) in [(Daemons::Ovsdb, true), (Daemons::Both, false)] {
            check(&lab, true, true)?;
            lab.freeze(B, daemons)?;
            check(&lab, forwards, true)?;
            assert!(matches!(lab.freeze(B, daemons), Err(LabError::WrongState { .. })));
            lab.thaw(B)?;
        }
        check(&lab, true, true)?;
        assert_eq!(lab.rows_changed_since(&rows)?, []);
        lab.reboot_host(B)?;
        assert_eq!(lab.host(B)?.vsctl().bridges()?, [TRANSPORT_BRIDGE]);
        Ok(())
    });
}

/// See `SEPARATE_TUNNELS`. The broadcast makes a switch search its wide flows first.
#[test]
fn a_tunnel_returns_after_other_traffic_between_its_hosts() {
    in_sandbox!(|| {
        let mut lab = Lab::builder().pools(1).hosts(2).build()?;
        for (host, peer) in [(A, B), (B, A)] {
            let line = format!("-b -c 1 -W 0.01 -I {TRANSPORT_BRIDGE} 255.255.255.255");
            let ping = Tool::new("ping").args(line.split(' ')).inside(lab.host(peer)?.netns());
            ping.output("sending a broadcast")?;
            join(&lab, host, peer)?;
            lab.add_vm(vm(host))?;
        }
        lab.wait_for_ping("v1", "v2", SOON)?;
        for (host, peer) in [(A, B), (B, A)] {
            lab.host(host)?.vsctl().run(&format!("del-port t-{}", peer.flat()))?;
        }
        assert!(!pings(&lab)?);
        assert!(lab.host(A)?.netns().ping(B.transport().into())?);
        join(&lab, A, B)?;
        join(&lab, B, A)?;
        lab.wait_for_ping("v1", "v2", SOON)
    });
}

#[test]
fn a_one_way_loss_stops_one_way_only() {
    in_sandbox!(|| {
        let mut lab = star(2)?;
        let mut broadcast_probe = lab.broadcast_probe(&["v1", "v2"])?;
        lab.lose(Loss::From { node: B.flat(), underlay: Underlay::Transport })?;
        broadcast_probe.broadcast(lab.vm("v1")?, b"from a")?;
        broadcast_probe.broadcast(lab.vm("v2")?, b"from b")?;
        let heard = broadcast_probe.listen(Duration::from_millis(300), SOON)?;
        assert_eq!(heard["v2"].get(b"from a".as_slice()), Some(&1));
        assert_eq!(heard["v1"].get(b"from b".as_slice()), None);
        lab.restore(B, Underlay::Transport)?;
        lab.wait_for_ping("v1", "v2", SOON)
    });
}

#[test]
fn a_row_diff_and_the_journal_name_exactly_what_was_written() {
    in_sandbox!(|| {
        let lab = star(2)?;
        let host = lab.host(A)?;
        let (rows, journal) = (host.rows()?, host.journal()?);
        host.vsctl().run("set Open_vSwitch . external_ids:asterism-fence=c:2:1")?;
        host.vsctl().run("set Interface t-p1h2 options:key=78")?;
        let diff = rows.diff(&host.rows()?);
        assert_eq!(diff.len(), 2, "{diff}");
        let diff = diff.without_fence().to_string();
        assert!(diff.starts_with("p1/h1: 1 rows changed\n  Interface t-p1h2: options "), "{diff}");
        let journal_after = host.journal()?;
        let written = journal_after.since(&journal)?.iter().filter(|entry| !entry.is_of_switch());
        let written: Vec<_> = written.map(|entry| (entry.is_fence_only(), entry.written.clone())).collect();
        assert_eq!(written.len(), 2, "{written:?}");
        assert!(written[1].1.contains("Interface.options"), "{written:?}");
        Ok(())
    });
}

#[test]
fn a_vm_that_cannot_be_plugged_in_or_moved_changes_nothing() {
    in_sandbox!(|| {
        let mut lab = Lab::builder().hosts(1).build()?;
        let host = lab.host(A)?;
        host.vsctl().add_bridge("net")?;
        let nowhere = BridgeRef::Named("nowhere".into());
        let error = host.vsctl().wait_for_bridge(&nowhere, Duration::ZERO).unwrap_err().to_string();
        assert_eq!(error, "bridge nowhere on p1/h1: timed out after 0ns; last seen: no such bridge");
        // Somebody else's interface has the name of its port.
        host.netns().ip("standing in the way", "link add vm-v1 type veth peer name other\n")?;
        lab.add_vm(vm(A)).unwrap_err();
        lab.host(A)?.netns().ip("making way", "link del vm-v1\n")?;
        lab.add_vm(VmSpec { mtu: 1, ..vm(A) }).unwrap_err();
        lab.add_vm(vm(A))?;
        let error = lab.move_vm("v1", B).unwrap_err().to_string();
        assert_eq!((error.as_str(), lab.vm("v1")?.host()), ("no host named p1/h2; there are: p1/h1", A));
        Ok(())
    });
}

#[test]
fn a_mute_host_accepts_and_never_answers() {
    in_sandbox!(|| {
        let mut lab = Lab::builder().hosts(1).build()?;
        let name = lab.add_mute_host(1)?.name();
        assert_eq!(name, HostName::new(1, 2));
        let operator = lab.netns("operator")?;
        let asked = Tool::new("ovsdb-client")
            .args(["--timeout=1", "list-dbs", &format!("tcp:{}:6640", name.management())])
            .inside(&operator)
            .output("asking a mute host")?;
        assert!(!asked.status.success());
        assert_eq!(asked.stdout, "");
        let answering = Tool::new("ovsdb-client")
            .args(["--timeout=5", "list-dbs", &lab.host(A)?.ovsdb_remote()])
            .inside(&operator)
            .run("asking a host")?;
        assert!(answering.contains("Open_vSwitch"), "{answering}");
        Ok(())
    });
}

#[test]
fn a_host_with_the_ciphers_of_xcp_ng_answers_a_client_of_its_authority_alone() {
    in_sandbox!(|| {
        let lab = Lab::builder().hosts(1).ovsdb_tls().build()?;
        let operator = lab.netns("operator")?;
        let pki = lab.dir().join("ovsdb-pki");
        let ask = |identity: &str| {
            let file = |name: &str| pki.join(name).display().to_string();
            Tool::new("ovsdb-client")
                .args(["--timeout=5".into(), format!("--ca-cert={}", file("ca.pem"))])
                .args([format!("--certificate={}", file(&format!("{identity}.pem")))])
                .args([format!("--private-key={}", file(&format!("{identity}.key")))])
                .args(["list-dbs".into(), lab.host(A)?.ovsdb_remote()])
                .inside(&operator)
                .output("asking over TLS")
        };
        let answer = ask("controller")?;
        assert!(answer.stdout.contains("Open_vSwitch"), "{answer:?}");
        let stranger = Authority::create(&lab.dir().join("stranger"), "stranger", Keys::Rsa)?;
        let identity = stranger.issue("stranger", &["controller.asterism".into()], &[])?;
        for (from, to) in [(identity.cert, "stranger.pem"), (identity.key, "stranger.key")] {
            std::fs::copy(from, pki.join(to)).expect("the directory is ours");
        }
        let answer = ask("stranger")?;
        assert!(!answer.status.success(), "{answer:?}");
        Ok(())
    });
}
