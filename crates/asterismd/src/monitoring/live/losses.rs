//! What the leader knows about acknowledged changes that its state lacks.

use std::collections::BTreeMap;

use asterism_api::v1;
use asterism_model::{Host, NetworkState, NodeId, state_version::StateVersion};
use asterism_planner::LaneStatus;
use asterism_raft::Replica;

use crate::leader::{LeaderView, LeadingView};

/// Changes that hosts have; `None` if there are none, or this controller does not lead.
pub fn on_hosts(state: &NetworkState, view: &LeaderView) -> Option<v1::LostChanges> {
    let lost = &view.leading.as_ref()?.lost_changes;
    let hosts = lost.keys().map(|host| state.host_label(*host)).collect();
    let backup_at_ms = lost.values().find_map(|version| state.backup_before(version)).map(|at| at.0);
    Some(v1::LostChanges { hosts, backup_at_ms, ..describe(state, lost.values())? })
}

/// Changes that refused controllers have.
pub fn on_controllers(replica: &Replica, state: &NetworkState) -> Option<v1::LostChanges> {
    let lost = versions_of_controllers(replica, state);
    let controllers = lost.keys().map(|node| node.0).collect();
    Some(v1::LostChanges { controllers, ..describe(state, lost.values())? })
}

/// The refused members that have changes which the state lacks, with the version of each.
pub fn versions_of_controllers(replica: &Replica, state: &NetworkState) -> BTreeMap<NodeId, StateVersion> {
    let status = replica.status();
    let belongs =
        |node: &NodeId| status.member(*node).is_some() || state.membership().renewing().contains_key(node);
    let refused = replica.refused_members().into_iter().filter(|(node, _)| belongs(node));
    let versions = refused.filter_map(|(node, refused)| Some((node, refused.other_changes?)));
    versions.filter(|(_, version)| state.lacks(version)).collect()
}

/// Why the leader can't tell yet whether hosts have lost changes.
pub fn unknown(state: &NetworkState, leading: Option<&LeadingView>) -> Option<&'static str> {
    let Some(leading) = leading else { return Some("the leader has not read the hosts yet") };
    if leading.suspects_loss || leading.lanes.iter().any(LaneStatus::is_untried) {
        return Some("the leader has not read all hosts yet");
    }
    // Hosts of an XCP-ng pool listen only once it has a network.
    let listens =
        |host: &Host| host.xapi.is_none() || state.networks().values().any(|network| network.spans(host));
    // A host that has never answered has no changes.
    let mut written = state.hosts().values().filter(|host| !state.unseen().hosts.contains(&host.id));
    let has_none = leading.lanes.iter().all(|lane| lane.picture.is_none()) && written.any(listens);
    has_none.then_some("no host has answered this leader")
}

fn describe<'a>(
    state: &NetworkState,
    lost: impl Iterator<Item = &'a StateVersion>,
) -> Option<v1::LostChanges> {
    let newest = lost.max_by_key(|version| (version.change.at, version.revision))?;
    Some(v1::LostChanges {
        newest_at_ms: newest.change.at.0,
        newest_revision: newest.revision,
        kept_at_ms: state.version().map_or(0, |version| version.change.at.0),
        kept_revision: state.revision(),
        ..Default::default()
    })
}
