//! Conversions of a network in use: no frame arrives twice, and all VMs are reached afterwards.

use std::time::Duration;

use asterism_lab::probe::{Flow, Mark, Probe};
use asterism_lab::scenario::Broadcasters;
use asterism_lab::{Cidr, Daemons, HostName, Lab, Result, Underlay, VmSpec};

use super::{NETWORK, VNI, assert_full_mesh, count_broadcasts, count_tunnels, create, wait_for};
use crate::end_to_end::stage::{self, CALM, PATIENCE, end_to_end};

/// Label of further VMs in the network, which never broadcast. The last of them only answers.
const SILENT: &str = "mute";
/// Hosts that change more than 0.2 s apart wait for BFD.
const LONGEST: Duration = Duration::from_millis(2_500);

#[test]
fn exclusive_dual_stars_become_a_mesh_and_stars_again() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 3)?;
        let traffic = Traffic::start(&mut lab, "dual")?;
        traffic.convert(&lab, "mesh")?;
        traffic.convert(&lab, "stars")?;
        traffic.probe.report(traffic.start).check_gaps(LONGEST)
    });
}

#[test]
fn single_stars_become_a_mesh_only_when_all_pairs_have_a_direct_path() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 2)?;
        let traffic = Traffic::start(&mut lab, "single")?;
        let [one, other] = cut_between_leaves(&mut lab)?;
        let named = format!("{one} and {other} have no direct path");

        request(&lab, "mesh")?;
        stage::wait_for_text(&lab, "verify", &named)?;
        traffic.wait_for_answers(|_| true)?;
        assert!(lab.network(NETWORK)?.root.is_some());
        lab.restore_path(one, other)?;
        traffic.convert(&lab, "mesh")?;

        lab.cut_path(one, other)?;
        stage::wait_for_text(&lab, "verify", &named)?;
        assert_ne!(lab.asterctl(&["verify"])?.code(), 0);
        traffic.wait_for_answers(|flow| {
            !(flow.from.ends_with(&one.flat()) && flow.to.ends_with(&other.flat()))
        })?;
        lab.restore_path(one, other)?;
        traffic.convert(&lab, "stars")
    });
}

#[test]
fn conversions_survive_a_killed_leader_and_a_frozen_center() {
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(2, 2)?;
        let traffic = Traffic::start(&mut lab, "single")?;
        // The cut holds the conversion in its first step.
        let [leaf, other] = cut_between_leaves(&mut lab)?;
        let center = lab.star_centers(NETWORK)?["p1"];
        request(&lab, "mesh")?;
        wait_for("the direct tunnels exist", || Ok(count_tunnels(&lab, leaf, "")? == 3))?;
        freeze_without_queue(&mut lab, center)?;
        lab.restore_path(leaf, other)?;
        finish_with_frozen_host(&mut lab, &traffic, center, leaf)?;
        traffic.convert(&lab, "mesh")?;

        // The leader has not noticed the failure yet, and may elect this host.
        freeze_without_queue(&mut lab, center)?;
        request(&lab, "stars")?;
        finish_with_frozen_host(&mut lab, &traffic, center, leaf)?;
        traffic.convert(&lab, "stars")
    });
}

/// Any replaced center forwards its queued frames when it resumes, with or without a conversion.
fn freeze_without_queue(lab: &mut Lab, center: HostName) -> Result<()> {
    lab.cut(center, Underlay::Transport)?;
    lab.freeze(center, Daemons::Both)
}

/// Kills the leader while the temporary VNI is in use. Then the frozen host resumes with the old shape.
fn finish_with_frozen_host(lab: &mut Lab, traffic: &Traffic, frozen: HostName, live: HostName) -> Result<()> {
    wait_for("the temporary VNI is in use", || uses_temporary_vni(lab, live))?;
    stage::replace_leader(lab)?;
    traffic.wait_for_answers(lab.live_pairs())?;
    assert!(uses_temporary_vni(lab, live)?);
    lab.restore(frozen, Underlay::Transport)?;
    lab.thaw(frozen)
}

fn request(lab: &Lab, shape: &str) -> Result<()> {
    lab.ctl(&format!("network update {NETWORK} --shape {shape} --wait committed")).map(drop)
}

fn uses_temporary_vni(lab: &Lab, host: HostName) -> Result<bool> {
    Ok(count_tunnels(lab, host, &format!("options:key!={VNI}"))? > 0)
}

/// Cuts a path that stars do not use.
fn cut_between_leaves(lab: &mut Lab) -> Result<[HostName; 2]> {
    let leaves = lab.leaves(NETWORK)?;
    lab.cut_path(leaves[0], leaves[1])?;
    Ok([leaves[0], leaves[1]])
}

/// Probes and broadcasts in a network that starts as stars.
struct Traffic {
    probe: Probe,
    broadcasters: Broadcasters,
    start: Mark,
}

impl Traffic {
    fn start(lab: &mut Lab, resilience: &str) -> Result<Self> {
        create(lab, &format!("--resilience {resilience}"))?;
        let id = lab.network(NETWORK)?.id;
        for host in lab.host_names() {
            let cidr = Cidr::new([172, 16, host.pool, host.host].into(), 16);
            lab.add_vm(VmSpec { cidr, ..stage::vm(SILENT, id, host) })?;
        }
        lab.pin_neighbours(SILENT)?;
        let probe = stage::probe(lab)?;
        let broadcasters = Broadcasters::start(lab.vms().filter(|vm| vm.spec().network == NETWORK))?;
        Ok(Self { start: probe.mark(), probe, broadcasters })
    }

    fn wait_for_answers(&self, which: impl Fn(&Flow) -> bool) -> Result<()> {
        self.probe.wait_until_calm(self.probe.mark(), CALM, PATIENCE, which).map(drop)
    }

    /// Converts the network, or waits for the conversion in progress, and checks the result.
    fn convert(&self, lab: &Lab, shape: &str) -> Result<()> {
        stage::wait_for_output(lab, &format!("network update {NETWORK} --shape {shape}"), 0, "")?;
        for host in lab.host_names() {
            wait_for("the network's VNI is back", || Ok(!uses_temporary_vni(lab, host)?))?;
        }
        if shape == "mesh" {
            assert_full_mesh(lab)?;
        } else {
            assert_eq!(lab.star_centers(NETWORK)?.len(), 2);
        }
        self.wait_for_answers(|_| true)?;
        let received = count_broadcasts(&self.broadcasters)?;
        let report = self.probe.report(self.start);
        assert_eq!((report.duplicates(), received.twice), (0, 0), "{report}\n{received:?}");
        Ok(())
    }
}
