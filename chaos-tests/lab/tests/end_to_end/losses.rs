//! All controllers' disks are reverted. The hosts' fences reveal the data loss, and an operator accepts it.

use std::process::Command;

use asterism_lab::{Lab, LabError, Result, wait};

use super::stage::{self, Before, CALM, PATIENCE, end_to_end};

#[test]
fn exclusive_data_loss_is_reported_and_blocks_writes_until_it_is_accepted() {
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(1, 2)?;
        stage::create(&lab, "blue", &[1], &["--wait", "verified"])?;
        let hosts = stage::hosts(&lab);
        stage::add_vms(&mut lab, "blue", &hosts)?;
        let probe = stage::probe(&lab)?;
        let began = probe.mark();

        on_all_disks(&mut lab, "data", "saved")?;
        stage::create(&lab, "lost", &[1], &["--wait", "verified"])?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        let (before, reverted) = (Before::look(&lab)?, probe.mark());
        on_all_disks(&mut lab, "saved", "data")?;

        wait::until("the loss is reported", PATIENCE, || {
            let status = lab.asterctl(&["status"]).map_err(|error| error.to_string())?;
            let is_reported = status.stdout.contains("acknowledged changes are lost");
            if is_reported { Ok(()) } else { Err(status.stdout) }
        })?;
        let refused = lab.asterctl(&["pool", "add", "p9"])?;
        assert_ne!(refused.status.code(), Some(0), "{}", refused.stdout);
        probe.judge(reverted, || before.assert_untouched(&lab))?;

        let shown = lab.asterctl(&["cluster", "accept-data-loss"])?;
        assert!(shown.stdout.contains("--yes") || shown.stderr.contains("--yes"), "{shown:?}");
        probe.judge(reverted, || before.assert_untouched(&lab))?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        stage::assert_nothing_lost(&probe, reverted)?;

        lab.asterctl_ok(&["cluster", "accept-data-loss", "--yes"])?;
        lab.asterctl_ok(&["pool", "add", "p9", "--wait", "committed"])?;
        stage::wait_until_verified(&lab)?;
        let networks = lab.asterctl_ok(&["network", "list"])?;
        assert!(networks.contains("blue") && !networks.contains("lost"), "{networks}");
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        // This period includes the creation and removal of the lost network's bridges.
        stage::assert_no_outage(&probe, began, |_| true)?;
        Ok(())
    });
}

/// Stops all controllers, copies one directory of each to another, and starts them.
fn on_all_disks(lab: &mut Lab, from: &str, to: &str) -> Result<()> {
    for node in 1..=3 {
        lab.controller_mut(node)?.stop()?;
    }
    for node in 1..=3 {
        let controller = lab.controller_mut(node)?;
        let path =
            |name: &str| if name == "data" { controller.data_dir() } else { controller.dir().join(name) };
        let script = r#"rm -rf "$2" && cp -a "$1" "$2""#;
        let copied = Command::new("sh").args(["-c", script, "copy"]).args([path(from), path(to)]).status();
        let copied = copied.map_err(|source| LabError::io(format!("copying c{node}'s disk"), source))?;
        assert!(copied.success());
        controller.start()?;
    }
    lab.wait_for_leader(PATIENCE).map(drop)
}
