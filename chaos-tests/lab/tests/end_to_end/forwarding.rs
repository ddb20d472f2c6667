//! Which frames a network carries, and settings by hand that would stop them.

use asterism_lab::{HostName, Lab, Result, Tool, wait};

use super::stage::{self, PATIENCE, end_to_end, wait_for_output};

const CENTER: HostName = HostName::new(1, 1);
const LEAF: HostName = HostName::new(1, 3);

/// A network with a VM on its standby and one on its leaf.
fn star() -> Result<Lab> {
    let mut lab = stage::cluster(1, 3)?;
    lab.create_network("blue", &[1], &["--wait", "verified"])?;
    stage::add_vms(&mut lab, "blue", &[HostName::new(1, 2), LEAF])?;
    lab.wait_for_ping("blue-p1h2", "blue-p1h3", PATIENCE)?;
    Ok(lab)
}

fn in_vm(lab: &Lab, vm: &str, script: &str) -> Result<String> {
    Tool::new("sh").args(["-ec", script]).inside(lab.vm(vm)?.netns()).run(script)
}

#[test]
fn multicast_passes_snooping_bridges_and_guests_can_run_spanning_tree() {
    end_to_end!(|| {
        let lab = star()?;
        for host in lab.hosts() {
            host.vsctl().run(
                "set Bridge ast1 mcast_snooping_enable=true other_config:mcast-snooping-disable-flood-unregistered=true",
            )?;
        }
        // Each join sends a membership report.
        let join = "echo 0 >/proc/sys/net/ipv4/icmp_echo_ignore_broadcasts
            ip address flush dev eth0 to 239.1.1.1; ip address add 239.1.1.1/32 dev eth0 autojoin";
        wait::until("a member on another host answers", PATIENCE, || {
            in_vm(&lab, "blue-p1h3", join)
                .and_then(|_| in_vm(&lab, "blue-p1h2", "ping -c 1 -W 1 -I eth0 239.1.1.1"))
                .map_err(|error| error.chain())
        })?;

        for (vm, priority) in [("blue-p1h2", 1), ("blue-p1h3", 2)] {
            let bridge =
                format!("ip link add br0 up type bridge stp_state 1 hello_time 100 priority {priority}");
            in_vm(&lab, vm, &format!("{bridge}; ip link set eth0 master br0"))?;
        }
        wait::until("one guest's bridge is the root of the other", PATIENCE, || {
            let shown = in_vm(&lab, "blue-p1h3", "ip -details link show br0")?;
            if shown.contains("root_port 1 ") { Ok(()) } else { Err(shown) }
        })
    });
}

#[test]
fn columns_of_our_rows_are_restored_and_those_of_others_are_named() {
    end_to_end!(|| {
        let lab = star()?;
        for (host, row, changed, restored) in [
            (CENTER, "Port at1-3", "tag=10", "tag=[]"),
            (CENTER, "Port at1-3", "trunks=7,4095", "trunks=[]"),
            (CENTER, "Port at1-3", "vlan_mode=access", "vlan_mode=[]"),
            (CENTER, "Bridge ast1", "stp_enable=true", "stp_enable=false"),
            (CENTER, "Bridge ast1", "rstp_enable=true", "rstp_enable=false"),
            (CENTER, "Bridge ast1", "other_config:forward-bpdu=false", "other_config:forward-bpdu=true"),
            (LEAF, "Port au1", "bond_updelay=60000", "bond_updelay=0"),
            (LEAF, "Port au1", "bond_downdelay=60000", "bond_downdelay=0"),
            (LEAF, "Interface at1-1", "cfm_mpid=1", "cfm_mpid=[]"),
        ] {
            let vsctl = lab.host(host)?.vsctl();
            vsctl.run(&format!("set {row} {changed}"))?;
            vsctl.run(&format!("wait-until {row} {restored}"))?;
        }
        lab.wait_for_ping("blue-p1h2", "blue-p1h3", PATIENCE)?;

        let mirror = |port: &str| {
            format!(
                "-- --id=@p get Port {port} -- --id=@m create Mirror output_port=@p -- add Bridge ast1 mirrors @m"
            )
        };
        let lost = "set-controller ast1 unix:nowhere -- set-fail-mode ast1 secure";
        for (fault, fix, [verify, trace], cause) in [
            (
                "set Port vm-blue-p1h3 trunks=7",
                "clear Port vm-blue-p1h3 trunks",
                [0, 9],
                "drops untagged frames",
            ),
            (
                &mirror("vm-blue-p1h3"),
                "clear Bridge ast1 mirrors",
                [0, 9],
                "a mirror sends to port vm-blue-p1h3",
            ),
            (&mirror("au1"), "clear Bridge ast1 mirrors", [9, 9], "a mirror sends to port au1"),
            (lost, "del-controller ast1 -- del-fail-mode ast1", [9, 9], "its controller is not connected"),
            (
                "set Interface eth0 mtu_request=1420",
                "set Interface eth0 mtu_request=1500",
                [0, 0],
                "at most 1420",
            ),
        ] {
            lab.host(LEAF)?.vsctl().run(fault)?;
            wait_for_output(&lab, "verify", verify, cause)?;
            wait_for_output(&lab, "trace vm-blue-p1h2 vm-blue-p1h3", trace, cause)?;
            lab.host(LEAF)?.vsctl().run(fix)?;
        }
        Ok(())
    });
}

