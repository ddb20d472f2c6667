//! Makes switches clear the addresses that they learned behind a tunnel, if the host below now sends over
//! another one.
//!
//! A host whose bond changes its uplink announces the new path of its VMs. A center that was cut off at that
//! time does not receive this. After a restart of the host's switch no switch does, since the switch knows no
//! VM yet. Other switches miss a part of it, or learn the old path once more ([`switchover`]). All of them
//! would then send over the old path, where frames are dropped, until the VMs send something. VMs that only
//! answer never do. In a mesh, a VM that moves has the same effect ([`vm_moves`]).

mod beacons;
mod chores;
mod conversions;
mod gateways;
mod switchover;
mod timers;
mod unreported;
mod vm_moves;

use std::{cell::LazyCell, collections::BTreeMap};

use asterism_model::{
    BfdState, HostId, NetworkId, NetworkState, ObservedHost, ObservedPort, PortChange, RowUuid, Vni,
    target::tunnel_peer,
};

use self::{
    chores::Chores,
    switchover::{ActiveUplink, outdated_ports},
    timers::Timers,
};
use super::{
    base::{Context, Outbox},
    hosts::{Lanes, Stale},
    observers::{Observer, Seen, Task},
};
use crate::{
    Picture, Targets, Tick, diff::Difference, evidence::View, loop_guard::Peers, scope::Scope, timing,
};

pub use gateways::Gateways;

/// Its state is in the lanes, since a flush travels with a lane's next transaction.
pub struct MacFlusher;

impl Observer for MacFlusher {
    fn observe(&mut self, context: &Context, lanes: &mut Lanes, Seen { host, before, now, .. }: Seen<'_>) {
        follow_outages(lanes, &context.state, host);
        resume(lanes, host);
        conversions::observe(lanes, &context.state, host, now);
        unreported::observe(lanes, host, now);
        if let Some(before) = before {
            vm_moves::observe(lanes, &context.state, host, before, now);
        }
    }
}

impl Task for MacFlusher {
    fn step(&mut self, context: &Context, lanes: &mut Lanes, _: &mut Outbox, now: Tick) {
        switchover::follow(lanes, &context.state, now);
        conversions::follow(lanes, now);
        vm_moves::follow(lanes, now);
        unreported::follow(lanes, now);
    }

    fn deadline(&self, lanes: &Lanes) -> Option<(Tick, &'static str)> {
        let deadlines =
            [switchover::deadline, conversions::deadline, vm_moves::deadline, unreported::deadline];
        deadlines.into_iter().filter_map(|deadline| deadline(lanes)).min()
    }
}

/// The information about one host, and the addresses that it has to clear.
#[derive(Debug, Default)]
pub struct MacFlushes {
    /// The tunnel that each of its bonds uses. The last known one, if the switch does not report it.
    uplinks: BTreeMap<NetworkId, ActiveUplink>,
    /// Bonds that changed their uplink, and when other switches clear the old path.
    switchovers: BTreeMap<NetworkId, Tick>,
    /// Tunnels that were down, and since when, until the consequences are decided.
    dead: BTreeMap<(NetworkId, HostId), Tick>,
    /// Meshes in which a VM has left this host, and when the other hosts clear their ports to it again.
    vacated: BTreeMap<NetworkId, Tick>,
    /// The temporary VNIs that this host uses.
    converted: Timers<(NetworkId, Vni)>,
    /// Tunnels without a BFD state.
    unreported: Timers<(NetworkId, HostId)>,
    /// Addresses learned on the ports to these peers are to be cleared.
    due: Peers,
    /// A transaction for this is in progress.
    sent: Peers,
    chores: Chores,
}

