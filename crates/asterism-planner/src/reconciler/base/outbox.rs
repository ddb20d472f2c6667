//! The actions that the caller has yet to take, and the proposals that wait for an answer.

use std::collections::VecDeque;

use asterism_model::{HostId, Operation, Uplinks};

use super::{
    context::Context,
    event::Action,
    proposals::{Proposals, Report},
};
use crate::{
    Tick,
    reconciler::{
        hosts::Lanes,
        observers::{Observer, Seen},
    },
};

#[derive(Default)]
pub struct Outbox {
    pub proposals: Proposals,
    actions: VecDeque<Action>,
    is_closed: bool,
}

impl Observer for Outbox {
    fn observe(&mut self, context: &Context, lanes: &mut Lanes, seen: Seen<'_>) {
        self.report_abilities(context, lanes, seen.host, seen.now);
    }
}

impl Outbox {
    pub fn push(&mut self, action: Action) {
        self.actions.push_back(action);
    }

    pub fn pop(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// The leadership has ended. Drops all actions.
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

    /// Proposes to delete a host from the state, unless this is in progress.
    pub fn propose_end(&mut self, context: &Context, host: HostId, now: Tick) {
        if self.proposals.try_report(host, Report::End, &context.settings, now) {
            self.push(Action::Propose(Operation::ForgetHost { host, epoch: context.leadership.epoch }));
        }
    }

    /// Reports to the log what a host's switch supports, if the log has other values.
    pub fn report_abilities(&mut self, context: &Context, lanes: &Lanes, host: HostId, now: Tick) {
        let Some(known) = context.state.hosts().get(&host) else { return };
        // A switch that has never run reports nothing about itself.
        let Some(picture) = lanes.picture(host).filter(|picture| picture.ovs_version.is_some()) else {
            return;
        };
        let uplinks = if picture.can_bond { Uplinks::Several } else { Uplinks::One };
        let (guard, epoch) = (picture.guard, context.leadership.epoch);
        let certificate = picture.certificate.clone();
        let is_guard_known = (guard, &certificate) == (known.guard, &known.certificate);
        let are_missing = picture.lacks_protected_ports;
        let abilities = [
            (uplinks == known.uplinks, Report::Uplinks, Operation::RecordUplinks { host, epoch, uplinks }),
            (is_guard_known, Report::Guard, Operation::RecordGuard { host, epoch, guard, certificate }),
            (
                are_missing == known.lacks_protected_ports,
                Report::ProtectedPorts,
                Operation::RecordProtectedPorts { host, epoch, are_missing },
            ),
        ];
        for (is_known, report, operation) in abilities {
            // What older replicas would not understand is reported after they are gone.
            if is_known || context.state.check_open(&operation).is_err() {
                self.proposals.reported(host, report);
            } else if !context.is_held() && self.proposals.try_report(host, report, &context.settings, now) {
                self.push(Action::Propose(operation));
            }
        }
    }
}
