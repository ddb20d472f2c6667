//! What a webhook gets on a patch day, and from a dead host with many networks.

use std::{
    fs,
    path::PathBuf,
    time::{Duration, SystemTime},
};

use asterism_lab::{HostName, Lab, Result, wait};
use asterism_pki::{HostCa, files};
use serde_json::json;

use super::stage::{self, CALM, PATIENCE, end_to_end, wait_for_output};

/// An alarm is posted within this time after a silent host has stopped: its session ends after 3 s, a look
/// comes within 2 s, and the problem must last for 4 s.
const NOTICE: Duration = Duration::from_secs(10);

/// The steps are those of docs/tasks/MAINTENANCE.md. Pool p1 has XCP-ng and two hosts, and p2 has three plain
/// hosts.
#[test]
fn a_patch_day_posts_only_the_redundancy_that_is_missing() {
    end_to_end!(|| {
        let mut lab = Lab::builder().pools(2).xapi_pools(1).hosts(2).controllers(4).build()?;
        let keys = give_hosts_a_ca(&lab);
        lab.add_host(2)?;
        lab.bootstrap_cluster_of(&[1, 2, 3])?;
        create_networks(&lab, 40)?;
        let hosts = lab.host_names();
        stage::add_vms(&mut lab, "n1", &hosts)?;
        stage::add_vms(&mut lab, "n3", &hosts[1..3])?;
        let probe = stage::probe(&lab)?;
        wait_for_output(&lab, "doctor", 0, "")?;
        let receiver = stage::webhook(&lab)?;

        // Each controller has its turn while a host is off, so that new leaders meet that host as silent.
        for (host, turn) in hosts.into_iter().zip(1..) {
            take_out(&mut lab, host)?;
            match turn {
                1..=3 => restart_controller(&mut lab, turn)?,
                4 => replace_controller(&mut lab)?,
                _ => wait::pause(NOTICE),
            }
            bring_back(&mut lab, host)?;
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        }

        wait_for_output(&lab, "doctor", 8, "hosts still obey the key of removed controllers: 1")?;
        lab.ctl(&format!("pki replace-host-ca --dir {}", keys.display()))?;
        wait_for_output(&lab, "doctor", 0, "")?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        assert!(receiver.find("alarm_began", &["quorum_at_risk", "no_standby"]).is_ok());
        let mut unexpected = receiver.events();
        unexpected.retain(|event| {
            let (fields, text) = (&event["fields"], event["text"].as_str().unwrap());
            let is_missing = fields["alarm"] == "quorum_at_risk" || text.contains("pool p1 has no standby");
            !(is_missing || fields["alarm"] == "hosts_obey_others") || fields["severity"] != "warning"
        });
        assert!(
            unexpected.is_empty(),
            "{:#?}",
            Vec::from_iter(unexpected.iter().map(|event| &event["text"]))
        );
        Ok(())
    });
}

#[test]
fn a_dead_host_with_a_hundred_networks_is_one_message_and_so_is_its_return() {
    end_to_end!(|| {
        let (mut lab, host) = (stage::cluster(1, 2)?, HostName::new(1, 1));
        create_networks(&lab, 100)?;
        stage::add_vms(&mut lab, "n1", &[host])?;
        wait_for_output(&lab, "vm find vm-n1-p1h1", 0, "")?;
        wait_for_output(&lab, "doctor", 0, "")?;
        let (receiver, id) = (stage::webhook(&lab)?, ["unreachable:host/p1/h1"]);
        lab.kill_host(host)?;
        let began = wait::until("the death is told", PATIENCE, || receiver.find("alarm_began", &id))?;
        assert_eq!(
            [&began[0]["fields"]["severity"], &began[0]["fields"]["vms"]],
            ["critical", "vm-n1-p1h1 (n1)"]
        );
        lab.revive_host(host)?;
        wait::until("the return is told", PATIENCE, || receiver.find("alarm_ended", &id))?;
        wait_for_output(&lab, "doctor", 0, "")?;
        assert_eq!(receiver.events().len(), 2, "{:#?}", receiver.bodies());
        Ok(())
    });
}

