//! Converts cluster events.

use std::collections::BTreeMap;

use asterism_model::{Event, NetworkState, SharedEvent, history::Observation, trunk::and_others};
use serde_json::Value;

use crate::v1;

/// The events and observations after a sequence number, oldest first.
pub fn events(state: &NetworkState, after: u64) -> Vec<v1::Event> {
    let mut all =
        Vec::from_iter(state.events().iter().rev().take_while(|it| it.sequence > after).map(|it| event(it)));
    for list in [&state.history().of_outages, &state.history().of_vms] {
        all.extend(list.iter().rev().take_while(|it| it.sequence > after).map(|it| {
            let Observation { kind, fields, text } = it.observation.clone();
            v1::Event { sequence: it.sequence, at_ms: it.at.0, kind, fields, text }
        }));
    }
    all.sort_by_key(|event| event.sequence);
    all
}

/// Converts an event to its kind, its fields and its text.
///
/// Kind and fields are the names of the stored form, so that a new kind of event needs no change here.
pub fn event(event: &Event) -> v1::Event {
    let mut fields = BTreeMap::new();
    let stored = serde_json::to_value(&event.kind).unwrap_or_default();
    add_fields(&mut fields, &stored);
    let kind = fields.remove("kind").unwrap_or_default();
    let mut text = event.kind.to_string();
    if let (Some(SharedEvent { trunk, others }), Some(network)) = (event.shared, fields.get("network")) {
        let subject = format!("network {network}");
        text = text.replacen(&subject, &and_others(&subject, others as usize), 1);
        fields.insert("tunnels_id".into(), trunk.0.to_string());
        fields.insert("other_networks".into(), others.to_string());
    }
    v1::Event { sequence: event.sequence, at_ms: event.at.0, kind, fields, text }
}

/// Nested fields are flattened.
fn add_fields(fields: &mut BTreeMap<String, String>, stored: &Value) {
    for (name, value) in stored.as_object().into_iter().flatten() {
        match value {
            Value::Null => {}
            Value::Object(_) => add_fields(fields, value),
            Value::String(text) => {
                fields.insert(name.clone(), text.clone());
            }
            Value::Bool(_) | Value::Number(_) | Value::Array(_) => {
                fields.insert(name.clone(), value.to_string());
            }
        }
    }
}
