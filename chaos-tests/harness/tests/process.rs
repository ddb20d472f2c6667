//! A short run with real processes: what `asterism-chaos run` does for a minute, in a small laboratory.

use std::{fs, path::Path};

use asterism_chaos::{
    process::{Breakage, Options, Outcome, Planned, RunReport, Timeline, disk::Disk, run},
    sim::Rng,
};
use asterism_lab::{
    LabError, end_to_end, in_sandbox,
    sandbox::{self, cannot_run},
};
use asterism_raft::parts::{SnapshotDisk as _, SnapshotFiles};

/// Few enough faults that every plan contains them all. `make chaos` covers the others.
const FAULTS: &[&str] = &["kill", "pause", "partition", "power", "host-death"];

#[test]
fn real_controllers_and_hosts_keep_every_promise() {
    if has_disks("real_controllers_and_hosts_keep_every_promise") {
        end_to_end!(|| keep_every_promise("controllers", FAULTS, 10));
    }
}

/// What administrators do with XCP-ng pools.
const MAINTENANCE: &[&str] =
    &["vm-restore", "nic-bond", "host-disable", "pool-ha", "xapi-restart", "xapi-forgets"];

#[test]
fn pools_in_daily_use_keep_every_interface_and_network() {
    end_to_end!(|| keep_every_promise("pools", MAINTENANCE, 20));
}

#[test]
fn a_gateway_leaves_a_blocked_port_and_does_not_follow_a_new_tag() {
    end_to_end!(|| {
        let plan = [(0, 500, "vlan-block"), (1, 12_000, "vlan-retag")].map(|(place, at_ms, fault)| Planned {
            place,
            at_ms,
            lasts_ms: 8_000,
            fault: fault.into(),
            seed: 1,
        });
        let faults = Some(plan.iter().map(|planned| planned.fault.clone()).collect());
        let options = Options { duration_s: 22, faults, pools: 1, ..Options::default() };
        let mut timeline = run_and_check("gateway", &options, Some(plan.into()))?.timeline.unwrap();
        // The same run exposes a `verify` that is always content.
        timeline.verdicts.iter_mut().for_each(|verdict| verdict.is_well = true);
        assert_ne!(timeline.judge_verdicts(), []);
        Ok(())
    });
}

/// With this seed, the networks prefer a host, and VMs of the main network may migrate between the pools.
#[test]
fn migrated_vms_are_found_with_and_without_a_leader() {
    end_to_end!(|| {
        let faults = [
            (0, 500, "migrate", 1),
            (4_000, 500, "host-empty", 1),
            (9_000, 1_000, "migrate", 2),
            (9_500, 3_000, "kill-all", 1),
        ];
        let plan = faults.into_iter().enumerate().map(|(place, (at_ms, lasts_ms, fault, seed))| Planned {
            place,
            at_ms,
            lasts_ms,
            fault: fault.into(),
            seed,
        });
        let faults = Some(["migrate", "host-empty", "kill-all"].map(String::from).into());
        let options = Options { seed: 4, duration_s: 14, faults, hosts: 2, ..Options::default() };
        run_and_check("migrations", &options, Some(plan.collect())).map(drop)
    });
}

/// With this seed, each host has VMs behind the firewall.
#[test]
fn a_closed_firewall_lets_nothing_pass_while_hosts_return_without_a_leader() {
    end_to_end!(|| {
        let faults = ["rules", "host-death", "kill-all", "host-reboot"].map(String::from);
        let plan = faults.iter().zip(0_u8..).map(|(fault, place)| Planned {
            place: place.into(),
            at_ms: u64::from(place) * 1_000,
            lasts_ms: 3_000,
            fault: fault.clone(),
            seed: 1,
        });
        let (plan, faults) = (Some(plan.collect()), Some(faults.into()));
        let options =
            Options { seed: 3, duration_s: 7, faults, pools: 1, xapi_pools: 0, ..Options::default() };
        run_and_check("firewall", &options, plan).map(drop)
    });
}

