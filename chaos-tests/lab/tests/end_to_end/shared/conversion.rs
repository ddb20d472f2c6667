//! A network in use changes its tunnels: no frame arrives twice or in another network, and others go on.

use asterism_lab::probe::ProbePlan;
use asterism_lab::scenario::Broadcasters;
use asterism_lab::{Result, Underlay};

use super::{create_both, trunk_of, vm_on};
use crate::end_to_end::mesh::count_broadcasts;
use crate::end_to_end::stage::{self, CALM, PATIENCE, end_to_end};

#[test]
fn a_network_leaves_shared_tunnels_returns_and_moves_to_others() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 2)?;
        create_both(&mut lab)?;
        lab.wait_until_steered("red")?;
        let common = trunk_of(&lab, "red")?;
        let probe = stage::probe(&lab)?;
        let (start, broadcasters) = (probe.mark(), Broadcasters::start(lab.vms())?);
        let change = |options: &str| -> Result<Option<u32>> {
            lab.ctl(&format!("network update blue {options} --yes --wait verified"))?;
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
            let (received, report) = (count_broadcasts(&broadcasters)?, probe.report(start));
            let wrong = (report.duplicates(), received.twice, received.strange);
            assert_eq!(wrong, (0, 0, 0), "{options}\n{report}\n{received:?}");
            trunk_of(&lab, "blue")
        };

        assert_eq!(change("--tunnels own --mtu 1450")?, None);
        stage::wait_for_output(&lab, "network update blue --tunnels shared --yes", 3, "1446")?;
        assert_eq!(change("--tunnels shared --mtu 1446")?, common);
        let mesh = change("--shape mesh")?.expect("the mesh has shared tunnels");
        assert_ne!(Some(mesh), common);
        assert_eq!(change("--shape stars")?, common);
        lab.hosts().try_for_each(|host| host.vsctl().wait_for_no_bridge(mesh, PATIENCE))?;
        stage::assert_no_outage(&probe, start, |flow| flow.from.starts_with("red"))
    });
}

#[test]
fn a_host_that_misses_a_conversion_stays_apart_and_catches_up() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        create_both(&mut lab)?;
        let late = lab.leaves("blue")?[0];
        let others = Vec::from_iter(lab.role_holders("blue")?);
        lab.cut(late, Underlay::Management)?;
        lab.ctl("network update blue --tunnels own --yes --wait committed")?;
        // The late host still sends with the tag of blue, which the next network must not get.
        lab.create_network("teal", &[1], &["--tunnels", "shared", "--wait", "committed"])?;
        stage::add_vms(&mut lab, "teal", &others)?;
        let broadcasters = Broadcasters::start(lab.vms())?;
        let plan = ProbePlan::new().with_control().all_pairs(lab.vms(), stage::interval());
        let probe = lab.probe(&plan)?;
        let cut_off = vm_on("blue", late);
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |flow| {
            flow.from != cut_off && flow.to != cut_off
        })?;

        lab.restore(late, Underlay::Management)?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        stage::wait_until_verified(&lab)?;
        assert_eq!(trunk_of(&lab, "blue")?, None);
        let received = count_broadcasts(&broadcasters)?;
        assert_eq!(received.strange, 0, "{received:?}");
        Ok(())
    });
}
