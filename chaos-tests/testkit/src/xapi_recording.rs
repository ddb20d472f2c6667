//! Reads a recording of a real XAPI, one exchange a line.
//!
//! Those of 26.1.4 are compact: an object that was shown before, known by its uuid, has only what has
//! `changed` since; so have the counts of `event.from`.

use std::collections::BTreeMap;

use serde_json::Value;

/// The lines of a recording, with all objects whole.
pub fn read(text: &str) -> Vec<Value> {
    let mut known = BTreeMap::new();
    text.lines()
        .map(|line| {
            let mut line: Value = serde_json::from_str(line).expect("recordings are JSON lines");
            restore(&mut line["response"], &mut known);
            line
        })
        .collect()
}

fn restore(value: &mut Value, known: &mut BTreeMap<String, Value>) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| restore(item, known)),
        Value::Object(fields) => {
            for (name, field) in fields.iter_mut() {
                if name == "valid_ref_counts" {
                    fill_in(name, field, known);
                } else {
                    restore(field, known);
                }
            }
            if let Some(uuid) = fields.get("uuid").and_then(Value::as_str).map(str::to_owned) {
                fill_in(&uuid, value, known);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn fill_in(name: &str, value: &mut Value, known: &mut BTreeMap<String, Value>) {
    if let Some(Value::Object(changed)) = value.get_mut("changed").map(Value::take) {
        let mut whole = known[name].clone();
        changed.into_iter().for_each(|(field, value)| whole[field] = value);
        *value = whole;
    }
    known.insert(name.to_owned(), value.clone());
}
