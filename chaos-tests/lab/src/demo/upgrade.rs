//! The upgrade test: upgrades from an older version, rolls back and upgrades again, under constant probing.
//!
//! Both versions are real builds. Their controllers must have the same state after each entry, each version
//! must be able to lead the other, and hosts must be unaffected.

use std::{
    cell::OnceCell,
    path::{Path, PathBuf},
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use asterism_lab::{
    Cidr, ControllerState, HostName, Lab,
    driver::Testbed,
    find_program,
    probe::{LeakProbe, OUTAGE, ProbePlan},
    wait,
};
use asterism_model::FeatureLevel;

use super::{
    Step,
    report::StepResult,
    run_steps,
    testbed::{BLUE, GREEN, TICK, TIMEOUT, announce, check_untouched, start_testbed},
};

/// The controller on whose data the older version is started after finalization.
const LEFT_BEHIND: u8 = 3;
/// The network with shared tunnels.
const SHARED: &str = "teal";

/// A switch empties its table when a firewall begins to fail closed, and the leader fills it again.
const CLOSING_GAP: Duration = Duration::from_secs(1);

/// Runs the test in a new laboratory, inside the sandbox.
pub(crate) fn run(older: &Path, keep: Option<PathBuf>) -> Result<ExitCode> {
    let start = Instant::now();
    let newer = find_program("asterismd")?;
    let builder = Lab::builder().pools(2).hosts(2).controllers(3).asterismd(older.to_owned());
    let testbed = start_testbed(builder)?;
    let level = feature_level(&testbed.lab)?;
    // Only then must the upgrade be finalized.
    let has_lower_level = level < u64::from(FeatureLevel::HIGHEST.number());
    let forbidden = OnceCell::new();
    let enforce = |testbed: &mut Testbed| enforce_firewall(testbed, &forbidden);
    let find_leaks =
        |testbed: &mut Testbed| find_leaks(testbed, forbidden.get().context("no firewall")?, start);
    let forward = |testbed: &mut Testbed| roll(testbed, &newer, has_lower_level);
    let back = |testbed: &mut Testbed| roll(testbed, older, has_lower_level);
    let left_behind = |testbed: &mut Testbed| start_left_behind(testbed, older, &newer);
    let mut steps: Vec<(&str, Step)> = vec![
        ("create a network with the old version", &open),
        ("enforce a firewall with the old version", &enforce),
        ("add a gateway and shared tunnels with the old version", &add_features),
        ("install the new asterctl", &install_asterctl),
        ("upgrade each controller", &forward),
        ("roll back each controller", &back),
        ("upgrade each controller again", &forward),
        ("finalize the upgrade", &finalize),
        ("count the packets that the firewall should have refused", &find_leaks),
    ];
    if has_lower_level {
        steps.push(("start the old version on upgraded data", &left_behind));
    } else {
        announce(
            "both versions have the same feature level: there is nothing to finalize, and rollback \
             remains possible",
        );
    }
    // A finalized upgrade cannot be repeated.
    run_steps(testbed, &[&steps], &[], 1, start, keep)
}

/// That of the running, older version.
fn feature_level(lab: &Lab) -> Result<u64> {
    let output = lab.asterctl_ok(&["upgrade", "status", "-o", "json"])?;
    let output: serde_json::Value =
        serde_json::from_str(&output).context("parsing the output of `upgrade status`")?;
    let level = output.pointer("/replicas/0/feature_level").and_then(serde_json::Value::as_u64);
    level.with_context(|| format!("no controller reports its feature level: {output}"))
}

fn open(testbed: &mut Testbed) -> Result<StepResult> {
    testbed.lab.create_network(BLUE, &[1, 2], &["--wait", "verified"])?;
    testbed.lab.add_vms_of(BLUE, testbed.lab.host_names())?;
    testbed.probe_all()?;
    testbed.lab.wait_until_unwritten(TIMEOUT)?;
    let before = testbed.before()?;
    let versions = testbed.lab.asterctl_ok(&["upgrade", "status"])?;
    check_untouched(testbed, &before).map(|step| step.note(versions.trim_end().replace('\n', "\n   ")))
}

/// Allows only the probes, and starts the `forbidden` traffic.
fn enforce_firewall(testbed: &Testbed, forbidden: &OnceCell<LeakProbe>) -> Result<StepResult> {
    let lab = &testbed.lab;
    lab.ctl(&format!("firewall set {BLUE} --mode audit --default deny --yes --wait verified"))?;
    lab.ctl(&format!("firewall allow {BLUE} probes udp/32768-60999 --yes"))?;
    lab.ctl(&format!("firewall set {BLUE} --mode enforce --yes --wait verified"))?;
    lab.wait_until_steered(BLUE)?;
    lab.wait_until_unwritten(TIMEOUT)?;
    let pairs = Vec::from_iter(lab.vms().zip(lab.vms().skip(1)));
    let probe = LeakProbe::start(&pairs, Duration::from_millis(10))?;
    forbidden.get_or_init(|| probe);
    check_untouched(testbed, &testbed.before()?)
}

/// The old version can't have both in one network.
fn add_features(testbed: &mut Testbed) -> Result<StepResult> {
    let gateway = testbed.lab.add_vlan(1, GREEN, Cidr::new([172, 16, 254, 1].into(), 16))?;
    for (network, [option, value]) in [(GREEN, ["--gateway", &gateway]), (SHARED, ["--tunnels", "shared"])] {
        testbed.lab.create_network(network, &[1, 2], &[option, value, "--yes", "--wait", "verified"])?;
        testbed.lab.add_vms_of(network, [HostName::new(1, 2), HostName::new(2, 2)])?;
    }
    testbed.probe_only(ProbePlan::new().all_pairs(testbed.lab.vms().chain(testbed.lab.office()), TICK))?;
    testbed.lab.wait_until_all_steered()?;
    testbed.lab.wait_until_unwritten(TIMEOUT)?;
    check_untouched(testbed, &testbed.before()?)
}

fn find_leaks(testbed: &Testbed, forbidden: &LeakProbe, since: Instant) -> Result<StepResult> {
    testbed.lab.wait_until_unwritten(TIMEOUT)?;
    let (step, leaks) = (check_untouched(testbed, &testbed.before()?)?, forbidden.since(since));
    let text = format!("{} forbidden packets arrived in {} rounds", leaks.len(), forbidden.rounds());
    Ok(step.invariant(leaks.is_empty(), || text.clone()).note(text))
}

/// Version 0.4.0 can't take the commands of the new `asterctl`. It must say so, and change nothing.
fn install_asterctl(testbed: &mut Testbed) -> Result<StepResult> {
    testbed.lab.upgrade_asterctl();
    let (before, audit) = (testbed.before()?, testbed.lab.ctl("audit")?);
    let answer = testbed.lab.asterctl(&["pool", "add", "too-early"])?;
    let is_clear = !answer.status.success() && answer.stderr.contains("a controller runs version 0.4.0");
    ensure!(is_clear, "the old version is not named: {}", answer.stderr);
    ensure!(testbed.lab.ctl("audit")? == audit, "the refused command has changed the state");
    check_untouched(testbed, &before)
}

/// Makes a change and undoes it, with the command that controllers of both versions take.
fn write(lab: &Lab) -> Result<()> {
    let file = lab.dir().join("settings.yaml");
    for is_on in [true, false] {
        std::fs::write(&file, format!("settings: {{ auto_extend: {is_on} }}"))?;
        lab.ctl(&format!("apply -f {} --yes --wait committed", file.display()))?;
    }
    Ok(())
}

/// Restarts the controllers one by one with `program`. In each mix of versions, both versions lead once and
/// accept a write, and all controllers must reach the same state.
fn roll(testbed: &mut Testbed, program: &Path, is_finalizing_refused: bool) -> Result<StepResult> {
    let before = testbed.before()?;
    let start = Instant::now();
    let mut refused = 0;
    for node in 1..=3 {
        let controller = testbed.lab.controller_mut(node)?;
        controller.stop()?;
        controller.install(program.to_owned());
        controller.start()?;
        // Its stored state is current already. Only a new entry shows that it follows the leader again.
        write(&testbed.lab)?;
        testbed.lab.wait_for_all_controllers(TIMEOUT)?;
        for leader in [node, node % 3 + 1] {
            testbed.lab.asterctl_ok(&["leader", "transfer", &leader.to_string()])?;
            write(&testbed.lab)?;
            testbed.lab.wait_for_all_controllers(TIMEOUT)?;
        }
        if node < 3 && is_finalizing_refused {
            let answer = testbed.lab.asterctl(&["upgrade", "finalize"])?;
            ensure!(!answer.status.success(), "finalized while controllers of two versions run");
            refused += 1;
        }
    }
    let took = start.elapsed();
    testbed.lab.wait_until_steered(BLUE)?;
    // Each leader announces the VMs behind a gateway.
    testbed.lab.wait_until_unwritten(TIMEOUT)?;
    testbed.wait_until_calm(&before)?;
    let (_, mut written) = testbed.rows_since(&before, |_| false)?;
    // Each leader makes the bridges of a firewall call itself.
    let is_expected = |change: &str| [": Controller ", ": controller "].iter().any(|it| change.contains(it));
    written.retain(|change| !is_expected(change));
    let step = StepResult::new(&testbed.probes_since(&before)).no_gap_above(OUTAGE);
    let step = step.no_row_changed(&written).took("all three replaced", took, None);
    Ok(if is_finalizing_refused {
        step.note(format!("`upgrade finalize` was refused {refused} times"))
    } else {
        step
    })
}

fn finalize(testbed: &mut Testbed) -> Result<StepResult> {
    let before = testbed.before()?;
    let preview = testbed.lab.asterctl(&["upgrade", "finalize", "--dry-run"])?.stderr;
    let output = testbed.lab.asterctl_ok(&["upgrade", "finalize"])?;
    testbed.lab.asterctl_ok(&["secrets", "rotate"])?;
    testbed.lab.wait_for_all_controllers(TIMEOUT)?;
    testbed.lab.wait_until_unwritten(TIMEOUT)?;
    testbed.wait_until_calm(&before)?;
    // Hosts are kept out of their networks, the firewall begins to fail closed, and guests' tags pass.
    let expected =
        [": vlan_mode ", ": trunks ", ": protected ", ": fail_mode ", ": Controller ", ": controller "];
    let expected = [&expected[..], &["asterism-sealed", "asterism-firewall", "vlan-limit"]].concat();
    let written = testbed.rows_since(&before, |_| false)?.1.into_iter();
    let (needed, others): (Vec<String>, Vec<String>) =
        written.partition(|change| expected.iter().any(|text| change.contains(text)));
    ensure!(preview.contains(&format!("network/{BLUE}")), "the firewall that closes is not named: {preview}");
    let probes = testbed.probes_since(&before);
    let step = StepResult::new(&probes).no_gap_above(CLOSING_GAP).no_row_changed(&others);
    let gap = probes.only(|flow| !flow.from.starts_with(BLUE)).longest_measured_gap();
    let step = step.invariant(gap <= OUTAGE, || format!("a network without a firewall paused for {gap:?}"));
    Ok(step.rows_needed(needed.len()).note(output.trim_end()))
}

/// Starts the older version after finalization. It must exit, and the newer version must still run on its
/// data.
fn start_left_behind(testbed: &mut Testbed, older: &Path, newer: &Path) -> Result<StepResult> {
    testbed.lab.wait_until_unwritten(TIMEOUT)?;
    let before = testbed.before()?;
    let controller = testbed.lab.controller_mut(LEFT_BEHIND)?;
    controller.stop()?;
    controller.install(older.to_owned());
    controller.start()?;
    wait::until("the old version exits", TIMEOUT, || match controller.state() {
        ControllerState::Stopped => Ok(()),
        ControllerState::Running | ControllerState::Paused => Err("still running".to_owned()),
    })?;
    let log = std::fs::read_to_string(controller.log())?;
    let last = log.lines().last().context("no output")?.to_owned();
    controller.install(newer.to_owned());
    controller.start()?;
    testbed.lab.wait_for_all_controllers(TIMEOUT)?;
    check_untouched(testbed, &before).map(|step| step.note(format!("last output: {last}")))
}
