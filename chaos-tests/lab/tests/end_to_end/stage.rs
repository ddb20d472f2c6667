//! Shared setup and assertions: a cluster, networks created through `asterctl`, a VM on each host, and
//! probes.

use std::collections::BTreeMap;
use std::process::Child;
use std::time::Duration;

use asterism_lab::probe::{Flow, Mark, OUTAGE, Probe, ProbePlan};
use asterism_lab::rows::Journal;
use asterism_lab::sandbox::cannot_run;
use asterism_lab::{
    AllRows, BridgeRef, Cidr, Fence, Host, HostName, Lab, LabError, OPERATOR, Result, Tool, Vm, VmSpec, wait,
};
pub(crate) use asterism_lab::{end_to_end, sandbox::programs_are_built};
use asterism_rig::Receiver;

/// Timeout of every wait.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
/// Loss-free time after which a network counts as recovered.
pub(crate) const CALM: Duration = Duration::from_secs(1);
/// Time between two probes of a pair whose gaps are measured exactly.
pub(crate) const TICK: Duration = Duration::from_millis(10);
/// Longest pause in a planned move for a VM that only answers, and so may have to wait for a flush.
pub(crate) const SILENT_MOVE_GAP: Duration = Duration::from_millis(500);

/// A process that ends with this value.
pub(crate) struct Running(pub Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop((self.0.kill(), self.0.wait()));
    }
}

/// Whether these programs are installed; if not, the test can't run.
pub(crate) fn are_installed(programs: &[&str]) -> bool {
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default());
    let is_installed = |program: &str| std::env::split_paths(&path).any(|dir| dir.join(program).is_file());
    let missing = programs.iter().find(|program| !is_installed(program));
    if let Some(program) = missing {
        let why = format!("{program} is not installed; `make test-all` installs or names its package");
        cannot_run(std::thread::current().name().unwrap_or("an end-to-end test"), &why);
    }
    missing.is_none()
}

/// Waits until an `asterctl` command ends with this exit code and prints this text. Returns all it printed.
pub(crate) fn wait_for_output(lab: &Lab, command: &str, code: i32, expected: &str) -> Result<String> {
    let words: Vec<&str> = command.split_whitespace().collect();
    wait::until(format!("`{command}` ends with {code} and prints `{expected}`"), PATIENCE, || {
        let output = lab.asterctl(&words)?;
        let text = output.stdout.clone() + &output.stderr;
        if output.code() == code && text.contains(expected) {
            Ok(text)
        } else {
            Err(format!("{}: {text}", output.code()))
        }
    })
}

/// Waits until the standard output of an `asterctl` command has this text, whatever its exit code.
pub(crate) fn wait_for_text(lab: &Lab, command: &str, expected: &str) -> Result<()> {
    wait::until(format!("`{command}` prints `{expected}`"), PATIENCE, || {
        let text = lab.asterctl(&Vec::from_iter(command.split_whitespace()))?.stdout;
        if text.contains(expected) { Ok(()) } else { Err(text) }
    })
}

/// A webhook whose receiver runs on the operator's machine.
pub(crate) fn webhook(lab: &Lab) -> Result<Receiver> {
    let receiver = receiver(lab, "url");
    lab.ctl(&format!("webhook set chat --url-file {}", lab.dir().join("url").display())).map(|_| receiver)
}

/// Starts a receiver on the operator's machine, and writes its URL to a file in the laboratory's directory.
pub(crate) fn receiver(lab: &Lab, file: &str) -> Receiver {
    let receiver = lab.operator().netns().enter(|| Receiver::start_at(OPERATOR)).unwrap();
    std::fs::write(lab.dir().join(file), &receiver.url).unwrap();
    receiver
}

/// The whole log of a controller.
pub(crate) fn log_of(lab: &Lab, node: u8) -> String {
    std::fs::read_to_string(lab.dir().join(format!("c{node}/asterismd.log"))).unwrap_or_default()
}

/// Waits until `verify` succeeds. The leader learns of a change on a host later than the test does.
pub(crate) fn wait_until_verified(lab: &Lab) -> Result<()> {
    wait_for_output(lab, "verify", 0, "").map(drop)
}

/// A shell script that runs on a host, with its Open vSwitch.
pub(crate) fn shell(host: &Host, script: &str) -> Tool {
    Tool::new("sh").args(["-ec", script]).inside(host.netns()).deadline(PATIENCE).envs(host.environment())
}

