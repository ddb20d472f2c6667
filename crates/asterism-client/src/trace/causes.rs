//! Finds what blocks frames between two ports, and orders causes before their effects.

use asterism_api::v1::{
    self, Problem, VmInterface,
    problem::{Kind, Severity},
};

use super::path::Path;
use crate::{output::table::first_names, view::shape::is_mesh};

type Ends<'a> = [&'a VmInterface; 2];

/// The problems between two ends, each with a remedy.
pub fn find(
    topology: &v1::Topology,
    path: &Path<'_>,
    ends: Ends<'_>,
    found: &v1::Verification,
    to_gateway: bool,
) -> Vec<Problem> {
    let is_broken = matches!(path, Path::Broken(_));
    let is_unverified =
        |end: &&VmInterface| found.problems.iter().all(|it| it.host.as_ref() != Some(&end.host));
    if is_broken
        && let Some(problem) = ends.into_iter().filter(is_unverified).find_map(|end| outside(topology, end))
    {
        return vec![Problem { network: Some(topology.network.clone()), ..problem }];
    }
    let mut problems: Vec<Problem> = ends.into_iter().filter_map(port_fault).collect();
    problems.extend(port_mismatch(ends));
    for star in &topology.stars {
        let on_path: Vec<&v1::Member> = star.members.iter().filter(|it| path.contains(&it.host)).collect();
        problems.extend(on_path.iter().filter_map(|member| stopped_switch(topology, member)));
        if is_broken && !is_mesh(topology) && !on_path.is_empty() {
            problems.extend(missing_center(topology, star));
        }
    }
    let mut verified: Vec<Problem> = found
        .problems
        .iter()
        .filter_map(|it| match it.kind() == Kind::Gateway {
            // A standby that is not in use stops no frame.
            true => (to_gateway && it.severity() != Severity::Degraded).then(|| it.clone()),
            false => on_path(it, path, ends),
        })
        .collect();
    verified.sort_by_key(|it| (it.severity, matches!(it.kind(), Kind::LinkDown | Kind::CutOff)));
    problems.append(&mut verified);
    let is_explained = |end: &&VmInterface| problems.iter().any(|it| it.ports.contains(&end.port));
    let unseen = Vec::from_iter(ends.into_iter().filter(|end| !is_explained(end)).filter_map(unseen_address));
    problems.extend(unseen);

    let is_truncated = (found.broken + found.degraded + found.coming_up) as usize > found.problems.len();
    let is_unexplained = problems.iter().all(|problem| problem.severity() == Severity::Note);
    if is_unexplained && is_broken {
        let text = format!("no working tunnels connect {} and {}", ends[0].host, ends[1].host);
        problems.push(broken(Kind::CutOff, None, text, ""));
    } else if is_unexplained && is_truncated {
        let text = "the network has too many problems to check this path".into();
        problems.push(broken(Kind::Unspecified, None, text, "fix those that `asterctl verify` lists"));
    }
    for problem in &mut problems {
        problem.network.get_or_insert_with(|| topology.network.clone());
        problem.remedy = problem.advice();
    }
    problems
}

/// The note about a waiting port.
pub fn waiting(VmInterface { network, host, port, .. }: &VmInterface) -> Problem {
    let text = format!("port {port} on {host} is waiting: its VM migrates, or is paused");
    let problem = broken(Kind::Moving, Some(host), text, "leave the port to its hypervisor");
    Problem {
        severity: Severity::Note.into(),
        network: Some(network.clone()),
        ports: vec![port.clone()],
        ..problem
    }
}

/// The note about a guest in a subnet of which nothing shows that it has an address.
fn unseen_address(end: &VmInterface) -> Option<Problem> {
    let VmInterface { host, port, .. } = end;
    let assigned = end.assigned_address.as_ref().filter(|_| end.address_in_use.is_none())?;
    let text = format!("the guest at port {port} on {host} has neither taken {assigned} by DHCP nor used it");
    let problem = broken(Kind::OtherAddress, Some(host), text, "check its driver and its DHCP client");
    Some(Problem { severity: Severity::Note.into(), ports: vec![port.clone()], ..problem })
}

