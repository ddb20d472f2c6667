//! Controller failures cause no packet loss and no writes to hosts.

use asterism_lab::{Controller, Result, wait};

use super::stage::{self, Before, CALM, PATIENCE, end_to_end};

const NETWORK: &str = "blue";

#[test]
fn exclusive_a_leader_failure_loses_no_packet_and_writes_no_row() {
    end_to_end!(|| {
        let mut lab = cross_pool()?;
        let probe = stage::probe(&lab)?;
        let leader = lab.wait_for_leader(PATIENCE)?;
        let before = Before::look(&lab)?;
        assert_eq!(before.fences.len(), 4, "a leader has claimed every host: {:?}", before.fences);
        let killed = probe.mark();
        lab.controller_mut(leader)?.kill()?;
        lab.asterctl_ok(&["pool", "add", "spare", "--wait", "committed"])?;
        lab.wait_for_new_epoch(&before.fences, PATIENCE)?;
        probe.wait_until_calm(killed, CALM, PATIENCE, |_| true)?;
        before.assert_undisturbed(&lab, &probe, killed)
    });
}

#[test]
fn exclusive_a_restart_of_all_controllers_loses_no_packet_and_writes_no_row() {
    end_to_end!(|| {
        let mut lab = cross_pool()?;
        let probe = stage::probe(&lab)?;
        let revision = lab.wait_for_all_replicas(PATIENCE)?;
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
        assert_eq!(lab.wait_for_all_replicas(PATIENCE)?, revision, "the revision is unchanged");
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        before.assert_undisturbed(&lab, &probe, killed)
    });
}

/// Two pools of two hosts, three controllers, a cross-pool network, a VM on each host.
fn cross_pool() -> Result<asterism_lab::Lab> {
    let mut lab = stage::replicated_cluster(2, 2)?;
    stage::create_with_vms(&mut lab, NETWORK)?;
    Ok(lab)
}