/// One controller, with all hosts registered. Heartbeats would compete with the switches.
pub(crate) fn cluster(pools: u8, hosts: u8) -> Result<Lab> {
    Lab::builder().pools(pools).hosts(hosts).controllers(1).bootstrap()
}

/// Three controllers, for tests that involve followers or a change of leaders.
pub(crate) fn replicated_cluster(pools: u8, hosts: u8) -> Result<Lab> {
    Lab::builder().pools(pools).hosts(hosts).controllers(3).bootstrap()
}

/// Pools of two hosts, the first ones behind a XAPI.
pub(crate) fn xapi_cluster(pools: u8, xapi_pools: u8, controllers: u8) -> Result<Lab> {
    Lab::builder().pools(pools).xapi_pools(xapi_pools).hosts(2).controllers(controllers).bootstrap()
}

/// Forces a new leader, which has to connect to every host.
pub(crate) fn replace_leader(lab: &mut Lab) -> Result<()> {
    let (before, leader) = (lab.fences()?, lab.wait_for_leader(PATIENCE)?);
    lab.controller_mut(leader)?.kill()?;
    lab.wait_for_new_epoch(&before, PATIENCE)?;
    lab.controller_mut(leader)?.start()
}

/// Creates a verified network over all pools, and returns its id. `options` are those of `network create`.
pub(crate) fn create(lab: &Lab, network: &str, options: &str) -> Result<u32> {
    let mut pools = Vec::from_iter(lab.hosts().map(|host| host.name().pool));
    pools.dedup();
    let options = Vec::from_iter(options.split_whitespace().chain(["--wait", "verified"]));
    lab.create_network(network, &pools, &options)
}

/// The same without options, and with a VM on each host.
pub(crate) fn create_with_vms(lab: &mut Lab, network: &str) -> Result<u32> {
    let id = create(lab, network, "")?;
    add_vms(lab, network, &lab.host_names()).map(|()| id)
}

/// Plugs a VM of the network, `NETWORK-pPhH`, into each of these hosts.
pub(crate) fn add_vms(lab: &mut Lab, network: &str, hosts: &[HostName]) -> Result<()> {
    let id = lab.network(network)?.id;
    lab.add_vms(hosts.iter().map(|host| vm(network, id, *host)))
}

/// The VM of a network on a host; its address follows from the host alone, so that networks share addresses.
pub(crate) fn vm(network: &str, id: u32, host: HostName) -> VmSpec {
    let cidr = Cidr::new([192, 168, 7, host.pool * 16 + host.host].into(), 24);
    VmSpec { cidr, ..VmSpec::new(network, BridgeRef::OfNetwork(id), host) }
}

/// Whether the running test has the machine to itself. In the sandbox, its name is the first argument.
fn is_exclusive() -> bool {
    std::env::args().nth(1).is_some_and(|test| test.contains("exclusive_"))
}

/// Time between two probes of a pair. Tests that share the machine judge only outages, whose limits are
/// multiples of this time. Probes cause most of the switches' load.
pub(crate) fn interval() -> Duration {
    if is_exclusive() { TICK } else { OUTAGE / 5 }
}

/// Lets half of the VMs only answer, probes all pairs, and waits until all answer.
pub(crate) fn probe(lab: &Lab) -> Result<Probe> {
    lab.silence_half_of_the_vms()?;
    let plan = if is_exclusive() { ProbePlan::new() } else { ProbePlan::new().batched() };
    let probe = lab.probe(&plan.with_control().all_pairs(lab.vms(), interval()))?;
    probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
    Ok(probe)
}

/// The hosts' state before an event.
pub(crate) struct Before {
    pub(crate) rows: AllRows,
    pub(crate) fences: BTreeMap<HostName, Fence>,
    journals: BTreeMap<HostName, Journal>,
}

impl Before {
    /// Waits until the leader has ended all detours, and stopped writing.
    pub(crate) fn look(lab: &Lab) -> Result<Self> {
        lab.wait_until_all_steered()?;
        lab.wait_until_unwritten(PATIENCE)?;
        Ok(Self { journals: lab.journals()?, rows: lab.rows()?, fences: lab.fences()? })
    }

