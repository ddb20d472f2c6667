//! Compares hosts with their targets, and sends the differences that can't create a loop.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{
    BridgeOwner, HostId, HostTarget, NetworkId, ObservedHost, PortRole, PrivateNetwork,
    target::is_carrier_network,
};

use super::{
    Action, Phase, Reconciler,
    holding::{layout, layouts},
};
use crate::{
    Tick,
    diff::diff_within,
    loop_guard::{Peers, Want},
    scope::Scope,
    target::Targets,
};

impl Reconciler {
    pub(super) fn step_lanes(&mut self, now: Tick) {
        let (state, budget) = (Arc::clone(&self.state), Arc::clone(&self.budget));
        let mut targets = None;
        // What one lane sends or gives up may allow another to continue.
        while let Some(host) = self.due.pop_first() {
            if self.lanes.get(&host).is_some_and(|lane| !lane.agenda.is_empty() && is_ready(&lane.phase)) {
                self.step_lane(
                    host,
                    targets.get_or_insert_with(|| Targets::with(&state, Arc::clone(&budget))),
                    now,
                );
            }
        }
    }

    /// Compares one host with its target, and sends the difference.
    fn step_lane(&mut self, host: HostId, targets: &Targets<'_>, now: Tick) {
        let Some(lane) = self.lanes.get_mut(&host) else { return };
        let Some(picture) = lane.picture.clone() else { return };
        let Phase::Ready { fence: stored } = lane.phase else { return };
        let mut scope = lane.agenda.take();
        let mut target = targets.part(host, networks(&self.state, &scope).into_iter());
        let leaving = self.keep_used(targets, &picture, &mut target);
        let mut withheld = self.withhold(host, &mut target);
        withheld.extend(self.add_carriers(targets, &picture, &mut scope, &mut target));
        let mut found = diff_within(&scope, &target, &picture);
        let readdressing = self.keep_addresses(&picture, &leaving, &mut found.diff);
        if found.diff.is_empty() {
            found.scope = Scope::none();
        }
        let mut layouts = layouts(&target);
        self.keep_members(&picture, &target, &mut found.diff, &mut layouts);
        let Some(lane) = self.lanes.get_mut(&host) else { return };
        lane.forgetting.send(&scope, &picture, &mut found);
        let is_news = lane.note(&scope, [withheld, leaving, readdressing], found.conflicts, now);
        lane.agenda = found.scope;
        if found.diff.is_empty() {
            self.forget_if_clean(host, &picture, now);
        } else {
            let fence = lane.send(self.leadership, target.revision, layouts, now + self.settings.answer);
            self.ledger.add(host, lane.holding.sent());
            self.touch_waiting(&scope);
            let diff = Box::new(found.diff);
            self.actions.push_back(Action::Transact {
                host,
                stored,
                fence,
                state: self.version,
                diff,
                picture: Arc::clone(picture.shown()),
            });
        }
        if is_news {
            self.replan_by(now + self.settings.plan_delay);
        }
        self.contest(host, &scope);
    }

    /// Removes a leaving host from the state once it has no rows of ours. A removed pool goes with its last
    /// host, after its XAPI has no networks of ours any more.
    pub(super) fn forget_if_clean(&mut self, host: HostId, picture: &ObservedHost, now: Tick) {
        let leaving = self.state.hosts().get(&host).filter(|host| !host.is_member());
        let Some(pool) = leaving.map(|host| host.pool) else { return };
        if is_clean(picture) && !self.keeps_networks(pool, now) {
            self.propose_end(host, now);
        }
    }

    /// Removes from the target the tunnels that must wait for other hosts.
    fn withhold(&self, host: HostId, target: &mut HostTarget) -> Peers {
        let mut withheld = Peers::new();
        for bridge in target.bridges.values_mut() {
            let network = bridge.network;
            let tunnels = bridge
                .ports
                .values()
                .flat_map(|port| port.tunnels.iter().map(move |tunnel| (port.role, tunnel.peer)));
            let wants: BTreeMap<HostId, Want> =
                tunnels.map(|(role, peer)| (peer, self.want(network, host, role, peer))).collect();
            let mut waiting = self.ledger.withheld(network, host, &layout(bridge), &wants);
            if self.contested.contains(&network) {
                let can_wait = wants.iter().filter(|(_, want)| **want >= Want::Spare);
                waiting.extend(can_wait.map(|(peer, _)| *peer));
            }
            if !waiting.is_empty() {
                for port in bridge.ports.values_mut() {
                    port.tunnels.retain(|tunnel| !waiting.contains(&tunnel.peer));
                }
                bridge.ports.retain(|_, port| !port.tunnels.is_empty());
                withheld.insert(network, waiting);
            }
        }
        withheld
    }

    fn want(&self, network: NetworkId, host: HostId, role: PortRole, peer: HostId) -> Want {
        let lane = self.lanes.get(&host);
        let answers = self.responds(peer);
        let works = || answers || lane.is_some_and(|lane| lane.is_up(peer));
        match self.ledger.has(network, host, peer) {
            true if works() => match role {
                PortRole::Uplink => Want::Lead,
                PortRole::Downlink | PortRole::Carrier => Want::Keep,
            },
            true => Want::Spare,
            false if answers => Want::Link,
            false => Want::Prepare,
        }
    }

