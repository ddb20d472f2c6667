//! Measurements across the laboratory: pings, probes, broadcasts, rows and transactions.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use super::Lab;
use crate::{
    address::HostName,
    broadcast_probe::BroadcastProbe,
    control::ControlPair,
    error::Result,
    parallel,
    probe::{Endpoint, Flow, Probe, ProbePlan},
    rows::{Journal, JournalEntry, RowDiff, RowSnapshot},
    wait::until,
};

/// A snapshot of the rows of all running hosts.
pub type AllRows = BTreeMap<HostName, RowSnapshot>;

impl Lab {
    /// Waits until one VM pings another.
    ///
    /// # Errors
    /// [`crate::LabError::Deadline`] when no ping succeeds in time.
    pub fn wait_for_ping(&self, from: &str, to: &str, deadline: Duration) -> Result<()> {
        let (from_vm, to_vm) = (self.vm(from)?, self.vm(to)?);
        until(format!("{from} pings {to}"), deadline, || {
            from_vm.netns().ping(to_vm.address().into())?.then_some(()).ok_or_else(|| "no answer".into())
        })
    }

    /// Starts constant probing; it goes on until the returned value is dropped.
    ///
    /// # Errors
    /// When the plan names an unknown VM.
    pub fn probe(&self, plan: &ProbePlan) -> Result<Probe> {
        let names: BTreeSet<&String> = plan.flows().iter().flat_map(|flow| [&flow.from, &flow.to]).collect();
        let endpoints = names.into_iter().map(|name| self.vm(name).map(Endpoint::from));
        let endpoints = endpoints.collect::<Result<_>>()?;
        Probe::start(plan, endpoints, plan.has_control().then(|| self.control_pair()).transpose()?)
    }

    /// Selects the pairs without a VM on a host that is dead or frozen now.
    pub fn live_pairs(&self) -> impl Fn(&Flow) -> bool + use<> {
        let stopped = self.vms().filter(|vm| self.running_hosts().all(|host| host.name() != vm.host()));
        let stopped: BTreeSet<String> = stopped.map(|vm| vm.name().to_owned()).collect();
        move |flow| !stopped.contains(&flow.from) && !stopped.contains(&flow.to)
    }

    /// The pool that has both VMs of a pair, if there is one.
    pub fn pool_of(&self, flow: &Flow) -> Option<u8> {
        let [from, to] = [&flow.from, &flow.to].map(|name| self.vm(name).ok().map(|vm| vm.host().pool));
        from.filter(|_| from == to)
    }

    fn control_pair(&self) -> Result<[Endpoint; 2]> {
        if let Some(pair) = self.control.get() {
            return Ok(pair.endpoints());
        }
        let built = ControlPair::build(&self.fabric, &self.dir)?;
        Ok(self.control.get_or_init(|| built).endpoints())
    }

    /// Starts counting broadcasts in the named VMs.
    ///
    /// # Errors
    /// When there is no such VM, or a running switch does not answer.
    pub fn broadcast_probe(&self, vms: &[&str]) -> Result<BroadcastProbe> {
        // A broadcast is sent only once, so it must not fall into the `DEVICE_CHANGE_GAP` of a new VM.
        self.wait_for_revalidation()?;
        BroadcastProbe::open(vms.iter().map(|name| self.vm(name)).collect::<Result<Vec<_>>>()?)
    }

    /// Waits until the cached flows of all running switches reflect all earlier changes.
    ///
    /// # Errors
    /// When a switch does not answer.
    pub fn wait_for_revalidation(&self) -> Result<()> {
        let running: Vec<_> = self.running_hosts().collect();
        parallel::map(&running, |host| host.wait_for_revalidation()).into_iter().collect()
    }

    /// Rows of all running hosts.
    ///
    /// # Errors
    /// When one of them does not answer.
    pub fn rows(&self) -> Result<AllRows> {
        let rows = self.running_hosts().map(|host| {
            let (name, rows) = (host.name(), host.rows()?.without_leader_address());
            Ok((name, if self.is_behind_xapi(name.pool) { rows.without_listener() } else { rows }))
        });
        rows.collect()
    }

    /// Row changes on each host since `before`, without fences and flushes. Skips new and stopped hosts.
    ///
    /// # Errors
    /// When a host does not answer.
    pub fn rows_changed_since(&self, before: &AllRows) -> Result<Vec<RowDiff>> {
        let after = self.rows()?;
        let pairs = after.iter().filter_map(|(name, after)| Some((before.get(name)?, after)));
        Ok(pairs
            .map(|(old, new)| old.diff(new).without_fence().without_flushes())
            .filter(|diff| !diff.is_empty())
            .collect())
    }

    /// The transaction logs of all running hosts.
    ///
    /// # Errors
    /// When a database file cannot be read.
    pub fn journals(&self) -> Result<BTreeMap<HostName, Journal>> {
        self.running_hosts().map(|host| Ok((host.name(), host.journal()?))).collect()
    }

    /// Waits until the leader has stopped writing. It flushes a network for the last time 1.15 s after a path
    /// has changed.
    ///
    /// # Errors
    /// When the writes go on, or a database file cannot be read.
    pub fn wait_until_unwritten(&self, deadline: Duration) -> Result<()> {
        until("no host is written", deadline, || {
            let before = self.journals()?;
            crate::wait::pause(Duration::from_millis(1250));
            let writes = self.writes_since(&before)?;
            if writes.is_empty() { Ok(()) } else { Err(format!("{writes:?}")) }
        })
    }

    /// Waits until the leader has stopped writing. Returns the [transactions](Self::writes_since) apart from
    /// the flushes of leaders that are newer than `before`: each flushes what another may have left undone.
    ///
    /// # Errors
    /// As [`Self::wait_until_unwritten`].
    pub fn needless_writes_since(
        &self,
        before: &BTreeMap<HostName, Journal>,
        deadline: Duration,
    ) -> Result<Vec<(HostName, JournalEntry)>> {
        self.wait_until_unwritten(deadline)?;
        let epoch = |entry: &JournalEntry| entry.fence.as_ref().map(|fence| fence.epoch);
        let last_epoch = before.values().flat_map(Journal::entries).filter_map(epoch).max();
        let mut writes = self.writes_since(before)?;
        writes.retain(|(_, write)| !(write.is_flush() && epoch(write) > last_epoch));
        Ok(writes)
    }

    /// Transactions since `before`, excluding the switch's own and leaders' claims. Skips hosts whose
    /// database was recreated.
    ///
    /// # Errors
    /// When a database file cannot be read.
    pub fn writes_since(
        &self,
        before: &BTreeMap<HostName, Journal>,
    ) -> Result<Vec<(HostName, JournalEntry)>> {
        let mut writes = Vec::new();
        for (name, after) in self.journals()? {
            let Some(Ok(entries)) = before.get(&name).map(|earlier| after.since(earlier)) else { continue };
            let written = entries.iter().filter(|entry| !entry.is_of_switch() && !entry.is_fence_only());
            writes.extend(written.map(|entry| (name, entry.clone())));
        }
        Ok(writes)
    }
}