    /// Asserts that every write since came from the leader of that time or a later one. On a busy machine,
    /// BFD may fail for a moment, and a leader then has something to write.
    pub(crate) fn assert_no_older_leader_wrote(&self, lab: &Lab) -> Result<()> {
        for (host, write) in lab.writes_since(&self.journals)? {
            let epoch = write.fence.as_ref().map(|fence| fence.epoch);
            assert!(epoch >= Some(self.fences[&host].epoch), "{host}: {write:?}");
        }
        self.assert_fences_kept(lab)
    }

    /// Asserts that no row changed, and that no fence decreased.
    pub(crate) fn assert_no_row_changed(&self, lab: &Lab) -> Result<()> {
        let diffs = lab.rows_changed_since(&self.rows)?;
        assert!(diffs.is_empty(), "{diffs:?}");
        self.assert_fences_kept(lab)
    }

    /// Asserts that no probe was lost, and that hosts got only fences and the flushes of new leaders. A busy
    /// machine excuses other flushes, which the leader needs after lost BFD packets.
    pub(crate) fn assert_undisturbed(&self, lab: &Lab, probe: &Probe, since: Mark) -> Result<()> {
        let writes = lab.needless_writes_since(&self.journals, PATIENCE)?;
        self.assert_no_row_changed(lab)?;
        let losses = assert_nothing_lost(probe, since);
        if writes.is_empty() || matches!(losses, Err(LabError::Loss { .. })) {
            return losses;
        }
        Err(probe.failure(since, format!("unexpected writes: {writes:?}")))
    }

    pub(crate) fn assert_fences_kept(&self, lab: &Lab) -> Result<()> {
        let now = lab.fences()?;
        for (host, before) in &self.fences {
            let after = now.get(host).map(|fence| (fence.epoch, fence.revision));
            assert!(after >= Some((before.epoch, before.revision)), "{host}: {before:?} -> {after:?}");
        }
        Ok(())
    }
}

/// No probe was lost or answered twice.
///
/// Not for periods in which a host gains or loses a bridge or a VM: see
/// [`DEVICE_CHANGE_GAP`](asterism_lab::probe::DEVICE_CHANGE_GAP).
pub(crate) fn assert_nothing_lost(probe: &Probe, since: Mark) -> Result<()> {
    assert!(is_exclusive(), "the name of a test that asserts zero loss must start with `exclusive_`");
    let report = probe.report(since);
    assert_eq!(report.duplicates(), 0, "{report}");
    report.check_gaps(Duration::ZERO)
}

/// The selected pairs had no [`OUTAGE`] and saw no forwarding loop.
pub(crate) fn assert_no_outage(probe: &Probe, since: Mark, which: impl Fn(&Flow) -> bool) -> Result<()> {
    assert_gaps_below(OUTAGE, probe, since, which)
}

/// The same with another limit.
pub(crate) fn assert_gaps_below(
    limit: Duration,
    probe: &Probe,
    since: Mark,
    which: impl Fn(&Flow) -> bool,
) -> Result<()> {
    const DUPLICATES_MAX: u64 = 10;
    let report = probe.report_of(since, which);
    assert!(report.duplicates() < DUPLICATES_MAX, "{report}");
    report.check_gaps(limit)
}

/// Asserts that a broadcast reaches each other running machine of its network once, and none of another.
pub(crate) fn assert_broadcasts_arrive_once(lab: &Lab) -> Result<()> {
    let runs = |vm: &&Vm| lab.running_hosts().any(|host| host.name() == vm.host());
    let machines = || lab.vms().filter(runs).chain(lab.site_machines());
    let mut probe = lab.broadcast_probe(&machines().map(Vm::name).collect::<Vec<_>>())?;
    machines().try_for_each(|from| probe.broadcast(from, from.name().as_bytes()))?;
    for (to, received) in probe.listen(CALM / 2, PATIENCE)? {
        // The sender's kernel gives it one copy too.
        for from in machines() {
            let expected = (from.spec().network == lab.vm(to)?.spec().network).then_some(&1);
            assert_eq!(received.get(from.name().as_bytes()), expected, "from {} to {to}", from.name());
        }
    }
    assert_eq!(lab.stray_frames()?, 0);
    Ok(())
}

/// Cached flows would keep the old limit, so they are purged.
pub(crate) fn set_vlan_limit(lab: &Lab, host: HostName, limit: u8) -> Result<()> {
    let script =
        format!("ovs-vsctl set Open_vSwitch . other_config:vlan-limit={limit}; ovs-appctl revalidator/purge");
    shell(lab.host(host)?, &script).run("setting vlan-limit").map(drop)
}
