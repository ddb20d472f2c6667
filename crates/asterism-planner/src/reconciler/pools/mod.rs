//! The lanes of XCP-ng pools: reports their inventories to the log, and brings their objects to the target.

mod trust;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{
    CallOutcome, Host, HostId, NetworkId, NetworkState, ObservedPool, Operation, PoolCall, PoolId,
    PoolInventory, TunnelStatus, XapiUuid,
};

use super::{
    base::{Action, Context, Outbox, ProposalOutcome},
    hosts::{Lane, Lanes},
};
use crate::{
    base::{
        tick::Tick,
        timing::{self, Settings},
    },
    evidence::{SessionEvidence, TunnelEvidence},
    rows::pools::{Obstacle, PoolLane, difference, down, extension, pool_target},
    rows::pools::{imports::imported, taken_bridges::taken},
};

/// The [`PoolLane`] of each XCP-ng pool in the state.
#[derive(Default)]
pub struct Pools {
    pools: BTreeMap<PoolId, PoolLane>,
    /// Pools to compare.
    due: BTreeSet<PoolId>,
}

impl Pools {
    /// Creates a lane for each XCP-ng pool and removes the others. A pool whose access changed is
    /// reconnected.
    pub fn match_state(&mut self, context: &Context, outbox: &mut Outbox, now: Tick) {
        let wanted: BTreeSet<PoolId> =
            context.state.pools().values().filter(|pool| pool.xapi().is_some()).map(|pool| pool.id).collect();
        let gone: Vec<PoolId> = self.pools.keys().filter(|pool| !wanted.contains(pool)).copied().collect();
        for pool in gone {
            self.pools.remove(&pool);
            outbox.push(Action::DisconnectPool { pool });
        }
        for pool in wanted {
            let Some(xapi) = context.state.pools().get(&pool).and_then(|pool| pool.xapi()) else { continue };
            if !self.pools.get(&pool).is_some_and(|lane| lane.fits(&xapi.access)) {
                if self.pools.insert(pool, PoolLane::new(xapi.access.clone(), now)).is_some() {
                    outbox.push(Action::DisconnectPool { pool });
                }
                outbox.push(Action::ConnectPool { pool });
            }
        }
    }

    pub fn take_picture(
        &mut self,
        pool: PoolId,
        inventory: Arc<PoolInventory>,
        picture: Arc<ObservedPool>,
        now: Tick,
    ) {
        if let Some(lane) = self.pools.get_mut(&pool) {
            lane.show(inventory, picture, now);
            self.due.insert(pool);
        }
    }

    pub fn lose_session(
        &mut self,
        context: &Context,
        outbox: &mut Outbox,
        pool: PoolId,
        why: String,
        now: Tick,
    ) {
        if let Some(lane) = self.pools.get_mut(&pool) {
            lane.lose(why, now);
            // Another certificate may be trusted by now.
            self.match_state(context, outbox, now);
        }
    }

    /// Schedules the pool of a host whose tunnels may have changed. The pool shows their state in
    /// `tunnel.status`.
    pub fn follow_host(&mut self, context: &Context, host: HostId, now: Tick) {
        let pool = context.state.hosts().get(&host).map(|host| host.pool);
        if let Some(lane) = pool.and_then(|pool| self.pools.get_mut(&pool)) {
            lane.look_by(now + timing::STATUS_DELAY);
        }
    }

    pub fn take_call(
        &mut self,
        context: &Context,
        pool: PoolId,
        ticket: u64,
        outcome: CallOutcome,
        now: Tick,
    ) {
        if let Some(lane) = self.pools.get_mut(&pool) {
            lane.take_outcome(ticket, outcome, &context.settings, now);
            self.due.insert(pool);
        }
    }

    pub fn step(&mut self, context: &Context, outbox: &mut Outbox, lanes: &Lanes, now: Tick) {
        while let Some(pool) = self.due.pop_first() {
            self.report_inventory(context, outbox, lanes, pool, now);
            self.report_trust(context, outbox, pool, now);
            self.extend_network(context, outbox, pool, now);
            self.step_pool(context, outbox, lanes, pool, now);
        }
    }

