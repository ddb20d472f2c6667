//! The views of members and the leader, and the configuration file of a new member.

use std::net::IpAddr;

use asterism_api::v1;
use asterism_model::{HostPort, Machine};
use schemars::JsonSchema;
use serde::Serialize;

use super::{Row, View, word};
use crate::output::table::{NONE, pairs};

/// A member or an invited node.
#[derive(Debug, Serialize, JsonSchema)]
pub struct MemberView {
    pub node: u64,
    pub address: String,
    /// `voter`, `learner` or `invited`.
    pub kind: &'static str,
    /// `leader`, `follower`, ..., `unreachable`; `joining` for an invited node.
    pub state: String,
    pub is_drained: bool,
    /// Entries behind the leader, as the answering controller knows.
    pub lag: Option<u64>,
    /// The node that is removed when this one becomes a voter.
    pub replaces: Option<u64>,
    /// What the node is waiting for, or why it is unreachable.
    pub note: Option<String>,
}

/// Lists the members, then the invited nodes.
pub fn members(status: v1::ClusterStatus) -> Vec<MemberView> {
    let waiting_for = (!status.waiting_for.is_empty()).then_some(status.waiting_for);
    let invited = status.invited;
    let is_member = |node: u64| status.controllers.iter().any(|controller| controller.node == node);
    let to_be: Vec<MemberView> =
        invited.iter().filter(|invited| !is_member(invited.node)).map(MemberView::invited).collect();
    let members = status.controllers.iter().map(|controller| {
        let mut view = MemberView::member(controller);
        if let Some(invited) = invited.iter().find(|invited| invited.node == controller.node) {
            view.replaces = invited.replaces;
            view.note = Some(waits_for(invited));
        }
        if view.note.is_none() {
            view.note.clone_from(&waiting_for);
        }
        view
    });
    members.chain(to_be).collect()
}

fn waits_for(invited: &v1::InvitedMember) -> String {
    let remedy = if invited.is_silent { "; start it, or check its firewall" } else { "" };
    format!("waits for {}{remedy}", invited.waiting_for)
}

impl MemberView {
    fn invited(invited: &v1::InvitedMember) -> Self {
        Self {
            node: invited.node,
            address: invited.address.clone(),
            kind: "invited",
            state: "joining".to_owned(),
            is_drained: false,
            lag: None,
            replaces: invited.replaces,
            note: Some(waits_for(invited)),
        }
    }

    fn member(controller: &v1::Controller) -> Self {
        let (state, lag, note) = match &controller.status {
            Some(v1::controller::Status::Reachable(status)) => (
                word!(Role, "ROLE_", status.role),
                status.lag,
                status.hung_disk().map(|_| "its disk hangs".to_owned()),
            ),
            Some(v1::controller::Status::Unreachable(why)) => {
                ("unreachable".to_owned(), None, Some(why.clone()))
            }
            None => ("unknown".to_owned(), None, None),
        };
        Self {
            node: controller.node,
            address: controller.address.clone(),
            kind: if controller.is_voter { "voter" } else { "learner" },
            state,
            is_drained: controller.is_drained,
            lag,
            replaces: None,
            note,
        }
    }
}

impl Row for MemberView {
    const COLUMNS: &'static [&'static str] = &["CONTROLLER", "ADDRESS", "KIND", "STATE", "LAG", "NOTE"];

    fn cells(&self) -> Vec<String> {
        let drained = self.is_drained.then(|| "drained".to_owned());
        let replaces = self.replaces.map(|old| format!("replaces {old}"));
        let notes: Vec<String> = drained.into_iter().chain(replaces).chain(self.note.clone()).collect();
        vec![
            self.node.to_string(),
            if self.address.is_empty() { NONE.to_owned() } else { self.address.clone() },
            self.kind.to_owned(),
            self.state.clone(),
            self.lag.map(|lag| lag.to_string()).unwrap_or_default(),
            notes.join("; "),
        ]
    }
}

impl View for MemberView {
    const KIND: &'static str = "Member";

