//! Metrics of consensus: leadership, replication progress and disk.

use asterism_model::stored;
use asterism_raft::{Meters, Role, Status, Timeouts, View};

use super::Sheet;
use crate::monitoring::agreement::Compared;

const ROLES: [(Role, &str); 5] = [
    (Role::Leader, "leader"),
    (Role::Follower, "follower"),
    (Role::Candidate, "candidate"),
    (Role::Learner, "learner"),
    (Role::Stopped, "stopped"),
];

pub(super) fn fill(sheet: &mut Sheet, status: &Status, view: &View, meters: &Meters) {
    let role = ROLES.map(|(role, name)| ([name.to_owned()], f64::from(role == status.role)));
    sheet.gauges("asterism_raft_role", "1 for this controller's role", ["role"], role);
    sheet.gauge("asterism_raft_term", "Current Raft term", status.term as f64);
    let leader = status.leader.as_ref().map(|peer| peer.node.0);
    sheet.gauge(
        "asterism_raft_leader",
        "The node that leads, 0 if none is known",
        leader.unwrap_or(0) as f64,
    );
    sheet.gauge("asterism_raft_voters", "Controllers that vote", voters(status) as f64);
    let index = |index: Option<u64>| index.unwrap_or(0) as f64;
    sheet.gauge("asterism_raft_log_index", "Index of the last log entry", index(status.last_log));
    sheet.gauge(
        "asterism_raft_committed_index",
        "Index of the last committed entry",
        index(status.committed),
    );
    sheet.gauge("asterism_raft_applied_index", "Index of the last applied entry", index(status.applied));
    sheet.gauge(
        "asterism_raft_snapshot_index",
        "Index of the last snapshot, 0 without one",
        index(status.snapshot),
    );
    let others = || status.members.iter().filter(|member| member.peer.node != status.node);
    sheet.gauges(
        "asterism_raft_member_lag_entries",
        "On the leader: entries that a member is behind",
        ["node"],
        others().filter_map(|member| Some((label(member.peer.node), member.lag? as f64))),
    );
    sheet.gauges(
        "asterism_raft_member_silence_seconds",
        "On the leader: the age of the last message that a member answered",
        ["node"],
        others().filter_map(|it| Some((label(it.peer.node), it.last_heard?.as_secs_f64()))),
    );
    sheet.gauges(
        "asterism_raft_quorum_silence_seconds",
        "On the leader: the age of the last heartbeat that a majority answered",
        [],
        status.last_quorum_ack.map(|age| ([], age.as_secs_f64())),
    );
    sheet.gauge("asterism_state_epoch", "Last applied epoch", view.state.epoch() as f64);
    sheet.gauge(
        "asterism_state_revision",
        "The revision of the replicated state",
        view.state.revision() as f64,
    );
    sheet.gauge(
        "asterism_state_bytes",
        "Size of the replicated state in its stored form",
        stored::encode_state(&view.state).len() as f64,
    );
    sheet.kept(
        "asterism_raft_proposals",
        "Entries proposed here, by outcome",
        &["outcome"],
        meters.proposals.clone(),
    );
    sheet.kept(
        "asterism_raft_commit_seconds",
        "Time from proposing an entry to applying it",
        &[],
        meters.commit.clone(),
    );
    sheet.kept(
        "asterism_raft_sync_seconds",
        "How long the disk took to sync the log",
        &[],
        meters.sync.clone(),
    );
}

pub(super) fn disk(sheet: &mut Sheet, hangs: bool) {
    sheet.gauge("asterism_disk_hangs", "1 if no sync of the log has succeeded for 10 s", f64::from(hangs));
}

pub(super) fn timeouts(sheet: &mut Sheet, timeouts: &Timeouts) {
    sheet.gauges(
        "asterism_raft_member_round_trip_seconds",
        "The median of the last five round trips to a member",
        ["node"],
        timeouts.round_trips().into_iter().map(|(node, trip)| (label(node), trip.as_secs_f64())),
    );
}

/// The result of the last comparison of the controllers' states.
pub(super) fn agreement(sheet: &mut Sheet, compared: &Compared) {
    sheet.gauge(
        "asterism_replicas_diverged",
        "Controllers whose state differs from the majority's, as this one sees it; anything but 0 is an alarm",
        compared.odd.len() as f64,
    );
    sheet.gauge(
        "asterism_compared_index",
        "The last entry after which the states of controllers were compared",
        compared.index as f64,
    );
}

fn voters(status: &Status) -> usize {
    status.members.iter().filter(|member| member.voter).count()
}

fn label(node: asterism_model::NodeId) -> [String; 1] {
    [format!("c{node}")]
}
