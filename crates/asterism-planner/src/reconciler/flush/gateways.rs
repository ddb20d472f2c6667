//! Makes physical switches relearn where a gateway's VMs are, and steers the standby back to the root.
//!
//! Switches of the site can't be flushed. They may have missed an announcement, or learned a VM from the late
//! frames of a former root. So after each change of a path, all hosts of the network flush our ports and
//! announce their VMs. Without the flush they would also announce outdated addresses, and a `balance-slb`
//! bond of a former gateway would drop their frames. Then the root announces all VMs with [`beacons`].

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{BfdState, HostId, NetworkId, NetworkState};

use super::{
    beacons,
    chores::{Chore, assign},
};
use crate::{
    FlapDamping, Tick,
    evidence::View,
    reconciler::{
        base::{Context, Outbox},
        hosts::Lanes,
        observers::{Observer, Seen, Task},
    },
    timing,
};

/// The pause before each round of a repair. The second corrects what slow switches have learned or missed
/// during the first. The last starts the beacons.
const ROUNDS: [Duration; 3] = [timing::RELEARNING, timing::SECOND_FLUSH, timing::RELEARNING];

#[derive(Default)]
pub struct Gateways {
    repairs: BTreeMap<NetworkId, Repair>,
    /// When standbys leave their patches.
    returns: BTreeMap<(NetworkId, HostId), Tick>,
    /// When roots stop their beacons, also those of an earlier leader.
    beacons: BTreeMap<(NetworkId, HostId), Tick>,
    /// How often the standby has returned since the network's choices got this revision.
    flaps: BTreeMap<NetworkId, (u64, FlapDamping)>,
}

struct Repair {
    /// The index of the next round.
    round: usize,
    at: Tick,
}

impl Observer for Gateways {
    fn observe(&mut self, context: &Context, lanes: &mut Lanes, Seen { host, before, now, .. }: Seen<'_>) {
        let Some(picture) = lanes.get(host).and_then(|lane| lane.picture().cloned()) else { return };
        let has_gateway =
            |id: &NetworkId| context.state.networks().get(id).is_some_and(|it| it.gateway.is_some());
        for network in picture.bridges.values().filter_map(|bridge| bridge.network).filter(has_gateway) {
            let view = View { picture: &picture, network };
            // A new leader does not know what happened without one.
            match before.map(|picture| View { picture, network }).filter(|it| !has_new_path(*it, view)) {
                Some(before) => {
                    for gone in beacons::departed(before, view) {
                        beacons::cancel(lanes, network, |mac| mac == gone);
                    }
                }
                None => self.repair(lanes, network, now),
            }
            if view.patch_port().is_none_or(|port| !port.has_beacon) {
                self.beacons.remove(&(network, host));
            } else if !picture.lags {
                self.beacons.entry((network, host)).or_insert(now + timing::BEACON);
            }
            if view.can_leave_patch() {
                let flaps = self.flaps.get(&network).map(|(_, flaps)| *flaps).unwrap_or_default();
                self.returns
                    .entry((network, host))
                    .or_insert(now + flaps.extend_timeout(timing::PATCH_HOLD, now));
            } else {
                self.returns.remove(&(network, host));
            }
        }
    }
}

impl Task for Gateways {
    fn follow_state(&mut self, context: &Context, _: &NetworkState, _: Tick) {
        let topologies = context.state.topologies();
        self.flaps.retain(|id, (revision, _)| topologies.get(id).is_some_and(|it| it.revision == *revision));
    }

    fn step(&mut self, context: &Context, lanes: &mut Lanes, _: &mut Outbox, now: Tick) {
        let state = &context.state;
        for ((network, host), _) in self.returns.extract_if(.., |_, at| *at <= now) {
            let Some(topology) = state.topologies().get(&network) else { continue };
            self.flaps.entry(network).or_insert((topology.revision, FlapDamping::default())).1.add(now, now);
            assign(lanes, host, network, Chore::Return);
        }
        for ((network, host), _) in self.beacons.extract_if(.., |_, at| *at <= now) {
            assign(lanes, host, network, Chore::StopBeacon);
        }
        self.repairs.retain(|id, repair| {
            let Some(network) = state.networks().get(id).filter(|it| it.gateway.is_some()) else {
                return false;
            };
            if repair.at <= now {
                let Some(pause) = ROUNDS.get(repair.round + 1) else {
                    beacons::start(lanes, state, network);
                    return false;
                };
                for host in state.participants_of(network) {
                    if !may_be_frozen(lanes, host.id, *id) {
                        assign(lanes, host.id, *id, Chore::Announce);
                    }
                }
                *repair = Repair { round: repair.round + 1, at: now + *pause };
            }
            true
        });
    }

    fn deadline(&self, _: &Lanes) -> Option<(Tick, &'static str)> {
        let times = self
            .repairs
            .values()
            .map(|repair| repair.at)
            .chain(self.returns.values().chain(self.beacons.values()).copied());
        times.min().map(|at| (at, "the paths to a gateway"))
    }
}

impl Gateways {
    /// A first round keeps its time, so that frequent changes can't postpone all announcements.
    fn repair(&mut self, lanes: &mut Lanes, network: NetworkId, now: Tick) {
        if self.repairs.get(&network).is_none_or(|repair| repair.round > 0) {
            beacons::cancel(lanes, network, |_| true);
            self.repairs.insert(network, Repair { round: 0, at: now + ROUNDS[0] });
        }
    }
}

/// Whether a peer has lost a tunnel that the host still shows as up. A frozen switch would announce when it
/// resumes, just as it learns outdated addresses from its last packets.
fn may_be_frozen(lanes: &Lanes, host: HostId, network: NetworkId) -> bool {
    let tunnels = |host| lanes.picture(host).into_iter().flat_map(move |it| it.tunnels_of(network));
    tunnels(host)
        .any(|(peer, state)| state == BfdState::Up && tunnels(peer).any(|it| it == (host, BfdState::Down)))
}

/// Whether a tunnel has come up, a bond has switched, or the host's way into the VLAN has changed.
fn has_new_path<'a>(before: View<'a>, after: View<'a>) -> bool {
    let network = after.network;
    let [then, now] = [before, after].map(|view| {
        let port = view.picture.vlan_ports.get(&network);
        let nics = port.and_then(|port| view.picture.site_bridges.get(&port.place.bridge)).map(|it| &it.nics);
        (view.patch_port().map(|port| (port.patch, port.uses_patch())), port, nics)
    });
    // An announcer makes a plain port a bond, which is no switch.
    let [left, taken] = [before, after].map(|view| {
        view.picture
            .ports_of(network)
            .find(|(_, port)| port.members() > 1)
            .and_then(|(_, it)| it.active.as_ref())
    });
    let mut up = after.picture.tunnels_of(network).filter(|(_, state)| *state == BfdState::Up);
    then != now || taken.is_some() && left != taken || up.any(|(peer, _)| !before.lives(peer))
}
