//! The view of a plan.

use asterism_api::v1;
use asterism_model::trunk::and_others;

use super::{
    View,
    explanation::{FindingView, outline},
};
use crate::output::table::{indent, table};

generated!("plan");

impl PlanView {
    fn revision(plan: &v1::Plan) -> u64 {
        plan.mark.map_or(0, |mark| mark.revision)
    }

    fn is_from_leader(plan: &v1::Plan) -> bool {
        plan.mark.is_some_and(|mark| mark.is_leader)
    }
}

impl PlannedChoiceView {
    fn cells(&self) -> Vec<String> {
        let subject = self.subject.replace('_', "-");
        vec![
            and_others(&self.network, self.other_networks.unwrap_or(0) as usize),
            self.pool.as_ref().map_or_else(|| subject.clone(), |pool| format!("{subject} of {pool}")),
            self.from.clone().unwrap_or_default(),
            self.to.clone().unwrap_or_default(),
            if self.cause == "unknown" { String::new() } else { self.cause.replace('_', " ") },
        ]
    }
}

impl View for PlanView {
    const KIND: &'static str = "Plan";

    fn text(&self) -> String {
        let mut text = String::new();
        if self.choices.is_empty() {
            text.push_str(&format!("No topology changes planned at revision {}.\n", self.revision));
        } else {
            text.push_str(&format!("Planned topology changes at revision {}:\n", self.revision));
            let rows: Vec<Vec<String>> = self.choices.iter().map(PlannedChoiceView::cells).collect();
            text.push_str(&indent(&table(&["NETWORK", "WHAT", "FROM", "TO", "CAUSE"], &rows)));
        }
        if self.hosts.is_empty() {
            text.push_str(if self.is_from_leader {
                "No host that answers differs from its target.\n"
            } else {
                "Only the leader knows which hosts differ from their target.\n"
            });
        } else {
            text.push_str("Hosts that differ from their target:\n");
            for host in &self.hosts {
                text.push_str(&format!("  {}\n{}", host.host, indent(&indent(&host.changes.join("\n")))));
            }
        }
        if !self.report.is_empty() {
            text.push_str(&format!("Report:\n{}", indent(&outline(&self.report))));
        }
        text
    }
}
