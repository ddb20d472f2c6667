//! Controller failures cause no packet loss and no writes to hosts. A leader that is cut off hands over.

use std::{fs, time::Duration};

use asterism_lab::{Controller, Lab, wait};

use super::stage::{self, Before, CALM, PATIENCE, end_to_end, wait_for_output, wait_for_text};

const NETWORK: &str = "blue";
/// The promised time to replace a dead center while the leader is cut off from the hosts.
const REPAIR: Duration = Duration::from_secs(15);

#[test]
fn exclusive_a_restart_of_all_controllers_loses_no_packet_and_writes_no_row() {
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(2, 2)?;
        stage::create_with_vms(&mut lab, NETWORK)?;
        let probe = stage::probe(&lab)?;
        let revision = lab.wait_for_all_controllers(PATIENCE)?;
        let before = Before::look(&lab)?;
        let killed = probe.mark();
        lab.controllers_mut().try_for_each(Controller::kill)?;
        // Nobody leads: the networks forward by themselves.
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        lab.controllers_mut().try_for_each(Controller::start)?;
        wait::until("hosts and networks are healthy", PATIENCE, || {
            let found = lab.asterctl(&["check", "hosts", "networks"])?;
            assert_ne!(found.code(), 9, "what the new leader has not seen is not critical: {found:?}");
            (found.code() == 0).then_some(()).ok_or(found.stdout)
        })?;
        lab.wait_for_new_epoch(&before.fences, PATIENCE)?;
        assert_eq!(lab.wait_for_all_controllers(PATIENCE)?, revision, "the revision is unchanged");
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        before.assert_undisturbed(&lab, &probe, killed)
    });
}

#[test]
fn exclusive_a_leader_cut_off_from_all_hosts_hands_over_and_a_dead_center_is_replaced() {
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(1, 3)?;
        lab.create_network(NETWORK, &[1], &["--resilience", "single", "--wait", "verified"])?;
        let (center, leaves) = (lab.root(NETWORK)?, lab.leaves(NETWORK)?);
        stage::add_vms(&mut lab, NETWORK, &leaves)?;
        let probe = stage::probe(&lab)?;
        let (leader, cut) = (lab.wait_for_leader(PATIENCE)?, probe.mark());
        lab.hold_back_writes(leader)?;
        lab.kill_host(center)?;
        let took = probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        eprintln!("repaired after {took:?}");
        assert_ne!(lab.wait_for_leader(PATIENCE)?, leader);
        stage::assert_gaps_below(REPAIR, &probe, cut, |_| true)
    });
}

#[test]
fn a_controller_without_its_files_is_named_before_it_leads_and_does_not_stay_leader() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(1).xapi_pools(1).hosts(2).controllers(3).bootstrap()?;
        lab.create_network(NETWORK, &[1], &["--wait", "verified"])?;
        let file = lab.controller_mut(3)?.dir().join("asterismd.toml");
        let complete = fs::read_to_string(&file).unwrap();
        let restart_with = |lab: &mut Lab, text: &str| {
            lab.controller_mut(3)?.stop()?;
            fs::write(&file, text).unwrap();
            lab.controller_mut(3)?.start()
        };
        restart_with(&mut lab, complete.split_once("[ovsdb.tls]").unwrap().0)?;
        // The pool may list either host first.
        for text in [
            "controller 3: as leader it could not connect to host p1/h",
            " and 1 more: this controller has no certificate",
            "controller 3: as leader it could not connect to pool p1: this controller has no cluster key",
        ] {
            wait_for_text(&lab, "doctor", text)?;
        }
        wait_for_output(&lab, "leader transfer 3", 0, "")?;
        wait::until("another controller leads", PATIENCE, || match lab.wait_for_leader(PATIENCE)? {
            3 => Err("c3 leads".to_owned()),
            _ => Ok(()),
        })?;
        wait_for_text(&lab, "doctor", "controller 3: as leader")?;
        restart_with(&mut lab, &complete)?;
        lab.wait_for_all_controllers(PATIENCE)?;
        wait_for_output(&lab, "check hosts pools", 0, "").map(drop)
    });
}
