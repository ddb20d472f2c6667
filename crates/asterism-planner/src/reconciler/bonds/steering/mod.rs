//! Makes each bond send through its first uplink.
//!
//! A bond uses any member that is up, and stays there. The leader selects a member by draining all others, in
//! the steps of [`steps`]. No step is in the log: a new leader removes all drains and starts again.
//!
//! The announcements of two hosts may cross if one is below the other. So the hosts of one rank turn at a
//! time, from the root down, and none turns during a planned move or a conversion.

mod steps;

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{HostId, HostTarget, NetworkId, PortRole, Rank};

use self::steps::{Situation, Turn};
use crate::{
    FlapDamping, Tick,
    links::Fabric,
    loop_guard::Peers,
    reconciler::{
        base::Context,
        hosts::{Lanes, Stale},
        observers::{Observer, Seen},
    },
    scope::Scope,
};

#[derive(Default)]
pub struct Steering {
    /// The hosts that do not simply use their first uplink.
    turns: BTreeMap<NetworkId, Turns>,
    /// How often each host was steered since the network's choices got this revision.
    flaps: BTreeMap<NetworkId, (u64, BTreeMap<HostId, FlapDamping>)>,
    /// The networks to examine, each with the hosts that may need a turn now.
    due: BTreeMap<NetworkId, BTreeSet<HostId>>,
    due_at: Option<Tick>,
    /// The earliest end of a step in each network.
    deadlines: BTreeMap<NetworkId, Tick>,
}

type Turns = BTreeMap<HostId, Turn>;

impl Observer for Steering {
    fn observe(&mut self, context: &Context, lanes: &mut Lanes, seen @ Seen { host, now, .. }: Seen<'_>) {
        let Some(after) = lanes.picture(host) else { return };
        let Some(before) = seen.before.filter(|_| !seen.has_connected) else {
            return self.reconsider(context, host, &Scope::All, now);
        };
        for (uuid, bridge) in &after.bridges {
            let is_same = before.bridges.get(uuid) == Some(bridge);
            let Some(network) = bridge.network else { continue };
            let turns = || self.turns.get(&network).is_some_and(|turns| turns.contains_key(&host));
            if !is_same || before.lags != after.lags && turns() {
                self.schedule(network, Some(host), now + context.settings.plan_delay);
            }
        }
    }

    fn lose_host(&mut self, _: &Context, _: &mut Lanes, _: HostId, now: Tick) {
        self.reconsider_turns(now);
    }
}

impl Steering {
    /// The host's uplinks in these networks may have changed.
    pub fn reconsider(&mut self, context: &Context, host: HostId, scope: &Scope, at: Tick) {
        match scope {
            Scope::Networks(networks) => networks.iter().for_each(|id| self.schedule(*id, Some(host), at)),
            Scope::All => {
                let Some(its) = context.state.hosts().get(&host) else { return };
                for network in context.state.networks().values().filter(|network| network.spans(its)) {
                    self.schedule(network.id, Some(host), at);
                }
            }
        }
    }

    /// Something has changed that any turn may depend on.
    pub fn reconsider_turns(&mut self, at: Tick) {
        for network in self.turns.keys().copied().collect::<Vec<_>>() {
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
        let (targets, timeouts) = (context.targets(), &context.settings.timeouts);
        for (network, hosts) in std::mem::take(&mut self.due) {
            let before = self.turns.remove(&network).unwrap_or_default();
            let after = match targets.fabric(network) {
                Some(fabric) => self.examine(
                    &Situation { fabric: &fabric, budget: targets.budget(), lanes, network, timeouts, now },
                    &before,
                    hosts,
                ),
                None => {
                    self.flaps.remove(&network);
                    Turns::new()
                }
            };
            let (had, have) = (changed_rows(&before), changed_rows(&after));
            for (host, _) in had.symmetric_difference(&have) {
                lanes.invalidate(Stale::Networks(*host, Scope::of(network)));
            }
            // A host whose turn is due waits for the end of another one.
            match after.values().filter_map(Turn::deadline).filter(|at| *at > now).min() {
                Some(at) => self.deadlines.insert(network, at),
                None => self.deadlines.remove(&network),
            };
            if !after.is_empty() {
                self.turns.insert(network, after);
            }
        }
    }

    fn examine(&mut self, situation: &Situation<'_>, before: &Turns, mut hosts: BTreeSet<HostId>) -> Turns {
        let Situation { fabric, network, now, .. } = *situation;
        let revision = fabric.topology().revision;
        let flaps = self.flaps.remove(&network).filter(|(known, _)| *known == revision);
        let (_, mut flaps) = flaps.unwrap_or_default();
        hosts.extend(before.keys());
        let next = |host: HostId| {
            let flaps = flaps.get(&host).copied().unwrap_or_default();
            Some((host, situation.next(fabric.takes_part(host)?, before.get(&host), flaps)?))
        };
        let mut turns: Turns = hosts.into_iter().filter_map(next).collect();
        let rank = next_rank(fabric, &turns, now);
        for (host, turn) in turns.iter_mut().filter(|(_, turn)| turn.is_due(now)) {
            if let Some(its) = fabric.takes_part(*host).filter(|its| fabric.rank(its) == rank) {
                *turn = situation.begin(its, turn);
                flaps.entry(*host).or_default().add(now, now);
            }
        }
        if !flaps.is_empty() {
            self.flaps.insert(network, (revision, flaps));
        }
        turns
    }

    /// Opens the bond and drains the downlinks of a host's target as the turns require. Returns the hosts
    /// whose turns change it.
    pub fn steer(&self, target: &mut HostTarget) -> Peers {
        let (host, mut steered) = (target.host, Peers::new());
        for bridge in target.bridges.values_mut() {
            let Some(turns) = self.turns.get(&bridge.network) else { continue };
            for port in bridge.ports.values_mut() {
                if port.tunnels.len() > 1 && turns.get(&host).is_some_and(Turn::is_open) {
                    port.is_open = true;
                    steered.entry(bridge.network).or_default().insert(host);
                }
                for tunnel in port.tunnels.iter_mut().filter(|_| port.role == PortRole::Downlink) {
                    let is_drained = turns.get(&tunnel.peer).is_some_and(|turn| turn.drained.contains(&host));
                    if let Some(bfd) = tunnel.bfd.as_mut().filter(|_| is_drained) {
                        bfd.is_drained = true;
                        steered.entry(bridge.network).or_default().insert(tunnel.peer);
                    }
                }
            }
        }
        steered
    }
}

/// The rank whose hosts may turn: that of those which do, or else the first with a turn that is due.
fn next_rank(fabric: &Fabric<'_>, turns: &Turns, now: Tick) -> Option<Rank> {
    let first = |is_meant: &dyn Fn(&Turn) -> bool| {
        let hosts = turns.iter().filter(|(_, turn)| is_meant(turn));
        hosts.filter_map(|(host, _)| fabric.rank(fabric.takes_part(*host)?)).min()
    };
    first(&Turn::is_open).or_else(|| first(&|turn| turn.is_due(now)))
}

/// The hosts whose rows differ from their targets, each with the host whose turn causes this.
fn changed_rows(turns: &Turns) -> BTreeSet<(HostId, HostId)> {
    let rows = turns.iter().flat_map(|(host, turn)| {
        turn.drained.iter().copied().chain(turn.is_open().then_some(*host)).map(|changed| (changed, *host))
    });
    rows.collect()
}

#[cfg(test)]
mod tests;
