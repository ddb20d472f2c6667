//! Proposals without an answer yet: one topology at a time, each report once, and the question
//! whether we still lead.
//!
//! A failed proposal is not repeated at once, since without a quorum every proposal fails quickly.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkId, NetworkState, Operation, TopologyPlan, stored::stored_size};

use crate::base::{tick::Tick, timing::Settings};

/// The largest size of the choices in one proposal. The log accepts commands of up to 1 MiB. The remaining
/// choices are planned again when these are adopted.
const MOST_BYTES: usize = 1000 << 10;
/// The size of what surrounds each network's choices: its id and punctuation.
const AROUND: usize = 16;

/// The first changes of a plan, as many as one proposal can hold. One network needs much less.
pub fn first_changes(changes: &BTreeMap<NetworkId, TopologyPlan>) -> BTreeMap<NetworkId, TopologyPlan> {
    let mut left = MOST_BYTES;
    let mut first = BTreeMap::new();
    for (network, plan) in changes {
        let Some(rest) = left.checked_sub(stored_size(plan) + AROUND) else { break };
        left = rest;
        first.insert(*network, plan.clone());
    }
    first
}

#[derive(Debug, Default)]
pub struct Proposals {
    topology: Option<Topology>,
    /// When each report may be proposed again.
    reports: BTreeMap<Report, Tick>,
    question: Option<Question>,
    /// Hosts that wait for the answer to the next question, because the current one was asked before they
    /// were seen.
    waiting: BTreeSet<HostId>,
}

/// The question whether we still lead, and the hosts that need the answer.
#[derive(Debug)]
struct Question {
    hosts: BTreeSet<HostId>,
    /// After this time the answer is unknown.
    deadline: Tick,
}

/// A proposed topology.
#[derive(Debug, Clone, Copy)]
struct Topology {
    /// The revision that the plan is based on.
    based_on: u64,
    /// After this time the outcome is unknown.
    deadline: Tick,
    /// There was an answer, and it refers to a state that has not arrived yet.
    is_ahead: bool,
}

/// What is reported to the log about a host or a network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Report {
    /// It has left, and has no row of ours.
    End(HostId),
    /// How many uplinks it can have.
    Uplinks(HostId),
    /// Whether it has protected ports.
    ProtectedPorts(HostId),
    /// Whether its IPsec guard is active.
    Guard(HostId),
    /// It is released, and no row has our key.
    Release(NetworkId),
    /// The VLAN of its gateway.
    Binding(NetworkId),
}

impl Report {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the reconciler proposes few of all operations")]
    pub fn of(operation: &Operation) -> Option<Self> {
        match *operation {
            Operation::ForgetHost { host, .. } => Some(Self::End(host)),
            Operation::RecordUplinks { host, .. } => Some(Self::Uplinks(host)),
            Operation::RecordProtectedPorts { host, .. } => Some(Self::ProtectedPorts(host)),
            Operation::RecordGuard { host, .. } => Some(Self::Guard(host)),
            Operation::ForgetNetwork { network, .. } => Some(Self::Release(network)),
            Operation::BindGateway { network, .. } => Some(Self::Binding(network)),
            _ => None,
        }
    }
}

impl Proposals {
    pub fn awaits_topology(&self) -> bool {
        self.topology.is_some()
    }

    pub fn propose_topology(&mut self, based_on: u64, settings: &Settings, now: Tick) {
        self.topology = Some(Topology { based_on, deadline: now + settings.answer, is_ahead: false });
    }

    /// The proposal failed.
    pub fn drop_topology(&mut self) {
        self.topology = None;
    }

    /// The proposal was applied or came too late. In both cases a later state will arrive, or is already
    /// there.
    pub fn await_state(&mut self, revision: u64) {
        if let Some(topology) = &mut self.topology {
            topology.is_ahead = true;
        }
        self.see_state(revision);
    }

    /// A state of this revision has arrived.
    pub fn see_state(&mut self, revision: u64) {
        self.topology.take_if(|topology| topology.is_ahead && revision > topology.based_on);
    }

    /// Whether the report is proposed, or must not be repeated yet.
    pub fn has_report(&self, report: Report) -> bool {
        self.reports.contains_key(&report)
    }

    pub fn hold_report(&mut self, report: Report, until: Tick) {
        self.reports.insert(report, until);
    }

    /// The state contains the reported value.
    pub fn reported(&mut self, report: Report) {
        self.reports.remove(&report);
    }