    fn report_inventory(
        &mut self,
        context: &Context,
        outbox: &mut Outbox,
        lanes: &Lanes,
        pool: PoolId,
        now: Tick,
    ) {
        let known = context.state.pools().get(&pool).and_then(|pool| pool.xapi());
        let Some(lane) = self.pools.get_mut(&pool) else { return };
        let Some(inventory) = lane.inventory.as_deref() else { return };
        let Some(known) = known.filter(|xapi| !xapi.is_leaving) else { return };
        let mut inventory = inventory.clone();
        if let Some(picture) = &lane.picture {
            inventory.imported = imported(&context.state, pool, &inventory, picture);
            inventory.taken = taken(&context.state, pool, picture);
        } else if let Some(recorded) = &known.inventory {
            (inventory.imported, inventory.taken) = (recorded.imported.clone(), recorded.taken.clone());
        } else {
            // Hosts would get their tunnels before anybody knows which bridges are taken.
            return;
        }
        if let Some(before) = &known.inventory {
            let vanished = context.state.hosts_of(pool).filter(|host| lanes.has_vanished(host.id));
            let vanished = BTreeSet::from_iter(vanished.filter_map(|host| Some(host.xapi.as_ref()?.uuid)));
            lane.settling.steady(&mut inventory, before, &vanished, lane.picture.is_some().then_some(now));
        }
        if known.inventory.as_ref() == Some(&inventory) || lane.reported_until.is_some() {
            return;
        }
        let epoch = context.leadership.epoch;
        lane.reported_until = Some(now + context.settings.answer);
        outbox.push(Action::Propose(Operation::RecordInventory { pool, epoch, inventory }));
    }

    /// Proposes to extend a network to this pool, if the import of a VM has brought it there. This waits
    /// until the pool's inventory is recorded, since the log checks an extension against it.
    fn extend_network(&mut self, context: &Context, outbox: &mut Outbox, pool: PoolId, now: Tick) {
        let Some(lane) = self.pools.get_mut(&pool).filter(|lane| lane.reported_until.is_none()) else {
            return;
        };
        if let Some(operation) = lane.picture.as_ref().and_then(|it| extension(&context.state, pool, it)) {
            lane.reported_until = Some(now + context.settings.answer);
            outbox.push(Action::Propose(operation));
        }
    }

    /// Takes the log's answer to a proposed inventory or extension.
    pub fn take_report_outcome(
        &mut self,
        context: &Context,
        pool: PoolId,
        outcome: &ProposalOutcome,
        now: Tick,
    ) {
        if let Some(lane) = self.pools.get_mut(&pool) {
            lane.reported_until = outcome.pause(&context.settings).map(|pause| now + pause);
            self.due.insert(pool);
        }
    }

    fn step_pool(&mut self, context: &Context, outbox: &mut Outbox, lanes: &Lanes, pool: PoolId, now: Tick) {
        let untried =
            context.state.hosts_of(pool).filter_map(|host| lanes.get(host.id)).filter(|it| it.is_untried());
        let awaited = untried.map(|it| if it.evidence().is_queued { now } else { context.began }).max();
        if let Some(looked) =
            awaited.map(|since| since + timing::FIRST_PICTURES).filter(|at| context.caught_up_to(now) < *at)
        {
            if let Some(lane) = self.pools.get_mut(&pool) {
                lane.look_by(looked);
            }
            return;
        }
        let Some(lane) = self.pools.get_mut(&pool) else { return };
        let Some(picture) = lane.picture.clone() else { return };
        let awaited =
            context.state.hosts_of(pool).filter_map(|host| lanes.get(host.id)).flat_map(Lane::awaits_pool);
        awaited
            .map(|(_, since)| *since + timing::BRIDGE_DELAY)
            .filter(|at| *at > now)
            .for_each(|at| lane.look_by(at));
        let status = |host, network| tunnel_status(&context.state, lanes, host, network, now);
        let Some(mut target) = pool_target(&context.state, pool, status) else { return };
        target.had_our_authority |= lane.given_authority.is_some();
        let mut found = difference(&context.state, &target, &picture);
        let xapi = context.state.pools().get(&pool).and_then(|pool| pool.xapi());
        let has_had_ours = target.had_our_authority || xapi.is_some_and(|xapi| xapi.authority.is_some());
        let silent = if target.is_controlled {
            silent_hosts(lanes, &context.state, pool, lane)
        } else {
            BTreeMap::new()
        };
        if has_had_ours
            && let Some(since) = lane.no_authority_since.filter(|since| now < *since + timing::CA_REPLACEMENT)
        {
            found.calls.retain(|call| !matches!(call, PoolCall::InstallAuthority { .. }));
            lane.look_by(since + timing::CA_REPLACEMENT);
        }
        lane.synced.retain(|host| silent.contains_key(host));
        let not_synced = silent.iter().filter(|(host, _)| !lane.synced.contains(host));
        let (overdue, early): (Vec<_>, Vec<_>) =
            not_synced.partition(|(_, silent_at)| **silent_at <= context.caught_up_to(now));
        if let Some(at) = early.into_iter().map(|(_, silent_at)| *silent_at).min() {
            lane.look_by(at);
        }
        let overdue: Vec<XapiUuid> = overdue.into_iter().map(|(host, _)| *host).collect();
        let down = down(&picture);
        if !overdue.is_empty() && down.is_empty() {
            found.calls.insert(0, PoolCall::SyncCertificates);
        } else if !overdue.is_empty() {
            found.obstacles.push(Obstacle::NotCopied { silent: overdue.clone(), down });
        }
        for (ticket, call) in lane.start(found, now) {
            if call == PoolCall::SyncCertificates {
                lane.synced.extend(&overdue);
            }
            outbox.push(Action::CallPool { pool, ticket, call });
        }
    }

