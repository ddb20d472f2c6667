//! The gateway survives the failures of its hosts, and never forms a loop.

use std::{fs, time::Duration};

use asterism_lab::{
    Cidr, Daemons, HostName, Lab, OFFICE, Result, Underlay, VmSpec,
    probe::{FAILOVER, Flow, ProbePlan},
    wait,
};

use super::{
    super::stage::{self, CALM, PATIENCE, TICK, end_to_end},
    BLUE, FAR, joined, plan, settle, vm_on,
};

/// The laboratory's `max-revalidator`. A standby with cached flows learns addresses so much later (ADR 45).
const REVALIDATION: Duration = Duration::from_millis(100);
/// Root and standby exchange roles, and BFD between them may have to restart.
const LINK_LOSS: Duration = Duration::from_millis(2_500);

type Action = fn(&mut Lab, HostName) -> Result<()>;

/// Each with its repair.
const FAULTS: [(&str, Action, Action); 3] = [
    // The VM stays silent, as after a crash of the switch alone. Only a beacon can announce it.
    ("killed", Lab::kill_host, Lab::revive_host),
    ("frozen", |lab, host| lab.freeze(host, Daemons::Both), Lab::thaw),
    (
        "cut off",
        |lab, host| lab.cut(host, Underlay::Transport),
        |lab, host| lab.restore(host, Underlay::Transport),
    ),
];

#[test]
fn exclusive_a_failed_root_costs_the_vlan_what_it_costs_vms_with_and_without_a_controller() {
    end_to_end!(|| {
        let mut lab = joined(0)?;
        // A second VM asks, so that the others stay silent.
        let (cidr, id) = (Cidr::new([192, 168, 7, 200].into(), 24), lab.network(BLUE)?.id);
        lab.add_vm(VmSpec { name: "asking".into(), cidr, ..stage::vm(BLUE, id, FAR) })?;
        lab.pin_neighbours(BLUE)?;
        let plan =
            lab.host_names().into_iter().fold(plan(&lab), |plan, it| plan.pair("asking", &vm_on(it), TICK));
        let probe = lab.probe(&plan)?;
        for (has_controller, (fault, inject, repair)) in
            [true, false].into_iter().flat_map(|it| FAULTS.map(|fault| (it, fault)))
        {
            let [root, ..] = settle(&lab, &probe)?;
            if !has_controller {
                lab.controller_mut(1)?.kill()?;
            }
            let (mark, survives) = (probe.mark(), |flow: &Flow| flow.to != vm_on(root));
            inject(&mut lab, root)?;
            probe.wait_until_calm(mark, 2 * CALM, PATIENCE, survives)?;
            let report = probe.report_of(mark, survives);
            let [vlan, vms] = [OFFICE, "asking"].map(|from| report.clone().only(|flow| flow.from == from));
            let event = format!("root {fault}{}", if has_controller { "" } else { ", no controller" });
            eprintln!(
                "GAP {event:<30} {:>14} {:>12}",
                vlan.longest_gap().as_millis(),
                vms.longest_gap().as_millis()
            );
            vms.check_gaps(FAILOVER)?;
            vlan.check_gaps(vms.longest_gap().mul_f64(1.2).min(FAILOVER) + REVALIDATION)?;
            repair(&mut lab, root)?;
            if !has_controller {
                lab.controller_mut(1)?.start()?;
            }
        }
        settle(&lab, &probe)?;
        stage::assert_broadcasts_arrive_once(&lab)
    });
}

