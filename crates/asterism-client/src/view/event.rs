//! The view of an event.

use std::collections::BTreeMap;

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{View, time};
use crate::output::table::one_line;

#[derive(Debug, Serialize, JsonSchema)]
pub struct EventView {
    pub sequence: u64,
    pub at: String,
    pub event: String,
    pub fields: BTreeMap<String, String>,
    pub text: String,
}

impl From<v1::Event> for EventView {
    fn from(event: v1::Event) -> Self {
        let v1::Event { sequence, at_ms, kind, fields, text } = event;
        Self { sequence, at: time(at_ms), event: kind, fields, text }
    }
}

impl View for EventView {
    const KIND: &'static str = "Event";
    const COLUMNS: &'static [&'static str] = &["AT", "SEQUENCE", "EVENT"];

    fn cells(&self) -> Vec<String> {
        vec![self.at.clone(), self.sequence.to_string(), self.text.clone()]
    }

    /// Uses fixed column widths, since events are streamed.
    fn text(&self) -> String {
        format!("{}  {:>6}  {}\n", self.at, self.sequence, one_line(&self.text))
    }
}
