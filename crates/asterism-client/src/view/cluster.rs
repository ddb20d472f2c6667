//! The views of the cluster and its controllers.

use asterism_api::v1;
use asterism_model::problem::hung_disks;
use schemars::JsonSchema;
use serde::Serialize;

use super::{View, settings::SettingsView};
use crate::output::table::{NONE, pairs, table};

generated!("cluster");

#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "ReplicaView")]
pub struct ControllerView {
    pub node: u64,
    pub address: String,
    pub is_voter: bool,
    pub is_drained: bool,
    /// Null if the controller is unreachable.
    pub status: Option<ReplicaStatusView>,
    /// Why the controller is unreachable.
    pub error: Option<String>,
    /// Why the other controllers refuse this one, which may still be reachable.
    pub refused: Option<String>,
    /// Its `data_dir`, while the disk there hangs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hung_disk: Option<String>,
    #[serde(skip)]
    takes_part: bool,
}

/// The number of voters that take part, and the number of all voters.
fn voters(controllers: &[ControllerView]) -> (usize, usize) {
    let voters = || controllers.iter().filter(|controller| controller.is_voter);
    (voters().filter(|voter| voter.takes_part).count(), voters().count())
}

impl ClusterView {
    /// `None` if the cluster is not initialised.
    pub fn has_quorum(status: &v1::ClusterStatus) -> Option<bool> {
        let (answering, voters) = voters(&Vec::from_iter(status.controllers.iter().cloned().map(Into::into)));
        status.cluster_id.is_some().then_some(answering > voters / 2)
    }

    fn waiting_for(status: &v1::ClusterStatus) -> Option<String> {
        Some(status.waiting_for.clone()).filter(|it| !it.is_empty())
    }

    /// `2 of 3 voters answer`
    pub fn voters_text(&self) -> String {
        let (answering, voters) = voters(&self.replicas);
        let hung = self.replicas.iter().filter(|it| it.is_voter && it.hung_disk.is_some());
        match hung_disks(hung.map(|controller| controller.node)) {
            None => format!("{answering} of {voters} voters answer"),
            Some(disks) => format!("{answering} of {voters} voters work ({disks})"),
        }
    }

    /// A one-line summary of the cluster.
    pub fn headline(&self) -> String {
        let Some(name) = &self.name else { return "the cluster is not initialised".to_owned() };
        let leader =
            self.leader.map_or_else(|| "no leader".to_owned(), |node| format!("controller {node} leads"));
        format!("{name}: {leader}, {}", self.voters_text())
    }
}

impl From<v1::Controller> for ControllerView {
    fn from(controller: v1::Controller) -> Self {
        let (takes_part, hung_disk) = (controller.takes_part(), controller.hung_disk().map(str::to_owned));
        let (status, error) = match controller.status {
            Some(v1::controller::Status::Reachable(status)) => (Some(ReplicaStatusView::from(status)), None),
            Some(v1::controller::Status::Unreachable(error)) => (None, Some(error)),
            None => (None, Some("not asked".to_owned())),
        };
        let v1::Controller { node, address, is_voter, is_drained, refused, .. } = controller;
        let refused = (!refused.is_empty()).then_some(refused);
        Self { node, address, is_voter, is_drained, status, error, refused, hung_disk, takes_part }
    }
}

/// The columns of the short controller table.
pub const CONTROLLER_SUMMARY: [&str; 5] = ["CONTROLLER", "ROLE", "APPLIED", "LAG", "ADDRESS"];

impl ControllerView {
    /// Its row under [`CONTROLLER_SUMMARY`].
    pub fn summary(&self) -> [String; 5] {
        let node = self.node.to_string();
        let address = self.address.clone();
        match &self.status {
            Some(status) => {
                let lag = status.lag.map(|lag| lag.to_string()).unwrap_or_default();
                [node, status.role.clone(), status.applied_index.to_string(), lag, address]
            }
            None => [node, "unreachable".to_owned(), String::new(), String::new(), address],
        }
    }

    fn cells(&self) -> Vec<String> {
        let voter = match (self.is_voter, self.is_drained) {
            (true, true) => " (drained)",
            (true, false) => "",
            (false, _) => " (learner)",
        };
        let mut cells = vec![format!("{}{voter}", self.node), self.address.clone()];
        match &self.status {
            Some(status) => cells.extend([
                status.role.clone(),
                status.term.to_string(),
                status.last_log_index.to_string(),
                status.applied_index.to_string(),
                status.snapshot_index.to_string(),
                status.lag.map(|lag| lag.to_string()).unwrap_or_default(),
                status.revision.to_string(),
                status.epoch.to_string(),
                status.digest.chars().take(8).collect(),
                format!("{} d", status.certificate_days_left),
                status.version.clone(),
            ]),
            None => {
                cells.push("unreachable".to_owned());
                cells.extend(std::iter::repeat_n(NONE.to_owned(), 10));
            }
        }
        cells
    }
}

