//! The output of `verify`.

use std::collections::BTreeSet;

use asterism_api::v1;
use asterism_model::trunk::and_others;

use super::View;
use crate::{
    health::{Kind, LEADING_VMS, Message},
    output::table::{counted, first_names, indent, table},
};

generated!("verification");

impl ProblemView {
    pub fn is_coming_up(&self) -> bool {
        self.severity == "coming_up"
    }

    pub fn is_note(&self) -> bool {
        self.severity == "note"
    }

    /// An effect gets no usual remedy: that of its cause applies.
    fn message(&self) -> String {
        let [vms, vms_at_risk] = [&self.vms, &self.vms_at_risk].map(|vms| {
            let names = BTreeSet::from_iter(vms.iter().map(|vm| vm.name.clone()));
            first_names(&Vec::from_iter(names), LEADING_VMS)
        });
        let needs_usual =
            self.remedy.is_empty() && self.cause.is_empty() && !self.is_note() && !self.is_coming_up();
        let (host, network) = (self.host.as_deref(), self.network.as_deref());
        let usual =
            self.kind.parse().ok().filter(|_| needs_usual).map(|kind: Kind| {
                kind.usual_remedy(host.unwrap_or("POOL/HOST"), network.unwrap_or("NETWORK"))
            });
        let (what, remedy) = (&self.text, usual.as_ref().unwrap_or(&self.remedy));
        Message { vms: &vms, vms_at_risk: &vms_at_risk, what, remedy, ..Message::default() }.to_string()
    }

    pub fn sentence(&self) -> String {
        if self.remedy.is_empty() { self.text.clone() } else { format!("{}; {}", self.text, self.remedy) }
    }
}

impl VerificationView {
    fn is_well(answer: &v1::Verification) -> bool {
        answer.broken == 0 && answer.degraded == 0 && answer.coming_up == 0
    }

    /// Whether anything is broken or degraded. Tunnels that are coming up don't count.
    pub fn has_faults(&self) -> bool {
        self.broken + self.degraded > 0
    }

    /// `1 broken, 2 degraded, 4 coming up, 3 notes`
    pub fn summary(&self) -> String {
        let Self { broken, degraded, coming_up, notes, .. } = self;
        format!("{broken} broken, {degraded} degraded, {coming_up} coming up, {}", counted(*notes, "note"))
    }
}

impl View for VerificationView {
    const KIND: &'static str = "Verification";

    fn text(&self) -> String {
        let Self { networks, hosts, links, .. } = self;
        let mut looked = format!(
            "checked {}, {}, {}",
            counted(*networks, "network"),
            counted(*hosts, "host"),
            counted(*links, "link")
        );
        if let Some(MeasuredPathsView { paths, oldest_seconds }) = self.measured {
            looked += &format!("; {} measured in the last {} s", counted(paths, "path"), oldest_seconds + 1);
        }
        if self.problems.is_empty() {
            return format!("all is well: {looked}\n");
        }
        let rows: Vec<Vec<String>> = self
            .problems
            .iter()
            .map(|problem| {
                let ends = [&problem.host, &problem.peer].into_iter().flatten().cloned().collect::<Vec<_>>();
                let mut networks = problem.network.iter().chain(&problem.shared_with);
                vec![
                    problem.severity.replace('_', " "),
                    and_others(networks.next().map_or("", String::as_str), networks.count()),
                    ends.join(" - "),
                    problem.message(),
                ]
            })
            .collect();
        let total = self.broken + self.degraded + self.coming_up + self.notes;
        let shown = u32::try_from(self.problems.len()).unwrap_or(u32::MAX);
        let more = match total.saturating_sub(shown) {
            0 => String::new(),
            more => indent(&format!("and {more} more")),
        };
        let table = table(&["SEVERITY", "NETWORK", "WHERE", "WHAT"], &rows);
        let verdict = match (self.is_well, self.has_faults()) {
            (true, _) => "all is well, with notes",
            (false, false) => "some tunnels are still coming up",
            (false, true) => "there are problems",
        };
        format!("{table}{more}{verdict}: {}; {looked}\n", self.summary())
    }
}
