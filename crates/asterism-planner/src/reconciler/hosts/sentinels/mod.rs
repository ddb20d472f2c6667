//! Treats the slow tunnels between two hosts as down when their sentinel has failed ([`crate::budget`]).
//!
//! Such a tunnel is a *suspect*. The host's picture shows it as down, so that elections, steering and reports
//! work as if its own BFD were fast. Its switch does not know yet, so the leader takes it out of use.
//!
//! The suspicion ends when the sentinel is up again, or when the tunnel's own BFD has had time to decide.

use std::{collections::BTreeMap, sync::Arc};

use asterism_model::{
    BfdState, BondMode, HostId, HostTarget, NetworkId, ObservedBridge, ObservedHost, ObservedInterface,
    OvsVersion, PortChange, PortRole,
    gateway::patch_name,
    target::{MARK_OPTION, tunnel_peer},
};

use super::lanes::Lanes;
use crate::{
    Picture, Tick,
    budget::BfdClass,
    diff::Difference,
    evidence::View,
    reconciler::{base::Context, flush::port_to},
    scope::Scope,
    timing,
};

/// The suspects of one host.
#[derive(Debug, Default)]
pub struct Suspects {
    /// By network and peer.
    tunnels: BTreeMap<(NetworkId, HostId), Suspicion>,
    /// The last picture as the host sent it, while there are suspects.
    reported: Option<Arc<ObservedHost>>,
}

#[derive(Debug, Clone, Copy)]
struct Suspicion {
    /// The network of the sentinel.
    sentinel: NetworkId,
    until: Tick,
}

/// Follows a host's new picture, and returns it with the suspects shown as down.
pub fn mark(
    context: &Context,
    lanes: &mut Lanes,
    host: HostId,
    picture: Arc<ObservedHost>,
    now: Tick,
) -> Arc<ObservedHost> {
    let found = find(context, lanes, host, &picture, now);
    let Some(lane) = lanes.get_mut(host) else { return picture };
    lane.suspects_mut().tunnels.extend(found);
    lane.suspects_mut().reported = None;
    if lane.suspects().tunnels.is_empty() {
        return picture;
    }
    // Comparisons do not otherwise depend on BFD, or on the member that a bond uses.
    lane.schedule(Scope::Networks(lane.suspects().tunnels.keys().map(|(network, _)| *network).collect()));
    let picture = Picture::after(lane.picture().map(AsRef::as_ref), picture);
    lane.suspects_mut().update(picture, now)
}

impl Suspects {
    fn update(&mut self, reported: Picture, now: Tick) -> Arc<ObservedHost> {
        let lives = |network, peer| View { picture: &reported, network }.lives(peer);
        self.tunnels.retain(|(network, peer), it| {
            now < it.until && lives(*network, *peer) && !lives(it.sentinel, *peer)
        });
        self.reported = (!self.tunnels.is_empty()).then(|| Arc::clone(reported.shown()));
        let mut marked = ObservedHost::clone(&reported);
        for bridge in marked.bridges.values_mut() {
            if !tunnels(bridge).any(|(tunnel, _)| self.tunnels.contains_key(&tunnel)) {
                continue;
            }
            for port in bridge.ports.values_mut() {
                let Some(network) = port.network else { continue };
                for interface in port.interfaces.values_mut() {
                    let peer = tunnel_peer(network, &interface.name);
                    if peer.is_some_and(|peer| self.tunnels.contains_key(&(network, peer))) {
                        interface.bfd_state = BfdState::Down;
                    }
                }
            }
        }
        Arc::new(marked)
    }

    /// The session is lost: the next one starts with its own picture.
    pub fn end(&mut self) {
        *self = Self::default();
    }

    /// The picture as the host sent it, if a suspicion has ended.
    pub fn overdue(&self, now: Tick) -> Option<Arc<ObservedHost>> {
        self.deadline().filter(|(at, _)| *at <= now).and_then(|_| self.reported.clone())
    }

    pub fn deadline(&self) -> Option<(Tick, &'static str)> {
        self.tunnels.values().map(|it| (it.until, "BFD of a tunnel whose sentinel has failed")).min()
    }

