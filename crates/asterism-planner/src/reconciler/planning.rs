//! Proposals to the log: choices, hosts that have left, and the question whether we still lead.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{Cause, HostId, NetworkState, Operation, Refusal, Uplinks};

use super::{
    Action, Phase, ProposalOutcome, Reconciler,
    lane::Lane,
    proposals::{self, Report},
};
use crate::{Evidence, Plan, Tick, plan::plan, scope::Scope};

impl Reconciler {
    /// There is news that no plan has considered yet.
    pub(super) fn replan_by(&mut self, at: Tick) {
        self.has_unplanned_news = true;
        self.plan_at = Some(self.plan_at.map_or(at, |planned| planned.min(at)));
    }

    pub(super) fn plan_if_due(&mut self, now: Tick) {
        if self.proposals.awaits_topology() || self.plan_at.is_none_or(|at| at > now) {
            return;
        }
        let plan = plan(&self.state, &self.evidence(), &self.settings.timeouts, now);
        for (host, lane) in &mut self.lanes {
            lane.judged(plan.dead.get(host), now);
        }
        for host in cut_off(&self.state, &plan) {
            if let Some(lane) = self.lanes.get_mut(&host) {
                lane.cut_off(now);
            }
        }
        self.plan_at = plan.plan_again;
        self.has_unplanned_news = false;
        if !plan.changes.is_empty() && !self.is_held() {
            self.proposals.propose_topology(plan.based_on, &self.settings, now);
            self.actions.push_back(Action::Propose(Operation::AdoptTopology {
                epoch: self.leadership.epoch,
                based_on: plan.based_on,
                changes: proposals::first(&plan.changes),
            }));
        }
        self.plan = Some(plan);
    }

    /// The evidence of this leadership.
    pub fn evidence(&self) -> Evidence {
        let answering = self.lanes.iter().filter(|(_, lane)| lane.evidence.answers());
        Evidence {
            hosts: self.lanes.iter().map(|(host, lane)| (*host, lane.evidence.clone())).collect(),
            pictures: answering
                .clone()
                .filter_map(|(host, lane)| Some((*host, lane.picture.clone()?)))
                .collect(),
            unsettled: answering
                .map(|(host, lane)| (*host, self.unsettled(lane)))
                .filter(|(_, scope)| !scope.is_empty())
                .collect(),
            changed_at: self.changed_at.clone(),
        }
    }

    /// The networks in which the host does not have everything yet that it can have.
    fn unsettled(&self, lane: &Lane) -> Scope {
        let mut scope = match &lane.phase {
            Phase::Ready { .. } => lane.agenda.clone(),
            Phase::InFlight { .. } | Phase::Looking { .. } => {
                let mut scope = Scope::Networks(lane.holding.sent().keys().copied().collect());
                scope.extend(lane.agenda.clone());
                scope
            }
            Phase::Unclaimed { .. } | Phase::Claiming { .. } | Phase::BackingOff { .. } => Scope::All,
            // Nothing will change there.
            Phase::Disconnected | Phase::Barred { .. } => Scope::none(),
        };
        scope.extend(Scope::Networks(lane.leaving.keys().copied().collect()));
        let waits = lane.withheld.iter().chain(&lane.readdressing);
        let waits = waits.filter(|(_, peers)| peers.iter().any(|peer| self.responds(*peer)));
        scope.extend(Scope::Networks(waits.map(|(network, _)| *network).collect()));
        scope
    }

    pub(super) fn take_proposal(&mut self, operation: &Operation, outcome: ProposalOutcome, now: Tick) {
        if let ProposalOutcome::Refused(refusal @ Refusal::StaleEpoch { .. }) = &outcome {
            return self.step_down(refusal.to_string());
        }
        // Whether the log accepted the command as the leader's. A plan based on an old state is accepted in
        // this sense, too.
        let is_heard =
            matches!(outcome, ProposalOutcome::Applied | ProposalOutcome::Refused(Refusal::StalePlan { .. }));
        if let Operation::RecordInventory { pool, .. } = operation {
            self.take_report_of_pool(*pool, &outcome, now);
        } else if let Operation::RecordPoolReport { pool, report, .. } = operation {
            self.take_report_of_trust(*pool, *report, &outcome, now);
        } else if let Operation::ForgetNetwork { .. } = operation {
            // It is proposed again later if necessary.
        } else if let Some((host, report)) = report(operation) {
            if outcome != ProposalOutcome::Applied {
                self.proposals.pause_report(host, report, &self.settings, now);
            }
        } else if is_question(operation) {
            let hosts = self.proposals.take_question();
            self.take_answer(hosts, is_heard, now);
        } else if is_heard {
            self.proposals.await_state(self.state.revision());
            self.replan_by(now);
        } else {
            self.proposals.drop_topology();
            self.replan_by(now + self.settings.shortest_pause);
        }
    }

