//! All invariants of a plan in one place, for tests, the chaos harness and the command line.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use asterism_model::{Host, HostId, HostTarget, NetworkId, NetworkState, PrivateNetwork, trunk::tag_of};

use crate::{
    layout::{links::Fabric, participants::Participants},
    rows::target::Targets,
};

/// A broken invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub network: Option<NetworkId>,
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.network {
            Some(network) => write!(f, "{network}: {}", self.what),
            None => f.write_str(&self.what),
        }
    }
}

/// Checks a state and the targets derived from it. An entry in the result is a bug.
pub fn check(state: &NetworkState) -> Vec<Violation> {
    let mut found: Vec<Violation> =
        state.violations().into_iter().map(|what| Violation { network: None, what }).collect();
    let derive = Targets::of(state);
    let members = derive.members();
    let targets: BTreeMap<HostId, HostTarget> =
        state.hosts().keys().map(|host| (*host, derive.host(*host))).collect();
    for host in targets.values() {
        check_rows(host, &mut found);
        check_links(state, host, &mut found);
    }
    for network in state.tunnel_owners() {
        let mut report = |what: String| found.push(Violation { network: Some(network.id), what });
        check_ends(state, network, &targets, &mut report);
        if let Some(fabric) = Fabric::of(members, network) {
            check_ranks(members, network, &fabric, &mut report);
            check_reach(members, network, &fabric, &mut report);
        }
    }
    found
}

/// Names are unique on a host and short enough, and no two tunnels of a host accept the same packets.
fn check_rows(target: &HostTarget, found: &mut Vec<Violation>) {
    let mut names = BTreeSet::new();
    let mut tunnels = BTreeSet::new();
    let mut report = |network, what: String| {
        found.push(Violation { network: Some(network), what: format!("{}: {what}", target.host) })
    };
    for bridge in target.bridges.values() {
        let ports = bridge.ports.values();
        for name in ports.clone().map(|port| port.name.as_str()).chain([bridge.name.as_str()]) {
            if name.len() > 15 || !names.insert(name.to_owned()) {
                report(bridge.network, format!("name {name} is too long or used twice"));
            }
        }
        for tunnel in ports.flat_map(|port| &port.tunnels) {
            if !tunnels.insert((tunnel.kind.encapsulation(), tunnel.local_ip, tunnel.remote_ip, tunnel.key)) {
                report(
                    bridge.network,
                    format!("tunnel {} receives the packets of another tunnel", tunnel.name),
                );
            }
        }
    }
}

/// A member's bridge leads to its own trunk, and to nothing else. Any further port could close a loop.
fn check_links(state: &NetworkState, target: &HostTarget, found: &mut Vec<Violation>) {
    let mut tags = BTreeSet::new();
    for (id, bridge) in &target.bridges {
        let what = match bridge.trunk {
            trunk if trunk != state.networks().get(id).and_then(|it| it.trunk) => "has the wrong trunk",
            Some(_) if !bridge.ports.is_empty() => "has both a trunk and ports",
            Some(trunk) if !target.bridges.contains_key(&trunk) => "lacks the bridge of its trunk",
            Some(trunk) if !tags.insert((trunk, tag_of(*id))) => "has the tag of another network",
            Some(_) | None => continue,
        };
        found
            .push(Violation { network: Some(*id), what: format!("{}: {} {what}", target.host, bridge.name) });
    }
}

/// Every tunnel has two ends, and they agree.
fn check_ends(
    state: &NetworkState,
    network: &PrivateNetwork,
    targets: &BTreeMap<HostId, HostTarget>,
    report: &mut impl FnMut(String),
) {
    let is_end = |host, local, remote| {
        let transport = state.hosts().get(&host).and_then(|host| network.transport_of(host));
        transport.is_some_and(|it| (it.address, it.reached_at()) == (local, remote))
    };
    for (host, target) in targets {
        let ports = target.bridges.get(&network.id).into_iter().flat_map(|bridge| bridge.ports.values());
        for near in ports.flat_map(|port| &port.tunnels) {
            let bridge = targets.get(&near.peer).and_then(|target| target.bridges.get(&network.id));
            let far = bridge
                .into_iter()
                .flat_map(|bridge| bridge.ports.values())
                .flat_map(|port| &port.tunnels)
                .find(|far| far.peer == *host);
            let agree = far.is_some_and(|far| {
                far.key == near.out_key.unwrap_or(near.key)
                    && far.kind.encapsulation() == near.kind.encapsulation()
                    && is_end(*host, near.local_ip, far.remote_ip)
                    && is_end(near.peer, far.local_ip, near.remote_ip)
            });
            if !agree {
                report(format!("the tunnel from {host} to {} has no matching other end", near.peer));
            }
        }
    }
}

/// Uplinks lead to a lower rank, so they can't form a loop.
fn check_ranks(
    members: &Participants<'_>,
    network: &PrivateNetwork,
    fabric: &Fabric<'_>,
    report: &mut impl FnMut(String),
) {
    for host in members.of_network(network) {
        for uplink in fabric.uplinks(host) {
            let above = members.get(uplink).and_then(|uplink| fabric.rank(uplink));
            if above.is_none() || above >= fabric.rank(host) {
                report(format!("the uplink from {} to {uplink} does not descend in rank", host.id));
            }
        }
    }
}

/// Every host of a pool with a star reaches the root over its first uplinks.
fn check_reach(
    members: &Participants<'_>,
    network: &PrivateNetwork,
    fabric: &Fabric<'_>,
    report: &mut impl FnMut(String),
) {
    if !fabric.is_whole() {
        // The planner is about to repair this.
        return;
    }
    let root = fabric.topology().root();
    let links = fabric.links();
    let has_star = |host: &&Host| fabric.topology().stars.contains_key(&host.pool);
    for host in members.of_network(network).filter(has_star) {
        let mut at = host.id;
        for _ in 0..links.len() {
            match links.get(&at).and_then(|uplinks| uplinks.first()) {
                Some(next) => at = *next,
                None => break,
            }
        }
        if Some(at) != root {
            report(format!("the uplink path from {} ends at {at}, which is not the root", host.id));
        }
    }
}
