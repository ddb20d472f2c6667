//! The invariants of a world: live links never form a loop, and all hosts eventually reach their targets.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
};

use asterism_model::{HostId, HostTarget, NetworkId, NetworkState, Shape, Wiring};
use asterism_planner::{Targets, check, diff, links::Fabric, loop_guard::Layout, target};

use super::{
    FakeHost, World,
    broadcast::{find_duplicate, flood, has_missed_conversion},
};

impl World {
    /// P7: live links form no loop. Dead hosts count too, since they may return unchanged.
    pub fn check_loops(&self) {
        assert_eq!(self.vlan_loop(), None, "a frame returns to a VLAN:\n{}", self.describe());
        let doubled = self.hosts.values().find_map(FakeHost::doubly_connected);
        assert_eq!(doubled, None, "a bridge has a link and tunnels:\n{}", self.describe());
        let networks: BTreeSet<NetworkId> = self.hosts.values().flat_map(FakeHost::networks).collect();
        for network in networks {
            let rings = Loops::of(self, network);
            for host in rings.hosts.keys() {
                if let Some(ring) = rings.through(*host) {
                    panic!("{ring:?} of {network} is a ring:\n{}", self.describe());
                }
            }
        }
    }

    /// No host gets a broadcast twice. Without direct tunnels, this follows from [`Self::check_loops`].
    pub fn check_duplicates(&self) {
        for network in self.state().tunnel_owners().map(|it| it.id).filter(|_| !self.allows_duplicates) {
            if self.hosts.values().all(|host| host.protected_ports(network).nth(1).is_none()) {
                continue;
            }
            let Some([from, to]) = find_duplicate(&self.links_in_use(network)) else { continue };
            let hosts_in = |state: &NetworkState| {
                let network = state.network_or_trunk(network).into_iter();
                network.flat_map(|network| state.participants_of(network)).map(|host| host.id).collect()
            };
            assert!(
                has_missed_conversion(&self.log, network, hosts_in),
                "{to} gets a broadcast of {from} twice:\n{}",
                self.describe()
            );
        }
    }

    /// No work is pending, all hosts match their targets, every network is connected, and all hosts
    /// send through their first uplinks.
    pub fn check_healed(&self) {
        let leader = self.leader();
        assert!(!leader.is_silent, "the leader stepped down:\n{}", self.describe());
        assert!(leader.reconciler.is_at_rest(), "not at rest:\n{}", self.describe());
        let state = self.state();
        assert_eq!(check(state), Vec::new());
        let targets = Targets::of(state);
        for host in state.hosts().keys() {
            let difference = diff(&target(state, *host), &self.hosts[host].rows);
            assert!(difference.diff.is_empty(), "{host} differs: {difference:#?}\n{}", self.describe());
        }
        for network in state.tunnel_owners() {
            let mut groups = Groups::default();
            let members: Vec<HostId> = state.participants_of(network).map(|host| host.id).collect();
            if network.shape == Shape::Mesh {
                let topology = &state.topologies()[&network.id];
                assert_eq!(
                    (topology.wiring, topology.temporary_vni),
                    (Wiring::Mesh, None),
                    "{}",
                    self.describe()
                );
                let (links, all) = (self.links_in_use(network.id), Ok(members.iter().copied().collect()));
                assert!(members.iter().all(|host| flood(&links, *host) == all), "{}", self.describe());
            }
            // Arbitrary choices may leave a move waiting, and a move drains first uplinks on purpose.
            let is_calm = Fabric::of(targets.members(), network).is_some_and(|fabric| fabric.is_calm());
            for host in members.iter().filter(|_| is_calm) {
                let Some(first) = targets.uplinks(*host, network.id).first().copied() else { continue };
                assert_eq!(
                    self.active_uplink(network.id, *host),
                    Some(first),
                    "{host}:\n{}",
                    self.describe()
                );
            }
            for one in &members {
                for other in self.hosts[one].peers(network.id) {
                    if self.is_linked(network.id, *one, other) {
                        groups.join(*one, other);
                    }
                }
            }
            let stars = state.topologies().get(&network.id).map(|topology| &topology.stars);
            let able =
                |host: &HostId| stars.is_some_and(|stars| stars.contains_key(&state.hosts()[host].pool));
            let parts: BTreeSet<HostId> =
                members.iter().filter(|host| able(host)).map(|host| groups.find(*host)).collect();
            assert!(parts.len() <= 1, "{} is in parts:\n{}", network.id, self.describe());
        }
    }

