//! Decides when the sickness of a host begins and ends. The state stores the result for later leaders.
//!
//! | stage | begins | ends |
//! |---|---|---|
//! | sick | `blame` finds the host at fault | test packets show that its paths work |
//! | recovering | then | after [`timing::RECOVERY`], doubled for each relapse |
//! | recovered | then | after [`timing::RELAPSE_MEMORY`] |
//!
//! Results that are missing or too old end nothing. An operator ends a record with `host undrain`, or by
//! turning the measurement off.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{
    Host, HostId, NetworkState,
    host_record::{Defect, HostFault, SicknessRecord, SicknessStage},
};

use super::{Culprit, End, Fault, PacketCount, PathTable};
use crate::base::{tick::Tick, timing};

/// How often [`timing::RECOVERY`] doubles at most: up to an hour. With more, a repaired host would stay
/// without its role for longer, unless an operator undrains it.
const MAX_DOUBLINGS: u8 = 5;

impl PathTable {
    /// The records as this leader has concluded them. The state may lag behind.
    pub fn records(&self) -> &BTreeMap<HostId, SicknessRecord> {
        &self.records
    }

    /// The fault of an end that has not been seen to end, even if this leader has not measured it.
    pub fn recorded_fault(&self, end: End) -> Option<Fault> {
        let mut faults = self.records.get(&end.host)?.faults().iter();
        faults.find(|it| end_of(end.host, it) == end).map(|it| it.defect.into())
    }

    /// Drops the records that an operator has ended. A host whose paths still have a fault gets a new one.
    pub(crate) fn follow_operator(&mut self, before: &NetworkState, state: &NetworkState) {
        let has_record = |state: &NetworkState, host| state.host_record(host).sickness.is_some();
        self.records.retain(|host, _| {
            state.measures_paths()
                && state.hosts().contains_key(host)
                && (has_record(state, *host) || !has_record(before, *host))
        });
    }

    /// Brings the records up to date with the latest blame.
    pub(super) fn update_records(&mut self, state: &NetworkState, now: Tick) {
        let mut hosts = Vec::from_iter(self.records.keys().copied());
        hosts.extend(self.sick.keys().map(|end| end.host).filter(|host| !self.records.contains_key(host)));
        hosts.dedup();
        for host in hosts.into_iter().filter_map(|host| state.hosts().get(&host)) {
            match self.next_record(host, now) {
                Some(record) => self.records.insert(host.id, record),
                None => self.records.remove(&host.id),
            };
        }
        self.healed.clear();
        self.well_since.retain(|host, _| self.records.get(host).is_some_and(|it| it.faults().is_empty()));
    }

    fn next_record(&mut self, host: &Host, now: Tick) -> Option<SicknessRecord> {
        let (faults, known) = (self.faults_of(host), self.records.get(&host.id));
        let relapses = known.map_or(0, |it| it.relapses);
        if !faults.is_empty() {
            let is_relapse = known.is_some_and(|it| it.faults().is_empty());
            let relapses = relapses.saturating_add(is_relapse.into());
            return Some(SicknessRecord { stage: SicknessStage::Sick(faults), relapses });
        }
        let well_for = now.since(*self.well_since.entry(host.id).or_insert(now));
        let stage = match known?.stage {
            _ if well_for >= timing::RELAPSE_MEMORY => return None,
            SicknessStage::Sick(_) | SicknessStage::Recovering if well_for < recovery_time(relapses) => {
                SicknessStage::Recovering
            }
            SicknessStage::Sick(_) | SicknessStage::Recovering | SicknessStage::Recovered => {
                SicknessStage::Recovered
            }
        };
        Some(SicknessRecord { stage, relapses })
    }

    /// The recorded faults of a host that still stand, and those that its paths show now.
    fn faults_of(&self, host: &Host) -> Vec<HostFault> {
        let mut faults = self.records.get(&host.id).map_or(Vec::new(), |it| it.faults().to_vec());
        faults.retain(|fault| {
            let end = end_of(host.id, fault);
            let has_address = host.transports.values().any(|it| it.address == end.address);
            has_address && (self.sick.contains_key(&end) || !self.is_proven_well(end))
        });
        for (end, sickness) in self.sick.iter().filter(|(end, _)| end.host == host.id) {
            let (End { address, encapsulation, .. }, defect) = (*end, Defect::from(sickness.fault));
            match faults.iter_mut().find(|it| end_of(host.id, it) == *end) {
                None => faults.push(HostFault { address, encapsulation, defect }),
                Some(known) if is_news(known.defect, defect) => known.defect = defect,
                Some(_) => {}
            }
        }
        faults
    }

    /// Whether a fault of one of the end's paths has healed, or one path is proven clean and no other one
    /// awaits its blame.
    fn is_proven_well(&self, end: End) -> bool {
        let paths = || self.paths.iter().filter(|(pair, _)| pair.contains(&end));
        self.healed.contains(&end)
            || paths().any(|(_, path)| path.history.is_proven_clean())
                && paths().all(|(pair, path)| {
                    path.history.fault().is_none()
                        || path.culprit.is_some_and(|it| it != Culprit::Unknown)
                        || self.has_sick_end(pair)
                })
    }
}

/// Whether a defect is worth an entry in the log. The share of lost packets changes with each test, and the
/// search for a limit begins anew with each leader.
fn is_news(known: Defect, found: Defect) -> bool {
    match (known, found) {
        (Defect::Loss { .. }, Defect::Loss { .. }) => false,
        (Defect::Limit { .. }, Defect::Limit { is_exact, .. }) => is_exact,
        (Defect::Loss { .. }, Defect::Limit { .. }) | (Defect::Limit { .. }, Defect::Loss { .. }) => true,
    }
}

/// How long a host must be well before it gets a role.
fn recovery_time(relapses: u8) -> Duration {
    timing::doubled(timing::RECOVERY, relapses.min(MAX_DOUBLINGS).into())
}

fn end_of(host: HostId, fault: &HostFault) -> End {
    End { host, address: fault.address, encapsulation: fault.encapsulation }
}

impl From<Fault> for Defect {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::Loss(counts) => Self::Loss { per_mille: counts.map(|it| it.lost * 1000 / it.sent.max(1)) },
            Fault::Limit { largest, is_exact } => Self::Limit { largest, is_exact },
        }
    }
}

impl From<Defect> for Fault {
    fn from(defect: Defect) -> Self {
        match defect {
            Defect::Loss { per_mille } => Self::Loss(per_mille.map(|lost| PacketCount { sent: 1000, lost })),
            Defect::Limit { largest, is_exact } => Self::Limit { largest, is_exact },
        }
    }
}