#[test]
fn exclusive_silent_vms_stay_reachable_through_drains_lost_links_and_partitions() {
    end_to_end!(|| {
        let mut lab = joined(0)?;
        lab.pin_neighbours(BLUE)?;
        let probe = lab.probe(&plan(&lab))?;
        let measure =
            |lab: &mut Lab, event: &str, limit, act: &dyn Fn(&mut Lab, [HostName; 3]) -> Result<()>| {
                let (roles, mark) = (settle(lab, &probe)?, probe.mark());
                act(lab, roles)?;
                probe.wait_until_calm(probe.mark(), 2 * CALM, PATIENCE, |_| true)?;
                let report = probe.report(mark);
                eprintln!("GAP {event:<30} {:>14}", report.longest_gap().as_millis());
                report.check_gaps(limit).map(|()| roles)
            };
        let [root, ..] = measure(&mut lab, "root drained", stage::SILENT_MOVE_GAP, &|lab, [root, ..]| {
            lab.ctl(&format!("host drain {root}")).map(drop)
        })?;
        lab.ctl(&format!("host undrain {root}"))?;

        let [root, standby, _] =
            measure(&mut lab, "link lost", LINK_LOSS, &|lab, [root, ..]| lab.cut(root, Underlay::Vlan))?;
        assert_eq!(lab.star_centers(BLUE)?["p1"], standby);
        let refused = lab.ctl(&format!("network move-center blue --to {root}")).unwrap_err().chain();
        assert!(refused.contains("no carrier"), "{refused}");
        lab.restore(root, Underlay::Vlan)?;

        let [root, standby, _] =
            measure(&mut lab, "root and standby partitioned", FAILOVER + REVALIDATION, &|lab,
                                                                                         [
                root,
                standby,
                _,
            ]| {
                lab.cut_path(root, standby)
            })?;
        stage::wait_for_output(&lab, "verify", 9, "detour through the VLAN")?;
        stage::assert_broadcasts_arrive_once(&lab)?;
        lab.restore_path(root, standby)?;
        settle(&lab, &probe)?;
        stage::assert_broadcasts_arrive_once(&lab)
    });
}

/// A root that resumes forwards its queued frames. An announcement among them would return through the VLAN,
/// and make the VM's own switch forget the VM.
#[test]
fn exclusive_idle_vms_are_reached_after_a_frozen_root_resumes() {
    end_to_end!(|| {
        let mut lab = joined(0)?;
        // The standby of the other pool announces through its star-center.
        let behind = lab.add_host(FAR.pool)?;
        lab.register_host(behind)?;
        stage::wait_until_verified(&lab)?;
        stage::add_vms(&mut lab, BLUE, &[behind])?;
        lab.pin_neighbours(BLUE)?;
        let [root, standby, leaf] = settle(&lab, &lab.probe(&plan(&lab))?)?;
        let probe = lab.probe(&ProbePlan::new().pair(OFFICE, &vm_on(standby), TICK))?;
        lab.freeze(root, Daemons::Both)?;
        wait::pause(CALM);
        lab.thaw(root)?;
        settle(&lab, &probe)?;
        let is_reached = |host| lab.wait_for_ping(OFFICE, &vm_on(host), 10 * CALM);
        [root, leaf, FAR, behind].into_iter().try_for_each(is_reached)
    });
}

/// Both hosts then believe that they are the root, and have a downlink to each other.
#[test]
fn a_former_root_with_its_old_database_forms_no_loop() {
    end_to_end!(|| {
        let mut lab = joined(0)?;
        let probe = lab.probe(&plan(&lab))?;
        let [root, standby, _] = settle(&lab, &probe)?;
        let database = lab.host(root)?.dir().join("conf.db");
        let backup = fs::read(&database).expect("the host has a database");
        lab.ctl(&format!("network move-center blue --to {standby}"))?;
        settle(&lab, &probe)?;
        lab.controller_mut(1)?.kill()?;
        lab.kill_host(root)?;
        fs::write(&database, backup).expect("the file is ours");
        lab.revive_host(root)?;
        stage::assert_broadcasts_arrive_once(&lab)?;
        lab.controller_mut(1)?.start()?;
        settle(&lab, &probe).map(drop)
    });
}

/// Such a bond drops frames from the addresses that its bridge has learned on another port.
#[test]
fn a_former_root_with_a_balance_slb_bond_reaches_the_vms() {
    end_to_end!(|| {
        let lab = joined(0)?;
        let probe = lab.probe(&plan(&lab))?;
        let [root, standby, _] = settle(&lab, &probe)?;
        let host = lab.host(root)?;
        let bond = "ip link add name eth3 type veth peer name unplugged
            ovs-vsctl del-port eth2 -- add-bond xenbr2 bond0 eth2 eth3 bond_mode=balance-slb";
        stage::shell(host, bond).run("bonding NICs")?;
        settle(&lab, &probe)?;
        lab.ctl(&format!("network move-center blue --to {standby}"))?;
        settle(&lab, &probe)?;
        let neighbour = format!(
            "ip link add name tap9 type veth peer name inner; ip link set tap9 up; ip link set inner up
            ovs-vsctl add-port xenbr2 tap9 tag=120; ip address add 192.168.7.250/24 dev inner
            ping -c 1 -w 10 {}",
            lab.vm(&vm_on(FAR))?.address()
        );
        stage::shell(host, &neighbour).run("pinging from the VLAN's bridge").map(drop)
    });
}