    fn text(&self) -> String {
        format!("{}\n", self.cells().join("  "))
    }
}

/// The result of a membership change.
#[derive(Debug, Serialize, JsonSchema)]
pub struct MemberChangeView {
    pub cluster: String,
    pub done: String,
    pub warnings: Vec<String>,
}

impl View for MemberChangeView {
    const KIND: &'static str = "MemberChange";

    fn text(&self) -> String {
        format!("{}\n", self.done)
    }
}

/// The current leader.
#[derive(Debug, Serialize, JsonSchema)]
pub struct LeaderView {
    pub node: u64,
    pub address: String,
    /// Null right after a transfer.
    pub term: Option<u64>,
    pub epoch: Option<u64>,
}

impl LeaderView {
    /// `None`: no leader is known.
    pub fn of(status: &v1::ClusterStatus) -> Option<Self> {
        let leader = status.leader?;
        let controller = status.controllers.iter().find(|controller| controller.node == leader);
        let known = controller.and_then(v1::Controller::reachable);
        Some(Self {
            node: leader,
            address: controller.map(|controller| controller.address.clone()).unwrap_or_default(),
            term: known.map(|status| status.term),
            epoch: known.map(|status| status.epoch),
        })
    }
}

impl View for LeaderView {
    const KIND: &'static str = "Leader";

    fn text(&self) -> String {
        let number = |number: Option<u64>| number.map(|number| number.to_string());
        let mut lines = vec![("leader", self.node.to_string()), ("address", self.address.clone())];
        lines.extend(number(self.term).map(|term| ("term", term)));
        lines.extend(number(self.epoch).map(|epoch| ("epoch", epoch)));
        pairs(&lines)
    }
}

/// The configuration file of a new node, in the layout of cluster-config/node1.toml.
pub fn node_config(node: u64, address: &HostPort, cluster: &str, authority: &str) -> String {
    format!(
        "# Controller {node} of cluster {cluster}, as `asterctl controller add` printed it. Its data directory must be empty.\n\
        # Create its certificate with `asterctl pki issue --controller {node} --address {}`.\n\
        # Copy the other files in certificates/ from another controller.\n{}",
        address.host(),
        node_settings(node, address, address.host(), cluster, DATA_DIR, authority)
    )
}

/// The data directory of the packaged unit.
pub const DATA_DIR: &str = "/var/lib/asterism";

/// The keys that every node's configuration needs. `authority` names the CA that hosts trust. `resolved` is
/// the IP address behind `address`, or its name if that is unknown here.
pub fn node_settings(
    node: u64,
    address: &HostPort,
    resolved: &Machine,
    cluster: &str,
    data_dir: &str,
    authority: &str,
) -> String {
    let port = address.port();
    // Listen on all addresses of the advertised family. A DNS name may resolve to either family.
    let (all, note) = match resolved {
        Machine::Ip(IpAddr::V6(_)) => ("[::]", String::new()),
        Machine::Ip(IpAddr::V4(_)) => ("0.0.0.0", String::new()),
        Machine::Name(_) => {
            ("0.0.0.0", format!("  # \"[::]:{port}\" if the name resolves to an IPv6 address"))
        }
    };
    format!(
        "\
node_id = {node}
cluster = \"{cluster}\"
data_dir = \"{data_dir}\"
listen = \"{all}:{port}\"{note}
advertise = \"{address}\"

[tls]
ca = \"certificates/ca.pem\"
cert = \"certificates/node{node}.pem\"
key = \"certificates/node{node}.key\"

# For XCP-ng pools, and for hosts with `ssl:` endpoints. `authority` signed `cert`.
[ovsdb.tls]
cert = \"certificates/ovsdb.pem\"
key = \"certificates/ovsdb.key\"
ca = \"certificates/ca.pem\"
authority = \"certificates/{authority}.pem\"

# The same file as on the other controllers, for XCP-ng pools and encrypted networks.
[secrets]
key = \"certificates/cluster.key\"
"
    )
}
