//! Turns a trigger into jobs: which host must flush or announce what.
//!
//! A network with its own tunnels has one bridge on each host. With shared tunnels, the tunnels are in the
//! bridge of a *trunk*. The VMs are in the bridges of the trunk's *members*, and a *link* (a pair of patch
//! ports) joins each of these to the trunk's bridge:
//!
//! ```text
//!        the member's bridge                   the trunk's bridge
//!      +---------------------+             +------------------------+
//! VM --+                     |    link     |                        +-- tunnel
//!      |         member side o-------------o trunk side             |
//! VM --+                     |             |                        +-- tunnel
//!      +---------------------+             +------------------------+
//! ```
//!
//! Each bridge learns addresses by itself, so each side of a link has its own flush:
//!
//! | side | has learned | is wrong when |
//! |---|---|---|
//! | member side | the VMs on other hosts | such a VM has come to this host |
//! | trunk side | the member's VMs on this host | such a VM has left this host |

use asterism_model::{BfdState, HostId, NetworkId, NetworkState};

use super::{
    new_paths::has_gateway,
    triggers::{FlushCause, ForwardingChange, Trigger},
};
use crate::{
    evidence::{TunnelEvidence, View},
    reconciler::hosts::Lanes,
};

/// The most hosts on a way to the root: a leaf, the standby and the star-center of its pool, and the standby
/// and the star-center of the pool-center. The limit also ends a walk through pictures that show a circle.
pub const MAX_HOSTS_TO_ROOT: usize = 5;

/// What a host does once in a network.
///
/// The order of the variants is the order in which a host's jobs are added to a transaction. The first three
/// change the uplink, and wait if the transaction already changes their network. A plain flush before them
/// would thus postpone them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum FlushJob {
    /// Removes the settings by which this host has sent beacons.
    StopBeacon,
    /// Flushes all our ports, and announces the remaining addresses on the uplink: the host's own VMs.
    /// Without the flush, the host would announce outdated addresses too, and a former gateway's
    /// `balance-slb` bond would take them for its own, and drop their incoming frames.
    Announce,
    /// The root sends one frame with a VM's MAC address into the gateway's VLAN.
    Beacon {
        /// The host on which the VM runs.
        host: HostId,
        /// The VM's network, which may be a member of the flushed trunk.
        network: NetworkId,
        mac: String,
    },
    /// Flushes the port with the tunnel to this peer.
    FlushTunnelTo(HostId),
    /// Flushes all of the network's tunnel ports.
    FlushAllTunnels,
    /// In a trunk: flushes the member side of each link whose member has VMs on this host. The member's
    /// bridge may have learned its own VMs there.
    FlushMemberSideOfLinksWithVms,
    /// In a trunk: flushes the trunk side of each link whose member has VMs on this host. The trunk's bridge
    /// then knows no more than the bridges of other hosts.
    FlushTrunkSideOfLinksWithVms,
    /// In a trunk: flushes the trunk side of every link, also of members without VMs. The trunk's bridge may
    /// still know VMs that left while no leader saw the host.
    FlushTrunkSideOfAllLinks,
    /// In a member: flushes the trunk side of its link, since a VM has left the member's bridge.
    FlushTrunkSideOfOneLink,
    /// In a member: flushes the member side of its link, since a VM has come to the member's bridge.
    FlushMemberSideOfOneLink,
}

impl FlushJob {
    pub fn is_beacon(&self) -> bool {
        matches!(self, Self::Beacon { .. })
    }
}

/// The jobs of a trigger. A host that does not answer does its jobs when it returns.
pub fn of(
    state: &NetworkState,
    lanes: &Lanes,
    Trigger { network, cause }: Trigger,
) -> Vec<(HostId, FlushJob)> {
    let owner = state.network_or_trunk(network);
    let hosts = owner.into_iter().flat_map(|owner| state.participants_of(owner)).map(|host| host.id);
    match cause {
        FlushCause::Change(ForwardingChange::NewPath | ForwardingChange::UntracedMove, _) => {
            let mut jobs = Vec::new();
            for host in hosts {
                jobs.extend([
                    (host, FlushJob::FlushAllTunnels),
                    (host, FlushJob::FlushMemberSideOfLinksWithVms),
                ]);
                // An announcement needs the addresses that the trunk side has learned.
                if !has_gateway(state, network) {
                    jobs.push((host, FlushJob::FlushTrunkSideOfLinksWithVms));
                } else if !may_be_frozen(lanes, network, host) {
                    jobs.push((host, FlushJob::Announce));
                }
            }
            jobs
        }
        FlushCause::Change(ForwardingChange::VmUnplugged(host), _) => {
            vec![(host, FlushJob::FlushTrunkSideOfOneLink)]
        }
        FlushCause::Change(ForwardingChange::VmArrived(host), _) => {
            vec![(host, FlushJob::FlushMemberSideOfOneLink)]
        }
        FlushCause::Change(ForwardingChange::VmLeft { host, peer }, _)
        | FlushCause::Unreported { host, peer } => {
            vec![(host, FlushJob::FlushTunnelTo(peer))]
        }
        FlushCause::IdleVms => {
            let hosts = behind_gateway(state, network).into_iter();
            let exits = hosts.filter_map(|host| Some((host, gateway_host(lanes, network, host)?)));
            let beacons = |(host, gateway_host)| {
                addresses(lanes, host, move |member| state.owner_id(member) == network).map(
                    move |(network, mac)| {
                        (gateway_host, FlushJob::Beacon { host, network, mac: mac.clone() })
                    },
                )
            };
            exits.flat_map(beacons).collect()
        }
        FlushCause::BeaconRuns(host) => vec![(host, FlushJob::StopBeacon)],
    }
}

/// The hosts of a network with a gateway. The hosts of the gateway's pool come first, since a former root is
/// among them.
fn behind_gateway(state: &NetworkState, network: NetworkId) -> Vec<HostId> {
    let Some(network) = state.network_or_trunk(network) else { return Vec::new() };
    let Some((pool, _)) = state.gateway_of(network) else { return Vec::new() };
    let mut hosts = Vec::from_iter(state.participants_of(network));
    hosts.sort_by_key(|host| host.pool != pool);
    hosts.into_iter().map(|host| host.id).collect()
}

/// Whether the host still shows a tunnel as up, although its peer has lost it or the host was judged dead. A
/// frozen switch would announce when it resumes, just as it learns outdated addresses from its last packets.
pub fn may_be_frozen(lanes: &Lanes, network: NetworkId, host: HostId) -> bool {
    let far_end = |peer| lanes.picture(peer)?.tunnels().get(network, host);
    // The election that follows the verdict replaces the peers' ends.
    let is_given_up = lanes.get(host).is_some_and(|lane| lane.evidence().given_up.is_some());
    let is_lost = |peer| is_given_up || far_end(peer).is_some_and(TunnelEvidence::is_down);
    let mut tunnels = lanes.picture(host).into_iter().flat_map(|picture| picture.tunnels().of(network));
    tunnels.any(|near| near.state == BfdState::Up && is_lost(near.peer))
}

/// The host through whose patch the frames of `host` reach the VLAN. `None` if a host on the way does not
/// answer.
pub fn gateway_host(lanes: &Lanes, network: NetworkId, mut host: HostId) -> Option<HostId> {
    for _ in 0..MAX_HOSTS_TO_ROOT {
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
