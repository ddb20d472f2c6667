//! Gateways on shared tunnels. All networks use the same IP addresses, and each has a VLAN of its own.

use std::time::Duration;

use asterism_lab::{
    Cidr, HostName, Lab, OFFICE_TAG, Result, Tool,
    probe::{FAILOVER, Flow, Probe, ProbePlan},
};

use super::{BLUE, isolated, operation::STRAYS, plan, settle, vm_on};
use crate::end_to_end::stage::{self, CALM, PATIENCE, end_to_end, wait_for_output};

/// The promise for 20 networks.
const SHARED_FAILOVER: Duration = Duration::from_millis(700);
/// The pause that the preview of a conversion states.
const CONVERSION: Duration = Duration::from_secs(3);

/// `blue` has VLAN 120, and each further network `nTAG` the next one. Each has an idle VM on the leaf.
fn with_networks(count: u16) -> Result<(Lab, Probe)> {
    let mut lab = stage::cluster(1, 3)?;
    let cidr = Cidr::new([192, 168, 7, 254].into(), 24);
    let gateway = lab.add_vlan(1, BLUE, cidr)?;
    stage::create(&lab, BLUE, &format!("--tunnels shared --gateway {gateway} --yes"))?;
    let mut networks = vec![BLUE.to_owned()];
    for tag in OFFICE_TAG + 1..OFFICE_TAG + count {
        let network = format!("n{tag}");
        lab.add_site_machine(&format!("vlan{tag}"), tag, &network, cidr)?;
        lab.ctl(&format!(
            "network create {network} --pool p1 --tunnels shared --gateway p1:xenbr2,vlan={tag} --yes"
        ))?;
        networks.push(network);
    }
    let leaf = lab.leaves(BLUE)?[0];
    for network in &networks {
        stage::add_vms(&mut lab, network, &[leaf])?;
        lab.pin_neighbours(network)?;
    }
    let plan = lab.site_machines().fold(ProbePlan::new().batched().with_control(), |plan, machine| {
        plan.pair(machine.name(), &format!("{}-{}", machine.spec().network, leaf.flat()), 5 * stage::TICK)
    });
    let probe = lab.probe(&plan)?;
    Ok((lab, probe))
}

fn vsctl(lab: &Lab, host: HostName, line: &str) -> Result<String> {
    lab.host(host)?.vsctl().run(line)
}

fn is_blue(flow: &Flow) -> bool {
    flow.to.starts_with(BLUE)
}

#[test]
fn exclusive_twenty_gateways_fail_over_without_a_controller_and_stay_apart() {
    end_to_end!(|| {
        let (mut lab, probe) = with_networks(20)?;
        let [root, ..] = settle(&lab, &probe)?;
        lab.controller_mut(1)?.kill()?;
        let mark = probe.mark();
        lab.kill_host(root)?;
        let survives = |flow: &Flow| !flow.to.ends_with(&root.flat());
        probe.wait_until_calm(mark, 2 * CALM, PATIENCE, survives)?;
        let report = probe.report_of(mark, survives);
        eprintln!("GAP {:<30} {:>14}", "20 shared, no controller", report.longest_gap().as_millis());
        report.check_gaps(SHARED_FAILOVER)?;

        lab.revive_host(root)?;
        lab.controller_mut(1)?.start()?;
        settle(&lab, &probe)?;
        stage::assert_broadcasts_arrive_once(&lab)
    });
}

#[test]
fn a_failed_vlan_does_not_cut_off_another() {
    end_to_end!(|| {
        let (lab, probe) = with_networks(2)?;
        let ([root, standby, leaf], mark) = (settle(&lab, &probe)?, probe.mark());
        // No row shows this fault.
        let lose_vlan = |host| lab.host(host)?.ofctl("add-flow", "xenbr2", "dl_vlan=121,actions=drop");
        lose_vlan(root)?;
        wait_for_output(&lab, "topology n121", 0, &format!("{standby} active"))?;
        settle(&lab, &probe)?;
        let refused = lab.ctl(&format!("network move-center blue --to {root}")).unwrap_err().chain();
        assert!(refused.contains("gateway of network `n121`"), "{refused}");
        eprintln!("the failed VLAN: {}", probe.report_of(mark, |flow| !is_blue(flow)).totals());

        lose_vlan(standby)?;
        wait_for_output(&lab, "verify n121", 9, "no probe passes")?;
        wait_for_output(&lab, &format!("trace vm-{} gateway", vm_on(leaf)), 0, "ag1-z0001")?;
        eprintln!("the other VLAN: {}", probe.report_of(mark, is_blue).totals());
        stage::assert_gaps_below(FAILOVER, &probe, mark, is_blue)
    });
}