    /// Reports to the log how many uplinks a host can have, and whether it can encrypt, if the log has other
    /// values.
    pub(super) fn report_abilities(&mut self, host: HostId, now: Tick) {
        let Some(known) = self.state.hosts().get(&host) else { return };
        let picture = self.lanes.get(&host).and_then(|lane| lane.picture.as_ref());
        // A switch that has never run reports nothing about itself.
        let Some(picture) = picture.filter(|picture| picture.ovs_version.is_some()) else { return };
        let uplinks = if picture.can_bond { Uplinks::Several } else { Uplinks::One };
        let (guard, epoch) = (picture.guard, self.leadership.epoch);
        let certificate = picture.certificate.clone();
        let is_known = (guard, &certificate) == (known.guard, &known.certificate);
        let record_guard = Operation::RecordGuard { host, epoch, guard, certificate };
        // Older replicas would not understand it, so it is reported after they are gone.
        let is_guard_told = is_known || self.state.check_open(&record_guard).is_err();
        let abilities = [
            (uplinks == known.uplinks, Report::Uplinks, Operation::RecordUplinks { host, epoch, uplinks }),
            (is_guard_told, Report::Guard, record_guard),
        ];
        for (is_known, report, operation) in abilities {
            if is_known {
                self.proposals.reported(host, report);
            } else if !self.is_held() && self.proposals.try_report(host, report, &self.settings, now) {
                self.actions.push_back(Action::Propose(operation));
            }
        }
    }

    /// Handles the answer to whether we still lead. If confirmed, hosts without a fence are claimed; if
    /// unanswered, the question is repeated for them.
    fn take_answer(&mut self, hosts: BTreeSet<HostId>, is_confirmed: bool, now: Tick) {
        for host in hosts {
            let Some(lane) = self.lanes.get_mut(&host) else { continue };
            if is_confirmed {
                lane.confirm(now);
                self.losses.confirm(host);
            } else {
                lane.retry_claim(now + self.settings.shortest_pause);
            }
        }
    }

    /// Ends proposals that have waited too long, and asks whether we still lead if necessary.
    pub(super) fn expire_proposals(&mut self, now: Tick) {
        let expired = self.proposals.expire(now);
        if expired.topology {
            self.replan_by(now);
        }
        for (host, report) in expired.reports {
            match report {
                Report::End => self.touch(host, Scope::All),
                Report::Uplinks | Report::Guard => self.report_abilities(host, now),
            }
        }
        self.take_answer(expired.unanswered, false, now);
        if self.proposals.ask(&self.settings, now) {
            // It changes nothing, and is refused unless we lead.
            self.actions.push_back(Action::Propose(Operation::AdoptTopology {
                epoch: self.leadership.epoch,
                based_on: self.state.revision(),
                changes: BTreeMap::new(),
            }));
        }
    }
}

/// The centers that are replaced although they are alive.
fn cut_off<'a>(state: &'a NetworkState, plan: &'a Plan) -> impl Iterator<Item = HostId> + 'a {
    plan.changes.iter().flat_map(|(network, next)| {
        let stars = state.topologies().get(network).map(|topology| &topology.stars);
        next.stars.iter().filter_map(move |(pool, star)| {
            let before = stars?.get(pool)?.center.holder;
            (star.cause == Cause::CutOff && star.center != before).then_some(before)
        })
    })
}

/// What an operation reports to the log about a host.
fn report(operation: &Operation) -> Option<(HostId, Report)> {
    if let Operation::ForgetHost { host, .. } = operation {
        Some((*host, Report::End))
    } else if let Operation::RecordUplinks { host, .. } = operation {
        Some((*host, Report::Uplinks))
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
