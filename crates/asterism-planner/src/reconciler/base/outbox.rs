//! The actions that the caller has yet to take, and the proposals that wait for an answer.

use std::collections::VecDeque;

use asterism_model::{HostId, Operation, Uplinks};

use super::{
    context::Context,
    event::Action,
    proposals::{Proposals, ReportKey},
};
use crate::{base::tick::Tick, evidence::picture::Picture};

#[derive(Default)]
pub struct Outbox {
    pub proposals: Proposals,
    actions: VecDeque<Action>,
    is_closed: bool,
}

impl Outbox {
    pub fn push(&mut self, action: Action) {
        self.actions.push_back(action);
    }

    pub fn pop(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Drops all actions, since the leadership has ended.
    pub fn close(&mut self) {
        self.is_closed = true;
        self.actions.clear();
    }

    /// Ends the leadership, and tells the caller why.
    pub fn step_down(&mut self, reason: String) {
        self.close();
        self.push(Action::StepDown { reason });
    }

    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Proposes an operation that has a [`ReportKey`], unless a report with that key is in progress or has
    /// just failed.
    pub fn report(&mut self, context: &Context, operation: Operation, now: Tick) {
        if let Some(report) = ReportKey::of(&operation).filter(|report| !self.proposals.has_report(*report)) {
            self.proposals.block_report_until(report, now + context.settings.answer);
            self.push(Action::Propose(operation));
        }
    }

    /// Proposes to delete a host from the state.
    pub fn propose_host_removal(&mut self, context: &Context, host: HostId, now: Tick) {
        self.report(context, Operation::ForgetHost { host, epoch: context.leadership.epoch }, now);
    }

    /// Reports to the log what a host's switch supports, if the log has other values.
    pub fn report_abilities(
        &mut self,
        context: &Context,
        host: HostId,
        picture: Option<&Picture>,
        now: Tick,
    ) {
        let Some(known) = context.state.hosts().get(&host) else { return };
        // A switch that has never run reports nothing about itself.
        let Some(picture) = picture.filter(|picture| picture.ovs_version.is_some()) else {
            return;
        };
        let uplinks = if picture.can_bond { Uplinks::Several } else { Uplinks::One };
        let (guard, epoch) = (picture.guard, context.leadership.epoch);
        let certificate = picture.certificate.clone();
        let is_guard_known = (guard, &certificate) == (known.guard, &known.certificate);
        let are_missing = picture.lacks_protected_ports;
        let abilities = [
            (uplinks == known.uplinks, Operation::RecordUplinks { host, epoch, uplinks }),
            (is_guard_known, Operation::RecordGuard { host, epoch, guard, certificate }),
            (
                are_missing == known.lacks_protected_ports,
                Operation::RecordProtectedPorts { host, epoch, are_missing },
            ),
        ];
        for (is_known, operation) in abilities {
            // What older replicas would not understand is reported after they are gone.
            if is_known || context.state.check_open(&operation).is_err() {
                ReportKey::of(&operation).into_iter().for_each(|report| self.proposals.reported(report));
            } else if !context.is_paused() {
                self.report(context, operation, now);
            }
        }
    }
}