#[test]
fn a_gateway_converts_in_both_directions_is_repaired_and_leaves_nothing_behind() {
    end_to_end!(|| {
        let (lab, probe) = with_networks(2)?;
        settle(&lab, &probe)?;
        for tunnels in ["own", "shared"] {
            let mark = probe.mark();
            lab.ctl(&format!("network update n121 --tunnels {tunnels} --yes --wait verified"))?;
            settle(&lab, &probe)?;
            eprintln!("to {tunnels}: {}", probe.report(mark).totals());
            stage::assert_gaps_below(CONVERSION, &probe, mark, |_| true)?;
            stage::assert_no_outage(&probe, mark, is_blue)?;
        }

        let root = lab.root(BLUE)?;
        for (edit, repaired) in [
            ("set port ag1-z0001 tag=9", "port ag1-z0001 tag=1"),
            ("del-br asgz0001", "port ag1-z0001 tag=1"),
            ("clear bridge asgz0001 flood_vlans", "bridge asgz0001 flood_vlans=1,2"),
        ] {
            vsctl(&lab, root, edit)?;
            vsctl(&lab, root, &format!("wait-until {repaired}"))?;
        }
        vsctl(&lab, root, "add-port asgz0001 stray -- set interface stray type=internal")?;
        wait_for_output(&lab, "verify", 9, "a port that is not Asterism's is on bridge asgz0001")?;
        vsctl(&lab, root, "del-port stray")?;
        for limit in [1, 2] {
            for host in lab.host_names() {
                stage::set_vlan_limit(&lab, host, limit)?;
            }
            settle(&lab, &probe)?;
            for vm in lab.vms() {
                Tool::new("python3").args(["-c", STRAYS]).inside(vm.netns()).run("sending frames")?;
            }
            stage::assert_broadcasts_arrive_once(&lab)?;
        }

        for machine in lab.site_machines() {
            let network = &machine.spec().network;
            let vm = lab.vms().find(|vm| vm.spec().network == *network).expect("each network has a VM");
            lab.wait_for_ping(machine.name(), vm.name(), PATIENCE)?;
            lab.ctl(&format!("network update {network} --no-gateway --yes --wait verified"))?;
            lab.wait_for_revalidation()?;
            assert!(!machine.netns().ping(vm.address().into())?);
        }
        for host in lab.host_names() {
            assert!(!vsctl(&lab, host, "list-br")?.contains("asg"));
            assert!(!vsctl(&lab, host, "list-ports xenbr2")?.contains("av"));
        }
        Ok(())
    });
}

#[test]
fn the_preview_of_a_conversion_warns_if_no_host_has_all_vlans() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        lab.add_vlan(1, BLUE, Cidr::new([192, 168, 7, 254].into(), 24))?;
        for (host, (tag, tunnels)) in lab.host_names().into_iter().zip([(120, "shared"), (121, "own")]) {
            vsctl(&lab, host, &format!("set port eth2 trunks={tag}"))?;
            lab.ctl(&format!(
                "network create n{tag} --pool p1 --mtu 1400 --tunnels {tunnels} --gateway p1:xenbr2,vlan={tag} --yes"
            ))?;
        }
        let warning = "network/n121: its gateway will be down";
        wait_for_output(&lab, "network update n121 --tunnels shared --dry-run", 10, warning).map(drop)
    });
}

#[test]
fn a_shared_gateway_in_an_xcp_ng_pool_survives_a_toolstack_restart_and_a_reboot() {
    end_to_end!(|| {
        let mut lab = isolated(1, "--tunnels shared")?;
        lab.ctl(&format!("network update blue --gateway {} --yes --wait verified", lab.gateway(1)))?;
        let probe = lab.probe(&plan(&lab))?;
        let [root, ..] = settle(&lab, &probe)?;
        let branch = vsctl(&lab, root, "get port ag1-z0001 _uuid")?;
        lab.xapi(1)?.simulator().restart_toolstack(&root.host_name());
        settle(&lab, &probe)?;
        vsctl(&lab, root, "wait-until bridge asgz0001 flood_vlans=1")?;
        assert_eq!(vsctl(&lab, root, "get port ag1-z0001 _uuid")?, branch, "a new branch would lose packets");

        lab.reboot_host(root)?;
        lab.replug_vms(root)?;
        settle(&lab, &probe)?;
        stage::assert_broadcasts_arrive_once(&lab)
    });
}
