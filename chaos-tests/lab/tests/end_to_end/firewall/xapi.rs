//! Firewalls in simulated XCP-ng pools.

use std::time::{Duration, Instant};

use asterism_lab::{HostName, Lab, Result};
use asterism_xapi_sim::Value;

use super::{BRIDGE, Guarded, PATIENCE, REFUSED, SQL, failures::assert_web_waits_for_a_leader, migration};
use crate::end_to_end::mesh::wait_for;
use crate::end_to_end::stage::{self, end_to_end};

#[test]
fn rules_survive_toolstack_restarts_and_return_after_a_reboot() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::xapi_cluster(1, 1, 1)?, "", "open")?;
        let (since, began) = (guarded.allowed.mark(), Instant::now());
        restart_toolstacks(&guarded.lab)?;
        guarded.check()?;
        stage::wait_until_verified(&guarded.lab)?;

        guarded.lab.controller_mut(1)?.kill()?;
        restart_toolstacks(&guarded.lab)?;
        guarded.check()?;
        guarded.lab.controller_mut(1)?.start()?;
        stage::wait_until_verified(&guarded.lab)?;
        guarded.assert_no_flow_written(began)?;
        stage::assert_no_outage(&guarded.allowed, since, |_| true)?;

        guarded.lab.reboot_host(guarded.home)?;
        guarded.lab.replug_vms(guarded.home)?;
        eprintln!("unfiltered for {:?} after the reboot", guarded.wait_for_repair()?);
        guarded.check()
    });
}

/// The toolstack clears `fail_mode`, and a switch then replaces the flows of a secure bridge.
#[test]
fn with_closed_a_toolstack_restart_cuts_its_vms_off_until_a_leader_is_back() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::xapi_cluster(1, 1, 1)?, "--tunnels shared", "closed")?;
        guarded.lab.controller_mut(1)?.kill()?;
        guarded.lab.xapi(1)?.simulator().restart_toolstack(&guarded.home.host_name());
        wait_for("the flows are lost", || {
            Ok(guarded.lab.host(guarded.home)?.ofctl("dump-flows", BRIDGE, "")?.lines().count() == 2)
        })?;
        guarded.lab.wait_for_revalidation()?;
        assert_web_waits_for_a_leader(&mut guarded)?;

        // The pool makes the new bridge secure from its start.
        guarded.lab.reboot_host(guarded.home)?;
        guarded.lab.replug_vms(guarded.home)?;
        guarded.check()
    });
}

#[test]
fn rules_follow_tags_and_a_migration_to_another_pool() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::xapi_cluster(2, 2, 1)?, "--tunnels shared", "open")?;
        guarded.change("group blue web vm:web tag:web")?;
        assert!(!guarded.reaches_db("near", REFUSED)?);
        set_tag(&guarded.lab, "near", "web")?;
        assert!(guarded.reaches_db("near", PATIENCE)?);
        set_tag(&guarded.lab, "near", "other")?;
        wait_for("the tag's removal counts", || Ok(!guarded.reaches_db("near", REFUSED)?))?;

        set_tag(&guarded.lab, "db", "db")?;
        guarded.change("group blue db tag:db")?;
        migration::keep_connections(&mut guarded, HostName::new(2, 2), Lab::migrate_by_vif_map)?;

        guarded.lab.xapi(1)?.simulator().stop_toolstack("h1");
        wait_for("a rule with old tags is not verified", || {
            let denial = guarded.change("deny blue sick --from tag:quarantine --wait-timeout 2s");
            Ok(denial.is_err_and(|error| error.to_string().contains("old names and tags")))
        })
    });
}

/// XAPI reports the VMs of a dead host as running, for ten minutes or for ever.
#[test]
fn a_replica_takes_the_address_of_a_vm_on_a_dead_host() {
    end_to_end!(|| {
        let mut lab = stage::xapi_cluster(2, 1, 1)?;
        stage::create_with_vms(&mut lab, "blue")?;
        lab.ctl("firewall set blue --mode enforce --default allow --yes --wait verified")?;
        let (mac, replica) = (lab.vm("blue-p1h2")?.mac().to_owned(), "blue-p2h2");
        lab.kill_host(HostName::new(1, 2))?;

        lab.netns(replica)?.ip("changing the MAC address", format!("link set eth0 address {mac}\n"))?;
        let identify = format!("set Interface vm-{replica} external_ids:attached-mac=\"{mac}\"");
        lab.host(HostName::new(2, 2))?.vsctl().run(&identify)?;
        let began = Instant::now();
        stage::wait_for_text(&lab, "events", &format!("takes MAC address {mac} from blue-p1h2"))?;
        let (client, server) = (lab.netns("blue-p1h1")?, lab.netns(replica)?);
        assert!(client.connect(&server, (lab.vm(replica)?.address(), SQL).into(), PATIENCE)?.is_some());
        assert!(began.elapsed() < Duration::from_secs(30), "{:?}", began.elapsed());
        Ok(())
    });
}

fn restart_toolstacks(lab: &Lab) -> Result<()> {
    let xapi = lab.xapi(1)?.simulator();
    lab.host_names().iter().for_each(|host| xapi.restart_toolstack(&host.host_name()));
    Ok(())
}

fn set_tag(lab: &Lab, vm: &str, tag: &str) -> Result<()> {
    let xapi = lab.xapi(lab.vm(vm)?.host().pool)?.simulator();
    let record = xapi.vm(vm);
    xapi.edit(|database| database.set("VM", &record, "tags", Value::texts([tag])));
    Ok(())
}
