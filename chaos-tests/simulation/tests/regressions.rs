//! Runs that failed once. Any change of timing gives a seed another run, so each test also asserts that the
//! cause still occurs. If it does not, find a seed that has it, or write a scenario of the planner.

use std::time::Duration;

use asterism_simulation::sim::{Breakage, Fault, FaultKind, Options, Time, plan_of, run, world::World};

use crate::promises::assert_kept;

/// For seeds that failed with such networks, and with VLANs that stay.
fn own_tunnels() -> Options {
    let kinds = FaultKind::ALL.iter().copied().filter(|kind| !kind.is_of_vlans());
    Options { faults: Some(kinds.collect()), has_own_tunnels_only: true, ..Options::default() }
}

/// A seed gives another plan with other kinds of faults.
fn without_sites() -> Options {
    let kinds = own_tunnels().kinds().into_iter().filter(|kind| !kind.is_of_site());
    Options { faults: Some(kinds.collect()), ..own_tunnels() }
}

/// These runs failed with few VMs. More would keep bridges and hosts that they remove.
fn assert_kept_with_few_vms(seed: u64, plan: Vec<Fault>, cause: &[&str]) {
    let mut world = World::new(seed, &Options { is_traced: true, ..own_tunnels() }, plan);
    world.has_many_vms = false;
    world.run();
    assert_eq!(world.violation(), None, "seed {seed}");
    assert_occurs(seed, &world.trace.take_lines(), cause);
}

/// Asserts that the trace has these texts, in this order.
fn assert_occurs(seed: u64, trace: &[String], cause: &[&str]) {
    let mut lines = trace.iter();
    for text in cause {
        assert!(lines.any(|line| line.contains(text)), "seed {seed} lacks `{text}` of {cause:?}");
    }
}

fn assert_kept_after(seed: u64, cause: &[&str]) {
    assert_run_is_kept(seed, Options::default(), cause);
}

/// Injects only the faults at these places of the seed's plan.
fn assert_kept_with_only(seed: u64, only: &[usize], cause: &[&str]) {
    assert_run_is_kept(seed, Options { only: Some(only.to_vec()), ..Options::default() }, cause);
}

fn assert_run_is_kept(seed: u64, options: Options, cause: &[&str]) {
    let report = run(seed, &Options { is_traced: true, ..options });
    assert_kept(&report);
    assert_occurs(seed, &report.lines, cause);
}

/// Without the flush, each of these leaves an idle VM unreachable.
#[test]
fn idle_vms_are_reached_because_of_a_flush() {
    for (seed, options, without_flush) in [
        (9, without_sites(), Breakage::ConversionsUnflushed),
        (7, without_sites(), Breakage::StarsUnflushed),
        (2, own_tunnels(), Breakage::GatewaysUnflushed),
        (9, Options::default(), Breakage::MemberEndsUnflushed),
        (9, Options::default(), Breakage::TrunksUnflushed),
        (15, Options::default(), Breakage::MeshesUnflushed),
        (9, Options::default(), Breakage::TrunkEndsUnflushed),
    ] {
        assert_kept(&run(seed, &options));
        let violation = run(seed, &Options { broken: Some(without_flush), ..options }).violation;
        assert_eq!(violation.map(|found| found.oracle), Some("unicast"), "seed {seed} with {without_flush}");
    }
}

/// These runs no longer depend on a flush. They remain as samples of their kinds of networks and faults.
#[test]
fn seeds_that_once_needed_a_flush_keep_every_promise() {
    for seed in [1798686620285424, 1798686722126373, 1798687098327981, 1798690636964387] {
        assert_kept(&run(seed, &without_sites()));
    }
    for seed in [1798707416961962, 1798708088837345, 1798717287123236] {
        assert_kept(&run(seed, &own_tunnels()));
    }
    assert_kept(&run(1798722175409520, &Options::default()));
}

#[test]
fn a_changed_vlan_is_closed_while_no_host_can_be_a_center() {
    assert_kept_after(12, &["stars: {}", "vlan-retag"]);
    assert_kept_after(1798763050114144, &["RestoreNetwork", "vlan-reuse"]);
}

/// A network leaves the trunk that it began, and is deleted and restored. A frozen host keeps that trunk.
#[test]
fn a_restored_network_does_not_get_the_vni_of_its_former_trunk() {
    assert_kept_after(453, &["tunnels: Some(Shared)", "UpdateNetwork", "DeleteNetwork", "RestoreNetwork"]);
}

/// A VM starts and stops on a host whose connection stalls. It then starts elsewhere, and stays idle.
#[test]
fn a_port_that_no_picture_showed_needs_no_flush() {
    let faults = Some(vec![FaultKind::SiteCut, FaultKind::Freeze]);
    let report = run(2976, &Options { faults, ..Options::default() });
    assert_kept(&report);
    assert!(report.tally.counts.contains_key("addresses excused: no picture showed the VM's port"));
}

#[test]
fn moving_vms_do_not_postpone_the_beacons_of_another_network_in_their_tunnels() {
    assert_kept_with_only(1799122509298168, &[2], &["tunnels: Some(Shared)", "beacon for vm3 of n1"]);
}

#[test]
fn a_port_that_still_loses_packets_stays_sick() {
    assert_kept_with_only(1799122509294537, &[5, 7, 8], &["port-loss", "port-mtu", "defect: Limit"]);
    assert_kept_with_only(1799129882627837, &[0, 2], &["port-loss", "defect: Loss", "leads epoch 2"]);
}