/// A problem of `verify`, if it affects these ends.
fn on_path(problem: &Problem, path: &Path<'_>, ends: Ends<'_>) -> Option<Problem> {
    let mut here = ends.into_iter().filter(|end| problem.host.as_ref() == Some(&end.host));
    let uses_tunnels = ends[0].host != ends[1].host;
    if matches!(problem.kind(), Kind::LeftOut | Kind::NotEncrypting) {
        // The rest of the network works without such a host, so `verify` gives a lower severity.
        let blocks = uses_tunnels && (problem.host.is_none() || here.next().is_some());
        return blocks.then(|| Problem { severity: Severity::Broken.into(), ..problem.clone() });
    }
    if matches!(
        problem.kind(),
        Kind::FirewallOutdated | Kind::FirewallTampered | Kind::FirewallConnections | Kind::FirewallForged
    ) {
        // Only the hosts of the two ends apply rules.
        let applies = problem.host.is_none()
            || here.any(|end| problem.ports.is_empty() || problem.ports.contains(&end.port));
        return applies.then(|| problem.clone());
    }
    if matches!(problem.kind(), Kind::NoDhcp | Kind::FewAddresses | Kind::Unmatched) {
        // Running VMs keep their addresses.
        return None;
    }
    if matches!(
        problem.kind(),
        Kind::NoAddress | Kind::DuplicateAddress | Kind::OutdatedLease | Kind::OtherAddress
    ) {
        return here.any(|end| problem.ports.contains(&end.port)).then(|| problem.clone());
    }
    let is_elsewhere = problem.is_local && here.clone().next().is_none();
    if is_elsewhere
        || matches!(problem.kind(), Kind::Exposed | Kind::StillOpen | Kind::LateLearning)
        || (problem.kind() == Kind::GuestTags && !uses_tunnels)
    {
        return None;
    }
    if problem.is_local && matches!(problem.kind(), Kind::CutOff | Kind::ComingUp) {
        return uses_tunnels.then(|| problem.clone());
    }
    if problem.ports.is_empty() {
        return path.has(problem).then(|| problem.clone());
    }
    // `verify` only notes a port's setting that may be intended. Here it stops the frames in question.
    let is_setting = problem.severity() == Severity::Note;
    let severity = if is_setting { Severity::Degraded } else { problem.severity() };
    let applies = here.any(|end| problem.ports.contains(&end.port))
        && (uses_tunnels || is_setting || problem.kind() == Kind::DuplicateMac);
    applies.then(|| Problem { severity: severity.into(), ..problem.clone() })
}

/// A host that an operator has taken out of the network keeps its bridge while VMs use it.
fn outside(topology: &v1::Topology, VmInterface { host, .. }: &VmInterface) -> Option<Problem> {
    let (network, (pool, _)) = (&topology.network, host.split_once('/')?);
    let Some(star) = topology.stars.iter().find(|star| star.pool == pool) else {
        let text = format!("network {network} does not span pool {pool}, so {host} has no tunnels");
        let remedy = format!("move the VM, or run `asterctl network update {network} --pool {pool}`");
        return Some(broken(Kind::LeftOut, Some(host), text, &remedy));
    };
    let member = star.members.iter().find(|member| member.host == *host);
    member.is_none_or(|member| member.standing() == v1::Standing::Leaving).then(|| {
        let remedy = format!("move the VM, or keep the host: `asterctl host undrain {host}`");
        broken(Kind::LeftOut, Some(host), format!("{host} is being removed, and has no tunnels"), &remedy)
    })
}

fn port_fault(end: &VmInterface) -> Option<Problem> {
    let VmInterface { host, port, error, .. } = end;
    if !error.is_empty() {
        let text = format!("the switch of {host} could not open port {port}: {error}");
        let remedy = "start the VM, or remove the port if the VM runs elsewhere";
        return Some(broken(Kind::InterfaceError, Some(host), text, remedy));
    }
    (end.is_link_up == Some(false) && !end.is_waiting).then(|| {
        let text = format!("the link of port {port} on {host} is down");
        broken(Kind::FramesLost, Some(host), text, "set the interface up, in the VM and on the host")
    })
}

/// Settings of two ports that exclude each other.
fn port_mismatch([from, to]: Ends<'_>) -> Option<Problem> {
    let (here, there, is_local) = (&from.port, &to.port, from.host == to.host);
    if here.is_empty() || there.is_empty() {
        return None;
    }
    let tag =
        |end: &VmInterface| end.vlan.map_or_else(|| "no VLAN tag".into(), |tag| format!("VLAN tag {tag}"));
    let (text, remedy) = if from.vlan != to.vlan {
        (
            format!("port {here} has {}, and port {there} {}", tag(from), tag(to)),
            "give both the same tag: `ovs-vsctl set port PORT tag=TAG`, or `clear port PORT tag`",
        )
    } else if is_local && from.is_protected && to.is_protected {
        (
            format!("ports {here} and {there} are both protected"),
            "run `ovs-vsctl set port PORT protected=false`",
        )
    } else {
        let (one, other) = from.mtu.zip(to.mtu).filter(|(one, other)| one != other)?;
        let text =
            format!("port {here} has MTU {one}, and port {there} MTU {other}: larger packets are lost");
        let problem = broken(Kind::FramesLost, None, text, "give both the MTU of the network");
        return Some(Problem { severity: Severity::Degraded.into(), ..problem });
    };
    Some(broken(Kind::FramesLost, None, text, remedy))
}