    pub fn expire(&mut self, settings: &Settings, now: Tick) {
        for (pool, lane) in &mut self.pools {
            if lane.expire(settings, now) {
                self.due.insert(*pool);
            }
        }
    }

    /// Schedules a comparison of all pools.
    pub fn invalidate(&mut self) {
        self.due.extend(self.pools.keys());
    }

    pub fn get(&self, pool: PoolId) -> Option<&PoolLane> {
        self.pools.get(&pool)
    }

    pub fn iter(&self) -> impl Iterator<Item = (PoolId, &PoolLane)> {
        self.pools.iter().map(|(pool, lane)| (*pool, lane))
    }
}

/// Hosts in service that don't answer us, and from when on that counts as lacking our CA.
fn silent_hosts(
    lanes: &Lanes,
    state: &NetworkState,
    pool: PoolId,
    lane: &PoolLane,
) -> BTreeMap<XapiUuid, Tick> {
    let silence = |host: &Host| {
        let installed = lane.authority_since?;
        let uuid = host.xapi.as_ref().filter(|xapi| xapi.is_in_service() && xapi.is_live)?.uuid;
        let at = match lanes.get(host.id).map(Lane::evidence).filter(|it| !it.is_queued)?.session {
            SessionEvidence::Up { .. } => return None,
            SessionEvidence::Awaited { since, .. } if since > installed => since + timing::CA_NEW_HOST,
            // The host has answered while the pool had this CA. Unless it has started then or since, it is
            // more likely down, and the copy would hang.
            SessionEvidence::Down { since, .. } if since > installed => {
                let started = lane.settling.enabled_at(uuid).filter(|at| since < *at + timing::XAPI_START)?;
                started.max(since) + timing::CA_SILENCE
            }
            SessionEvidence::Awaited { .. } | SessionEvidence::Down { .. } => installed + timing::CA_SILENCE,
        };
        Some((uuid, at))
    };
    state.hosts_of(pool).filter_map(silence).collect()
}

/// How far a host is joined to a network, for `tunnel.status`; `None` where this leader has not looked
/// yet.
fn tunnel_status(
    state: &NetworkState,
    lanes: &Lanes,
    host: HostId,
    network: NetworkId,
    now: Tick,
) -> Option<TunnelStatus> {
    let not_active = |error, lacks_bridge| Some(TunnelStatus { is_active: false, error, lacks_bridge });
    let lane = lanes.get(host)?;
    match &lane.evidence().session {
        SessionEvidence::Up { .. } => {}
        SessionEvidence::Awaited { .. } => return None,
        SessionEvidence::Down { .. } => return not_active("its OVSDB does not answer".into(), false),
    }
    let owner = state.owner_id(network);
    if let Some(conflict) =
        lane.conflicts().iter().find(|conflict| [network, owner].contains(&conflict.network()))
    {
        return match lane.awaits_pool().get(&network) {
            Some(since) if now < *since + timing::BRIDGE_DELAY => None,
            awaited => not_active(conflict.to_string(), awaited.is_some()),
        };
    }
    let view = lanes.view(owner, host)?;
    if owner != network && view.picture.trunk_links.get(&network)?.trunk != Some(owner) {
        return None;
    }
    let is_active = view.tunnels().any(TunnelEvidence::lives);
    if !is_active && !lane.is_settled() {
        return None;
    }
    // The only host of a network has no tunnels, and misses none.
    Some(TunnelStatus { is_active: is_active || view.peers().next().is_none(), ..TunnelStatus::default() })
}

#[cfg(test)]
mod tests;
