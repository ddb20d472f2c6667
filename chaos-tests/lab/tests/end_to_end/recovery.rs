//! The recovery procedures of the manual, one after the other, while VMs exchange probes.
//! `members.rs` replaces a controller, `losses.rs` accepts a loss that hosts show, and `files.rs` restores
//! from files.

use asterism_lab::{Lab, Result, Tool, wait};

use super::stage::{self, CALM, PATIENCE, end_to_end, wait_for_output};

#[test]
fn each_recovery_procedure_leads_to_a_working_cluster_without_an_outage() {
    end_to_end!(|| {
        let mut lab = Lab::builder().hosts(2).controllers(6).leave_controllers_stopped().build()?;
        start(&mut lab, &[1, 2, 3])?;
        lab.bootstrap_cluster_of(&[1, 2, 3])?;
        stage::create_with_vms(&mut lab, "blue")?;
        let probe = stage::probe(&lab)?;
        let began = probe.mark();
        for procedure in [controller_lost_data, newer_backup, newer_copy, two_histories, all_nodes_lost] {
            procedure(&mut lab)?;
            wait_for_output(&lab, "check quorum-critical digest lost-changes hosts networks", 0, "")?;
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
            stage::assert_no_outage(&probe, began, |_| true)?;
        }
        Ok(())
    });
}

fn controller_lost_data(lab: &mut Lab) -> Result<()> {
    copy_disks(lab, &[3], "data", "saved")?;
    copy_disks(lab, &[3], "saved", "data")?;
    wait_for_output(lab, "events", 0, "controller 3 is a voter").map(drop)
}

fn newer_backup(lab: &mut Lab) -> Result<()> {
    let file = lab.dir().join("newer.snapshot").display().to_string();
    copy_disks(lab, &[1, 2, 3], "data", "saved")?;
    create(lab, "red")?;
    lab.asterctl_ok(&["backup", "save", &file])?;
    copy_disks(lab, &[1, 2, 3], "saved", "data")?;
    wait_for_loss(lab)?;
    lab.asterctl_ok(&["backup", "restore", &file, "--yes"])?;
    wait_for_output(lab, "verify red", 0, "").map(drop)
}

/// This is also the procedure for a majority that is lost for good.
fn newer_copy(lab: &mut Lab) -> Result<()> {
    copy_disks(lab, &[1, 2, 3], "data", "saved")?;
    create(lab, "green")?;
    copy_disks(lab, &[1], "data", "newer")?;
    copy_disks(lab, &[1, 2, 3], "saved", "data")?;
    wait_for_loss(lab)?;
    stop(lab, &[1, 2, 3])?;
    copy(lab, 1, "newer", "data")?;
    assert!(lab.controller_mut(1)?.recover(false)?.contains("green"));
    lab.controller_mut(1)?.recover(true)?;
    start(lab, &[1, 4, 5])?;
    for node in [4, 5] {
        let member = lab.controller_mut(node)?.as_member();
        lab.ctl(&format!("controller add {member} --wait-timeout 60s"))?;
    }
    wait_for_output(lab, "verify green", 0, "").map(drop)
}

fn two_histories(lab: &mut Lab) -> Result<()> {
    copy_disks(lab, &[1, 4, 5], "data", "saved")?;
    lab.ctl("pool add lost --wait committed")?;
    lab.wait_for_all_controllers(PATIENCE)?;
    stop(lab, &[1, 4, 5])?;
    [4, 5].into_iter().try_for_each(|node| copy(lab, node, "saved", "data"))?;
    start(lab, &[4, 5])?;
    lab.wait_for_leader(PATIENCE)?;
    start(lab, &[1])?;
    let found = wait_for_output(lab, "doctor", 9, "two histories: controller 1 has");
    assert!(found.is_ok(), "{found:?}\n{}", lab.controller_mut(1)?.log_tail(20));
    lab.ctl("cluster accept-data-loss --yes")?;
    // It catches up through the snapshot in which it was the only voter, and must not lead meanwhile.
    let events = wait_for_output(lab, "events", 0, "controller 1 is a voter")?;
    assert_eq!(events.matches("controller 1 lost data").count(), 1, "{events}");
    Ok(())
}

fn all_nodes_lost(lab: &mut Lab) -> Result<()> {
    let file = lab.dir().join("last.snapshot").display().to_string();
    lab.asterctl_ok(&["backup", "save", &file])?;
    stop(lab, &[1, 4, 5])?;
    start(lab, &[6])?;
    let member = lab.controller_mut(6)?.as_member();
    lab.asterctl_ok(&["cluster", "init", "--restore", &file, "--controller", &member])?;
    create(lab, "yellow")
}

/// Until the loss is reported, no command may deny it.
fn wait_for_loss(lab: &Lab) -> Result<()> {
    wait::until("the loss is critical", PATIENCE, || {
        let ask = |words: [&str; 2]| lab.asterctl(&words).map_err(|error| error.chain());
        let (found, preview) = (ask(["check", "lost-changes"])?, ask(["cluster", "accept-data-loss"])?);
        assert!(found.code() != 0 && !preview.stderr.contains("nothing was lost"), "{found:?} {preview:?}");
        (found.code() == 9).then_some(()).ok_or(found.stdout)
    })?;
    wait_for_output(lab, "doctor", 9, "acknowledged changes are lost").map(drop)
}

fn create(lab: &Lab, network: &str) -> Result<()> {
    lab.create_network(network, &[1], &["--wait", "verified"])?;
    lab.wait_for_all_controllers(PATIENCE).map(drop)
}

fn start(lab: &mut Lab, nodes: &[u8]) -> Result<()> {
    nodes.iter().try_for_each(|node| lab.controller_mut(*node)?.start())
}

fn stop(lab: &mut Lab, nodes: &[u8]) -> Result<()> {
    nodes.iter().try_for_each(|node| lab.controller_mut(*node)?.stop().map(drop))
}

/// Stops the controllers, copies one directory of each to another, and starts them.
pub(super) fn copy_disks(lab: &mut Lab, nodes: &[u8], from: &str, to: &str) -> Result<()> {
    stop(lab, nodes)?;
    nodes.iter().try_for_each(|node| copy(lab, *node, from, to))?;
    start(lab, nodes)?;
    wait::until("all controllers answer", PATIENCE, || {
        let controllers = lab.cluster_status()?.replicas;
        controllers
            .iter()
            .all(|controller| controller.status.is_some())
            .then_some(())
            .ok_or_else(|| format!("{controllers:?}"))
    })
}

fn copy(lab: &mut Lab, node: u8, from: &str, to: &str) -> Result<()> {
    let controller = lab.controller_mut(node)?;
    let path = |name| if name == "data" { controller.data_dir() } else { controller.dir().join(name) };
    let script = format!("rm -rf '{1}' && cp -a '{0}' '{1}'", path(from).display(), path(to).display());
    Tool::new("sh").args(["-c", &script]).run(format!("copying c{node}'s disk")).map(drop)
}
