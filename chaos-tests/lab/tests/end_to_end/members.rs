//! Membership changes, restore, and recovery from one survivor. On hosts, only the fence changes.

use asterism_lab::{Lab, Result, wait};

use super::stage::{self, Before, CALM, PATIENCE, end_to_end, log_of};

const NETWORK: &str = "blue";
/// The first epoch of the second timeline.
const TIMELINE: u64 = 1 << 40;

/// The cluster grows from one controller to five, goes through each membership command, and shrinks to one.
#[test]
fn exclusive_membership_changes_and_a_restore_lose_no_packet_and_write_no_row() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(2).hosts(2).controllers(6).build()?;
        lab.bootstrap_cluster_of(&[1])?;
        stage::create_with_vms(&mut lab, NETWORK)?;
        let probe = stage::probe(&lab)?;
        let before = Before::look(&lab)?;
        let began = probe.mark();

        for node in [2, 3, 4, 5] {
            let new = member(&mut lab, node)?;
            lab.asterctl_ok(&["controller", "add", &new, "--wait-timeout", "60s"])?;
        }
        assert_eq!(voters(&lab)?, [1, 2, 3, 4, 5]);
        renew_certificates(&lab)?;

        let leader = lab.wait_for_leader(PATIENCE)?;
        let next = (1..=3).find(|node| *node != leader).unwrap_or(1);
        lab.asterctl_ok(&["leader", "transfer", &next.to_string()])?;
        assert_eq!(lab.wait_for_leader(PATIENCE)?, next);

        let dead = (1..=3).find(|node| ![leader, next].contains(node)).unwrap_or(3);
        lab.controller_mut(dead)?.kill()?;
        let new = member(&mut lab, 6)?;
        lab.asterctl_ok(&["controller", "replace", &dead.to_string(), &new, "--wait-timeout", "60s"])?;
        let old = member(&mut lab, dead)?;
        let refused = lab.asterctl(&["controller", "add", &old])?;
        assert_eq!(refused.status.code(), Some(3), "{}", refused.stderr);
        assert!(refused.stderr.contains("its id is used up"), "{}", refused.stderr);

        // A rolling restart, as in an upgrade.
        for node in voters(&lab)? {
            lab.controller_mut(node)?.stop()?;
            lab.controller_mut(node)?.start()?;
            lab.wait_for_all_controllers(PATIENCE)?;
        }

        let file = lab.dir().join("kept.snapshot").display().to_string();
        lab.asterctl_ok(&["backup", "save", &file])?;
        lab.asterctl_ok(&["backup", "restore", &file, "--yes"])?;
        wait_for_timeline(&lab)?;

        let (last, others) =
            voters(&lab)?.split_last().map(|(last, others)| (*last, others.to_vec())).unwrap();
        for node in others {
            lab.asterctl_ok(&["controller", "remove", &node.to_string()])?;
            lab.controller_mut(node)?.stop()?;
        }
        assert_eq!(voters(&lab)?, [last]);
        lab.asterctl_ok(&["pool", "add", "spare", "--wait", "committed"])?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        before.assert_undisturbed(&lab, &probe, began)
    });
}

#[test]
fn a_survivor_of_three_is_recovered_and_the_old_leader_that_wakes_up_leaves_the_hosts_alone() {
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(1, 2)?;
        lab.create_network(NETWORK, &[1], &["--wait", "verified"])?;
        let old = lab.wait_for_leader(PATIENCE)?;
        let others: Vec<u8> = (1..=3).filter(|node| *node != old).collect();
        let (survivor, lost) = (others[0], others[1]);
        lab.wait_for_all_controllers(PATIENCE)?;
        let before = Before::look(&lab)?;
        lab.controller_mut(old)?.pause()?;
        lab.controller_mut(lost)?.kill()?;
        lab.controller_mut(survivor)?.kill()?;

        let output = lab.controller_mut(survivor)?.recover(false)?;
        assert!(output.contains("May be lost:") && output.contains("Nothing was changed"), "{output}");
        lab.controller_mut(survivor)?.recover(true)?;
        lab.controller_mut(survivor)?.start()?;
        wait_for_timeline(&lab)?;
        before.assert_no_row_changed(&lab)?;

        let recovered = Before::look(&lab)?;
        // The two lost controllers are a majority of the old members, so they elect a leader.
        lab.controller_mut(lost)?.start()?;
        lab.controller_mut(old)?.resume()?;
        wait::until(
            "a leader of the lost timeline learns of the later one from the hosts",
            PATIENCE,
            || {
                let logs: Vec<String> = [old, lost].into_iter().map(|node| log_of(&lab, node)).collect();
                let has_learnt = |log: &String| log.contains("no host is changed");
                if logs.iter().any(has_learnt) { Ok(()) } else { Err("nobody did".to_owned()) }
            },
        )?;
        recovered.assert_no_older_leader_wrote(&lab)?;
        let endpoint = lab.controller_mut(survivor)?.endpoint().to_string();
        let words = ["--endpoints", &endpoint, "pool", "add", "spare", "--wait", "committed"];
        lab.asterctl_ok(&words)?;
        recovered.assert_fences_kept(&lab)
    });
}

/// Renews all controllers' certificates without a restart.
fn renew_certificates(lab: &Lab) -> Result<()> {
    lab.controllers().try_for_each(|controller| controller.renew_certificate(lab.authority()))?;
    wait::until("all controllers reload their certificates", PATIENCE, || {
        let waited_for: Vec<u8> = lab
            .controllers()
            .map(asterism_lab::Controller::node)
            .filter(|node| !log_of(lab, *node).contains("certificates reloaded"))
            .collect();
        if waited_for.is_empty() { Ok(()) } else { Err(format!("not yet: {waited_for:?}")) }
    })
}

fn member(lab: &mut Lab, node: u8) -> Result<String> {
    Ok(lab.controller_mut(node)?.as_member())
}

fn voters(lab: &Lab) -> Result<Vec<u8>> {
    let controllers = lab.cluster_status()?.replicas;
    Ok(controllers.into_iter().filter_map(|controller| u8::try_from(controller.node).ok()).collect())
}

/// Waits until every host has been claimed by a leader of a later timeline than the first.
fn wait_for_timeline(lab: &Lab) -> Result<()> {
    wait::until("a leader of the new timeline claims every host", PATIENCE, || {
        let fences = lab.fences()?;
        let all = fences.len() == lab.hosts().count() && fences.values().all(|fence| fence.epoch > TIMELINE);
        if all { Ok(()) } else { Err(format!("{fences:?}")) }
    })
}
