//! Tables change: by operators, by new and old leaders, and by hand.

use std::time::{Duration, Instant};

use asterism_lab::probe::FORBIDDEN_PORT;
use asterism_lab::{Lab, LinkQuality, Links, controller_address, wait};

use super::{BRIDGE, FORBIDDEN, Guarded, SSH};
use crate::end_to_end::mesh::wait_for;
use crate::end_to_end::stage::{self, PATIENCE, end_to_end};

/// Longer than the 15 s after which a switch without its primary controller would forward everything.
const ALL_TIMEOUTS: Duration = Duration::from_secs(20);

#[test]
fn exclusive_a_hundred_changes_of_the_table_lose_and_leak_nothing() {
    end_to_end!(|| {
        let guarded = Guarded::new(stage::cluster(1, 2)?, "", "open")?;
        let since = guarded.allowed.mark();
        for _ in 0..50 {
            // A new first rule with new ends moves the priorities and the bits of the others.
            guarded.change("deny blue first --before sql --from 10.9.0.0/16 --to near tcp/1000-9000")?;
            guarded.change("remove blue first")?;
        }
        guarded.check()?;
        stage::assert_nothing_lost(&guarded.allowed, since)
    });
}

#[test]
fn exclusive_new_and_dead_leaders_write_no_flow_and_lose_and_leak_nothing() {
    end_to_end!(|| {
        let lab = Lab::builder().controllers(3).ovsdb_tls().bootstrap()?;
        let mut guarded = Guarded::new(lab, "", "open")?;
        let (since, began) = (guarded.allowed.mark(), Instant::now());
        stage::replace_leader(&mut guarded.lab)?;
        stage::wait_until_verified(&guarded.lab)?;

        guarded.lab.controllers_mut().try_for_each(|controller| controller.kill())?;
        wait::pause(ALL_TIMEOUTS);
        guarded.lab.controllers_mut().try_for_each(|controller| controller.start())?;
        stage::wait_until_verified(&guarded.lab)?;
        guarded.check()?;
        guarded.assert_no_flow_written(began)?;
        stage::assert_nothing_lost(&guarded.allowed, since)
    });
}

#[test]
fn a_deposed_leader_cannot_bring_back_a_removed_rule() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::replicated_cluster(1, 2)?, "--tunnels shared", "closed")?;
        let old = guarded.lab.wait_for_leader(PATIENCE)?;
        guarded.lab.hold_back_writes(old)?;
        guarded.lab.ctl(&format!("firewall allow blue hole udp/{FORBIDDEN_PORT} --yes --wait committed"))?;
        guarded.lab.controller_mut(old)?.pause()?;
        guarded.wait_for_leaks(&FORBIDDEN)?;
        let connections = format!("ss -Htn state established dst {}:6653", controller_address(old));
        for host in guarded.lab.hosts() {
            assert_eq!(stage::shell(host, &connections).run("listing connections")?, "");
        }
        guarded.change("remove blue hole")?;
        guarded.forget_leaks()?;

        guarded.lab.release_writes(old)?;
        guarded.lab.controller_mut(old)?.resume()?;
        guarded.lab.wait_for_all_controllers(PATIENCE)?;
        guarded.check()?;
        guarded.assert_no_flow_written(guarded.since)
    });
}

#[test]
fn each_change_by_hand_is_repaired() {
    end_to_end!(|| {
        let mut guarded = Guarded::new(stage::cluster(1, 2)?, "", "closed")?;
        let since = guarded.allowed.mark();
        guarded.lab.host(guarded.home)?.ofctl("del-flows", BRIDGE, "")?;
        guarded.check()?;
        stage::assert_gaps_below(stage::CALM, &guarded.allowed, since, |_| true)?;

        // The switch reports the first two. The others wait for the comparison of every 5 s.
        for (command, limit_s) in [
            (format!("ovs-vsctl del-fail-mode {BRIDGE}"), 2),
            ("ovs-vsctl emer-reset".to_owned(), 2),
            (format!("ovs-ofctl add-flow {BRIDGE} priority=65535,actions=normal"), 7),
            (format!("ovs-ofctl mod-flows {BRIDGE} table=0,actions=normal"), 7),
        ] {
            let since = guarded.allowed.mark();
            stage::shell(guarded.lab.host(guarded.home)?, &command).run("changing a table")?;
            let unfiltered = guarded.wait_for_repair()?;
            let what = format!("unfiltered for {unfiltered:?} after `{command}`");
            eprintln!("{what}");
            if unfiltered.as_secs() >= limit_s {
                return Err(guarded.allowed.failure(since, what));
            }
            let host = guarded.lab.host(guarded.home)?;
            wait_for("the flow is gone", || Ok(!host.ofctl("dump-flows", BRIDGE, "")?.contains("NORMAL")))?;
        }
        guarded.check()
    });
}

#[test]
fn rules_hold_while_the_tunnels_change_and_end_with_the_firewall() {
    end_to_end!(|| {
        let guarded = Guarded::new(stage::cluster(1, 2)?, "--mtu 1446", "closed")?;
        for option in ["--tunnels shared", "--tunnels own"] {
            guarded.lab.ctl(&format!("network update blue {option} --yes --wait verified"))?;
            guarded.check()?;
        }
        guarded.change("delete blue")?;
        guarded.wait_for_leaks(&FORBIDDEN)?;
        guarded.wait_until_calm()
    });
}

#[test]
fn far_hosts_call_the_leader_and_catch_up_after_a_cut() {
    end_to_end!(|| {
        let lab = Lab::builder().controllers(1).ovsdb_tls().bootstrap()?;
        let mut guarded = Guarded::new(lab, "--tunnels shared", "closed")?;
        guarded.lab.move_to_site(2, &["p1"])?;
        guarded.lab.set_links(Links::ALL, LinkQuality::round_trip_ms(300))?;
        guarded.lab.restart_vswitchd(guarded.home)?;
        guarded.check()?;

        guarded.lab.cut_links(Links::ALL)?;
        let command =
            format!("firewall allow blue ssh --from web tcp/{SSH} --yes --wait verified --timeout 2s");
        let answer = guarded.lab.ctl(&command);
        assert!(answer.is_err(), "{answer:?}");
        assert!(guarded.refuses("web", "db", SSH)?);
        guarded.lab.restore_links(Links::ALL)?;
        stage::wait_until_verified(&guarded.lab)?;
        guarded.connect("web", "db", SSH)?;
        guarded.check()
    });
}