impl MacFlushes {
    pub fn note(&mut self, picture: &Picture, now: Tick) {
        for (network, peer) in picture.active() {
            let known = self.uplinks.get(&network).copied();
            if known.is_none_or(|uplink| uplink.by != peer) {
                let before = known.map(|uplink| uplink.by);
                self.uplinks.insert(network, ActiveUplink { by: peer, since: now, before });
                self.switchovers.extend(before.map(|_| (network, now + timing::RELEARNING)));
            }
        }
        for (network, peer, _) in picture.tunnels().filter(|(_, _, state)| *state == BfdState::Down) {
            self.dead.entry((network, peer)).or_insert(now);
        }
    }

    /// Adds the ports to clear within the scope to a host's changes.
    pub fn send(&mut self, scope: &Scope, picture: &Picture, found: &mut Difference) {
        // A flush toggles a value. Two flushes cancel each other if the switch reads them together.
        if picture.lags {
            return;
        }
        self.chores.send(scope, picture, found);
        let (due, later): (Peers, Peers) =
            std::mem::take(&mut self.due).into_iter().partition(|(network, _)| scope.contains(*network));
        self.due = later;
        for (network, peer) in
            due.into_iter().flat_map(|(id, peers)| peers.into_iter().map(move |peer| (id, peer)))
        {
            // Addresses learned on a removed port are already gone.
            let Some((uuid, port)) = port_to(picture, network, peer) else { continue };
            add_flush(found, picture, uuid, port, network);
            self.sent.entry(network).or_default().insert(peer);
        }
    }

    /// The transaction was applied.
    pub fn end(&mut self) {
        self.sent.clear();
        self.chores.sent.clear();
    }

    /// The transaction was not applied, or its outcome is unknown.
    pub fn take_back(&mut self) {
        self.chores.due.append(&mut self.chores.sent);
        for (network, peers) in std::mem::take(&mut self.sent) {
            self.due.entry(network).or_default().extend(peers);
        }
    }
}

/// Schedules the flushes that have waited for a host's switch to apply its rows.
fn resume(lanes: &mut Lanes, host: HostId) {
    if let Some(lane) = lanes.get(host).filter(|lane| lane.lags_since().is_none()) {
        let chores = lane.flushes().chores.due.iter().map(|(network, _)| network);
        let networks = lane.flushes().due.keys().chain(chores).copied().collect();
        lanes.invalidate(Stale::Networks(host, Scope::Networks(networks)));
    }
}

/// Examines the tunnels of a host that were down.
fn follow_outages(lanes: &mut Lanes, state: &NetworkState, host: HostId) {
    let mut decided = Vec::new();
    for (above, lane) in lanes.iter() {
        let dead = lane.flushes().dead.iter();
        let concerned = dead.filter(|((_, below), _)| *above == host || *below == host);
        decided.extend(concerned.filter_map(|((network, below), since)| {
            Some((*above, *network, *below, outdated_peers(lanes, *network, *above, *below, *since)?))
        }));
    }
    let targets = LazyCell::new(|| Targets::of(state));
    for (above, network, below, old) in decided {
        let Some(lane) = lanes.get_mut(above) else { continue };
        lane.flushes_mut().dead.remove(&(network, below));
        if !old.is_empty() {
            let between = outdated_ports(lanes, &targets, network, below);
            schedule(lanes, network, old.into_iter().map(|peer| (above, peer)).chain(between));
        }
    }
}

/// Schedules clearing of the addresses that were learned on the ports to these peers.
pub fn schedule(lanes: &mut Lanes, network: NetworkId, ports: impl Iterator<Item = (HostId, HostId)>) {
    for (holder, peer) in ports {
        let Some(lane) = lanes.get_mut(holder) else { continue };
        lane.flushes_mut().due.entry(network).or_default().insert(peer);
        lanes.invalidate(Stale::Networks(holder, Scope::of(network)));
    }
}