#[test]
fn a_host_under_a_second_address_is_refused_or_blocked_and_its_vms_notice_nothing() {
    end_to_end!(|| {
        let mut lab = star()?;
        let listen = "ip address add 10.10.1.33/16 dev mgmt0; ovs-vsctl set-manager ptcp:6640:10.10.1.33";
        stage::shell(lab.host(LEAF)?, listen).run("listening on a second address")?;
        let probe = stage::probe(&lab)?;
        lab.wait_until_all_steered()?;
        let (mark, rows) = (probe.mark(), lab.rows()?[&LEAF].clone());
        let add = "host add p1/again --ovsdb tcp:10.10.1.33 --transport storage=10.20.1.4 --datapath netdev";
        wait_for_output(&lab, &format!("{add} --dry-run"), 3, "p1/again is the same Open vSwitch as p1/h3")?;
        // Now it does not answer while it is added.
        let address = |verb| format!("ip address {verb} 10.10.1.33/16 dev mgmt0");
        stage::shell(lab.host(LEAF)?, &address("delete")).run("removing the address")?;
        lab.ctl(&format!("{add} --wait committed"))?;
        stage::shell(lab.host(LEAF)?, &address("add")).run("restoring the address")?;
        let blocked = "p1/again: it is the same Open vSwitch as p1/h3";
        wait_for_output(&lab, "verify", 9, blocked)?;
        let (before, controller) = (lab.fences()?, lab.controller_mut(1)?);
        controller.kill()?;
        controller.start()?;
        lab.wait_for_new_epoch(&before, PATIENCE)?;
        wait_for_output(&lab, "verify", 9, blocked)?;
        lab.ctl("host remove p1/again")?;
        wait_for_output(&lab, "verify", 0, "all is well: ")?;
        assert_eq!(lab.rows_changed_since(&[(LEAF, rows)].into())?, []);
        stage::assert_no_outage(&probe, mark, |_| true)
    });
}

#[test]
fn a_vm_that_floods_is_visible_with_its_port_and_its_tunnels() {
    end_to_end!(|| {
        let lab = star()?;
        // 100 frames of 1,042 bytes each second, which nobody answers.
        let flood = "import os, socket, time
out = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
out.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
if os.fork() == 0:
    os.closerange(0, 3)
    while out.sendto(bytes(1000), ('192.168.7.255', 9)):
        time.sleep(0.01 - time.monotonic() % 0.01)";
        Tool::new("python3").args(["-c", flood]).inside(lab.vm("blue-p1h3")?.netns()).run("flooding")?;
        for (command, place) in [
            ("topology blue", "/links/1/traffic/sent"),
            ("vm list --host p1/h3", "/items/0/traffic/sent"),
            ("vm list --host p1/h2", "/items/0/traffic/received"),
            ("host show p1/h1", "/tunnel_traffic/received"),
        ] {
            wait::until(format!("`{command}` shows the flood"), PATIENCE, || {
                let shown = lab.ctl(&format!("{command} -o json"))?;
                let json: serde_json::Value = serde_json::from_str(&shown).unwrap();
                let bytes = json.pointer(place).and_then(|rate| rate["bytes_per_second"].as_u64());
                if bytes.is_some_and(|bytes| (60_000..150_000).contains(&bytes)) {
                    Ok(())
                } else {
                    Err(shown)
                }
            })?;
        }
        wait_for_output(&lab, "top vms --once", 0, " Mbit/s").map(drop)
    });
}
