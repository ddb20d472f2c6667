//! A running cluster under constant probing, and the measurements around an event.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    address::HostName,
    builder::LabBuilder,
    error::Result,
    lab::{AllRows, Lab},
    probe::{Flow, Mark, Probe, ProbePlan, ProbeReport},
    rows::{Journal, RowDiff},
};

/// How often a testbed probes, and how long it waits.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// Time between two probes of a pair. Probes cause most of the switches' CPU load.
    pub interval: Duration,
    /// Loss-free time after which a network counts as recovered. Far longer than BFD and OVSDB delays.
    pub calm: Duration,
    /// Timeout of every wait.
    pub timeout: Duration,
}

/// A laboratory whose cluster knows all hosts, and the probes between its VMs.
pub struct Testbed {
    pub lab: Lab,
    pub probe: Probe,
    pub pace: Pace,
}

/// The state before an event.
pub struct Baseline {
    mark: Mark,
    rows: AllRows,
    pub journals: BTreeMap<HostName, Journal>,
}

impl Testbed {
    /// Builds the laboratory, initializes the cluster and registers all hosts. Nothing is probed yet.
    pub fn start(builder: LabBuilder, pace: Pace) -> Result<Self> {
        let lab = builder.build()?;
        lab.bootstrap_cluster().inspect_err(|_| lab.show_logs())?;
        let probe = lab.probe(&ProbePlan::new())?;
        Ok(Self { lab, probe, pace })
    }

    /// Replaces all probes by those of this plan.
    pub fn start_probing(&mut self, plan: &ProbePlan) -> Result<()> {
        self.probe = self.lab.probe(plan)?;
        Ok(())
    }

    pub fn stop_probing(&mut self) -> Result<()> {
        self.start_probing(&ProbePlan::new())
    }

    /// Probes these pairs in batches, beside the control pair, and waits until they answer.
    pub fn probe_only(&mut self, plan: ProbePlan) -> Result<()> {
        self.start_probing(&plan.batched().with_control())?;
        self.wait_until_calm_since(self.probe.mark()).map(drop)
    }

    /// Does [`Self::probe_only`] for all current pairs of all networks. Half of the VMs only answer.
    pub fn probe_all(&mut self) -> Result<()> {
        self.lab.silence_half_of_the_vms()?;
        self.probe_only(ProbePlan::new().all_pairs(self.lab.vms(), self.pace.interval))
    }

    /// Runs an event and waits until traffic has recovered. Reports on the pairs whose hosts run both before
    /// and after it.
    pub fn observe(&mut self, event: impl FnOnce(&mut Lab) -> Result<()>) -> Result<ProbeReport> {
        let (lived, start) = (self.lab.live_pairs(), self.probe.mark());
        event(&mut self.lab)?;
        let lives = self.lab.live_pairs();
        let stays = |flow: &Flow| lived(flow) && lives(flow);
        self.probe.wait_until_calm(self.probe.mark(), self.pace.calm, self.pace.timeout, stays)?;
        Ok(self.probe.report_of(start, stays))
    }

    /// Like [`Self::observe`], with probes that run only around this event.
    pub fn probe_during(
        &mut self,
        plan: &ProbePlan,
        event: impl FnOnce(&mut Lab) -> Result<()>,
    ) -> Result<ProbeReport> {
        self.start_probing(plan)?;
        self.wait_until_calm_since(self.probe.mark())?;
        let report = self.observe(event)?;
        self.stop_probing()?;
        Ok(report)
    }

    /// Takes the baseline from which losses, row changes and transactions are counted.
    pub fn before(&self) -> Result<Baseline> {
        let (rows, journals) = (self.lab.rows()?, self.lab.journals()?);
        Ok(Baseline { mark: self.probe.mark(), rows, journals })
    }

    /// Waits until the VMs on running hosts stop losing probes. Returns the time from `before` to the start
    /// of the loss-free period.
    pub fn wait_until_calm(&self, before: &Baseline) -> Result<Duration> {
        self.wait_until_calm_since(before.mark)
    }

    pub fn wait_until_calm_since(&self, since: Mark) -> Result<Duration> {
        self.probe.wait_until_calm(since, self.pace.calm, self.pace.timeout, self.lab.live_pairs())
    }

    /// Probe results since `before`, for VMs on running hosts.
    pub fn probes_since(&self, before: &Baseline) -> ProbeReport {
        self.probes_of(before, |_| true)
    }

    /// Like [`Self::probes_since`], for the pairs that `which` selects.
    pub fn probes_of(&self, before: &Baseline, which: impl Fn(&Flow) -> bool) -> ProbeReport {
        let living = self.lab.live_pairs();
        self.probe.report(before.mark).only(|flow| living(flow) && which(flow))
    }

    /// Like [`Self::probes_since`], without the VMs on this host.
    pub fn probes_without(&self, before: &Baseline, host: HostName) -> ProbeReport {
        let is_there = |name: &str| self.lab.vm(name).is_ok_and(|vm| vm.host() == host);
        self.probes_of(before, |flow| !is_there(&flow.from) && !is_there(&flow.to))
    }

    /// Describes each row that differs in more than a fence or a MAC flush.
    pub fn changed_rows(&self, before: &Baseline) -> Result<Vec<(HostName, String)>> {
        let diffs = self.lab.rows_changed_since(&before.rows)?;
        Ok(diffs.iter().flat_map(RowDiff::with_host).map(|(host, row)| (host, row.to_string())).collect())
    }

    /// Counts the changed rows of the hosts that `had_to` change, and describes those of the others.
    pub fn rows_since(
        &self,
        before: &Baseline,
        had_to: impl Fn(HostName) -> bool,
    ) -> Result<(usize, Vec<String>)> {
        let (needed, needless): (Vec<_>, Vec<_>) =
            self.changed_rows(before)?.into_iter().partition(|(host, _)| had_to(*host));
        Ok((needed.len(), needless.iter().map(|(host, row)| format!("{host}: {row}")).collect()))
    }
}
