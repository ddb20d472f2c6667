//! Passes the log's answers, and the lack of one, to the parts that made the proposals.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, Operation, Refusal};

use super::{
    Reconciler,
    base::{Action, ProposalOutcome, Report},
    hosts::Stale,
};
use crate::{Tick, scope::Scope};

impl Reconciler {
    pub(super) fn take_proposal(&mut self, operation: &Operation, outcome: ProposalOutcome, now: Tick) {
        if let ProposalOutcome::Refused(refusal @ Refusal::StaleEpoch { .. }) = &outcome {
            return self.outbox.step_down(refusal.to_string());
        }
        // Whether the log accepted the command as the leader's. A plan based on an old state is accepted in
        // this sense, too.
        let is_accepted =
            matches!(outcome, ProposalOutcome::Applied | ProposalOutcome::Refused(Refusal::StalePlan { .. }));
        if let Operation::RecordInventory { pool, .. } | Operation::ExtendNetwork { pool, .. } = operation {
            self.pools.take_report_outcome(&self.context, *pool, &outcome, now);
        } else if let Operation::RecordPoolReport { pool, report, .. } = operation {
            self.pools.take_trust_outcome(&self.context, *pool, *report, &outcome, now);
        } else if let Operation::ForgetNetwork { .. } | Operation::LimitBfd { .. } = operation {
            // It is proposed again later if necessary.
        } else if let Some((host, report)) = report(operation) {
            if outcome != ProposalOutcome::Applied {
                self.outbox.proposals.pause_report(host, report, &self.context.settings, now);
            }
        } else if is_question(operation) {
            let hosts = self.outbox.proposals.take_question();
            self.take_answer(hosts, is_accepted, now);
        } else if is_accepted {
            self.outbox.proposals.await_state(self.context.state.revision());
            self.planning.schedule(now);
        } else {
            self.outbox.proposals.drop_topology();
            self.planning.schedule(now + self.context.settings.shortest_pause);
        }
    }

    /// Handles the answer to whether we still lead. If confirmed, hosts without a fence are claimed; if
    /// unanswered, the question is repeated for them.
    fn take_answer(&mut self, hosts: BTreeSet<HostId>, is_confirmed: bool, now: Tick) {
        for host in hosts {
            let Some(lane) = self.lanes.get_mut(host) else { continue };
            if is_confirmed {
                lane.confirm(now);
                self.context.losses.confirm(host);
            } else {
                lane.retry_claim(now + self.context.settings.shortest_pause);
            }
        }
    }

    /// Ends proposals that have waited too long, and asks whether we still lead if necessary.
    pub(super) fn expire_proposals(&mut self, now: Tick) {
        let expired = self.outbox.proposals.expire(now);
        if expired.topology {
            self.planning.schedule(now);
        }
        for (host, report) in expired.reports {
            match report {
                Report::End => self.lanes.invalidate(Stale::Networks(host, Scope::All)),
                Report::Uplinks | Report::ProtectedPorts | Report::Guard => {
                    self.outbox.report_abilities(&self.context, &self.lanes, host, now)
                }
            }
        }
        self.take_answer(expired.unanswered, false, now);
        if self.outbox.proposals.ask(&self.context.settings, now) {
            // It changes nothing, and is refused unless we lead.
            self.outbox.push(Action::Propose(Operation::AdoptTopology {
                epoch: self.context.leadership.epoch,
                based_on: self.context.state.revision(),
                changes: BTreeMap::new(),
            }));
        }
    }
}

/// What an operation reports to the log about a host.
fn report(operation: &Operation) -> Option<(HostId, Report)> {
    if let Operation::ForgetHost { host, .. } = operation {
        Some((*host, Report::End))
    } else if let Operation::RecordUplinks { host, .. } = operation {
        Some((*host, Report::Uplinks))
    } else if let Operation::RecordProtectedPorts { host, .. } = operation {
        Some((*host, Report::ProtectedPorts))
    } else if let Operation::RecordGuard { host, .. } = operation {
        Some((*host, Report::Guard))
    } else {
        None
    }
}

/// Whether the operation only asks if we still lead: a topology without changes.
fn is_question(operation: &Operation) -> bool {
    matches!(operation, Operation::AdoptTopology { changes, .. } if changes.is_empty())
}
