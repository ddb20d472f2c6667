//! The output of `explain`: findings and their reasons.

use schemars::JsonSchema;
use serde::Serialize;

use super::View;

generated!("explanation");

#[derive(Debug, Serialize, JsonSchema)]
pub struct ExplanationView {
    /// The network or host that is explained.
    pub subject: String,
    pub findings: Vec<FindingView>,
}

/// Renders findings with their reasons indented below them.
pub fn outline(findings: &[FindingView]) -> String {
    let mut text = String::new();
    write_outline(&mut text, findings, 0);
    text
}

fn write_outline(text: &mut String, findings: &[FindingView], depth: usize) {
    for finding in findings {
        let mark = if depth == 0 { "" } else { "- " };
        text.push_str(&format!("{}{mark}{}\n", "  ".repeat(depth), finding.text));
        write_outline(text, &finding.because, depth + 1);
    }
}

impl View for ExplanationView {
    const KIND: &'static str = "Explanation";

    fn text(&self) -> String {
        outline(&self.findings)
    }
}