/// With this seed, the firewall is that of the network with the gateway. All controllers die while
/// the network is deleted.
#[test]
fn nothing_forbidden_passes_through_resets_restarts_a_deletion_and_a_restore() {
    end_to_end!(|| {
        let faults = [
            (0, 9_000, "backup-restore"),
            (300, 0, "rules"),
            (600, 0, "xapi-restart"),
            (1_000, 0, "switch-restart"),
            (2_500, 1_500, "network-delete"),
            (3_500, 2_500, "kill-all"),
            (4_000, 0, "xapi-restart"),
            (4_500, 0, "switch-restart"),
        ];
        let plan = faults.into_iter().zip(0_u8..).map(|((at_ms, lasts_ms, fault), place)| Planned {
            place: place.into(),
            at_ms,
            lasts_ms,
            fault: fault.into(),
            seed: place.into(),
        });
        // A fault of the VLAN gives the run a gateway.
        let names = faults.iter().map(|(.., name)| *name).chain(["vlan-block"]);
        let faults = Some(names.map(String::from).collect());
        let options = Options { seed: 3, duration_s: 11, faults, pools: 2, hosts: 2, ..Options::default() };
        let report = run_and_check("isolation", &options, Some(plan.collect()))?;
        assert!(report.promises.iter().any(|it| it.of.ends_with("1 restored")), "{report}");
        Ok(())
    });
}

#[test]
fn a_flow_that_bypasses_the_firewall_is_found() {
    end_to_end!(|| assert_found(Breakage::RulesBypassed, "firewall"));
}

#[test]
fn a_firewall_that_opens_at_a_restart_is_found() {
    end_to_end!(|| assert_found(Breakage::FailsOpen, "firewall"));
}

#[test]
fn a_host_that_gets_frames_of_guests_is_found() {
    end_to_end!(|| assert_found(Breakage::HostJoined, "hosts outside"));
}

fn assert_found(bug: Breakage, oracle: &str) -> asterism_lab::Result<()> {
    let (faults, broken) = (Some(Vec::new()), Some(bug));
    let options = Options { duration_s: 2, faults, broken, pools: 1, hosts: 2, ..Options::default() };
    let keep = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("chaos/{bug}"));
    let run_report = run(&options, None, &keep, &mut |text| eprintln!("{text}"))?;
    let mut found = run_report.promises.iter().flat_map(|promise| &promise.broken);
    assert!(found.any(|violation| violation.oracle == oracle), "{run_report}");
    Ok(())
}

#[test]
fn a_flapping_link_is_told_and_both_a_false_and_a_missing_alarm_are_found() {
    end_to_end!(|| {
        let plan = vec![Planned { place: 0, at_ms: 3_000, lasts_ms: 30_000, fault: "flap".into(), seed: 1 }];
        let (faults, broken) = (Some(vec!["flap".into()]), Some(Breakage::PhantomVms));
        let options =
            Options { duration_s: 34, faults, broken, pools: 1, xapi_pools: 0, ..Options::default() };
        let keep = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos/alarms");
        let run_report = run(&options, Some(plan), &keep, &mut |text| eprintln!("{text}"))?;
        let mut timeline = run_report.timeline.unwrap();
        let found = timeline.judge_false_alarms(&run_report.faults);
        assert!(!found.is_empty() && found.iter().all(|it| it.what.contains("phantom")), "{found:?}");
        assert_eq!(timeline.judge_missed_alarms(), [], "{:#?}", timeline.alarms);
        timeline.alarms.retain(|alarm| !alarm.vms.contains("vm-"));
        assert_ne!(timeline.judge_missed_alarms(), [], "{:?}", timeline.gaps);
        Ok(())
    });
}

