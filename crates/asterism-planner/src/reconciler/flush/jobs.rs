//! Which hosts must do what for a cause.

use asterism_model::{BfdState, HostId, NetworkId, NetworkState, trunk::is_trunk};

use super::{
    paths::Paths,
    triggers::{Cause, Due, Trigger},
};
use crate::{
    Tick,
    evidence::{TunnelEvidence, View},
    reconciler::hosts::Lanes,
    timing,
};

/// A leaf, the standby and the star-center of its pool, and those of the pool-center.
const LONGEST_PATH: usize = 5;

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
        mac: String,
    },
    /// Flushes the port with the tunnel to this peer.
    Flush(HostId),
    /// Follows each flush in a trunk. A member's bridge may have learned its own VMs on its link, from the
    /// frames that misled the trunk. Only members with VMs are flushed.
    FlushMembers,
    /// Flushes the trunk's end of this member's link.
    FlushLink,
}

impl Job {
    pub fn is_beacon(&self) -> bool {
        matches!(self, Self::Beacon { .. })
    }
}

type Assigned = Vec<(HostId, Job)>;

/// The jobs of a trigger. `None`: it is not due yet.
pub fn of(
    state: &NetworkState,
    lanes: &Lanes,
    paths: &Paths,
    Trigger { network, cause }: Trigger,
    due: Due,
    now: Tick,
) -> Option<Assigned> {
    let time = match due {
        Due::At(at) if at <= now => at,
        Due::WhenReported { down_since } => down_since,
        Due::At(_) | Due::Done => return None,
    };
    // A bond without a working member keeps its addresses, also after its last active one is removed.
    let other_member = |host, peer| {
        paths.uplink(network, host).filter(|last| last.peer == Some(peer))?;
        let view = lanes.view(network, host).filter(|view| view.link(peer).is_none())?;
        view.members(view.uplink()?.1).next()
    };
    let flush = |(host, peer)| (host, Job::Flush(other_member(host, peer).unwrap_or(peer)));
    let down_since =
        |host, peer| Some(lanes.view(network, host)?.evidence(peer).filter(|it| it.is_down())?.since);
    let both_paths =
        |host, left| paths.outdated_ports(network, host, left, down_since).into_iter().map(flush);
    let all_ports = |host| {
        let peers =
            lanes.picture(host).into_iter().flat_map(move |picture| View { picture, network }.peers());
        peers.map(move |peer| (host, Job::Flush(peer)))
    };
    let whole_network = || Vec::from_iter(lanes.hosts().into_iter().flat_map(all_ports));
    Some(match cause {
        // The network has become a mesh meanwhile.
        Cause::UplinkChanged { host, .. } if paths.uplink(network, host).is_none() => whole_network(),
        Cause::UplinkChanged { host, left } => {
            // The members keep what they have learned, also if the host's port is gone.
            both_paths(host, left).chain(is_trunk(network).then_some((host, Job::FlushMembers))).collect()
        }
        Cause::TunnelReturned { above, below } => {
            let peers = outdated_peers(lanes, paths, network, above, below, time)?;
            let mut jobs = Vec::from_iter(peers.into_iter().map(|peer| (above, Job::Flush(peer))));
            if !jobs.is_empty()
                && let Some(left) = paths.uplink(network, below)?.before
            {
                jobs.extend(both_paths(below, left));
            }
            jobs
        }
        Cause::Miswired { host, peer } => {
            paths.ports_around(network, host, peer).into_iter().map(flush).collect()
        }
        Cause::VmLeft(host) | Cause::VmLeftAgain(host) => {
            // A host that does not answer gets its job when it returns.
            let hosts =
                state.network_or_trunk(network).into_iter().flat_map(|mesh| state.participants_of(mesh));
            hosts.filter(|peer| peer.id != host).map(|peer| (peer.id, Job::Flush(host))).collect()
        }
        Cause::Rejoined | Cause::Overlap => whole_network(),
        Cause::VmUnplugged(host) => vec![(host, Job::FlushLink)],
        Cause::Rewired => Vec::new(),
        Cause::TemporaryVni(host, _) => all_ports(host).collect(),
        Cause::Unreported { host, peer } => vec![(host, Job::Flush(peer))],
        // The gateway has just been removed. Nothing is announced, but the hosts still need their flush.
        Cause::NewPath if state.networks().get(&network).is_some_and(|it| it.gateway.is_none()) => {
            whole_network()
        }
        Cause::NewPath | Cause::NewPathAgain => {
            let hosts = behind_gateway(state, network).into_iter();
            hosts
                .filter(|host| !may_be_frozen(lanes, network, *host))
                .map(|host| (host, Job::Announce))
                .collect()
        }
        Cause::IdleVms => {
            let hosts = behind_gateway(state, network).into_iter();
            let exits = hosts.filter_map(|host| Some((host, exit(lanes, network, host)?)));
            let beacons = |(host, exit)| {
                addresses(lanes, network, host).map(move |mac| (exit, Job::Beacon { host, mac: mac.clone() }))
            };
            exits.flat_map(beacons).collect()
        }
        Cause::BeaconRuns(host) => vec![(host, Job::StopBeacon)],
    })
}

/// The peers behind whose tunnels the upper of two hosts may still expect the VMs of the lower one. Their
/// tunnel was down `since` then. `None` until it is up again and the lower host shows which uplink it uses.
fn outdated_peers(
    lanes: &Lanes,
    paths: &Paths,
    network: NetworkId,
    above: HostId,
    below: HostId,
    since: Tick,
) -> Option<Vec<HostId>> {
    let upper = lanes.view(network, above)?;
    if upper.link(below).is_none() {
        return Some(Vec::new());
    }
    let lower = lanes.view(network, below).filter(|_| upper.lives(below))?;
    // The only path, or a path down from the host that is called the lower one here.
    let Some((_, bond)) = lower.port_to(above).filter(|(_, port)| port.interfaces.len() > 1) else {
        return Some(Vec::new());
    };
    let active = paths.uplink(network, below)?;
    if !lower.lives(above) || !lower.lives(active.peer?) {
        return None;
    }
    Some(if active.since + timing::BFD_SKEW < since {
        Vec::new()
    } else if active.peer != Some(above) {
        vec![below]
    } else {
        lower.members(bond).filter(|peer| upper.link(*peer).is_some()).collect()
    })
}

/// The hosts of a network with a gateway. Those of its pool come first, since a former root is among them.
fn behind_gateway(state: &NetworkState, network: NetworkId) -> Vec<HostId> {
    let Some(network) = state.networks().get(&network) else { return Vec::new() };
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
        let (_, uplink) = view.uplink()?;
        if view.uses_patch() {
            return Some(host);
        }
        let above = view.members(uplink).find(|peer| uplink.members() == 1 || view.sends_by(*peer))?;
        host = lanes.view(network, above)?.lives(host).then_some(above)?;
    }
    None
}

/// The MAC addresses of a host's VMs whose frames can reach the VLAN.
pub fn addresses(lanes: &Lanes, network: NetworkId, host: HostId) -> impl Iterator<Item = &String> {
    let bridge = lanes.view(network, host).and_then(View::bridge);
    let guests = bridge.into_iter().flat_map(|bridge| bridge.guests.values());
    let connected =
        guests.filter(|guest| guest.vlan.is_none() && !guest.is_protected && guest.error.is_none());
    connected.map(|guest| &guest.mac).filter(|mac| !mac.is_empty())
}
