//! The view of an event.

use super::{Row, View};
use crate::output::table::one_line;

generated!("event");

impl Row for EventView {
    const COLUMNS: &'static [&'static str] = &["AT", "SEQUENCE", "EVENT"];

    fn cells(&self) -> Vec<String> {
        vec![self.at.clone(), self.sequence.to_string(), self.text.clone()]
    }
}

impl View for EventView {
    const KIND: &'static str = "Event";

    /// Uses fixed column widths, since events are streamed.
    fn text(&self) -> String {
        format!("{}  {:>6}  {}\n", self.at, self.sequence, one_line(&self.text))
    }
}
