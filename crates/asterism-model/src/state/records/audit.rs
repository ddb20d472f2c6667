//! The audit trail: every change that an operator requested, with who, when, from where, and the result.
//!
//! Commands of the controllers themselves have no caller; [`crate::Event`]s record them. The trail is
//! limited: the oldest entries are dropped, and the sequence numbers show how many.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::state::{
    Timestamp,
    cluster::caller::Caller,
    requests::{
        batch::Batch,
        command::{Operation, Reply},
    },
};

/// How many entries the state keeps; older ones are dropped. At some 400 bytes each that is less than a
/// megabyte of each snapshot.
pub const MAX_AUDIT: usize = 2000;

/// How many steps of a batch get their own entry, so that one batch can't displace the whole trail.
pub(crate) const MAX_AUDITED_STEPS: usize = MAX_AUDIT / 4;

/// The maximum length of an entry's details or refusal, in bytes. A longer text is cut and ends in an
/// ellipsis. Together with [`MAX_AUDIT`], this limits the trail's share of a snapshot.
const MAX_TEXT_BYTES: usize = 400;

/// Fields without interest for an auditor, or with secrets that must not be shown even encrypted.
const OMITTED_FIELDS: [&str; 5] = ["password", "secret", "secrets", "key", "psk"];

/// One change, or one that was refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// Counts up by one with every entry of the cluster.
    pub sequence: u64,
    pub at: Timestamp,
    pub caller: Caller,
    /// The operation's name in the stored form, such as `create_network`.
    pub operation: String,
    /// The affected network, host or pool, or an empty string.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// The operation in JSON, without secrets; cut at 400 bytes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub details: String,
    /// The old and new values of the configuration.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub difference: String,
    pub result: AuditResult,
}

/// The result of an audited request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AuditResult {
    /// The change was applied, and produced this revision.
    Applied { revision: u64 },
    /// The state refused the change.
    Refused { reason: String },
    /// The caller's role does not allow the request.
    NotPermitted,
}

impl AuditResult {
    pub(crate) fn of(reply: &Reply) -> Self {
        match reply {
            Reply::Applied { revision, .. } => Self::Applied { revision: *revision },
            Reply::Refused(refusal) => Self::Refused { reason: cut(refusal.audit_text()) },
        }
    }
}

/// An operation as the text of an audit entry: its name, subject and fields.
pub(crate) struct OperationText {
    pub operation: String,
    pub subject: String,
    pub details: String,
}

impl OperationText {
    /// Describes an operation by its stored form, so that a new operation needs no code here.
    pub fn of(operation: &Operation) -> Self {
        let (name, mut fields) = match serde_json::to_value(operation) {
            Ok(Value::Object(variant)) => variant.into_iter().next().unwrap_or_default(),
            Ok(Value::String(name)) => (name, Value::Null),
            Ok(_) | Err(_) => (String::new(), Value::Null),
        };
        leave_out(&mut fields);
        let details = if fields.is_null() { String::new() } else { cut(fields.to_string()) };
        Self { operation: name, subject: subject(&fields), details }
    }

    /// A summary that counts the operations, and then each step if the batch was applied. A single step
    /// needs no summary.
    pub fn of_batch(batch: &Batch, reply: &Reply) -> Vec<Self> {
        let mut entries: Vec<Self> = batch.steps.iter().map(|step| Self::of(&step.operation)).collect();
        if entries.len() == 1 && !batch.takes_over {
            return entries;
        }
        let names = entries.iter().map(|entry| entry.operation.as_str());
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for name in names.chain(batch.takes_over.then_some("take_over")) {
            *counts.entry(name).or_default() += 1;
        }
        let details = cut(Value::from_iter(counts).to_string());
        entries.truncate(if matches!(reply, Reply::Applied { .. }) { MAX_AUDITED_STEPS } else { 0 });
        entries.insert(0, Self { operation: "apply_configuration".into(), subject: String::new(), details });
        entries
    }
}

/// The narrowest object that the fields name: a network before a host, and a host before its pool.
fn subject(fields: &Value) -> String {
    let text = |value: Option<&Value>| value.and_then(Value::as_str).map(str::to_owned);
    let network = text(fields.get("network"));
    let host = fields.get("host").and_then(|host| {
        let pool = text(host.get("pool").or_else(|| fields.get("pool")))?;
        Some(format!("{pool}/{}", text(host.get("host").or_else(|| host.get("name")))?))
    });
    let rest = ["pool", "name", "alarm"].into_iter().find_map(|field| text(fields.get(field)));
    network.or(host).or(rest).unwrap_or_default()
}

/// Removes the fields of [`OMITTED_FIELDS`] and all null fields, at any depth.
fn leave_out(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, field| !OMITTED_FIELDS.contains(&name.as_str()) && !field.is_null());
            fields.values_mut().for_each(leave_out);
        }
        Value::Array(items) => items.iter_mut().for_each(leave_out),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Cuts a text to [`MAX_TEXT_BYTES`] bytes, and marks the cut with an ellipsis.
fn cut(mut text: String) -> String {
    if text.len() > MAX_TEXT_BYTES {
        let end = (0..=MAX_TEXT_BYTES).rev().find(|end| text.is_char_boundary(*end)).unwrap_or(0);
        text.truncate(end);
        text.push('…');
    }
    text
}
