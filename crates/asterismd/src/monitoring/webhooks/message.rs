//! The body of a webhook's request.

use asterism_api::v1;
use asterism_client::view::event::EventView;
use serde_json::json;

pub const MAX_EVENTS: usize = 50;
/// In bytes. ntfy turns a message of more than 4096 into an attachment.
const MAX_TEXT: usize = 3800;
/// In characters, so that the first line always fits.
const MAX_LINE: usize = 800;

pub struct Message {
    pub cluster: String,
    pub controller: u64,
    pub events: Vec<v1::Event>,
    /// The number of events that were discarded before they could be sent.
    pub missed: u64,
}

impl Message {
    /// One line for each event that fits.
    pub fn text(&self) -> String {
        let mut bytes = 0;
        let lines = self.events.iter().map(|event| format!("[{}] {:.MAX_LINE$}", self.cluster, event.text));
        let mut lines = Vec::from_iter(lines.take_while(|line| {
            bytes += line.len() + 1;
            bytes <= MAX_TEXT
        }));
        if let more @ 1.. = self.events.len() - lines.len() {
            lines.push(format!("and {more} more: see `asterctl events`"));
        }
        if self.missed > 0 {
            lines.push(format!("events that were discarded before they could be sent: {}", self.missed));
        }
        lines.join("\n")
    }

    /// Slack and Mattermost show `text`. A VM's name in it must not call everybody, or hide a link.
    pub fn json(self) -> String {
        let escapes =
            [("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ("@", "@\u{200b}"), ("](", "]\u{200b}(")];
        let text = escapes.iter().fold(self.text(), |text, (from, to)| text.replace(from, to));
        let Self { cluster, controller, events, missed } = self;
        let events = Vec::from_iter(events.into_iter().map(EventView::from));
        json!({"text": text, "cluster": cluster, "controller": controller, "missed": missed, "events": events})
            .to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(text: &str, count: usize) -> Message {
        let events = vec![v1::Event { text: text.into(), ..Default::default() }; count];
        Message { cluster: "lab".into(), controller: 1, events, missed: 0 }
    }

    #[test]
    fn a_long_text_counts_what_it_omits() {
        let text = Message { missed: 7, ..message(&"\u{1f600}".repeat(5000), MAX_EVENTS) }.text();
        assert!(text.len() < 4096 && text.contains("\nand 49 more") && text.ends_with("sent: 7"), "{text}");
    }

    #[test]
    fn names_stay_text_in_a_chat_and_exact_in_the_events() {
        let name = "<!channel> @all [a](b)";
        let body: serde_json::Value = serde_json::from_str(&message(name, 1).json()).unwrap();
        assert_eq!(body["text"], "[lab] &lt;!channel&gt; @\u{200b}all [a]\u{200b}(b)");
        assert_eq!(body["events"][0]["text"], name);
    }
}
