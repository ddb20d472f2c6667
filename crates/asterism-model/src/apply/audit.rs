//! Records who changed what, with the same command that makes the change.

use std::sync::Arc;

use crate::{
    AuditEntry, AuditResult, Caller, Command, NetworkState, Operation, Reply,
    audit::{Described, MAX_AUDIT},
};

impl NetworkState {
    /// Records an operator's command. Opening a session is no change, and before the cluster has a name there
    /// is nothing to change.
    pub(super) fn audit_change(&mut self, command: &Command, reply: &Reply) {
        let Some(caller) = &command.caller else { return };
        if self.cluster.is_none() || matches!(command.operation, Operation::OpenSession) {
            return;
        }
        if let Operation::RecordDenied { method } = &command.operation {
            let described =
                Described { operation: method.clone(), subject: String::new(), details: String::new() };
            self.add_audit_entry(caller, described, AuditResult::NotPermitted);
        } else if let Operation::Batch(batch) = &command.operation {
            for described in Described::of_batch(batch, reply) {
                self.add_audit_entry(caller, described, AuditResult::of(reply));
            }
        } else {
            self.add_audit_entry(caller, Described::of(&command.operation), AuditResult::of(reply));
        }
    }

    fn add_audit_entry(&mut self, caller: &Caller, described: Described, result: AuditResult) {
        let Described { operation, subject, details } = described;
        self.last_audit = self.last_audit.saturating_add(1);
        let (sequence, at, caller) = (self.last_audit, self.clock, caller.clone());
        self.audit.push_back(Arc::new(AuditEntry {
            sequence,
            at,
            caller,
            operation,
            subject,
            details,
            result,
        }));
        while self.audit.len() > MAX_AUDIT {
            self.audit.pop_front();
        }
    }
}