/// The peers behind whose tunnels the upper of two hosts may still expect the VMs of the lower one. Their
/// tunnel was down `since` then. `None` until it is up again and the lower host shows which uplink it
/// uses.
fn outdated_peers(
    lanes: &Lanes,
    network: NetworkId,
    above: HostId,
    below: HostId,
    since: Tick,
) -> Option<Vec<HostId>> {
    let upper = lanes.view(network, above)?;
    if !has_tunnel(upper, below) {
        return Some(Vec::new());
    }
    let lower = lanes.view(network, below).filter(|_| upper.lives(below))?;
    let port = port_to(lower.picture, network, above).map(|(_, port)| port);
    // The only path, or a path down from the host that is called the lower one here.
    let Some(port) = port.filter(|port| port.interfaces.len() > 1) else { return Some(Vec::new()) };
    let ActiveUplink { by: active, since: switched, .. } =
        lanes.get(below)?.flushes().uplinks.get(&network).copied()?;
    if !lower.lives(above) || !lower.lives(active) {
        return None;
    }
    if switched + timing::BFD_SKEW < since {
        return Some(Vec::new());
    }
    if active != above {
        return Some(vec![below]);
    }
    let uplinks = port.interfaces.values().filter_map(|it| tunnel_peer(network, &it.name));
    Some(uplinks.filter(|peer| *peer != above && has_tunnel(upper, *peer)).collect())
}

fn has_tunnel(view: View<'_>, peer: HostId) -> bool {
    view.link(peer).is_some()
}

pub fn port_to(picture: &Picture, network: NetworkId, peer: HostId) -> Option<(RowUuid, &ObservedPort)> {
    let is_its = |name: &str| tunnel_peer(network, name) == Some(peer);
    let mut ports = picture.ports_of(network);
    ports.find(|(_, port)| port.interfaces.values().any(|it| is_its(&it.name)))
}

/// Adds the clearing to the changes of a port, unless the port is removed or changes its direction, which
/// clears the addresses anyway.
fn add_flush(
    found: &mut Difference,
    picture: &ObservedHost,
    uuid: RowUuid,
    port: &ObservedPort,
    network: NetworkId,
) {
    let mut bridges = found.diff.remove_bridges.iter().filter_map(|it| picture.bridges.get(&it.bridge));
    if bridges.any(|bridge| bridge.ports.contains_key(&uuid))
        || found.diff.remove_ports.iter().any(|removal| removal.port == uuid)
    {
        return;
    }
    match found.diff.change_ports.iter_mut().find(|change| change.port == uuid) {
        Some(change) => change.forgets = change.is_protected.is_none(),
        None => found
            .diff
            .change_ports
            .push(PortChange { forgets: true, ..PortChange::none(uuid, &port.name, network) }),
    }
    found.scope.add(network);
}

#[cfg(test)]
mod tests {
    use asterism_model::HostTarget;
    use asterism_testkit::host::{apply_diff, empty};

    use super::*;
    use crate::{diff::diff, target, testing::state};

    #[test]
    fn a_port_that_goes_with_its_bridge_is_not_changed_first() {
        let state = state(
            "pool p
            host p/a 10.0.0.1
            host p/b 10.0.0.2
            network n p
            adopt n1:vni=1:p1=h1:center=p1",
        );
        let wanted = target(&state, HostId(1));
        let nothing = ObservedHost { root: RowUuid(1), ..empty() };
        let rows = apply_diff(&nothing, &diff(&wanted, &nothing).diff, &mut 1).unwrap();
        let picture = Picture::from(rows.clone());
        let due = || Peers::from([(NetworkId(1), [HostId(2)].into())]);

        let mut found = diff(&wanted, &rows);
        MacFlushes { due: due(), ..MacFlushes::default() }.send(&Scope::All, &picture, &mut found);
        assert_eq!(found.diff.change_ports.len(), 1);

        let mut found = diff(&HostTarget { bridges: BTreeMap::new(), ..wanted }, &rows);
        MacFlushes { due: due(), ..MacFlushes::default() }.send(&Scope::All, &picture, &mut found);
        assert!(found.diff.change_ports.is_empty());
        assert!(apply_diff(&rows, &found.diff, &mut 1000).unwrap().bridges.is_empty());
    }
}
