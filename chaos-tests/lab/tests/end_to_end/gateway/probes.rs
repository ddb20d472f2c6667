//! Probes notice the faults of a VLAN that leave the carrier up.

use std::time::Duration;

use asterism_lab::{Cidr, HostName, Lab, OFFICE, Result, Tool, wait};

use super::{
    super::stage::{self, CALM, PATIENCE, end_to_end, wait_for_output},
    BLUE, FAR, isolated, joined, plan, settle, vm_on,
};

const PROMISE: Duration = Duration::from_secs(3);

fn block(lab: &Lab, host: HostName, is_on: bool) -> Result<()> {
    let line = format!("link set {}s {}", host.flat(), if is_on { "nomaster" } else { "master site" });
    Tool::new("ip")
        .args(line.split(' '))
        .inside(&lab.netns("fabric")?)
        .run("changing a switch port")
        .map(drop)
}

fn secure(lab: &Lab, host: HostName) -> Result<()> {
    lab.host(host)?.vsctl().run("set-fail-mode xenbr2 secure").map(drop)
}

fn fail_over(xapi_pools: u8, fault: fn(&Lab, HostName) -> Result<()>, reason: &str) -> Result<()> {
    let lab = joined(xapi_pools)?;
    lab.pin_neighbours(BLUE)?;
    let probe = lab.probe(&plan(&lab))?;
    let ([root, standby, _], mark) = (settle(&lab, &probe)?, probe.mark());
    fault(&lab, root)?;
    wait_for_output(&lab, "topology blue", 0, &format!("{standby} active"))?;
    probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
    let report = probe.report(mark);
    eprintln!("{reason}: {} ms", report.longest_gap().as_millis());
    report.check_gaps(PROMISE)?;
    let refused = lab.ctl(&format!("network move-center blue --to {root}")).unwrap_err().chain();
    assert!(refused.contains(reason), "{refused}");
    assert_eq!(lab.stray_frames()?, 0);
    Ok(())
}

#[test]
fn the_standby_takes_over_from_a_root_whose_switch_port_blocks() {
    end_to_end!(|| fail_over(0, |lab, host| block(lab, host, true), "its port in the site's switch"));
}

#[test]
fn the_standby_takes_over_from_a_secure_bridge_in_a_pool() {
    end_to_end!(|| fail_over(1, secure, "fail_mode=secure"));
}

#[test]
fn a_dead_vlan_is_reported_and_probes_form_no_loop_after_a_reset() {
    end_to_end!(|| {
        let mut lab = joined(0)?;
        let probe = lab.probe(&plan(&lab))?;
        let hosts = settle(&lab, &probe)?;
        hosts.iter().try_for_each(|host| block(&lab, *host, true))?;
        wait_for_output(&lab, &format!("trace {FAR} gateway"), 9, "no probe passes")?;
        hosts.iter().try_for_each(|host| block(&lab, *host, false))?;
        settle(&lab, &probe)?;

        lab.controller_mut(1)?.kill()?;
        for host in hosts {
            lab.host(host)?.vsctl().run("del-fail-mode asterism-probe")?;
        }
        stage::assert_broadcasts_arrive_once(&lab)?;
        lab.controller_mut(1)?.start()?;
        wait::until("the bridge is secure again", PATIENCE, || {
            let mode = lab.host(hosts[0])?.vsctl().run("get-fail-mode asterism-probe")?;
            if mode.contains("secure") { Ok(()) } else { Err(mode) }
        })
    });
}

/// Whether a switch connects a patch whose peer has moved depends on the bridges' names.
#[test]
fn a_gateway_and_its_probes_follow_their_vlan_to_other_bridges() {
    end_to_end!(|| {
        let lab = isolated(0, "")?;
        let on_all = |line: &str| {
            lab.hosts()
                .filter(|host| host.name() != FAR)
                .try_for_each(|host| host.vsctl().run(line).map(drop))
        };
        on_all("add-port xenbr2 lan tag=120 -- set interface lan type=internal")?;
        lab.ctl("network update blue --gateway p1:lan --yes --wait verified")?;
        for bridge in ["o1", "o2", "xenbr2"] {
            on_all(&format!("--may-exist add-br {bridge} -- set bridge {bridge} datapath_type=netdev"))?;
            on_all(&format!(
                "del-port eth2 -- del-port lan -- add-port {bridge} eth2 \
                 -- add-port {bridge} lan tag=120 -- set interface lan type=internal"
            ))?;
            lab.wait_for_ping(OFFICE, &vm_on(FAR), PATIENCE)?;
            wait_for_output(&lab, "verify", 0, "")?;
        }
        Ok(())
    });
}

/// No third host can tell which of the two has lost the VLAN.
#[test]
fn of_two_hosts_the_one_whose_bond_has_no_lacp_partner_gives_up_the_gateway() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        lab.add_vlan(1, BLUE, Cidr::new([192, 168, 7, 254].into(), 24))?;
        stage::create(&lab, BLUE, &format!("--gateway {} --yes", lab.gateway(1)))?;
        let root = lab.root(BLUE)?;
        stage::add_vms(&mut lab, BLUE, &[root])?;
        let bond = "ip link add eth3 up type veth peer name switch3; ip link set switch3 up
            ovs-vsctl del-port eth2 -- add-bond xenbr2 bond0 eth2 eth3 lacp=active";
        stage::shell(lab.host(root)?, bond).run("making a bond")?;
        wait_for_output(&lab, "verify", 9, "has no LACP partner")?;
        lab.wait_for_ping(OFFICE, &vm_on(root), PATIENCE)
    });
}