    /// Forgets the reports about hosts and networks that no longer exist.
    pub fn drop_reports(&mut self, state: &NetworkState) {
        self.reports.retain(|report, _| match report {
            Report::End(host)
            | Report::Uplinks(host)
            | Report::ProtectedPorts(host)
            | Report::Guard(host) => state.hosts().contains_key(host),
            Report::Binding(network) => {
                let gateway = state.networks().get(network).and_then(|it| it.gateway.as_ref());
                gateway.is_some_and(|it| it.confirmed.is_none())
            }
            Report::Release(network) => state.networks().contains_key(network),
        });
    }

    /// Adds a host that needs the answer to whether we still lead. A question from before this moment is too
    /// old for it.
    pub fn wait_for_answer(&mut self, host: HostId) {
        if let Some(question) = &mut self.question {
            question.hosts.remove(&host);
        }
        self.waiting.insert(host);
    }

    /// Whether the question must be asked now. If so, it is recorded as asked.
    pub fn ask(&mut self, settings: &Settings, now: Tick) -> bool {
        if self.question.is_some() || self.waiting.is_empty() {
            return false;
        }
        let hosts = std::mem::take(&mut self.waiting);
        self.question = Some(Question { hosts, deadline: now + settings.answer });
        true
    }

    /// The question was answered. Returns the hosts for which it was asked.
    pub fn take_question(&mut self) -> BTreeSet<HostId> {
        self.question.take().map(|question| question.hosts).unwrap_or_default()
    }

    /// Ends everything that has waited too long.
    pub fn expire(&mut self, now: Tick) -> Expired {
        let topology = self.topology.take_if(|topology| topology.deadline <= now).is_some();
        let reports =
            self.reports.extract_if(.., |_, until| *until <= now).map(|(report, _)| report).collect();
        let question = self.question.take_if(|question| question.deadline <= now);
        Expired { topology, reports, unanswered: question.map(|it| it.hosts).unwrap_or_default() }
    }

    pub fn deadlines(&self) -> impl Iterator<Item = (Tick, &'static str)> {
        let topology = self.topology.map(|topology| (topology.deadline, "answer to a proposed topology"));
        let reports = self.reports.values().map(|until| (*until, "answer to a report"));
        let question = self.question.as_ref().map(|it| (it.deadline, "leadership confirmation"));
        topology.into_iter().chain(reports).chain(question)
    }
}

/// Proposals that have waited too long.
pub struct Expired {
    /// The topology must be planned again.
    pub topology: bool,
    /// Reports that may be repeated.
    pub reports: Vec<Report>,
    /// Hosts for which the question was asked.
    pub unanswered: BTreeSet<HostId>,
}

#[cfg(test)]
mod tests {
    use asterism_model::{
        Cause, Drain, DrainExtent, NextCenter, NextPool, PoolId, StarPlan, Vni, topology::MAX_EVIDENCE,
    };

    use super::*;

    #[test]
    fn a_proposal_of_the_largest_plan_stays_below_what_the_log_takes() {
        let next = NextCenter { host: HostId(u32::MAX), cause: Cause::Preferred };
        let star = StarPlan {
            evidence: Some("x".repeat(MAX_EVIDENCE)),
            standby: Some(HostId(u32::MAX)),
            next: Some(next),
            drained: Some(Drain { host: HostId(u32::MAX), extent: DrainExtent::Standby }),
            ..StarPlan::around(HostId(u32::MAX), Cause::Preferred)
        };
        let stars: BTreeMap<PoolId, StarPlan> =
            (0..256).map(|pool| (PoolId(u32::MAX - pool), star.clone())).collect();
        let pool_center = Some((PoolId(u32::MAX), Cause::Preferred));
        let plan = TopologyPlan {
            vni: Vni::MAX,
            wiring: asterism_model::Wiring::Probing,
            temporary_vni: Some(Vni::MAX),
            stars,
            pool_center,
            next_pool: Some(NextPool {
                pool: PoolId(u32::MAX),
                cause: Cause::Preferred,
                is_announced: true,
                is_drained: true,
            }),
            directed: None,
            probers: BTreeSet::new(),
        };
        let changes: BTreeMap<_, _> =
            (0..4096).map(|network| (NetworkId(u32::MAX - network), plan.clone())).collect();
        let first = first_changes(&changes);
        assert!(first.keys().eq(changes.keys().take(first.len())));
        let size = serde_json::to_vec(&first).unwrap().len();
        assert!((900 << 10..(1 << 20) - 1024).contains(&size), "{size} bytes of {} networks", first.len());
    }
}
