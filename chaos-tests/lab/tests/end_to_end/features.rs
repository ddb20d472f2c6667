//! Each feature carries packets on real switches, and survives its typical fault.
//!
//! `make test` runs these tests, and the others named `basic_*`, on machines of any load. So they wait for
//! states, and judge no time, no loss and no duplicate.

use asterism_lab::{Cidr, HostName, Lab, OFFICE, Result, VmSpec};

use super::stage::{self, PATIENCE, end_to_end};

#[test]
fn basic_a_new_leader_replaces_a_dead_center() {
    end_to_end!(|| {
        let mut lab = stage::replicated_cluster(2, 2)?;
        // Without standbys, only a leader can repair the network.
        create(&mut lab, "blue", "--resilience single")?;
        let leader = lab.wait_for_leader(PATIENCE)?;
        lab.controller_mut(leader)?.kill()?;
        wait_for_all_pairs(&lab)?;
        lab.kill_host(lab.root("blue")?)?;
        wait_for_all_pairs(&lab)
    });
}

#[test]
fn basic_switches_leave_a_dead_center_without_a_controller() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        create(&mut lab, "blue", "--encapsulation gre")?;
        lab.wait_until_steered("blue")?;
        let center = lab.root("blue")?;
        lab.controller_mut(1)?.kill()?;
        lab.kill_host(center)?;
        wait_for_all_pairs(&lab)
    });
}

#[test]
fn basic_an_xcp_ng_pool_keeps_its_network_through_a_reboot_and_a_migration() {
    end_to_end!(|| {
        let mut lab = stage::xapi_cluster(1, 1, 1)?;
        create(&mut lab, "blue", "")?;
        let member = HostName::new(1, 2);
        lab.reboot_host(member)?;
        lab.replug_vms(member)?;
        wait_for_all_pairs(&lab)?;
        lab.move_vm("blue-p1h1", member)?;
        wait_for_all_pairs(&lab)
    });
}

#[test]
fn basic_stars_become_a_mesh_that_needs_no_center() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        create(&mut lab, "blue", "--resilience single --encapsulation geneve")?;
        let center = lab.root("blue")?;
        lab.ctl("network update blue --shape mesh --yes --wait verified")?;
        lab.controller_mut(1)?.kill()?;
        lab.kill_host(center)?;
        wait_for_all_pairs(&lab)
    });
}

#[test]
fn basic_shared_tunnels_carry_two_networks_and_keep_them_apart() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        create(&mut lab, "blue", "--tunnels shared")?;
        let red = create(&mut lab, "red", "--tunnels shared")?;
        let cidr = Cidr::new([192, 168, 7, 200].into(), 24);
        lab.add_vm(VmSpec { name: "only-red".into(), cidr, ..stage::vm("red", red, HostName::new(1, 2)) })?;
        wait_for_all_pairs(&lab)?;
        assert!(!reaches(&lab, "blue-p1h1", "only-red")?);
        Ok(())
    });
}

#[test]
fn basic_a_gateway_joins_a_vlan_also_after_its_host_has_died() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        let gateway = lab.add_vlan(1, "blue", Cidr::new([192, 168, 7, 254].into(), 24))?;
        create(&mut lab, "blue", "")?;
        assert!(!reaches(&lab, OFFICE, "blue-p1h3")?);
        lab.ctl(&format!("network update blue --gateway {gateway} --yes --wait verified"))?;
        let leaf = format!("blue-{}", lab.leaves("blue")?[0].flat());
        lab.wait_for_ping(OFFICE, &leaf, PATIENCE)?;
        lab.kill_host(lab.root("blue")?)?;
        lab.wait_for_ping(OFFICE, &leaf, PATIENCE)
    });
}

#[test]
fn basic_a_firewall_admits_only_the_direction_of_its_rule() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        create(&mut lab, "blue", "")?;
        let (client, server) = ("blue-p1h1", "blue-p1h2");
        lab.ctl("firewall set blue --mode enforce --default deny --fail closed --yes --wait verified")?;
        let from = lab.selector(lab.vm(client)?);
        lab.ctl(&format!("firewall allow blue ping --from {from} icmp --yes --wait verified"))?;
        lab.wait_for_ping(client, server, PATIENCE)?;
        assert!(!reaches(&lab, server, client)?);
        Ok(())
    });
}

/// Creates a network over all pools, and waits until its VMs, one on each host, reach each other.
fn create(lab: &mut Lab, network: &str, options: &str) -> Result<u32> {
    let id = stage::create(lab, network, options)?;
    stage::add_vms(lab, network, &lab.host_names())?;
    wait_for_all_pairs(lab).map(|()| id)
}

/// Waits until the VMs on running hosts reach all others of their network.
fn wait_for_all_pairs(lab: &Lab) -> Result<()> {
    let vms = Vec::from_iter(lab.vms().filter(|vm| lab.running_hosts().any(|host| host.name() == vm.host())));
    assert!(vms.len() > 1);
    for (place, from) in vms.iter().enumerate() {
        let mut peers = vms[..place].iter().filter(|to| to.spec().network == from.spec().network);
        peers.try_for_each(|to| lab.wait_for_ping(from.name(), to.name(), PATIENCE))?;
    }
    Ok(())
}

fn reaches(lab: &Lab, from: &str, to: &str) -> Result<bool> {
    lab.vm(from)?.netns().ping(lab.vm(to)?.address().into())
}
