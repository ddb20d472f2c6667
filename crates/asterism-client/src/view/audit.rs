//! The view of an audit entry.

use asterism_api::v1::{self, audit_entry::Result as Outcome};
use schemars::JsonSchema;
use serde::Serialize;

use super::{Row, View, time, time_short};
use crate::output::table::list;

#[derive(Debug, Serialize, JsonSchema)]
pub struct AuditEntryView {
    pub sequence: u64,
    pub at: String,
    /// The common name in the caller's certificate.
    pub user: String,
    pub role: String,
    pub from: String,
    pub operation: String,
    pub subject: String,
    /// JSON as a string, truncated if it is long.
    pub details: String,
    /// The old and new values of the configuration, such as `mtu 1450 -> 1400`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub changes: String,
    /// `applied`, `refused` or `not_permitted`.
    pub result: String,
    /// The resulting revision, if the change was applied.
    pub revision: Option<u64>,
    /// Why it was refused.
    pub reason: Option<String>,
}

impl From<v1::AuditEntry> for AuditEntryView {
    fn from(entry: v1::AuditEntry) -> Self {
        let v1::AuditEntry {
            sequence,
            at_ms,
            name: user,
            role,
            from,
            operation,
            subject,
            details,
            changes,
            result,
        } = entry;
        let (result, revision, reason) = match result {
            Some(Outcome::Applied(revision)) => ("applied", Some(revision), None),
            Some(Outcome::Refused(reason)) => ("refused", None, Some(reason)),
            Some(Outcome::NotPermitted(v1::NotPermitted {})) => ("not_permitted", None, None),
            None => ("unknown", None, None),
        };
        let (at, result) = (time(at_ms), result.to_owned());
        Self {
            sequence,
            at,
            user,
            role,
            from,
            operation,
            subject,
            details,
            changes,
            result,
            revision,
            reason,
        }
    }
}

impl AuditEntryView {
    fn outcome(&self) -> String {
        match (&self.reason, self.revision) {
            (Some(reason), _) => format!("refused: {reason}"),
            (None, Some(revision)) if self.changes.is_empty() => format!("applied, revision {revision}"),
            (None, Some(revision)) => format!("applied, revision {revision}: {}", self.changes),
            (None, None) => self.result.replace('_', " "),
        }
    }
}

impl Row for AuditEntryView {
    const COLUMNS: &'static [&'static str] =
        &["SEQUENCE", "AT", "USER", "ROLE", "FROM", "OPERATION", "SUBJECT", "RESULT"];

    fn cells(&self) -> Vec<String> {
        vec![
            self.sequence.to_string(),
            time_short(&self.at),
            self.user.clone(),
            self.role.clone(),
            self.from.clone(),
            self.operation.clone(),
            self.subject.clone(),
            self.outcome(),
        ]
    }
}

impl View for AuditEntryView {
    const KIND: &'static str = "AuditEntry";

    fn text(&self) -> String {
        list(std::slice::from_ref(self))
    }
}
