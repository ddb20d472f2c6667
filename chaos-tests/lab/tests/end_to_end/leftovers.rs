//! XAPI objects and VM interfaces after a pool has left a network.

use std::time::Duration;

use asterism_lab::{HostName, wait};
use asterism_xapi_sim::{Effect, Failure, Fault, ImportOptions, Value};

use super::stage::{self, CALM, PATIENCE, end_to_end};
use super::xapi::{BLUE, Objects, call, cluster};

/// XAPI would delete the interfaces of halted VMs with their network.
#[test]
fn halted_vms_keep_their_interfaces_and_are_joined_again_when_their_pool_comes_back() {
    end_to_end!(|| {
        let lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        Objects::whole(2).wait(&lab, 1)?;
        let mark = probe.mark();
        let xapi = lab.xapi(1)?.simulator().clone();
        let hosts = [HostName::new(1, 1), HostName::new(1, 2)];
        let names = hosts.map(|host| format!("{BLUE}-{}", host.flat()));
        for name in &names {
            xapi.stop_vm(name).expect("it runs");
        }
        let interfaces = || {
            let database = xapi.database();
            let vifs = names.iter().flat_map(|name| database.texts("VM", &xapi.vm(name), "VIFs"));
            vifs.map(|vif| (database.text("VIF", &vif, "network").to_owned(), vif)).collect::<Vec<_>>()
        };
        let had = interfaces();
        assert_eq!(had.len(), 2);

        let output = lab.asterctl_ok(&["network", "update", BLUE, "--remove-pool", "p1"])?;
        assert!(
            output.contains("pool p1 keeps network blue while VM ")
                && output.contains("have interfaces on it"),
            "{output}"
        );
        let status = lab.asterctl_ok(&["status"])?;
        assert!(status.contains("asterctl network update blue --pool p1:"), "{status}");
        lab.asterctl_ok(&["pool", "remove", "p1"])?;
        let pools = lab.asterctl_ok(&["pool", "list"])?;
        assert!(!pools.contains("p1"), "{pools}");
        Objects { networks: 1, tunnels: 0, active: 0, plugged: 0, controllers: 1 }.wait(&lab, 1)?;
        assert_eq!(interfaces(), had);

        lab.register_xapi_pool(1)?;
        let attached = lab.attachment(1);
        lab.asterctl_ok(&["network", "update", BLUE, "--pool", &attached, "--wait", "verified"])?;
        assert_eq!(interfaces(), had);
        hosts.iter().try_for_each(|host| lab.replug_vms(*host))?;
        probe.wait_until_calm(mark, CALM, PATIENCE, |_| true)?;
        Objects::whole(2).wait(&lab, 1)
    });
}

/// An import brings the VM's network along. Up to xapi 26.1.4, it also has its bridge.
#[test]
fn a_vm_that_is_imported_in_another_pool_talks_once_its_network_spans_that_pool() {
    end_to_end!(|| {
        let mut lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        let hosts = [HostName::new(1, 1), HostName::new(1, 2)];
        hosts.iter().try_for_each(|host| lab.unplug_vms(*host))?;
        lab.asterctl_ok(&["network", "update", BLUE, "--remove-pool", "p1"])?;
        Objects::NONE.wait(&lab, 1)?;

        let (from, to) = (lab.xapi(2)?.simulator().clone(), lab.xapi(1)?.simulator().clone());
        let vm = format!("{BLUE}-{}", HostName::new(2, 1).flat());
        // Longer than a leader takes to destroy a network that is left over.
        let options = ImportOptions { is_restore: true, keeps_bridges: true, pause: Duration::from_secs(2) };
        let imported = to.import_vm(&from.export_vm(&vm), options).expect("its network stays");
        let interfaces = || to.database().texts("VM", &imported, "VIFs");
        let had = interfaces();
        assert_eq!(had.len(), 1);
        let expected = format!("VM {vm} has an interface on it: `asterctl network update {BLUE} --pool p1:");
        stage::wait_for_text(&lab, "status", &expected)?;
        lab.asterctl_ok(&["status"])?;

        let attached = lab.attachment(1);
        lab.asterctl_ok(&["network", "update", BLUE, "--pool", &attached, "--wait", "verified"])?;
        let mark = probe.mark();
        lab.move_vm(&vm, hosts[0])?;
        hosts.iter().try_for_each(|host| lab.replug_vms(*host))?;
        probe.wait_until_calm(mark, CALM, PATIENCE, |_| true)?;
        assert_eq!(interfaces(), had);
        Objects::whole(2).wait(&lab, 1)
    });
}

