//! Centers die, switches restart and VMs get new ports, with and without a leader.

use std::time::Duration;

use asterism_lab::probe::FAILOVER;
use asterism_lab::{Result, wait};

use super::{FORBIDDEN, Guarded, REFUSED, SQL};
use crate::end_to_end::stage::{self, CALM, PATIENCE, end_to_end};

/// The time in which a leader fills the table of a restarted switch.
const REFILL: Duration = Duration::from_secs(3);
const LOST_RULES: &str = "lost the firewall's rules";

#[test]
fn without_a_leader_closed_cuts_off_only_restarted_switches_and_new_ports() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::cluster(1, 4)?, "", "closed")?;
        lose_controller_and_centers(&mut guarded)?;
        guarded.lab.restart_vswitchd(guarded.home)?;
        assert_web_waits_for_a_leader(&mut guarded)?;

        guarded.lab.controller_mut(1)?.kill()?;
        guarded.lab.move_vm("web", guarded.away)?;
        assert_web_waits_for_a_leader(&mut guarded)
    });
}

#[test]
fn without_a_leader_open_leaves_only_the_vms_of_a_restarted_switch_unfiltered() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::cluster(1, 4)?, "--tunnels shared", "open")?;
        lose_controller_and_centers(&mut guarded)?;
        guarded.lab.restart_vswitchd(guarded.home)?;
        guarded.wait_until_calm()?;
        guarded.wait_for_leaks(&FORBIDDEN[..1])?;
        // The other host still filters, but must believe the sender's address.
        assert!(!guarded.reaches_db("near", REFUSED)?);
        guarded.use_mac_of("near", "web")?;
        assert!(guarded.reaches_db("near", PATIENCE)?);
        guarded.use_mac_of("near", "near")?;

        guarded.lab.controller_mut(1)?.start()?;
        guarded.wait_for_repair()?;
        stage::wait_for_text(&guarded.lab, "events", &format!("{} had {LOST_RULES}", guarded.home))?;
        guarded.check()
    });
}

#[test]
fn without_a_leader_open_pins_the_first_address_of_a_new_port() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::cluster(1, 2)?, "", "open")?;
        guarded.lab.controller_mut(1)?.kill()?;
        for vm in ["web", "near"] {
            guarded.lab.move_vm(vm, guarded.away)?;
            guarded.check()?;
        }
        guarded.connect("web", "db", SQL)?;
        guarded.use_mac_of("near", "web")?;
        assert!(!guarded.reaches_db("near", REFUSED)?);

        guarded.lab.move_vm("near", guarded.home)?;
        assert!(guarded.reaches_db("near", PATIENCE)?);
        // A leader knows whose port it is.
        guarded.lab.controller_mut(1)?.start()?;
        stage::wait_for_text(
            &guarded.lab,
            "verify",
            "port vm-near sends frames from the MAC address of another VM",
        )?;
        guarded.lab.wait_for_revalidation()?;
        assert!(!guarded.reaches_db("near", REFUSED)?);
        guarded.use_mac_of("near", "near")?;
        // It moved under the other address, and no leader saw that. So its former host still expects it.
        guarded.announce("near")?;
        guarded.check()
    });
}

#[test]
fn under_a_leader_closed_leaks_nothing_at_new_ports_restarts_and_reboots() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::cluster(1, 2)?, "--tunnels shared", "closed")?;
        move_web_and_back(&mut guarded)?;
        assert!(!guarded.lab.ctl("events")?.contains(LOST_RULES), "turning the firewall on is no loss");
        guarded.lab.restart_vswitchd(guarded.home)?;
        guarded.check()?;
        stage::wait_for_text(&guarded.lab, "events", LOST_RULES)?;
        guarded.lab.reboot_host(guarded.home)?;
        guarded.lab.replug_vms(guarded.home)?;
        guarded.check()
    });
}

#[test]
fn under_a_leader_open_leaks_only_for_a_moment_within_a_restarted_switch() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::cluster(1, 2)?, "", "open")?;
        move_web_and_back(&mut guarded)?;
        let since = guarded.allowed.mark();
        guarded.lab.restart_vswitchd(guarded.home)?;
        let unfiltered = guarded.wait_for_repair()?;
        let what = format!("unfiltered for {unfiltered:?}");
        eprintln!("{what}");
        if unfiltered >= REFILL {
            return Err(guarded.allowed.failure(since, what));
        }
        guarded.check()
    });
}

#[test]
fn the_vms_on_a_deleted_network_or_a_removed_host_stay_apart() {
    end_to_end!(|| {
        let guarded = Guarded::new(stage::cluster(1, 3)?, "--tunnels shared", "closed")?;
        let lab = &guarded.lab;
        lab.ctl("network delete blue --yes --wait programmed")?;
        wait::pause(CALM);
        lab.ctl("network restore blue --wait verified")?;
        guarded.check()?;

        lab.ctl(&format!("host remove {} --yes --wait programmed", guarded.home))?;
        wait::pause(CALM);
        assert_eq!(guarded.leaking(), []);
        Ok(())
    });
}

/// In the end, the only path leads through a center that has restarted and so has no rules.
fn lose_controller_and_centers(guarded: &mut Guarded) -> Result<()> {
    let (center, role_holders) = (guarded.lab.root("blue")?, guarded.lab.role_holders("blue")?);
    let since = guarded.allowed.mark();
    guarded.lab.controller_mut(1)?.kill()?;
    guarded.lab.kill_host(center)?;
    guarded.check()?;
    eprintln!("the center died: {}", guarded.allowed.report(since).totals());
    stage::assert_gaps_below(FAILOVER, &guarded.allowed, since, |_| true)?;

    guarded.lab.revive_host(center)?;
    let standby = role_holders.into_iter().find(|host| *host != center).expect("four hosts have a standby");
    guarded.lab.kill_host(standby)?;
    guarded.check()
}

pub(super) fn assert_web_waits_for_a_leader(guarded: &mut Guarded) -> Result<()> {
    let since = guarded.allowed.mark();
    wait::pause(CALM);
    let report = guarded.allowed.report(since);
    assert!(report.sent() > 0 && report.lost() == report.sent(), "{report}");
    guarded.lab.controller_mut(1)?.start()?;
    guarded.check()
}

/// The pause counts from the new port on, since the laboratory's own commands can be slow.
fn move_web_and_back(guarded: &mut Guarded) -> Result<()> {
    for host in [guarded.away, guarded.home] {
        guarded.lab.move_vm("web", host)?;
        let since = guarded.allowed.mark();
        guarded.check()?;
        eprintln!("web moved: {}", guarded.allowed.report(since).totals());
        stage::assert_gaps_below(stage::SILENT_MOVE_GAP, &guarded.allowed, since, |_| true)?;
    }
    Ok(())
}
