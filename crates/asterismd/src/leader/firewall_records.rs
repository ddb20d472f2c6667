//! Records the VMs of networks with a firewall or a subnet, the leases that their guests have given up, and
//! the bridges that had lost their rules, beside the leader's loop.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{NetworkState, Operation, Timestamp, firewall::MemberReport};
use asterism_planner::vms::MemberTracker;
use asterism_raft::Replica;
use tokio::time::{Instant, sleep};
use tracing::debug;

use super::{LeaderWatch, LeadingView, PROPOSAL_DEADLINE, firewall::Guests};
use crate::base::clock::Clock;

/// The shortest time between two reports.
const PAUSE: Duration = Duration::from_millis(10);
/// How often the tracker's waits are checked.
const POLL: Duration = Duration::from_secs(1);
/// The task rests this many times as long as it has computed.
const REST: u32 = 5;

pub(super) async fn record(replica: Replica, clock: Clock, mut view: LeaderWatch) {
    let mut tracker = MemberTracker::default();
    let mut recorded_lapses = BTreeMap::new();
    let mut waits_for_guests = false;
    loop {
        let has_news = tokio::select! {
            changed = view.changed() => if changed.is_err() { return } else { true },
            () = sleep(POLL), if tracker.is_waiting() || waits_for_guests => tracker.is_waiting(),
        };
        let has_news = has_news || view.has_changed().unwrap_or_default();
        let (start, shown) = (Instant::now(), view.borrow_and_update().clone());
        let leading = shown.leading.as_ref().filter(|it| it.lost_changes.is_empty() && !it.suspects_loss);
        let report = leading.and_then(|it| {
            let state = replica.read_stale().state;
            let members = has_news
                .then(|| tracker.report(&state, it.epoch, &it.lanes, &it.pool_pictures(), clock.heard()));
            let mut report =
                members.flatten().unwrap_or(MemberReport { epoch: it.epoch, ..MemberReport::default() });
            waits_for_guests = add_subnets(&mut report, &state, it, clock.wall());
            (!report.networks.is_empty()).then_some(report)
        });
        let mut pause = start.elapsed() * REST;
        if let Some(report) = report {
            let operation = Operation::RecordMembers(report);
            if let Err(error) = replica.propose(operation, None, clock.wall(), PROPOSAL_DEADLINE).await {
                debug!(%error, "the members of firewalls are not recorded yet");
            }
            // The report may have failed, or have left something for the next one.
            view.mark_changed();
            pause += PAUSE;
        }
        if let Some(leading) = leading {
            let lapses = leading.firewalls.lapses();
            recorded_lapses.retain(|bridge, count| lapses.get(bridge) == Some(count));
            // One at a time, since new VMs wait for this task.
            let new = lapses.into_iter().find(|(bridge, _)| !recorded_lapses.contains_key(bridge));
            if let Some(((network, host), count)) = new {
                let operation = Operation::RecordLostRules { epoch: leading.epoch, network, host };
                if replica.propose(operation, None, clock.wall(), PROPOSAL_DEADLINE).await.is_ok() {
                    recorded_lapses.insert((network, host), count);
                }
                view.mark_changed();
                pause += PAUSE;
            }
        }
        // A new VM waits for its record, also if this thread was only held up.
        sleep(pause.min(POLL)).await;
    }
}

/// Adds the networks in which a guest has followed a change, or a VM can now get the address of an absent
/// one. Only a command makes the state assign addresses. Returns whether any network waits for either.
fn add_subnets(
    report: &mut MemberReport,
    state: &NetworkState,
    leading: &LeadingView,
    now: Timestamp,
) -> bool {
    let mut is_waiting = false;
    for network in state.networks().values().filter(|network| network.subnet().is_some()) {
        let reclaim = network.next_reclaim();
        let is_changing = network.addresses.assignments.iter().any(|(_, it)| !it.earlier.is_empty());
        is_waiting |= reclaim.is_some() || is_changing;
        let has_news = report.networks.contains_key(&network.id) || reclaim.is_some_and(|at| at <= now);
        let is_wanted = network.addresses.has_leases() && (has_news || is_changing);
        let guests =
            is_wanted.then(|| Guests::of(state, leading, network)).flatten().map(|it| it.report(now));
        if has_news || guests.as_ref().is_some_and(|it| !it.settled.is_empty()) {
            report.networks.entry(network.id).or_default();
            report.guests.extend(guests.map(|guests| (network.id, guests)));
        }
    }
    is_waiting
}
