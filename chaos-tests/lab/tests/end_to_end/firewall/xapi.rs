//! Firewalls in simulated XCP-ng pools.

use std::time::Instant;

use asterism_lab::{HostName, Lab, Result};
use asterism_xapi_sim::Value;

use super::{FORBIDDEN, Guarded, PATIENCE, REFUSED, migration};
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
fn with_closed_a_toolstack_restart_unfilters_its_host_until_a_leader_is_back() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::xapi_cluster(1, 1, 1)?, "--tunnels shared", "closed")?;
        guarded.lab.controller_mut(1)?.kill()?;
        guarded.lab.xapi(1)?.simulator().restart_toolstack(&guarded.home.host_name());
        guarded.wait_for_leaks(&FORBIDDEN[..1])?;
        guarded.lab.controller_mut(1)?.start()?;
        guarded.wait_for_repair()?;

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
        migration::keep_connections(&mut guarded, HostName::new(2, 2), Lab::migrate_vm)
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