    /// Every link that is wanted between two hosts that answer is there.
    pub fn check_links_of_those_who_answer(&self) {
        let state = self.state();
        let answering: Vec<HostId> =
            state.hosts().keys().copied().filter(|host| self.hosts[host].answers()).collect();
        for host in &answering {
            for (network, peer) in wanted(&target(state, *host)) {
                let both = answering.contains(&peer);
                assert!(
                    !both || self.is_linked(network, *host, peer),
                    "{host}-{peer} of {network} is missing:\n{}",
                    self.describe()
                );
            }
        }
    }

    /// A readable description for test failures.
    pub fn describe(&self) -> String {
        let mut out = self.write_log.iter().map(|line| format!("{line}\n")).collect::<String>();
        writeln!(out, "at {}, epoch {}", self.now, self.state().epoch()).unwrap();
        for (host, it) in &self.hosts {
            let label = self.state().host_label(*host);
            let flags = match (it.is_alive, it.is_reachable, self.cut.contains(host)) {
                (true, true, false) => "",
                (false, ..) => " dead",
                (true, false, _) => " unreachable",
                (true, true, true) => " cut off",
            };
            write!(out, "{host} {label}{flags} {:?}", it.rows.fence).unwrap();
            for network in it.networks() {
                let wants: BTreeSet<HostId> = wanted(&target(self.state(), *host))
                    .into_iter()
                    .filter_map(|(of, peer)| (of == network).then_some(peer))
                    .collect();
                write!(out, "  {network}: has {}, wants {wants:?}", it.layout(network)).unwrap();
            }
            out.push('\n');
        }
        if let Some(leader) = self.leaders.last() {
            for lane in leader.reconciler.lanes() {
                writeln!(
                    out,
                    "lane {}: {}, withheld {:?}, {:?}, {:?}",
                    lane.host, lane.phase, lane.postponed.withheld, lane.conflicts, lane.last_error
                )
                .unwrap();
            }
            writeln!(out, "findings {:?}", leader.reconciler.findings()).unwrap();
        }
        out
    }
}

/// The tunnels of a target.
fn wanted(target: &HostTarget) -> Vec<(NetworkId, HostId)> {
    let ports =
        target.bridges.values().flat_map(|bridge| bridge.ports.values().map(|port| (bridge.network, port)));
    ports.flat_map(|(network, port)| port.tunnels.iter().map(move |tunnel| (network, tunnel.peer))).collect()
}

/// Looks for loops of live links that pass each of their hosts from one port to another.
struct Loops {
    /// The ports of each host, with the peers that it is linked to.
    hosts: BTreeMap<HostId, Layout>,
}

impl Loops {
    fn of(world: &World, network: NetworkId) -> Self {
        let linked = |host: HostId, layout: &Layout| -> Layout {
            let ports: BTreeSet<HostId> = layout.entries().map(|(_, port)| port).collect();
            let of_port = |port: HostId| layout.entries().filter(move |(_, its)| *its == port);
            ports
                .into_iter()
                .map(|port| {
                    let peers = of_port(port).map(|(peer, _)| peer);
                    peers.filter(|peer| world.is_linked(network, host, *peer)).collect::<Vec<_>>()
                })
                .collect()
        };
        let layouts = world.hosts.iter().map(|(host, it)| (*host, linked(*host, &it.layout(network))));
        Self { hosts: layouts.filter(|(_, layout)| !layout.is_empty()).collect() }
    }

    /// A loop in which `first` is the host with the lowest id.
    fn through(&self, first: HostId) -> Option<Vec<HostId>> {
        self.hosts[&first].peers().find_map(|peer| self.extend(&mut vec![first, peer]))
    }

    fn extend(&self, way: &mut Vec<HostId>) -> Option<Vec<HostId>> {
        let [first, second, ..] = way[..] else { return None };
        let [.., before, last] = way[..] else { return None };
        let layout = self.hosts.get(&last)?;
        for next in layout.peers().filter(|next| layout.separates(before, *next)) {
            if next == first && self.hosts[&first].separates(second, last) {
                return Some(way.clone());
            }
            if next > first && !way.contains(&next) {
                way.push(next);
                if let Some(ring) = self.extend(way) {
                    return Some(ring);
                }
                way.pop();
            }
        }
        None
    }
}

/// Which hosts are joined.
#[derive(Default)]
pub struct Groups(BTreeMap<HostId, HostId>);

impl Groups {
    fn find(&self, host: HostId) -> HostId {
        self.0.get(&host).map_or(host, |parent| self.find(*parent))
    }

    /// Whether they were not joined yet.
    pub fn join(&mut self, one: HostId, other: HostId) -> bool {
        let (one, other) = (self.find(one), self.find(other));
        one != other && self.0.insert(one, other).is_none()
    }
}