/// A disaster recovery with today's xapi, whose import gives each network a new bridge.
#[test]
fn restored_vms_reach_the_others_with_their_addresses_and_rules_after_the_printed_remedy() {
    end_to_end!(|| {
        let mut lab = stage::xapi_cluster(2, 2, 1)?;
        let (from, to) = (lab.xapi(2)?.simulator().clone(), lab.xapi(1)?.simulator().clone());
        let (survivor, lost, spare) = (HostName::new(2, 1), HostName::new(2, 2), HostName::new(1, 2));
        let kinds = [("shared", "--tunnels shared"), ("own", "--tunnels own"), ("mesh", "--shape mesh")];
        for (network, options) in kinds {
            let [web, db] = ["web", "db"].map(|vm| format!("{network}-{vm}"));
            let pool = lab.attachment(2);
            lab.ctl(&format!("network create {network} --pool {pool} --subnet 192.168.7.0/24 {options}"))?;
            lab.ctl(&format!("firewall set {network} --mode enforce --default deny --yes"))?;
            lab.ctl(&format!("firewall allow {network} ping --from vm:{web} icmp --yes --wait verified"))?;
            lab.add_new_guest(&db, survivor, network)?;
            lab.add_new_guest(&web, lost, network)?;
            let (lease, _) = (lab.start_dhcp(&web)?, lab.start_dhcp(&db)?);

            let options = ImportOptions { is_restore: true, ..ImportOptions::default() };
            let restored = to.import_vm(&from.export_vm(&web), options).expect("its network stays");
            let interfaces = || to.database().texts("VM", &restored, "VIFs");
            let had = interfaces();
            let remedy = wait::until("the remedy is printed", PATIENCE, || {
                let status = lab.ctl("status")?;
                let start = format!("asterctl network update {network} ");
                status.split('`').find(|it| it.starts_with(&start)).map(str::to_owned).ok_or(status.clone())
            })?;
            lab.ctl(remedy.trim_start_matches("asterctl "))?;
            stage::wait_until_verified(&lab)?;
            let bridge = to.database().text("network", &to.network(network), "bridge").to_owned();
            assert!(
                bridge.starts_with("xapi") && lab.ctl(&format!("network show {network}"))?.contains(&bridge)
            );

            lab.move_vm(&web, spare)?;
            assert_eq!((lab.start_dhcp(&web)?, interfaces()), (lease, had), "{network}");
            lab.wait_for_ping(&web, &db, PATIENCE)?;
            assert!(!lab.netns(&db)?.ping(lease.cidr.address.into())?, "{network}: no rule allows this");
        }
        // A host that boots makes its bridges anew, without our mark.
        lab.reboot_host(spare)?;
        lab.replug_vms(spare)?;
        for (network, _) in kinds {
            lab.wait_for_ping(&format!("{network}-web"), &format!("{network}-db"), PATIENCE)?;
        }
        stage::wait_until_verified(&lab)
    });
}

#[test]
fn a_reverted_vm_keeps_its_address_and_a_clone_gets_another() {
    end_to_end!(|| {
        let (mut lab, host) = (stage::xapi_cluster(1, 1, 1)?, HostName::new(1, 2));
        stage::create(&lab, BLUE, "--subnet 192.168.7.0/24")?;
        lab.add_new_guest("web", host, BLUE)?;
        let (xapi, lease) = (lab.xapi(1)?.simulator().clone(), lab.start_dhcp("web")?);
        let interfaces = || xapi.database().texts("VM", &xapi.vm("web"), "VIFs");
        let (web, had) = (Value::text(xapi.vm("web")), interfaces());

        let snapshot = call(&xapi, "VM.snapshot", vec![web.clone(), Value::text("before")]);
        call(&xapi, "VM.revert", vec![snapshot]);
        assert!(interfaces().len() == 1 && interfaces() != had);
        call(&xapi, "VM.clone", vec![web, Value::text("clone")]);
        lab.add_new_guest("clone", HostName::new(1, 1), BLUE)?;
        assert_ne!(lab.start_dhcp("clone")?, lease);
        lab.replug_vms(host)?;
        assert_eq!(lab.start_dhcp("web")?, lease);
        lab.wait_for_ping("clone", "web", PATIENCE).map(drop)
    });
}

#[test]
fn the_tunnels_of_a_removed_pool_count_as_open_until_its_dead_host_is_forgotten() {
    end_to_end!(|| {
        let mut lab = stage::xapi_cluster(2, 1, 1)?;
        stage::create(&lab, BLUE, "")?;
        let xapi = lab.xapi(1)?.simulator().clone();
        xapi.shut_down_host("h2");
        lab.kill_host(HostName::new(1, 2))?;
        lab.ctl("network update blue --remove-pool p1 --wait committed")?;
        let host = xapi.host("h2");
        let remedy = format!("xe host-forget uuid={}", xapi.database().text("host", &host, "uuid"));
        stage::wait_for_text(&lab, "verify", &remedy)?;
        call(&xapi, "host.destroy", vec![Value::text(host)]);
        // The leader would remove it after a minute.
        stage::wait_for_text(&lab, "verify", "asterctl host remove p1/h2 --force")?;
        lab.ctl("host remove p1/h2 --force")?;
        stage::wait_until_verified(&lab)
    });
}

/// The pool is slow to delete tunnels, like a real one.
#[test]
fn a_pool_that_is_removed_right_after_its_networks_keeps_nothing_of_them() {
    end_to_end!(|| {
        let lab = stage::xapi_cluster(1, 1, 1)?;
        for network in [BLUE, "green"] {
            lab.create_network(network, &[1], &["--wait", "verified"])?;
        }
        let busy = Effect::Fail(Failure::new("OTHER_OPERATION_IN_PROGRESS", ["tunnel"]));
        lab.xapi(1)?.simulator().inject(Fault::new(busy).of_method("tunnel.destroy").times(6));
        for network in [BLUE, "green"] {
            lab.asterctl_ok(&["network", "delete", network, "--wait", "committed"])?;
        }
        lab.asterctl_ok(&["pool", "remove", "p1"])?;
        assert_eq!(Objects::of(&lab, 1)?, Objects::NONE);
        Ok(())
    });
}