/// Returns a directory with the CA's key, which the laboratory keeps to itself.
fn give_hosts_a_ca(lab: &Lab) -> PathBuf {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs().try_into().unwrap();
    let (HostCa { authority, ovsdb }, dir) = (HostCa::create(now, 365).unwrap(), lab.dir().join("ovsdb-pki"));
    files::write_pair(&dir, files::OVSDB_AUTHORITY, &authority).unwrap();
    files::write_pair(&dir, "ovsdb", &ovsdb).unwrap();
    files::replace_pair(&dir, "controller", &ovsdb).unwrap();
    dir
}

/// `n1` and `n2` have their own tunnels, and the others share theirs. `n1`, `n3` and `n4` have a firewall.
fn create_networks(lab: &Lab, count: usize) -> Result<()> {
    let mut pools = json!({});
    for HostName { pool, .. } in lab.host_names() {
        pools[format!("p{pool}")] =
            json!({"transport": if lab.is_behind_xapi(pool) { "xenbr0" } else { "storage" }});
    }
    let network = |number| {
        let tunnels = if number <= 2 { "own" } else { "shared" };
        json!({"name": format!("n{number}"), "pools": pools, "tunnels": tunnels})
    };
    let file = lab.dir().join("networks.json");
    fs::write(&file, json!({"networks": Vec::from_iter((1..=count).map(network))}).to_string()).unwrap();
    lab.ctl(&format!("apply -f {} --wait verified --wait-timeout 80s", file.display()))?;
    for name in ["n1", "n3", "n4"] {
        lab.ctl(&format!("firewall set {name} --mode enforce --default allow --yes --wait verified"))?;
    }
    Ok(())
}

/// Declares the maintenance, moves the VMs to the next host of the pool, and switches the host off.
fn take_out(lab: &mut Lab, host: HostName) -> Result<()> {
    let xapi = lab.xapi(host.pool).ok().map(|pool| pool.simulator().clone());
    match &xapi {
        Some(xapi) => xapi.set_enabled(&host.host_name(), false),
        None => drop(lab.ctl(&format!("host drain {host} --yes"))?),
    }
    let other = HostName::new(host.pool, if host.host == 1 { 2 } else { 1 });
    for vm in Vec::from_iter(lab.vms().filter(|vm| vm.host() == host).map(|vm| vm.name().to_owned())) {
        lab.move_vm(&vm, other)?;
    }
    for empty in ["offices: []", "vm_count: 0"] {
        wait_for_output(lab, &format!("host show {host} -o yaml"), 0, empty)?;
    }
    xapi.inspect(|xapi| xapi.shut_down_host(&host.host_name()));
    lab.kill_host(host)?;
    stage::wait_for_text(lab, "verify", "declared maintenance")
}

fn bring_back(lab: &mut Lab, host: HostName) -> Result<()> {
    lab.revive_host(host)?;
    wait_for_output(lab, &format!("host show {host} -o yaml"), 0, "target: reached")?;
    if !lab.is_behind_xapi(host.pool) {
        lab.ctl(&format!("host undrain {host} --wait verified"))?;
    }
    stage::wait_until_verified(lab)
}

fn restart_controller(lab: &mut Lab, node: u8) -> Result<()> {
    lab.ctl(&format!("controller drain {node}"))?;
    lab.controller_mut(node)?.stop()?;
    wait::pause(NOTICE);
    lab.controller_mut(node)?.start()?;
    wait_for_output(lab, "check quorum-critical", 0, "")?;
    lab.ctl(&format!("controller undrain {node}")).map(drop)
}

/// The new machine starts late, and the old one keeps running.
fn replace_controller(lab: &mut Lab) -> Result<()> {
    let new = lab.controller_mut(4)?.as_member();
    lab.controller_mut(4)?.stop()?;
    lab.ctl(&format!("controller replace 1 {new}"))?;
    wait::pause(NOTICE);
    lab.controller_mut(4)?.start()?;
    wait::until("controller 4 has replaced controller 1", PATIENCE, || {
        let nodes = Vec::from_iter(lab.cluster_status()?.replicas.iter().map(|controller| controller.node));
        if nodes == [2, 3, 4] { Ok(()) } else { Err(format!("{nodes:?}")) }
    })
}
