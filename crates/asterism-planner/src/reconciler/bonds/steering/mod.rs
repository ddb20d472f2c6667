//! Makes each bond send through its first uplink.
//!
//! A bond uses any member that is up, and stays there. The leader moves it by draining all others, in
//! [`steps`]. No step is in the log: a new leader removes all drains and starts again.
//!
//! The announcements of two hosts may cross if one is below the other. So the hosts of one rank move at a
//! time, from the root down, and none moves during a planned move or a conversion.

mod steps;

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, NetworkId, PortRole, Rank, TargetBridge};

use self::steps::{BondMove, SteeringInput};
use super::orders::BondOrder;
use crate::{
    base::{scope::Scope, tick::Tick, timing::FlapDamping},
    evidence::View,
    layout::links::Fabric,
    reconciler::{
        base::{Context, Wait},
        hosts::{Lanes, PictureUpdate, StaleComparison},
    },
};

/// The bonds that the leader is bringing to their first uplinks, in all networks.
#[derive(Default)]
pub struct Steering {
    /// The hosts that do not simply use their first uplink.
    moves: BTreeMap<NetworkId, BondMoves>,
    /// By network: the revision of its choices, and how often each host was steered since.
    flaps: BTreeMap<NetworkId, (u64, BTreeMap<HostId, FlapDamping>)>,
    /// The networks to examine, each with the hosts that may need a move now.
    due: BTreeMap<NetworkId, BTreeSet<HostId>>,
    due_at: Option<Tick>,
    /// The earliest end of a step in each network.
    deadlines: BTreeMap<NetworkId, Tick>,
}

type BondMoves = BTreeMap<HostId, BondMove>;

impl Steering {
    pub fn observe(
        &mut self,
        context: &Context,
        update @ PictureUpdate { host, picture, now, .. }: PictureUpdate<'_>,
    ) {
        let Some(before) = update.before.filter(|_| !update.is_new_session) else {
            return self.reconsider(context, host, &Scope::All, now);
        };
        let soon = now + context.settings.plan_delay;
        for (uuid, bridge) in picture.wired_bridges() {
            let Some(network) = bridge.network else { continue };
            let is_moving = || self.moves.get(&network).is_some_and(|moves| moves.contains_key(&host));
            if before.bridges.get(uuid) != Some(bridge) || before.lags != picture.lags && is_moving() {
                self.schedule(network, Some(host), soon);
            }
        }
        update.changed_tunnels.iter().for_each(|[_, tunnel]| self.schedule(tunnel.network, Some(host), soon));
    }

    /// Schedules a look at a host whose uplinks in these networks may have changed.
    pub fn reconsider(&mut self, context: &Context, host: HostId, scope: &Scope, at: Tick) {
        match scope {
            Scope::Networks(networks) => networks.iter().for_each(|id| self.schedule(*id, Some(host), at)),
            Scope::All => {
                let Some(its) = context.state.hosts().get(&host) else { return };
                for network in context.state.tunnel_owners_at(its.id).filter(|network| network.spans(its)) {
                    self.schedule(network.id, Some(host), at);
                }
            }
        }
    }

    /// Schedules a look at all moves, after a change that any of them may depend on.
    pub fn reconsider_moves(&mut self, at: Tick) {
        for network in self.moves.keys().copied().collect::<Vec<_>>() {
            self.schedule(network, None, at);
        }
    }

    fn schedule(&mut self, network: NetworkId, host: Option<HostId>, at: Tick) {
        self.due.entry(network).or_default().extend(host);
        self.due_at = Some(self.due_at.map_or(at, |due| due.min(at)));
    }

    pub fn deadline(&self) -> Option<(Tick, &'static str)> {
        self.deadlines.values().copied().chain(self.due_at).min().map(|at| (at, "steering bonds"))
    }

    /// Takes the steps that are due, and schedules the hosts whose rows they change.
    pub fn step(&mut self, context: &Context, lanes: &mut Lanes, now: Tick) {
        let ended: Vec<_> = self.deadlines.extract_if(.., |_, at| *at <= now).collect();
        ended.into_iter().for_each(|(network, _)| self.schedule(network, None, now));
        if self.due_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        self.flaps.retain(|network, _| context.state.topologies().contains_key(network));
        let (targets, timeouts) = (context.targets(), &context.settings.timeouts);
        for (network, hosts) in std::mem::take(&mut self.due) {
            let before = self.moves.remove(&network).unwrap_or_default();
            let after = match targets.fabric(network) {
                Some(fabric) => self.examine(
                    &SteeringInput {
                        fabric: &fabric,
                        budget: targets.budget(),
                        lanes,
                        network,
                        timeouts,
                        now,
                    },
                    &before,
                    hosts,
                ),
                None => BondMoves::new(),
            };
            let (had, have) = (changed_rows(&before), changed_rows(&after));
            for (host, _) in had.symmetric_difference(&have) {
                // A queued host gets the drains together with its tunnels, and keeps its place in the queue.
                if !lanes.awaits_first_tunnels(*host, network) {
                    lanes.invalidate(StaleComparison::Networks(*host, Scope::of(network)));
                }
            }
            // A host whose move is due waits for the end of another one.
            match after.values().filter_map(BondMove::deadline).filter(|at| *at > now).min() {
                Some(at) => self.deadlines.insert(network, at),
                None => self.deadlines.remove(&network),
            };
            if !after.is_empty() {
                self.moves.insert(network, after);
            }
        }
    }

