//! The third law: a wait succeeds exactly if the list of problems has nothing against its change.
//!
//! [`is_against`] says what counts against a change of a network. It reads only the list of the whole
//! cluster, and shares no code with the product's waits.

use asterism_model::{NetworkState, PrivateNetwork, problem::Harm};
use asterism_planner::verify::{Kind, Severity};

use super::report::{Entry, Report};
use crate::sim::world::World;

pub fn judge(world: &mut World, report: &Report) -> Result<(), String> {
    let state = world.consensus.state();
    for (id, wait) in &report.waits {
        let network @ PrivateNetwork { name, .. } = &state.networks()[id];
        match (wait, report.list.iter().find(|entry| is_against(state, network, entry))) {
            (None, Some(entry)) => return Err(format!("a wait for {name} succeeds despite {}", entry.id)),
            (Some(why), None) => return Err(format!("nothing is against {name}, but its wait says: {why}")),
            (Some(_), Some(_)) => world.tally.count("waits that the list holds up"),
            (None, None) if report.passes() => {}
            (None, None) => world.tally.count("waits that succeed beside other problems"),
        }
    }
    Ok(())
}

/// A problem is against a change if it costs VMs of the network their traffic. So is a part of the network
/// that is still being worked on, is broken, or loses packets, even without VMs. Nobody waits for a host that
/// does not answer. The list shows declared maintenance as a note without victims, so that does not count.
fn is_against(state: &NetworkState, network: &PrivateNetwork, entry: &Entry) -> bool {
    let problem = &entry.problem;
    let loses_packets = problem.severity == Severity::Degraded
        && matches!(problem.kind, Kind::SickHost | Kind::SickPath | Kind::LossyLink);
    let is_in_network = match (problem.network, problem.host) {
        (Some(_), _) => problem.networks().any(|id| id == network.id),
        (None, Some(host)) => network.spans(&state.hosts()[&host]),
        (None, None) => loses_packets && problem.pools.iter().all(|pool| network.pools.contains_key(pool)),
    };
    let costs_traffic = entry.is_critical() && entry.harmed_networks.contains(&network.id);
    let is_unfit = problem.harm == Harm::Pending || problem.severity == Severity::Broken || loses_packets;
    !entry.is_on_silent_host && (costs_traffic || is_in_network && is_unfit)
}
