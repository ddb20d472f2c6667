//! All controllers' disks are reverted. The hosts' fences reveal the data loss, and an operator accepts it.

use super::{
    recovery::copy_disks,
    stage::{self, Before, CALM, PATIENCE, end_to_end},
};

#[test]
fn exclusive_data_loss_is_reported_and_blocks_writes_until_it_is_accepted() {
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(1, 2)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let hosts = lab.host_names();
        let probe = stage::probe(&lab)?;
        let began = probe.mark();

        copy_disks(&mut lab, &[1, 2, 3], "data", "saved")?;
        lab.create_network("lost", &[1], &["--wait", "verified"])?;
        stage::add_vms(&mut lab, "lost", &hosts[..1])?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        let (before, reverted) = (Before::look(&lab)?, probe.mark());
        copy_disks(&mut lab, &[1, 2, 3], "saved", "data")?;

        stage::wait_for_text(&lab, "status", "acknowledged changes are lost")?;
        let refused = lab.asterctl(&["pool", "add", "p9"])?;
        assert_ne!(refused.status.code(), Some(0), "{}", refused.stdout);

        let shown = lab.asterctl(&["cluster", "accept-data-loss"])?;
        assert!(shown.stdout.contains("--yes") || shown.stderr.contains("--yes"), "{shown:?}");
        assert!(
            shown.stderr.contains("VMs lose the network with id 2: vm-lost-p1h1 on p1/h1\n"),
            "{shown:?}"
        );
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        before.assert_undisturbed(&lab, &probe, reverted)?;

        lab.asterctl_ok(&["cluster", "accept-data-loss", "--yes"])?;
        lab.asterctl_ok(&["pool", "add", "p9", "--wait", "committed"])?;
        lab.host(hosts[0])?.vsctl().run("del-port vm-lost-p1h1")?;
        stage::wait_until_verified(&lab)?;
        let networks = lab.asterctl_ok(&["network", "list"])?;
        assert!(networks.contains("blue") && !networks.contains("lost"), "{networks}");
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        // This period includes the creation and removal of the lost network's bridges.
        stage::assert_no_outage(&probe, began, |_| true)?;
        Ok(())
    });
}