    /// The moves of one network after the latest pictures. Due moves begin if their rank has its turn, or if
    /// they leave a patch.
    fn examine(
        &mut self,
        input: &SteeringInput<'_>,
        before: &BondMoves,
        mut hosts: BTreeSet<HostId>,
    ) -> BondMoves {
        let SteeringInput { fabric, network, now, .. } = *input;
        let revision = fabric.topology().revision;
        let flaps = self.flaps.remove(&network).filter(|(known, _)| *known == revision);
        let (_, mut flaps) = flaps.unwrap_or_default();
        hosts.extend(before.keys());
        let next = |host: HostId| {
            let flaps = flaps.get(&host).copied().unwrap_or_default();
            Some((host, input.next(fabric.takes_part(host)?, before.get(&host), flaps)?))
        };
        let mut moves: BondMoves = hosts.into_iter().filter_map(next).collect();
        let rank = next_rank(fabric, &moves, now);
        for (host, bond) in moves.iter_mut().filter(|(_, bond)| bond.is_due(now)) {
            if let Some(its) =
                fabric.takes_part(*host).filter(|its| bond.leaves_patch() || fabric.rank(its) == rank)
            {
                *bond = input.begin(its, bond);
                flaps.entry(*host).or_default().add(now, now);
            }
        }
        if !flaps.is_empty() {
            self.flaps.insert(network, (revision, flaps));
        }
        moves
    }

    /// The orders for a host's own move, and for those of the hosts below it.
    pub fn orders(&self, host: HostId, view: View<'_>, bridge: &TargetBridge) -> Vec<BondOrder> {
        let Some(moves) = self.moves.get(&view.network) else { return Vec::new() };
        let downlinks = bridge.ports.values().filter(|port| port.role == PortRole::Downlink);
        let below = downlinks.flat_map(|port| &port.tunnels).map(|tunnel| tunnel.peer);
        let drained = below.filter(|below| moves.get(below).is_some_and(|bond| bond.drained.contains(&host)));
        let own = moves.get(&host).and_then(|bond| bond.order(view));
        drained.map(|below| BondOrder::Drain { below }).chain(own).collect()
    }

    /// Records that a transaction selects a member of the host's bond. If the bond stays on its patch, its
    /// move starts again.
    pub fn selected(&mut self, network: NetworkId, host: HostId, now: Tick) {
        let Some(moves) = self.moves.get_mut(&network) else { return };
        if moves.get(&host).is_some_and(BondMove::selects) {
            moves.remove(&host);
            self.schedule(network, Some(host), now);
        }
    }

    pub fn waits(&self) -> impl Iterator<Item = Wait> {
        self.moves.iter().flat_map(|(network, moves)| {
            moves.iter().map(|(host, bond)| bond.wait().at(*host).within(*network))
        })
    }
}

/// The rank whose hosts may move their bonds: the rank with a running move, or else the rank nearest to the
/// root with a move that is due.
fn next_rank(fabric: &Fabric<'_>, moves: &BondMoves, now: Tick) -> Option<Rank> {
    let first = |is_meant: &dyn Fn(&BondMove) -> bool| {
        let hosts = moves.iter().filter(|(_, bond)| is_meant(bond));
        hosts.filter_map(|(host, _)| fabric.rank(fabric.takes_part(*host)?)).min()
    };
    first(&BondMove::is_running).or_else(|| first(&|bond| bond.is_due(now) && !bond.leaves_patch()))
}

/// The hosts whose rows differ from their targets, each with the host whose move causes this.
fn changed_rows(moves: &BondMoves) -> BTreeSet<(HostId, HostId)> {
    let rows = moves.iter().flat_map(|(host, bond)| {
        let own = bond.selects().then_some(*host);
        bond.drained.iter().copied().chain(own).map(|changed| (changed, *host))
    });
    rows.collect()
}

#[cfg(test)]
mod tests;