    pub(super) fn answers(&self, host: HostId) -> bool {
        self.lanes.get(&host).is_some_and(|lane| lane.evidence.answers())
    }

    /// Whether other hosts may wait for this one. It answers, and its switch has applied its rows at least
    /// once since the claim; a switch that has not may be stopped.
    pub(super) fn responds(&self, host: HostId) -> bool {
        self.answers(host) && !self.ledger.is_lagging(host)
    }

    /// Records networks in which a link between hosts that answer is withheld although no change in progress
    /// could permit it. In these networks, hosts give up ports without traffic to hosts that do not answer,
    /// because only these still prevent the link.
    fn contest(&mut self, host: HostId, scope: &Scope) {
        let Some(lane) = self.lanes.get(&host) else { return };
        let withheld: BTreeSet<NetworkId> = lane
            .withheld
            .iter()
            .filter(|(network, _)| scope.contains(**network) && !is_carrier_network(**network))
            .filter(|(_, peers)| peers.iter().any(|peer| self.responds(*peer) && self.ledger.is_known(*peer)))
            .map(|(network, _)| *network)
            .collect();
        let over: Vec<NetworkId> = self
            .contested
            .iter()
            .filter(|network| scope.contains(**network) && !self.is_withheld_anywhere(**network))
            .copied()
            .collect();
        for network in over {
            self.contested.remove(&network);
            self.touch_waiting(&Scope::Networks([network].into()));
        }
        for network in withheld {
            let is_open =
                |holder: &HostId| self.lanes.get(holder).is_some_and(|lane| lane.awaits_outcome(network));
            let holders: Vec<HostId> = self.ledger.holders(network).collect();
            if !holders.iter().any(is_open) && self.contested.insert(network) {
                for holder in holders {
                    self.touch(holder, Scope::Networks([network].into()));
                }
            }
        }
    }

    fn is_withheld_anywhere(&self, network: NetworkId) -> bool {
        let lanes = self.lanes.values().filter(|lane| lane.evidence.answers());
        lanes.filter_map(|lane| lane.withheld.get(&network)).flatten().any(|peer| self.responds(*peer))
    }

    /// Schedules a comparison of a host.
    pub(super) fn touch(&mut self, host: HostId, scope: Scope) {
        if let Some(lane) = self.lanes.get_mut(&host).filter(|_| !scope.is_empty()) {
            lane.agenda.extend(scope);
            self.due.insert(host);
        }
    }

    /// Schedules the hosts that wait for others in these networks.
    pub(super) fn touch_waiting(&mut self, scope: &Scope) {
        for (host, lane) in self.lanes.iter_mut().filter(|(_, lane)| !lane.withheld.is_empty()) {
            let networks: BTreeSet<NetworkId> =
                lane.withheld.keys().filter(|network| scope.contains(**network)).copied().collect();
            if !networks.is_empty() {
                lane.agenda.extend(Scope::Networks(networks));
                self.due.insert(*host);
            }
        }
    }

    /// Schedules the hosts that wait for others, and those that may have a port to give up for them, because
    /// the priority of ports has changed.
    pub(super) fn touch_contested(&mut self) {
        self.touch_waiting(&Scope::All);
        let holders: Vec<(HostId, NetworkId)> = self
            .contested
            .iter()
            .flat_map(|network| self.ledger.holders(*network).map(|holder| (holder, *network)))
            .collect();
        for (holder, network) in holders {
            self.touch(holder, Scope::Networks([network].into()));
        }
    }

    /// Updates the ledger with what a host may have, and schedules the hosts that wait for this.
    pub(super) fn learn(&mut self, host: HostId) {
        let Some(lane) = self.lanes.get_mut(&host) else { return };
        let Some(mut scope) = lane.holding.take_news() else { return };
        if let Some(picture) = &lane.picture {
            let is_all = is_ready(&lane.phase) && !picture.lags;
            self.address_history.follow(host, picture, is_all, &self.state);
        }
        scope.extend(match lane.holding.layouts() {
            Some((certainty, layouts)) => {
                let layouts: Vec<_> = layouts
                    .flat_map(|layouts| self.address_history.readings(host, layouts, &self.state))
                    .collect();
                self.ledger.learn(host, certainty, layouts.iter().map(AsRef::as_ref))
            }
            None => self.ledger.forget(host),
        });
        match scope {
            Scope::All => self.touch_contested(),
            Scope::Networks(_) => self.touch_waiting(&scope),
        }
    }
}

/// Whether a host has no rows of ours.
pub(super) fn is_clean(picture: &ObservedHost) -> bool {
    !picture.bridges.values().any(|bridge| {
        bridge.owner != BridgeOwner::Pool && bridge.network.is_some() || !bridge.ports.is_empty()
    })
}

fn is_ready(phase: &Phase) -> bool {
    matches!(phase, Phase::Ready { .. })
}

fn networks<'a>(state: &'a asterism_model::NetworkState, scope: &Scope) -> Vec<&'a PrivateNetwork> {
    match scope {
        Scope::All => state.networks().values().collect(),
        Scope::Networks(ids) => ids.iter().filter_map(|id| state.networks().get(id)).collect(),
    }
}
