//! Announces a gateway's VMs from the inventory, at the end of a repair.
//!
//! A bond announces only what its switch has learned. A switch that has restarted, or has received its own
//! announcements through the VLAN, knows no idle VM. So the root sends one frame for each VM, with a
//! [beacon](asterism_model::ObservedPort::has_beacon).

use std::collections::BTreeSet;

use asterism_model::{HostId, NetworkId, NetworkState, PrivateNetwork, target::tunnel_peer};

use super::chores::{Chore, assign};
use crate::{evidence::View, reconciler::hosts::Lanes};

/// A leaf, the standby and the star-center of its pool, and those of the pool-center.
const LONGEST_PATH: usize = 5;

pub fn start(lanes: &mut Lanes, state: &NetworkState, network: &PrivateNetwork) {
    for host in state.participants_of(network) {
        let Some((view, exit)) = lanes.view(network.id, host.id).zip(exit(lanes, network.id, host.id)) else {
            continue;
        };
        let is_remote = state.hosts().get(&exit).is_some_and(|exit| exit.pool != host.pool);
        for mac in addresses(view) {
            assign(lanes, exit, network.id, Chore::StartBeacon { is_remote, mac });
        }
    }
}

/// The addresses of VMs that have left a host. They may be on the VLAN itself now.
pub fn departed(before: View<'_>, after: View<'_>) -> BTreeSet<String> {
    if before.bridge().map(|it| &it.guests) == after.bridge().map(|it| &it.guests) {
        return BTreeSet::new();
    }
    &addresses(before) - &addresses(after)
}

pub fn cancel(lanes: &mut Lanes, network: NetworkId, is_outdated: impl Fn(&str) -> bool) {
    for (_, lane) in lanes.iter_mut() {
        lane.flushes_mut().chores.cancel_beacons(network, &is_outdated);
    }
}

/// The host through whose patch the frames of this one leave. `None` if a host on the way does not answer.
fn exit(lanes: &Lanes, network: NetworkId, mut host: HostId) -> Option<HostId> {
    for _ in 0..LONGEST_PATH {
        let (_, uplink) = lanes.view(network, host)?.uplink()?;
        if uplink.uses_patch() {
            return Some(host);
        }
        let only = uplink.interfaces.values().next().filter(|_| uplink.members() == 1);
        let above = tunnel_peer(network, only.map(|it| &it.name).or(uplink.active.as_ref())?)?;
        host = lanes.view(network, above)?.lives(host).then_some(above)?;
    }
    None
}

/// The MAC addresses of the VMs whose frames can reach the VLAN.
fn addresses(view: View<'_>) -> BTreeSet<String> {
    let guests = view.bridge().into_iter().flat_map(|bridge| bridge.guests.values());
    guests
        .filter(|it| !it.mac.is_empty() && it.vlan.is_none() && !it.is_protected && it.error.is_none())
        .map(|guest| guest.mac.clone())
        .collect()
}
