//! Finds VMs that flood a network, from the counters of their ports.
//!
//! A flood delays BFD, and then looks like a fault of the transport. Counters can't tell it from a wanted
//! multicast stream. So it is only a note, and the first advice where tunnels fail.

use std::collections::{BTreeMap, BTreeSet};

use asterism_api::v1;
use asterism_model::problem::Harm;
use asterism_model::{NetworkId, NetworkState, firewall::Limits};
use asterism_planner::{
    verify::{Kind, Place, Problem},
    vms::{VmPort, running_ports},
};

use crate::{leader::LeadingView, monitoring::live::Meters};

/// What a switch that is short of time is mistaken for.
const OF_TRANSPORT: [Kind; 6] =
    [Kind::Saturated, Kind::LinkDown, Kind::CutOff, Kind::Dead, Kind::Flapping, Kind::SlowedBfd];
/// A VM that receives this many frames for each that it sends does not answer them.
const UNANSWERED: u64 = 4;

/// Frames per second, as the VM sees them.
#[derive(Clone, Copy)]
struct Frames {
    sent: u64,
    received: u64,
}

/// Adds the floods of all networks, or of `only` one. That of any network can disturb a host.
/// Counting costs time, so it starts only if a client has asked, or if tunnels fail.
pub fn add(
    state: &NetworkState,
    leading: &LeadingView,
    only: Option<NetworkId>,
    is_asked: bool,
    problems: &mut Vec<Problem>,
) {
    let is_of_transport = |problem: &Problem| OF_TRANSPORT.contains(&problem.kind);
    let is_wanted = is_asked || problems.iter().any(is_of_transport);
    let meters = if is_wanted { Meters::of(leading, false) } else { Meters::running(leading) };
    for (id, vms) in measure(leading, &meters) {
        // Limits name the VM themselves.
        let network = state.networks().get(&id);
        let network = network.filter(|it| it.active_firewall().is_none_or(|it| it.policy().limits.is_none()));
        let Some((network, (vm, frames))) = network.zip(flooder(&vms)) else { continue };
        let (name, port) = (&network.name, format!("port {} on {}", vm.port, state.host_label(vm.host)));

        let hosts = BTreeSet::from_iter(state.participants_of(network).map(|host| host.id));
        for problem in problems.iter_mut().filter(|it| is_of_transport(it) && it.remedy.is_empty()) {
            let Some(host) = problem.host.filter(|host| hosts.contains(host)) else { continue };
            let troubled = state.last_name(problem.network.unwrap_or(id));
            let usual = problem.kind.usual_remedy(&state.host_label(host), &troubled);
            problem.remedy = format!("first look at {port}, which floods network {name}; else {usual}");
        }
        if only.is_none_or(|only| only == id) {
            let text = format!("network {name}: {port} floods it with {} frames a second", frames.sent);
            let remedy = "look for a bridge or a scan in that VM; FIREWALL: Loops and floods".into();
            let note = Place::network(id).at(vm.host).problem(Harm::None, Kind::FramesLost, text, remedy);
            problems.push(Problem { ports: vec![vm.port.into()], is_local: true, ..note });
        }
    }
}

fn measure<'a>(
    leading: &'a LeadingView,
    meters: &Meters<'_>,
) -> BTreeMap<NetworkId, Vec<(VmPort<'a>, Frames)>> {
    let count = |rate: Option<v1::Rate>| rate.unwrap_or_default().packets_per_second;
    let mut networks: BTreeMap<NetworkId, Vec<_>> = BTreeMap::new();
    for lane in &*leading.lanes {
        for (vm, traffic) in running_ports(lane).map_while(|vm| Some((vm, meters.vm(vm.host, vm.port)?))) {
            let frames = Frames { sent: count(traffic.sent), received: count(traffic.received) };
            networks.entry(vm.network).or_default().push((vm, frames));
        }
    }
    networks
}

/// The busiest sender of a network, if most quiet VMs get many frames that they don't answer. With a single
/// such VM, that could be unicast. What exceeds the VMs' own frames comes through a gateway.
fn flooder<Vm>(vms: &[(Vm, Frames)]) -> Option<&(Vm, Frames)> {
    let least = u64::from(Limits::default().max_broadcasts);
    let busiest =
        vms.iter().max_by_key(|(_, frames)| frames.sent).filter(|(_, frames)| frames.sent > least)?;
    let all = || vms.iter().map(|(_, frames)| frames);
    let sent = all().map(|it| it.sent).fold(0, u64::saturating_add);
    let quiet = || all().filter(|it| it.sent < busiest.1.sent / 2);
    // Hosts count at different times, so the comparison with `sent` has a margin.
    let is_flooded =
        |it: &&Frames| it.received > least && it.received / UNANSWERED >= it.sent && it.received / 2 <= sent;
    let flooded = quiet().filter(is_flooded).count();
    (flooded >= 2 && 2 * flooded > quiet().count()).then_some(busiest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_frames_that_reach_most_vms_unanswered_are_a_flood() {
        for (case, rates, expected) in [
            ("a loop", &[(60, 1700), (850, 900), (840, 900), (60, 1700)][..], Some(1)),
            ("a scan of which most is lost", &[(90_000, 5), (5, 4000), (5, 3000)], Some(0)),
            ("a few broadcasts", &[(150, 0), (0, 150), (0, 150)], None),
            ("an upload", &[(9000, 900), (900, 9000), (0, 0)], None),
            ("a server", &[(3000, 3000), (1000, 1000), (1000, 1000), (1000, 1000)], None),
            ("downloads through a gateway", &[(900, 9000), (400, 4000), (400, 4000)], None),
        ] {
            let vms =
                Vec::from_iter(rates.iter().map(|&(sent, received)| Frames { sent, received }).enumerate());
            assert_eq!(flooder(&vms).map(|(vm, _)| *vm), expected, "{case}");
        }
    }
}
