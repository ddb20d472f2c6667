//! Failures, migrations, pools and lost clusters with shared tunnels.

use std::{thread, time::Duration};

use asterism_lab::probe::{FAILOVER, ProbePlan};
use asterism_lab::{HostName, Lab, Result, VmSpec};

use super::{NETWORKS, create, create_both, trunk_of, vm_on};
use crate::end_to_end::mesh::wait_for;
use crate::end_to_end::mtu::{VM_MTU, is_answered};
use crate::end_to_end::stage::{self, CALM, PATIENCE, end_to_end};
use crate::end_to_end::xapi::Objects;

/// The time in which a change has had its last flush.
const ALL_FLUSHES: Duration = Duration::from_secs(2);

/// From the fifth network on, own tunnels would need a leader for this.
#[test]
fn six_networks_fail_over_without_a_controller_and_cause_one_event() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 4)?;
        (1..=6).try_for_each(|number| create(&lab, &format!("n{number}"), "").map(drop))?;
        let (center, leaves) = (lab.root("n6")?, lab.leaves("n6")?);
        ["n1", "n6"].into_iter().try_for_each(|network| stage::add_vms(&mut lab, network, &leaves))?;
        let probe = stage::probe(&lab)?;
        lab.wait_until_steered("n6")?;
        let (earlier, since) = (lab.reactions_in_pools()?.centers.len(), probe.mark());

        lab.controller_mut(1)?.kill()?;
        lab.kill_host(center)?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        stage::assert_gaps_below(FAILOVER, &probe, since, |_| true)?;

        lab.controller_mut(1)?.start()?;
        wait_for("the center is replaced", || Ok(lab.root("n1")? != center && lab.root("n6")? != center))?;
        match &lab.reactions_in_pools()?.centers[earlier..] {
            [event] if event.contains("n1 and 5 other networks") => Ok(()),
            events => Err(probe.failure(since, format!("expected one election for all: {events:?}"))),
        }
    });
}

#[test]
fn each_encapsulation_and_shape_carries_exactly_the_mtu_of_its_networks() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        for (kind, shape, mtu) in [("vxlan", "mesh", 1446), ("gre", "stars", 1454), ("geneve", "stars", 1446)]
        {
            let (options, second) = (format!("--encapsulation {kind} --shape {shape}"), &kind[..2]);
            for network in [kind, second] {
                create(&lab, network, &options)?;
                assert_eq!(lab.network(network)?.mtu, mtu, "{network}");
            }
            assert_eq!(trunk_of(&lab, kind)?, trunk_of(&lab, second)?);
            for network in [kind, second] {
                let (id, hosts) = (lab.network(network)?.id, lab.host_names());
                lab.add_vms(
                    hosts.iter().map(|host| VmSpec { mtu: VM_MTU, ..stage::vm(network, id, *host) }),
                )?;
            }
            let [from, to] = [2, 3].map(|host| vm_on(kind, HostName::new(1, host)));
            wait_for(&format!("{mtu} bytes pass over {kind}"), || is_answered(&lab, &from, &to, mtu))?;
            assert!(!is_answered(&lab, &from, &to, mtu + 1)?, "{} bytes pass over {kind}", mtu + 1);
        }
        lab.wait_until_all_steered()?;
        stage::assert_broadcasts_arrive_once(&lab)
    });
}

#[test]
fn a_vm_is_found_on_a_bridge_that_had_learned_it_on_its_link() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        create_both(&mut lab)?;
        lab.pin_neighbours("blue")?;
        let hosts = lab.host_names();
        let [caller, moving] = [0, 2].map(|host| vm_on("blue", hosts[host]));
        let plan = ProbePlan::new().with_control().pair(&caller, &moving, stage::interval());
        let probe = lab.probe(&plan)?;
        // A stale address would stay for 300 s.
        let wait_until_found = || probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true).map(drop);
        wait_until_found()?;
        // Its next bridge learns it on the link, and has no VM until the flushes are over.
        lab.unplug_vms(hosts[1])?;
        lab.vm(&moving)?.announce()?;
        wait_until_found()?;
        lab.unplug_vms(hosts[2])?;
        thread::sleep(ALL_FLUSHES);
        lab.migrate(&moving, hosts[1], asterism_lab::Migration::UNANNOUNCED)?;
        wait_until_found()
    });
}

#[test]
fn an_xcp_ng_pool_keeps_shared_tunnels_through_a_toolstack_restart_and_a_reboot() {
    end_to_end!(|| {
        let mut lab = stage::xapi_cluster(2, 1, 1)?;
        create_both(&mut lab)?;
        // The bridge of the tunnels is no network of the pool: a VM on it would see all VLANs.
        let objects = || Objects { networks: 2, tunnels: 4, active: 4, plugged: 4, controllers: 1 };
        objects().wait(&lab, 1)?;
        lab.wait_until_steered("blue")?;
        let probe = stage::probe(&lab)?;
        let since = probe.mark();

        let vsctl = lab.host(HostName::new(1, 1))?.vsctl();
        let read = format!(
            "get Bridge {} other_config:mac-table-size other_config:forward-bpdu \
             -- get Bridge ast1 other_config:forward-bpdu -- get Port aq1-z0001 _uuid",
            vsctl.run("port-to-br aq1-z0001")?
        );
        let before = vsctl.run(&read)?;
        lab.xapi(1)?.simulator().restart_toolstack("h1");
        wait_for("the settings are back, and the link has stayed", || Ok(vsctl.run(&read)? == before))?;
        stage::wait_until_verified(&lab)?;
        stage::assert_no_outage(&probe, since, |_| true)?;

        lab.reboot_host(HostName::new(1, 2))?;
        lab.replug_vms(HostName::new(1, 2))?;
        lab.move_vm("blue-p1h1", HostName::new(1, 2))?;
        objects().wait(&lab, 1)?;
        stage::wait_until_verified(&lab)?;
        lab.wait_until_steered("blue")?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        stage::assert_broadcasts_arrive_once(&lab)
    });
}

#[test]
fn a_new_cluster_takes_shared_tunnels_over_from_an_export() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        // A new cluster would choose other ids, tags and centers.
        create(&lab, "gone", "")?;
        create(&lab, "zinc", "")?;
        create_both(&mut lab)?;
        lab.ctl("network delete gone --yes")?;
        lab.ctl(&format!("network move-center red --to {} --wait verified", lab.leaves("red")?[0]))?;
        lab.wait_until_steered("red")?;
        let files = lab.dir().join("files").display().to_string();
        lab.asterctl_ok(&["export", "--dir", &files])?;
        let identities = |lab: &Lab| -> Result<Vec<_>> {
            let of =
                |name| lab.network(name).and_then(|it| Ok((it.id, it.vni, it.root, trunk_of(lab, name)?)));
            NETWORKS.into_iter().map(of).collect()
        };
        let probe = stage::probe(&lab)?;
        let (before, since) = (identities(&lab)?, probe.mark());

        let controller = lab.controller_mut(1)?;
        controller.kill()?;
        std::fs::remove_dir_all(controller.data_dir()).unwrap();
        controller.start()?;
        lab.init_cluster()?;
        lab.asterctl_ok(&["apply", "-f", &files, "--take-over", "--wait-unreachable", "--wait", "verified"])?;
        stage::wait_until_verified(&lab)?;
        stage::assert_no_outage(&probe, since, |_| true)?;
        assert_eq!(identities(&lab)?, before);
        stage::assert_broadcasts_arrive_once(&lab)
    });
}
