//! Which hosts must do what for a cause.

use asterism_model::{BfdState, HostId, NetworkId, NetworkState};

use super::{
    new_paths::has_gateway,
    triggers::{Cause, Change, Trigger},
};
use crate::{
    evidence::{TunnelEvidence, View},
    reconciler::hosts::Lanes,
};

/// A leaf, the standby and the star-center of its pool, and those of the pool-center.
pub const LONGEST_PATH: usize = 5;

/// What a host does once in a network, in this order.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Job {
    StopBeacon,
    /// Flushes all our ports, and announces the other addresses on the uplink: the host's own VMs. Without
    /// the flush it would announce outdated ones too, and a former gateway's `balance-slb` bond would drop
    /// frames.
    Announce,
    /// The root announces a VM of this host.
    Beacon {
        host: HostId,
        /// That of the VM, which may be a member of the flushed trunk.
        network: NetworkId,
        mac: String,
    },
    /// Flushes the port with the tunnel to this peer.
    Flush(HostId),
    FlushTunnels,
    /// Flushes the members' ends of all links with VMs. A bridge may have learned its own VMs there.
    FlushMemberEnds,
    /// Flushes the trunk's ends of all links with VMs. The trunk's bridge then knows no more than the others.
    FlushTrunkEnds,
    /// Flushes the trunk's ends of all links. They may have VMs that left while no leader saw the host.
    FlushAllTrunkEnds,
    /// Flushes the trunk's end of this member's link.
    FlushTrunkEnd,
    /// Flushes its other end.
    FlushMemberEnd,
}

impl Job {
    pub fn is_beacon(&self) -> bool {
        matches!(self, Self::Beacon { .. })
    }
}

/// The jobs of a trigger. A host that does not answer does its jobs when it returns.
pub fn of(state: &NetworkState, lanes: &Lanes, Trigger { network, cause }: Trigger) -> Vec<(HostId, Job)> {
    let owner = state.network_or_trunk(network);
    let hosts = owner.into_iter().flat_map(|owner| state.participants_of(owner)).map(|host| host.id);
    match cause {
        Cause::Change(Change::NewPath, _) => {
            let mut jobs = Vec::new();
            for host in hosts {
                jobs.extend([(host, Job::FlushTunnels), (host, Job::FlushMemberEnds)]);
                // An announcement needs the addresses at the trunk's end.
                if !has_gateway(state, network) {
                    jobs.push((host, Job::FlushTrunkEnds));
                } else if !may_be_frozen(lanes, network, host) {
                    jobs.push((host, Job::Announce));
                }
            }
            jobs
        }
        Cause::Change(Change::VmUnplugged(host), _) => vec![(host, Job::FlushTrunkEnd)],
        Cause::Change(Change::VmArrived(host), _) => vec![(host, Job::FlushMemberEnd)],
        Cause::Change(Change::VmLeft { host, peer }, _) | Cause::Unreported { host, peer } => {
            vec![(host, Job::Flush(peer))]
        }
        Cause::IdleVms => {
            let hosts = behind_gateway(state, network).into_iter();
            let exits = hosts.filter_map(|host| Some((host, exit(lanes, network, host)?)));
            let beacons = |(host, exit)| {
                addresses(lanes, host, move |member| state.owner_id(member) == network)
                    .map(move |(network, mac)| (exit, Job::Beacon { host, network, mac: mac.clone() }))
            };
            exits.flat_map(beacons).collect()
        }
        Cause::BeaconRuns(host) => vec![(host, Job::StopBeacon)],
    }
}

/// The hosts of a network with a gateway. Those of its pool come first, since a former root is among them.
fn behind_gateway(state: &NetworkState, network: NetworkId) -> Vec<HostId> {
    let Some(network) = state.network_or_trunk(network) else { return Vec::new() };
    let Some((pool, _)) = state.gateway_of(network) else { return Vec::new() };
    let mut hosts = Vec::from_iter(state.participants_of(network));
    hosts.sort_by_key(|host| host.pool != pool);
    hosts.into_iter().map(|host| host.id).collect()
}

/// Whether a peer has lost a tunnel that the host still shows as up. A frozen switch would announce when it
/// resumes, just as it learns outdated addresses from its last packets.
fn may_be_frozen(lanes: &Lanes, network: NetworkId, host: HostId) -> bool {
    let far_end = |peer| lanes.picture(peer)?.tunnels().get(network, host);
    let mut tunnels = lanes.picture(host).into_iter().flat_map(|picture| picture.tunnels().of(network));
    tunnels.any(|near| near.state == BfdState::Up && far_end(near.peer).is_some_and(TunnelEvidence::is_down))
}

/// The host through whose patch the frames of this one leave. `None` if a host on the way does not answer.
pub fn exit(lanes: &Lanes, network: NetworkId, mut host: HostId) -> Option<HostId> {
    for _ in 0..LONGEST_PATH {
        let view = lanes.view(network, host)?;
        if view.uplink().is_some() && view.uses_patch() {
            return Some(host);
        }
        let above = next_hop(view)?;
        host = lanes.view(network, above)?.lives(host).then_some(above)?;
    }
    None
}

/// The host to which a host of stars sends towards the root. `None` for the root, for a standby that sends
/// into the VLAN, and for a bond that reports no member.
pub fn next_hop(view: View<'_>) -> Option<HostId> {
    let (_, uplink) = view.uplink()?;
    view.members(uplink).find(|peer| uplink.members() == 1 || view.sends_by(*peer))
}

/// The networks and MAC addresses of a host's VMs whose frames can reach a VLAN.
pub fn addresses(
    lanes: &Lanes,
    host: HostId,
    is_wanted: impl Fn(NetworkId) -> bool,
) -> impl Iterator<Item = (NetworkId, &String)> {
    let bridges = lanes.picture(host).into_iter().flat_map(|picture| picture.bridges.values());
    bridges
        .filter_map(move |bridge| Some((bridge.network.filter(|it| is_wanted(*it))?, bridge)))
        .flat_map(|(network, bridge)| bridge.guests.values().map(move |guest| (network, guest)))
        .filter(|(_, it)| it.vlan.is_none() && !it.is_protected && it.error.is_none() && !it.mac.is_empty())
        .map(|(network, guest)| (network, &guest.mac))
}