    /// Adds to a host's changes that each bond leaves a suspect, for the best uplink that is up.
    pub fn leave(&self, picture: &Picture, target: &HostTarget, found: &mut Difference) {
        let version = || picture.ovs_version.as_ref()?.parse().ok();
        if self.tunnels.is_empty() || !version().is_some_and(OvsVersion::has_bond_primary) {
            return;
        }
        for (network, peer) in self.tunnels.keys().copied() {
            let view = View { picture, network };
            let ports = target.bridges.get(&network).into_iter().flat_map(|bridge| bridge.ports.values());
            let mut uplinks =
                ports.filter(|port| port.role == PortRole::Uplink).flat_map(|port| &port.tunnels);
            let best = uplinks.find(|tunnel| view.alternatives(peer).any(|it| it == tunnel.peer));
            let Some((uuid, port)) = port_to(picture, network, peer) else { continue };
            let patch = || port.patch.filter(|_| view.sends_by(peer)).map(|_| patch_name(network));
            let Some(best) = best.map(|tunnel| tunnel.name.clone()).or_else(patch) else { continue };
            let (unchanged, changes) =
                (PortChange::none(uuid, &port.name, network), &mut found.diff.change_ports);
            let only_mode =
                |change: &PortChange| *change == PortChange { mode: change.mode, ..unchanged.clone() };
            let is_rebuilt = changes.iter().any(|change| change.port == uuid && !only_mode(change))
                || found.diff.remove_ports.iter().any(|removal| removal.port == uuid);
            // A new mode clears the primary member, which the switch must have read first.
            let has_primary = port.mode == Some(BondMode::Other);
            if is_rebuilt || has_primary && !picture.lags {
                continue;
            }
            changes.retain(|change| change.port != uuid);
            if !has_primary {
                changes.push(PortChange { primary: Some(best), ..unchanged });
                found.scope.add(network);
            }
        }
    }
}

/// The tunnels whose sentinel has just failed.
fn find(
    context: &Context,
    lanes: &Lanes,
    host: HostId,
    picture: &ObservedHost,
    now: Tick,
) -> Vec<((NetworkId, HostId), Suspicion)> {
    if context.budget.host(host).sessions.sentinels == 0 {
        return Vec::new();
    }
    let before = lanes.picture(host);
    let changed = picture.bridges.iter().filter(|(uuid, bridge)| {
        !before.and_then(|before| before.bridges.get(uuid)).is_some_and(|known| known.is_one_with(bridge))
    });
    let failed = changed.flat_map(|(_, bridge)| tunnels(bridge)).filter(|((network, peer), interface)| {
        interface.bfd_state == BfdState::Down
            && context.budget.is_sentinel(*network, [host, *peer])
            && before.is_none_or(|picture| View { picture, network: *network }.lives(*peer))
            && is_intact(context, lanes, *network, [host, *peer], interface)
    });
    let mut found = Vec::new();
    for ((sentinel, peer), route) in failed {
        let noticed = |class| context.budget.noticed_within([host, peer], class);
        let until = now + noticed(BfdClass::Normal).max(noticed(BfdClass::Mesh)) + timing::BFD_REPORT;
        let all = picture.bridges.values().flat_map(|bridge| tunnels(bridge));
        let beside = all.filter(|((_, other), interface)| *other == peer && has_same_route(route, interface));
        found.extend(beside.map(|(tunnel, _)| (tunnel, Suspicion { sentinel, until })));
    }
    found
}

/// Whether both ends of a tunnel are as they should be. If not, a change of that network took it down.
fn is_intact(
    context: &Context,
    lanes: &Lanes,
    network: NetworkId,
    [host, peer]: [HostId; 2],
    near: &ObservedInterface,
) -> bool {
    let targets = context.targets();
    let is_right = |host, peer, end: &ObservedInterface| {
        let is_uplink = targets.uplinks(host, network).contains(&peer);
        targets
            .end(host, network, peer, is_uplink, false)
            .is_some_and(|tunnel| tunnel.is_carried_by(&end.options))
    };
    let has_far_end = |picture| {
        let far = View { picture, network }.tunnel(host);
        far.is_some_and(|far| far.bfd_state >= BfdState::Down && is_right(peer, host, far))
    };
    is_right(host, peer, near)
        && lanes.picture(peer).is_none_or(has_far_end)
        && !lanes.get(peer).is_some_and(|lane| lane.awaits_outcome(network))
}

/// Adopted tunnels may lack their own address.
fn has_same_route(one: &ObservedInterface, other: &ObservedInterface) -> bool {
    let both = |key| (one.options.get(key), other.options.get(key));
    one.kind == other.kind
        && ["remote_ip", MARK_OPTION].map(both).iter().all(|(one, other)| one == other)
        && !matches!(both("local_ip"), (Some(one), Some(other)) if one != other)
}

fn tunnels(bridge: &ObservedBridge) -> impl Iterator<Item = ((NetworkId, HostId), &ObservedInterface)> {
    bridge.ports.values().flat_map(|port| {
        let end = |it: &ObservedInterface| Some((port.network?, tunnel_peer(port.network?, &it.name)?));
        port.interfaces.values().filter_map(move |interface| Some((end(interface)?, interface)))
    })
}

#[cfg(test)]
mod tests;