impl ClusterView {
    /// Each pair of controllers that answer, once.
    fn round_trips_text(&self) -> Option<String> {
        let answering = || self.replicas.iter().filter_map(|it| Some((it.node, it.status.as_ref()?)));
        let mut found = Vec::new();
        for (a, left) in answering() {
            for (b, right) in answering().filter(|(b, _)| a < *b) {
                let trip =
                    left.round_trips_ms.get(&b.to_string()).or(right.round_trips_ms.get(&a.to_string()));
                found.extend(trip.map(|ms| format!("{a}-{b}: {ms} ms")));
            }
        }
        (!found.is_empty()).then(|| format!("round trips: {}\n", found.join(", ")))
    }

    /// Pairs of controllers whose states differ at the same log index, which means a bug or a broken disk.
    pub fn diverged(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (position, a) in self.replicas.iter().enumerate() {
            for b in &self.replicas[position + 1..] {
                let (Some(left), Some(right)) = (&a.status, &b.status) else { continue };
                if left.applied_index == right.applied_index && left.digest != right.digest {
                    found.push(format!(
                        "controllers {} and {} both applied entry {}, and their states differ: {} and {}",
                        a.node, b.node, left.applied_index, left.digest, right.digest
                    ));
                }
            }
        }
        found
    }
}

const CONTROLLER_COLUMNS: [&str; 13] = [
    "CONTROLLER",
    "ADDRESS",
    "ROLE",
    "TERM",
    "LOG",
    "APPLIED",
    "SNAPSHOT",
    "LAG",
    "REVISION",
    "EPOCH",
    "DIGEST",
    "CERT",
    "VERSION",
];

impl View for ClusterView {
    const KIND: &'static str = "ClusterStatus";

    fn text(&self) -> String {
        let cluster = match (&self.name, &self.cluster_id) {
            (Some(name), Some(id)) => format!("{name} ({id})"),
            _ => "not initialised".to_owned(),
        };
        let leader = self.leader.map_or_else(|| "none is known".to_owned(), |leader| leader.to_string());
        let mut head = pairs(&[("cluster", cluster), ("leader", leader)]);
        if self.has_quorum == Some(false) {
            head.push_str(
                "No quorum: no majority of the voters answers. Nothing can be changed, and failed centers are not \
                replaced; networks keep working.\n",
            );
        }
        // Only this setting is shown here, because it explains why nothing happens.
        if self.settings.as_ref().is_some_and(|settings| settings.mode == "read_only") {
            head.push_str("Read-only mode: the leader changes nothing (`asterctl settings`).\n");
        }
        let rows: Vec<Vec<String>> = self.replicas.iter().map(ControllerView::cells).collect();
        let mut text = format!("{head}\n{}", table(&CONTROLLER_COLUMNS, &rows));
        text.extend(self.round_trips_text());
        for controller in &self.replicas {
            if let Some(error) = &controller.error {
                text.push_str(&format!("controller {}: {error}\n", controller.node));
            }
            if let Some(refused) = &controller.refused {
                text.push_str(&format!(
                    "controller {} is refused by the others: {refused}\n",
                    controller.node
                ));
            }
            if let Some(dir) = &controller.hung_disk {
                text.push_str(&format!("controller {}: its disk hangs ({dir})\n", controller.node));
            }
            for alarm in controller.status.iter().flat_map(|status| &status.certificate_alarms) {
                text.push_str(&format!("controller {}: {alarm}\n", controller.node));
            }
        }
        for invited in &self.invited {
            text.push_str(&format!(
                "controller {} at {} is joining; it waits for {}\n",
                invited.node, invited.address, invited.waiting_for
            ));
        }
        if let Some(waiting_for) = &self.waiting_for {
            text.push_str(&format!("{waiting_for}\n"));
        }
        text
    }
}

/// A newly created cluster.
#[derive(Debug, Serialize, JsonSchema)]
pub struct InitView {
    pub name: String,
    pub cluster_id: String,
    pub members: usize,
}

impl View for InitView {
    const KIND: &'static str = "Cluster";

    fn text(&self) -> String {
        let Self { name, cluster_id, members } = self;
        let noun = if *members == 1 { "controller" } else { "controllers" };
        format!("cluster {name} created with {members} {noun}, id {cluster_id}\n")
    }
}
