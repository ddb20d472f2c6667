//! The third law: a wait succeeds exactly if the list of problems has nothing against its change.
//!
//! [`is_against`] says what counts against a change of a network. It reads only the list of the whole
//! cluster, and shares no code with the product's waits.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{NetworkId, NetworkState, PrivateNetwork};
use asterism_planner::verify::Severity;

use super::report::{Entry, Report};
use crate::sim::{Time, world::World};

/// How long a wait may go on for work that the list shows at most as a note: a test of packets of full size,
/// which gets 10 s, and the return of a bond.
const WORK: Duration = Duration::from_secs(14);

#[derive(Default)]
pub struct Waits {
    /// Since when the wait for each network has gone on without a reason in the list.
    unexplained_since: BTreeMap<NetworkId, Time>,
}

impl Waits {
    pub fn judge(&mut self, world: &mut World, report: &Report) -> Result<(), String> {
        let (state, earlier) = (world.consensus.state(), std::mem::take(&mut self.unexplained_since));
        for (id, wait) in &report.waits {
            let network = &state.networks()[id];
            match (wait, report.list.iter().find(|entry| is_against(state, network, entry))) {
                (None, Some(entry)) => {
                    return Err(format!("a wait for {} succeeds despite {}", network.name, entry.id));
                }
                (Some(why), None) => {
                    let since = earlier.get(id).copied().unwrap_or(world.now);
                    if since + WORK <= world.now {
                        return Err(format!("nothing is against {}, but its wait says: {why}", network.name));
                    }
                    self.unexplained_since.insert(*id, since);
                }
                (Some(_), Some(_)) => world.tally.count("waits that the list holds up"),
                (None, None) if report.passes() => {}
                (None, None) => world.tally.count("waits that succeed beside other problems"),
            }
        }
        Ok(())
    }
}

/// A problem is against a change if it costs VMs of the network their traffic, or if a part of the network is
/// broken or still coming up. Nobody waits for a host that does not answer. The list shows declared
/// maintenance as a note without victims, so that does not count either.
fn is_against(state: &NetworkState, network: &PrivateNetwork, entry: &Entry) -> bool {
    let problem = &entry.problem;
    let is_in_network = match (problem.network, problem.host) {
        (Some(_), _) => problem.networks().any(|id| id == network.id),
        (None, Some(host)) => network.spans(&state.hosts()[&host]),
        (None, None) => false,
    };
    let costs_traffic = entry.is_critical() && entry.harmed_networks.contains(&network.id);
    let is_unfinished = matches!(problem.severity, Severity::Broken | Severity::ComingUp);
    !entry.is_on_silent_host && (costs_traffic || is_in_network && is_unfinished)
}
