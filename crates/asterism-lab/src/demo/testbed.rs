//! The stage of the demonstration: the laboratory, its VMs, the probing that never stops, and the measuring
//! around an event.

use std::{collections::BTreeMap, path::Path, time::Duration};

use anyhow::{Context, Result};
use asterism_lab::{
    AllRows, BridgeRef, Cidr, HostName, HostState, Lab, LabBuilder, MTU_DEFAULT, VmSpec,
    probe::{Flow, Mark, Probe, ProbePlan, ProbeReport},
    rows::{Journal, RowDiff},
};

/// The cross-pool network, VXLAN.
pub(super) const BLUE: &str = "blue";
/// The pool-wide network, GRE, with the same addresses in its VMs.
pub(super) const GREEN: &str = "green";
/// The pool of the pool-wide network.
pub(super) const GREEN_POOL: u8 = 2;
/// Time between two probes of a pair.
pub(super) const TICK: Duration = Duration::from_millis(10);
/// How long nothing may be lost before a network counts as healed: many times BFD's and OVSDB's own delays.
pub(super) const CALM: Duration = Duration::from_secs(1);
/// Longest that anything in this story may take before it counts as not coming at all.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Testbed {
    pub(super) lab: Lab,
    probe: Option<Probe>,
    /// The host that died last and is to return.
    pub(super) dead: Option<HostName>,
}

/// How things stood before an event.
pub(super) struct Baseline {
    mark: Mark,
    rows: AllRows,
    journals: BTreeMap<HostName, Journal>,
}

/// Tells the audience; the table on standard output comes last.
pub(super) fn announce(text: &str) {
    eprintln!("{text}");
}

impl Testbed {
    pub(super) fn build(builder: LabBuilder) -> Result<Self> {
        let lab = builder.build().context("building the laboratory")?;
        if let Err(error) = lab.bootstrap_cluster() {
            crate::cli::show_logs(&lab);
            return Err(error).context("founding the cluster");
        }
        Ok(Self { lab, probe: None, dead: None })
    }

    /// A VM of a network on a host; its address follows from its number.
    pub(super) fn add_vm(&mut self, name: &str, network: &str, host: HostName, number: u8) -> Result<()> {
        let bridge = BridgeRef::OfNetwork(self.lab.network(network)?.id);
        let cidr = Cidr::new([192, 168, 7, number].into(), 24);
        let spec =
            VmSpec { name: name.into(), host, network: network.into(), bridge, cidr, mtu: MTU_DEFAULT };
        self.lab.add_vm(spec).with_context(|| format!("adding VM {name}"))
    }

    /// Probes all pairs of all networks from here on, whatever VMs there are.
    pub(super) fn probe_all(&mut self) -> Result<()> {
        self.probe = None;
        self.probe = Some(self.lab.probe(&ProbePlan::new().all_pairs(self.lab.vms(), TICK))?);
        Ok(())
    }

    pub(super) fn probe(&self) -> Result<&Probe> {
        self.probe.as_ref().context("the probing has not begun: an earlier chapter failed")
    }

    /// Looks before an event: from here on losses, rows and transactions count.
    pub(super) fn before(&self) -> Result<Baseline> {
        let (rows, journals) = (self.lab.rows()?, self.lab.journals()?);
        Ok(Baseline { mark: self.probe()?.mark(), rows, journals })
    }

    /// Waits until the pairs of all VMs on running hosts have lost nothing for a while; gives the time from
    /// `before` until then began.
    pub(super) fn wait_until_calm(&self, before: &Baseline) -> Result<Duration> {
        self.wait_until_calm_since(before.mark)
    }

    pub(super) fn wait_until_calm_since(&self, mark: Mark) -> Result<Duration> {
        let living = self.living();
        Ok(self.probe()?.wait_until_calm(mark, CALM, TIMEOUT, |flow| living(flow))?)
    }

    /// What the probes of all VMs on running hosts saw since.
    pub(super) fn probes_since(&self, before: &Baseline) -> Result<ProbeReport> {
        self.probes_of(before, |_| true)
    }

    /// The same, of some of these pairs.
    pub(super) fn probes_of(&self, before: &Baseline, which: impl Fn(&Flow) -> bool) -> Result<ProbeReport> {
        let living = self.living();
        let report = self.probe()?.report(before.mark);
        Ok(report.only(|flow| living(flow) && which(flow)))
    }

    /// What was written since: rows that differ, and transactions, fences apart; one sentence each.
    pub(super) fn written_since(&self, before: &Baseline) -> Result<Vec<String>> {
        let rows = self.lab.rows_changed_since(&before.rows)?;
        let changed = rows.iter().flat_map(RowDiff::with_host);
        let mut written: Vec<String> = changed.map(|(host, row)| format!("{host}: {row}")).collect();
        if written.is_empty() {
            let writes = self.lab.writes_since(&before.journals)?;
            written
                .extend(writes.iter().map(|(host, entry)| format!("{host}: rewritten as it was: {entry}")));
        }
        Ok(written)
    }

    /// Rows changed since, on hosts that had to change or to forget, and sentences for all others.
    pub(super) fn rows_since(
        &self,
        before: &Baseline,
        had_to: impl Fn(HostName) -> bool,
    ) -> Result<(usize, Vec<String>)> {
        let diffs = self.lab.rows_changed_since(&before.rows)?;
        let (needed, needless): (Vec<_>, Vec<_>) = diffs
            .iter()
            .flat_map(RowDiff::with_host)
            .partition(|(host, row)| had_to(*host) || row.only_forgets());
        Ok((needed.len(), needless.iter().map(|(host, row)| format!("{host}: {row}")).collect()))
    }

    pub(super) fn show_controller_logs(&self) {
        crate::cli::show_logs(&self.lab);
    }

    /// Copies configurations, logs and databases out of the sandbox.
    pub(super) fn keep_files(&self, to: &Path) -> Result<()> {
        self.lab.keep_files(to)?;
        announce(&format!("logs, configurations and databases are in {}", to.display()));
        Ok(())
    }

    /// Chooses pairs whose VMs both sit on running hosts.
    fn living(&self) -> impl Fn(&Flow) -> bool + use<> {
        let runs = |name: HostName| self.lab.host(name).is_ok_and(|host| host.state() == HostState::Running);
        let alive: std::collections::BTreeSet<String> =
            self.lab.vms().filter(|vm| runs(vm.host())).map(|vm| vm.name().to_owned()).collect();
        move |flow| alive.contains(&flow.from) && alive.contains(&flow.to)
    }
}
