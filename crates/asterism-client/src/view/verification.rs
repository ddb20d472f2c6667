//! The output of `verify`.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{View, word_of};
use crate::output::table::{counted, indent, table};

#[derive(Debug, Serialize, JsonSchema)]
pub struct VerificationView {
    /// Nothing is worse than a note.
    pub is_well: bool,
    pub broken: u32,
    pub degraded: u32,
    /// New tunnels that are not up yet.
    pub coming_up: u32,
    pub notes: u32,
    pub networks: u32,
    pub hosts: u32,
    pub links: u32,
    pub problems: Vec<ProblemView>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct ProblemView {
    pub severity: String,
    pub kind: String,
    pub network: Option<String>,
    pub host: Option<String>,
    pub peer: Option<String>,
    pub text: String,
    /// The server's remedy. If it is empty, `doctor` supplies one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub remedy: String,
    /// The VM ports on `host` that the problem is limited to; omitted if it concerns all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<String>,
}

impl From<v1::Verification> for VerificationView {
    fn from(answer: v1::Verification) -> Self {
        let v1::Verification { broken, degraded, coming_up, notes, networks, hosts, links, .. } = answer;
        let is_well = broken == 0 && degraded == 0 && coming_up == 0;
        let problems = answer.problems.into_iter().map(ProblemView::from).collect();
        Self { is_well, broken, degraded, coming_up, notes, networks, hosts, links, problems }
    }
}

impl From<v1::Problem> for ProblemView {
    fn from(problem: v1::Problem) -> Self {
        let severity = v1::problem::Severity::try_from(problem.severity).ok();
        let kind = v1::problem::Kind::try_from(problem.kind).ok();
        Self {
            severity: word_of(severity.map(|severity| severity.as_str_name()), "SEVERITY_"),
            kind: word_of(kind.map(|kind| kind.as_str_name()), "KIND_"),
            network: problem.network,
            host: problem.host,
            peer: problem.peer,
            text: problem.text,
            remedy: problem.remedy,
            ports: problem.ports,
        }
    }
}

impl ProblemView {
    pub fn is_coming_up(&self) -> bool {
        self.severity == "coming_up"
    }

    pub fn is_note(&self) -> bool {
        self.severity == "note"
    }

    pub fn sentence(&self) -> String {
        if self.remedy.is_empty() { self.text.clone() } else { format!("{}; {}", self.text, self.remedy) }
    }
}

impl VerificationView {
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
    const COLUMNS: &'static [&'static str] = &["BROKEN", "DEGRADED", "COMING UP", "NOTES"];

    fn cells(&self) -> Vec<String> {
        [self.broken, self.degraded, self.coming_up, self.notes].map(|count| count.to_string()).to_vec()
    }

    fn text(&self) -> String {
        let Self { networks, hosts, links, .. } = self;
        let looked = format!(
            "checked {}, {}, {}",
            counted(*networks, "network"),
            counted(*hosts, "host"),
            counted(*links, "link")
        );
        if self.problems.is_empty() {
            return format!("all is well: {looked}\n");
        }
        let rows: Vec<Vec<String>> = self
            .problems
            .iter()
            .map(|problem| {
                let ends = [&problem.host, &problem.peer].into_iter().flatten().cloned().collect::<Vec<_>>();
                vec![
                    problem.severity.replace('_', " "),
                    problem.network.clone().unwrap_or_default(),
                    ends.join(" - "),
                    problem.sentence(),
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