/// The database of a stopped switch still answers, with the BFD states that the switch wrote last.
fn stopped_switch(topology: &v1::Topology, member: &v1::Member) -> Option<Problem> {
    use v1::LinkState::{Down, Up};
    let host = &member.host;
    let uplinks = topology.links.iter().filter(|link| link.from == *host);
    let downlinks = topology.links.iter().filter(|link| link.to == *host);
    let states: Vec<_> = uplinks
        .map(|link| (link.state_at_from(), link.state_at_to()))
        .chain(downlinks.map(|link| (link.state_at_to(), link.state_at_from())))
        .collect();
    (states.contains(&(Up, Down)) && states.iter().all(|(_, peer)| *peer != Up)).then(|| {
        let text = format!(
            "{host}: ovs-vswitchd has stopped or hangs: it reports tunnels up that its peers have lost"
        );
        broken(Kind::Dead, Some(host), text, &format!("restart Open vSwitch on {host}"))
    })
}

/// Why a pool has no working star-center.
fn missing_center(topology: &v1::Topology, star: &v1::Star) -> Option<Problem> {
    let (pool, center) = (&star.pool, star.center.as_ref().map(|center| &center.holder));
    let alive = star.members.iter().filter(|it| it.health() != v1::Health::Dead && !it.address.is_empty());
    if alive.clone().any(|member| Some(&member.host) == center || Some(&member.host) == star.standby.as_ref())
    {
        return None;
    }
    let hosts: Vec<String> = alive.clone().map(|member| member.host.clone()).collect();
    if let Some(first) = hosts.first()
        && alive.clone().all(|member| member.standing() == v1::Standing::Disabled)
    {
        let text = format!(
            "pool {pool} has no working star-center, and all candidates are drained: {}",
            first_names(&hosts, 3)
        );
        return Some(broken(Kind::NoCenter, None, text, &format!("run `asterctl host undrain {first}`")));
    }
    let (center, network) = (center?, &topology.network);
    let why = if topology.resilience() == v1::Resilience::Single {
        "a network with single resilience has no standby"
    } else {
        "no standby is alive"
    };
    let text = format!("star-center {center} is dead, and {why}");
    let remedy =
        format!("bring it back, or wait for the election; `asterctl explain {network}` shows what delays it");
    Some(broken(Kind::Dead, Some(center), text, &remedy))
}

fn broken(kind: Kind, host: Option<&String>, text: String, remedy: &str) -> Problem {
    let (kind, severity) = (kind.into(), Severity::Broken.into());
    Problem { kind, severity, host: host.cloned(), text, remedy: remedy.into(), ..Problem::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::fixture::three_pools;

    fn port(host: &str, port: &str) -> VmInterface {
        VmInterface { host: host.into(), port: port.into(), ..VmInterface::default() }
    }

    fn texts(from: &VmInterface, to: &VmInterface, found: &v1::Verification) -> Vec<String> {
        let topology = three_pools();
        let path = Path::between(&topology, &from.host, &to.host);
        find(&topology, &path, [from, to], found, false).into_iter().map(|problem| problem.text).collect()
    }

    #[test]
    fn the_problem_of_a_port_affects_only_its_own_paths_through_tunnels() {
        let problem = broken(Kind::FramesLost, Some(&"p1/b".into()), "MTU".into(), "");
        let problems = vec![Problem { ports: vec!["big".into()], ..problem }];
        let found = v1::Verification { problems, ..Default::default() };
        assert_eq!(texts(&port("p1/c", "db"), &port("p1/b", "big"), &found), ["MTU"]);
        assert!(texts(&port("p1/c", "big"), &port("p1/b", "web"), &found).is_empty());
        assert!(texts(&port("p1/b", "big"), &port("p1/b", "web"), &found).is_empty());
    }

    #[test]
    fn a_bridge_beside_shared_tunnels_affects_only_the_vms_of_its_host() {
        for (kind, between_neighbours) in [(Kind::CutOff, 0), (Kind::FramesLost, 1)] {
            let problem =
                Problem { is_local: true, ..broken(kind, Some(&"p1/a".into()), "bridge".into(), "") };
            let found = v1::Verification { problems: vec![problem], ..Default::default() };
            assert_eq!(texts(&port("p1/b", "web"), &port("p1/a", "db"), &found), ["bridge"]);
            assert!(texts(&port("p1/b", "web"), &port("p1/c", "db"), &found).is_empty(), "p1/a forwards");
            assert_eq!(texts(&port("p1/a", "web"), &port("p1/a", "db"), &found).len(), between_neighbours);
        }
    }

    #[test]
    fn two_protected_ports_of_one_host_are_separated() {
        let [web, db] = ["web", "db"].map(|name| VmInterface { is_protected: true, ..port("p1/b", name) });
        assert_eq!(texts(&web, &db, &v1::Verification::default()), ["ports web and db are both protected"]);
    }

    #[test]
    fn a_pool_that_has_left_the_network_is_the_only_cause() {
        let found = texts(&port("p1/b", "web"), &port("p9/a", "db"), &v1::Verification::default());
        assert!(found.len() == 1 && found[0].contains("does not span pool p9"), "{found:?}");
    }

    #[test]
    fn a_truncated_verification_is_no_success() {
        let found = v1::Verification { broken: 1001, ..Default::default() };
        assert!(texts(&port("p1/b", "web"), &port("p1/c", "db"), &found)[0].contains("too many problems"));
    }
}
