//! Converts the leader's view of a pool's XAPI for the API.

use std::collections::BTreeMap;

use asterism_api::v1;
use asterism_model::{NetworkState, ObservedPool, PoolId, PoolInventory, SiteNetwork, XapiUuid};
use asterism_planner::pools::{self, PoolSession, RemovalBlocker};
use asterism_xapi::{ConnectedPool, PoolSessionState};

use super::pool_vms;
use crate::{
    base::clock::Clock,
    leader::PoolHealth,
    pools::{hazards, preflight::item},
};

/// Adds the session with the pool, and the labels of its networks.
pub(super) fn add(
    state: &NetworkState,
    pool: PoolId,
    health: &PoolHealth,
    clock: &Clock,
    xapi: &mut v1::XapiPool,
) {
    for transport in &mut xapi.transports {
        if let Some(known) = name_of(health, &transport.name) {
            transport.label = known.label;
            transport.uuid = known.uuid.to_string();
        }
    }
    xapi.status = Some(status(state, pool, health, clock));
}

/// Adds the labels of a host's transports in its pool.
pub(super) fn label(health: &PoolHealth, transports: &mut BTreeMap<String, v1::Transport>) {
    for (name, transport) in transports {
        transport.label = name_of(health, name).map(|known| known.label);
    }
}

pub(super) fn inventory(health: &PoolHealth) -> Option<PoolInventory> {
    Some(connected(health)?.picture.inventory.clone())
}

fn name_of(health: &PoolHealth, transport: &str) -> Option<SiteNetwork> {
    connected(health)?.picture.inventory.network(transport).cloned()
}

/// Whether the first attempt is still in progress.
fn is_first_attempt(health: &PoolHealth) -> bool {
    let state = health.watch.as_ref().and_then(|watch| watch.current());
    matches!(state, Some((PoolSessionState::Connecting { last_error: None, .. }, _)))
}

fn connected(health: &PoolHealth) -> Option<ConnectedPool> {
    match health.watch.as_ref()?.current()?.0 {
        PoolSessionState::Connected(connected) => Some(connected),
        PoolSessionState::Connecting { .. } => None,
    }
}

fn refuses_account(health: &PoolHealth) -> bool {
    let state = health.watch.as_ref().and_then(|watch| watch.current());
    let Some((PoolSessionState::Connecting { last_error: Some(error), .. }, _)) = state else { return false };
    error.is_refusal()
}

fn status(state: &NetworkState, pool: PoolId, health: &PoolHealth, clock: &Clock) -> v1::PoolStatus {
    let (session, since, why) = match &health.session {
        PoolSession::Up { since } => (v1::Session::Connected, *since, String::new()),
        // The leader's loop learns of a new session a moment later.
        PoolSession::Down { since, .. } if is_first_attempt(health) || connected(health).is_some() => {
            (v1::Session::Connecting, *since, String::new())
        }
        PoolSession::Down { since, why } => (v1::Session::Lost, *since, why.clone()),
    };
    let connected = connected(health);
    let last_answer = health.watch.as_ref().and_then(|watch| watch.current()?.1);
    let lag =
        last_answer.filter(|_| connected.is_some()).map(|last_answer| clock.since(last_answer).as_millis());
    let troubles = health.troubles.iter().map(|(host, why)| match host {
        Some(host) => format!("{}: {why}", host_label(state, *host)),
        None => why.clone(),
    });
    let errors: Vec<String> = Some(why).filter(|why| !why.is_empty()).into_iter().chain(troubles).collect();
    let obstacles = health.obstacles.iter().map(ToString::to_string);
    let called = |text: &str| in_names(state, health.picture.as_deref(), text);
    let hazards = health
        .picture
        .iter()
        .flat_map(|picture| hazards::find(picture, Some((state, pool)), |host| host_label(state, host)));
    let stuck = health.stuck.iter().map(|call| {
        item(
            v1::Severity::Warning,
            "call",
            format!("it can't {}", called(call)),
            "remove the cause; the call is retried",
        )
    });
    v1::PoolStatus {
        session: session.into(),
        since_ms: clock.wall_at(since).0,
        last_error: called(&errors.join("; ")),
        address: connected.as_ref().map(|pool| pool.master.to_string()).unwrap_or_default(),
        version: connected.map(|pool| pool.version).unwrap_or_default(),
        event_lag_ms: lag.map(|lag| u64::try_from(lag).unwrap_or(u64::MAX)),
        waiting_for: obstacles.chain(health.under_way.iter().cloned()).map(|text| called(&text)).collect(),
        leftovers: health.picture.iter().flat_map(|picture| leftovers(state, pool, picture)).collect(),
        refuses_account: refuses_account(health),
        problems: health.problems.iter().map(|text| called(text)).collect(),
        alarms: hazards.chain(stuck).collect(),
    }
}

/// Replaces references and uuids in a text by the names of hosts and networks.
pub(super) fn in_names(state: &NetworkState, picture: Option<&ObservedPool>, text: &str) -> String {
    let Some(picture) = picture else { return text.to_owned() };
    let hosts = picture.hosts.iter().flat_map(|(uuid, host)| {
        let label = host_label(state, *uuid);
        [(host.host.0.clone(), label.clone()), (uuid.to_string(), label)]
    });
    let networks = picture.networks.iter().map(|(network, it)| (network.0.clone(), it.label.clone()));
    let names = hosts.chain(networks).filter(|(raw, _)| !raw.is_empty());
    names.fold(text.to_owned(), |text, (raw, name)| text.replace(&raw, &name))
}

fn leftovers(state: &NetworkState, pool: PoolId, picture: &ObservedPool) -> Vec<v1::PoolLeftover> {
    let left = pools::leftovers(state, pool, picture).map(|left| {
        let blockers = left.kept_by(picture);
        let kept_by: Vec<String> = blockers.iter().map(|blocker| why(state, blocker)).collect();
        let mut message = v1::PoolLeftover {
            network_id: left.id.0,
            network: left.network.label.clone(),
            kept_by: kept_by.join("; "),
            ..Default::default()
        };
        for blocker in blockers {
            if let RemovalBlocker::Vms(vms) = blocker {
                message.vms = pool_vms::of_network(state, pool, left.network);
                (message.problem, message.remedy) = (vms.to_string(), vms.remedy());
            }
        }
        message
    });
    left.collect()
}

fn why(state: &NetworkState, blocker: &RemovalBlocker) -> String {
    match blocker {
        RemovalBlocker::Vms(vms) => vms.describe_for_network(),
        RemovalBlocker::Host(host) => format!("host {} is down", host_label(state, *host)),
        RemovalBlocker::Orphan(host) => {
            format!("its tunnel on host {} is orphaned", host_label(state, *host))
        }
        RemovalBlocker::Protection(protection) => protection.to_string(),
    }
}

fn host_label(state: &NetworkState, uuid: XapiUuid) -> String {
    let host = state.hosts().values().find(|host| host.xapi.as_ref().is_some_and(|xapi| xapi.uuid == uuid));
    host.map_or_else(|| uuid.to_string(), |host| state.host_label(host.id))
}