/// With these seeds, the port of the preferred center drops large packets. Its deadlines pass under the
/// first leader.
#[test]
fn a_sick_center_keeps_the_laws_through_a_change_of_leaders_and_planted_bugs_do_not() {
    end_to_end!(|| {
        let plan = [(0, 0, 62_000, "sick-port", 5), (1, 35_000, 1_000, "kill-all", 1)].map(
            |(place, at_ms, lasts_ms, fault, seed)| Planned {
                place,
                at_ms,
                lasts_ms,
                fault: fault.into(),
                seed,
            },
        );
        let faults = Some(plan.iter().map(|planned| planned.fault.clone()).collect());
        let options =
            Options { seed: 11, duration_s: 63, faults, pools: 1, xapi_pools: 0, ..Options::default() };
        let timeline = run_and_check("sickness", &options, Some(plan.into()))?.timeline.unwrap();
        let port = &timeline.sick_ports[0];
        let mut alarms = timeline.alarms.iter().filter(|it| it.kind.starts_with("sick"));
        assert!(alarms.all(|it| it.host == Some(port.host)), "{:#?}", timeline.alarms);
        let planted = |plant: &dyn Fn(&mut Timeline)| {
            let mut broken = timeline.clone();
            plant(&mut broken);
            broken
        };
        let only_warns = planted(&|it| it.alarms.iter_mut().for_each(|alarm| alarm.is_critical = false));
        assert_ne!(only_warns.judge_culprits(), []);
        let forgets = planted(&|it| {
            it.verdicts
                .iter_mut()
                .for_each(|verdict| verdict.is_well |= verdict.asked_ms > port.from_ms + 50_000);
        });
        assert_ne!(forgets.judge_lasting_alarms(), []);
        let is_content = planted(&|it| it.waits.iter_mut().for_each(|wait| wait.is_well = true));
        assert_ne!(is_content.judge_waits(), []);
        let stays =
            planted(&|it| it.sick_ports[0].samples.iter_mut().for_each(|sample| sample.lost = sample.sent));
        assert_ne!(stays.judge_sick_centers(), [], "{:?}", timeline.faults);
        Ok(())
    });
}

fn has_disks(test: &str) -> bool {
    Disk::available().inspect_err(|why| cannot_run(test, why)).is_ok()
}

fn keep_every_promise(name: &str, faults: &[&str], duration_s: u64) -> Result<(), LabError> {
    let options = Options {
        seed: 1,
        duration_s,
        faults: Some(faults.iter().map(|name| (*name).to_owned()).collect()),
        hosts: 2,
        ..Options::default()
    };
    run_and_check(name, &options, None).map(drop)
}

fn run_and_check(name: &str, options: &Options, plan: Option<Vec<Planned>>) -> Result<RunReport, LabError> {
    let keep = Path::new(env!("CARGO_TARGET_TMPDIR")).join("chaos").join(name);
    let run_report = run(options, plan, &keep, &mut |text| eprintln!("{text}"))?;
    eprintln!("{run_report}");
    run_report.write(&keep).unwrap();
    assert!(run_report.count(Outcome::Installed) > 0);
    // The summary of a test run shows only this line.
    let broken = Vec::from_iter(run_report.promises.iter().filter_map(|promise| promise.broken.first()));
    assert!(broken.is_empty(), "{broken:?}; logs and databases are in {}", keep.display());
    if run_report.was_too_busy() {
        sandbox::end_without_verdict();
    }
    Ok(run_report)
}

/// If a snapshot is synced but its directory's name is not, no controller starts after a `blackout`.
#[test]
fn the_first_snapshot_survives_a_power_cut() {
    if !has_disks("the_first_snapshot_survives_a_power_cut") {
        return;
    }
    in_sandbox!(|| {
        let dir = Path::new("/run/disk");
        fs::create_dir(dir).unwrap();
        let disk = Disk::mount(dir).unwrap();
        let open = || SnapshotFiles::open(&dir.join("snapshots")).unwrap();
        open().write("1", b"all there is").unwrap();
        disk.lose_power(&mut Rng::of(1, "power"));
        assert_eq!(open().read("1").unwrap(), b"all there is");
        Ok(())
    });
}