/// A move to the preferred host begins just after its site is cut off, and is given up.
#[test]
fn the_standby_of_an_abandoned_move_may_go_when_its_site_returns() {
    let cause = ["site-cut", "standby: Some(h7), next: Some", "standby: Some(h7), next: None"];
    assert_kept_after(1799090569647156, &cause);
}

/// Seeds and faults as the shrunk failure named them. The faults are listed, since a seed gives other ones
/// when there are more kinds.
#[test]
fn plans_that_failed_once_keep_every_promise() {
    let fault = |at, lasts, kind, place, other| {
        let lasts = Duration::from_millis(lasts);
        Fault { at: Time(at), lasts, kind, place, other }
    };
    let plans = [
        (
            1797812311040174,
            ["power-off", "AdoptTopology"],
            vec![fault(24_289_391, 11_392, FaultKind::PowerOff, 35184, 13519)],
        ),
        (
            1797812482740775,
            ["power-off", "dark"],
            vec![
                fault(6_045_540, 3_464, FaultKind::PowerOff, 51986, 28311),
                fault(7_370_976, 5_581, FaultKind::Dark, 21671, 12732),
            ],
        ),
        // A host dies after a change of addresses.
        (
            1798298075270581,
            ["UpdateHost", "power-off"],
            vec![fault(5_427_638, 19_309, FaultKind::PowerOff, 21612, 65434)],
        ),
        // A conversion changes the key of a tunnel that waits with old addresses.
        (
            1798248144956634,
            ["UpdateHost", "temporary_vni: Some"],
            vec![
                fault(15_002_482, 15_326, FaultKind::Dark, 63413, 63645),
                fault(15_330_405, 22_914, FaultKind::Dark, 16102, 18974),
            ],
        ),
        // A conversion changes the key of a tunnel that waits for its removal.
        (
            1798249747249287,
            ["power-off", "temporary_vni: Some"],
            vec![
                fault(2_374_007, 4_315, FaultKind::PoolRestart, 49244, 55687),
                fault(3_688_188, 2_496, FaultKind::CutLink, 38490, 40301),
                fault(5_492_552, 1_528, FaultKind::SlowNews, 5222, 57541),
                fault(6_345_517, 5_038, FaultKind::CutTransport, 41477, 27386),
                fault(7_463_953, 356, FaultKind::Isolate, 19296, 14296),
                fault(8_371_373, 1_637, FaultKind::Restore, 47837, 1393),
                fault(9_433_638, 9_122, FaultKind::PowerOff, 40427, 60666),
                fault(10_961_955, 4_352, FaultKind::CutManagement, 21254, 33334),
                fault(11_834_193, 4_788, FaultKind::PoolRestore, 54902, 64411),
                fault(12_504_329, 8_944, FaultKind::Isolate, 13856, 26946),
                fault(15_203_635, 2_206, FaultKind::Pause, 52512, 23689),
                fault(19_662_138, 4_998, FaultKind::Reinstall, 924, 28403),
            ],
        ),
        // A dead host's tunnel leads to the first address of a removed host.
        (
            1798250192996447,
            ["UpdateHost", "RemoveHost"],
            vec![fault(6_943_828, 17_338, FaultKind::PowerOff, 1918, 36932)],
        ),
    ];
    for (seed, cause, plan) in plans {
        assert_kept_with_few_vms(seed, plan, &cause);
    }
}

#[test]
fn a_tunnel_that_is_ordered_while_its_bond_is_undone_leaves_no_orphan() {
    let seed = 1798419126617808;
    assert_kept_with_few_vms(
        seed,
        plan_of(seed, &without_sites()),
        &["standby: Some", "temporary_vni: Some"],
    );
}

#[test]
fn bfd_intervals_follow_a_standby_whose_tunnels_stay() {
    let seed = 1798432776379800;
    assert_kept_with_few_vms(seed, plan_of(seed, &without_sites()), &["standby: Some"]);
}

#[test]
fn a_suspicion_ends_by_time_if_the_network_of_its_sentinel_is_deleted() {
    let seed = 2;
    assert_kept_with_few_vms(seed, plan_of(seed, &without_sites()), &["Down", "DeleteNetwork"]);
}

#[test]
fn a_host_that_is_restored_while_its_removal_commits_may_keep_a_bridge() {
    let options =
        Options { faults: Some(vec![FaultKind::Restore, FaultKind::Isolate]), ..Options::default() };
    let mut world = World::new(483, &options, plan_of(483, &options));
    world.run();
    assert_eq!(world.violation(), None);
    assert!(world.machines.iter().any(|it| it.is_restored_after_cleanup));
}

/// The dead root's session has not ended yet, and its last picture shows the VM.
#[test]
fn a_vm_that_is_restarted_right_after_its_root_was_replaced_gets_a_beacon() {
    let cause = ["cause: Dead", "vm5 of n2 gets a port on p1/h2", "sends a beacon for vm5 of n2"];
    assert_kept_with_only(1799217896989222, &[1, 2], &cause);
}

/// The higher limit ends the blame, and the host's paths lose their results until the next test.
#[test]
fn a_host_whose_limit_rises_but_stays_too_low_never_passes_verify() {
    let cause = ["RecordSickness", "largest: 662", "largest: 1035"];
    assert_kept_with_only(1799245944166606, &[0, 1, 2, 6, 7, 8, 10, 11, 12], &cause);
}
