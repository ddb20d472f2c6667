//! The demo's laboratory with its VMs and constant probing, and the measurements around each event.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context, Result};
use asterism_lab::{
    AllRows, BridgeRef, HostName, Lab, LabBuilder, VmSpec,
    probe::{Flow, Mark, Probe, ProbePlan, ProbeReport},
    rows::{Journal, RowDiff},
    wait,
};

use super::{Step, report::StepResult};
use crate::cli::show_logs;

/// The cross-pool network, VXLAN.
pub(super) const BLUE: &str = "blue";
/// The pool-wide network, GRE, with the same addresses in its VMs.
pub(super) const GREEN: &str = "green";
/// The pool of the pool-wide network.
pub(super) const GREEN_POOL: u8 = 2;
/// Time between two probes of a pair. With 10 ms, the switches alone would fill two slow cores.
pub(super) const TICK: Duration = Duration::from_millis(25);
/// Loss-free time after which a network counts as recovered. Far longer than BFD and OVSDB delays.
pub(super) const CALM: Duration = Duration::from_secs(1);
/// Timeout of every wait.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Testbed {
    pub(super) lab: Lab,
    probe: Probe,
    /// Number of the host that is master of the XAPI pool.
    pub(super) master: u8,
    /// The host that was killed last and will be restarted.
    pub(super) dead: Option<HostName>,
    /// The networks whose traffic must follow the elected stars after each step.
    pub(super) steered: &'static [&'static str],
}

/// The state before an event.
pub(super) struct Baseline {
    mark: Mark,
    rows: AllRows,
    journals: BTreeMap<HostName, Journal>,
}

/// Prints progress to standard error. Standard output is for the final table.
pub(super) fn announce(text: &str) {
    eprintln!("{text}");
}

impl Testbed {
    pub(super) fn build(builder: LabBuilder) -> Result<Self> {
        let lab = builder.build().context("building the laboratory")?;
        lab.bootstrap_cluster().inspect_err(|_| show_logs(&lab)).context("initializing the cluster")?;
        let probe = lab.probe(&ProbePlan::new().with_control())?;
        Ok(Self { lab, probe, master: 1, dead: None, steered: &[] })
    }

    /// Runs a step, and turns its error into a result.
    pub(super) fn take(&mut self, step: Step) -> StepResult {
        let start = self.probe.mark();
        let result = step(self).and_then(|result| {
            self.steered.iter().try_for_each(|network| self.lab.wait_until_steered(network))?;
            Ok(result)
        });
        result.unwrap_or_else(|error| {
            let probes = self.probe.report_between(start, self.probe.mark()).only(|_| false);
            show_logs(&self.lab);
            StepResult::new(&probes).stopped_by(&error)
        })
    }

    /// Adds a VM of the network to each of these hosts.
    pub(super) fn add_vms(&mut self, network: &str, hosts: impl IntoIterator<Item = HostName>) -> Result<()> {
        let bridge = BridgeRef::OfNetwork(self.lab.network(network)?.id);
        let specs = hosts.into_iter().map(|host| VmSpec::new(network, bridge.clone(), host));
        self.lab.add_vms(specs).with_context(|| format!("adding VMs to {network}"))
    }

    /// Starts probing all current VM pairs of all networks, and waits until they answer. Half of the VMs only
    /// answer.
    pub(super) fn probe_all(&mut self) -> Result<()> {
        self.lab.silence_half_of_the_vms()?;
        self.probe_only(ProbePlan::new().all_pairs(self.lab.vms(), TICK))
    }

    /// Replaces all probes by these, and waits until they are answered.
    pub(super) fn probe_only(&mut self, plan: ProbePlan) -> Result<()> {
        self.probe = self.lab.probe(&plan.batched().with_control())?;
        self.wait_until_calm(&self.before()?).map(drop)
    }

    /// Takes the baseline from which losses, row changes and transactions are counted.
    pub(super) fn before(&self) -> Result<Baseline> {
        let (rows, journals) = (self.lab.rows()?, self.lab.journals()?);
        Ok(Baseline { mark: self.probe.mark(), rows, journals })
    }

    /// Waits until the VMs on running hosts stop losing probes. Returns the time from `before` to the start
    /// of the loss-free period.
    pub(super) fn wait_until_calm(&self, before: &Baseline) -> Result<Duration> {
        self.wait_until_calm_since(before.mark)
    }

    pub(super) fn wait_until_calm_since(&self, since: Mark) -> Result<Duration> {
        Ok(self.probe.wait_until_calm(since, CALM, TIMEOUT, self.lab.live_pairs())?)
    }

    /// Waits until `doctor` prints this text, and returns its line.
    pub(super) fn wait_for_doctor(&self, wanted: &str) -> Result<String> {
        Ok(wait::until(format!("`doctor` says that {wanted}"), TIMEOUT, || {
            let text = self.lab.asterctl(&["doctor"])?.stdout;
            text.lines().find(|line| line.contains(wanted)).map(str::to_owned).ok_or(text)
        })?)
    }

    /// Probe results since `before`, for VMs on running hosts.
    pub(super) fn probes_since(&self, before: &Baseline) -> ProbeReport {
        self.probes_of(before, |_| true)
    }

    /// Like [`Self::probes_since`], for the pairs that `which` selects.
    pub(super) fn probes_of(&self, before: &Baseline, which: impl Fn(&Flow) -> bool) -> ProbeReport {
        let living = self.lab.live_pairs();
        let report = self.probe.report(before.mark);
        report.only(|flow| living(flow) && which(flow))
    }

    /// Like [`Self::probes_since`], without the VMs on this host.
    pub(super) fn probes_without(&self, before: &Baseline, host: HostName) -> ProbeReport {
        let is_there = |name: &str| self.lab.vm(name).is_ok_and(|vm| vm.host() == host);
        self.probes_of(before, |flow| !is_there(&flow.from) && !is_there(&flow.to))
    }

    /// Checks that no packet was lost or duplicated, and that hosts got only fences and a new leader's flush.
    pub(super) fn check_untouched(&self, before: &Baseline) -> Result<StepResult> {
        let writes = self.lab.needless_writes_since(&before.journals, TIMEOUT)?;
        self.wait_until_calm(before)?;
        let probes = self.probes_since(before);
        Ok(StepResult::new(&probes)
            .nothing_lost()
            .invariant(probes.duplicates() == 0, || "packets arrived twice".into())
            .no_row_changed(&self.rows_since(before, |_| false)?.1)
            .promise(writes.is_empty(), || format!("unexpected writes: {writes:?}")))
    }

    /// Counts the expected row changes, and describes the unexpected ones.
    pub(super) fn rows_since(
        &self,
        before: &Baseline,
        had_to: impl Fn(HostName) -> bool,
    ) -> Result<(usize, Vec<String>)> {
        let diffs = self.lab.rows_changed_since(&before.rows)?;
        let (needed, needless): (Vec<_>, Vec<_>) =
            diffs.iter().flat_map(RowDiff::with_host).partition(|(host, _)| had_to(*host));
        Ok((needed.len(), needless.iter().map(|(host, row)| format!("{host}: {row}")).collect()))
    }
}
