//! Records who changed what, with the same command that makes the change.

use std::sync::Arc;

use crate::{
    changes::config::ResourceBefore,
    state::{
        NetworkState,
        cluster::caller::Caller,
        records::audit::{AuditEntry, AuditResult, MAX_AUDIT, MAX_AUDITED_STEPS, OperationText},
        requests::command::{Command, Operation, Reply},
    },
};

impl NetworkState {
    /// Captures the resources that an operator's command will change, one for each step that gets an audit
    /// entry. The entries later show how they differ.
    pub(super) fn resources_before(&self, command: &Command) -> Vec<Option<ResourceBefore>> {
        if command.caller.is_none() {
            Vec::new()
        } else if let Operation::Batch(batch) = &command.operation {
            batch
                .steps
                .iter()
                .take(MAX_AUDITED_STEPS)
                .map(|step| ResourceBefore::of(self, &step.operation))
                .collect()
        } else {
            vec![ResourceBefore::of(self, &command.operation)]
        }
    }

    /// Adds the audit entries of an operator's command. Opening a session gets none, and neither does a
    /// command before the cluster is initialised.
    pub(super) fn audit_change(
        &mut self,
        command: &Command,
        reply: &Reply,
        before: Vec<Option<ResourceBefore>>,
    ) {
        let Some(caller) = &command.caller else { return };
        if self.cluster.is_none() || matches!(command.operation, Operation::OpenSession) {
            return;
        }
        if let Operation::RecordDenied { method, subject, details } = &command.operation {
            let described = OperationText {
                operation: method.clone(),
                subject: subject.clone(),
                details: details.clone(),
            };
            self.add_audit_entry(caller, described, AuditResult::NotPermitted, None);
        } else if let Operation::Batch(batch) = &command.operation {
            let entries = OperationText::of_batch(batch, reply);
            let summary = (entries.len() > before.len()).then_some(None);
            let mut before = summary.into_iter().chain(before);
            for described in entries {
                self.add_audit_entry(caller, described, AuditResult::of(reply), before.next().flatten());
            }
        } else {
            let before = before.into_iter().next().flatten();
            self.add_audit_entry(
                caller,
                OperationText::of(&command.operation),
                AuditResult::of(reply),
                before,
            );
        }
    }

    fn add_audit_entry(
        &mut self,
        caller: &Caller,
        described: OperationText,
        result: AuditResult,
        before: Option<ResourceBefore>,
    ) {
        let before = before.filter(|_| matches!(result, AuditResult::Applied { .. }));
        let difference = before.map(|before| before.difference(self)).unwrap_or_default();
        let OperationText { operation, subject, details } = described;
        self.last_audit = self.last_audit.saturating_add(1);
        let (sequence, at, caller) = (self.last_audit, self.clock, caller.clone());
        self.audit.push_back(Arc::new(AuditEntry {
            sequence,
            at,
            caller,
            operation,
            subject,
            details,
            difference,
            result,
        }));
        while self.audit.len() > MAX_AUDIT {
            self.audit.pop_front();
        }
    }
}
