//! Finds two hosts of the state that are one Open vSwitch, and blocks one of them.
//!
//! Their lanes would rewrite the database in turns. No value in it can tell, since a cloned database has the
//! same ones. But a lane then sees a fence that this leader sent to the other host.

use std::{collections::BTreeMap, sync::Arc};

use asterism_model::{HostId, NetworkState, ObservedHost};

use super::lanes::Lanes;
use crate::{Tick, reconciler::base::Context, timing};

/// The number of such claims. The first may have the same fence as the other host's.
const CLAIMS: u8 = 2;

/// Whether a host is another one under a second name.
#[derive(Debug)]
pub enum Twin {
    /// Not as far as is known, after so many claims to find out.
    No(u8),
    Of {
        host: HostId,
        why: String,
    },
}

impl Default for Twin {
    fn default() -> Self {
        Self::No(0)
    }
}

impl Twin {
    /// Why the host is blocked.
    pub fn why(&self) -> Option<&str> {
        match self {
            Self::No(_) => None,
            Self::Of { why, .. } => Some(why),
        }
    }

    /// The picture without the other host's tunnels and VMs.
    pub fn own_rows(&self, picture: Arc<ObservedHost>) -> Arc<ObservedHost> {
        match self {
            Self::No(_) => picture,
            Self::Of { .. } => Arc::new(ObservedHost {
                bridges: BTreeMap::new(),
                vlan_ports: BTreeMap::new(),
                ..ObservedHost::clone(&picture)
            }),
        }
    }
}

/// Examines a host's new picture before its lane takes it. Returns a host that is blocked from now on.
pub fn find_duplicate(
    context: &Context,
    lanes: &mut Lanes,
    host: HostId,
    shown: &ObservedHost,
) -> Option<HostId> {
    let lane = lanes.get(host).filter(|lane| lane.evidence().answers() && lane.twin().why().is_none())?;
    let is_new = lane.picture()?.fence != shown.fence;
    let fence =
        context.leadership.wrote(&shown.fence).filter(|it| is_new && it.revision > lane.sent_revision())?;
    let has_sent = |other: &HostId| lanes.get(*other).is_some_and(|it| it.sent_revision() >= fence.revision);
    let other = with_root(lanes, host, shown).find(has_sent)?;
    // The one that the tunnels belong to stays, or else the older one.
    let mut both = [host, other];
    both.sort_by_key(|host| (!has_tunnels_of(&context.state, *host, shown), *host));
    let [first, second] = both;
    let [first_label, label] = both.map(|host| context.state.host_label(host));
    let why = format!("it is the same Open vSwitch as {first_label}; run `asterctl host remove {label}`");
    lanes.get_mut(second)?.set_twin(Twin::Of { host: first, why });
    Some(second)
}

/// Delays the first write to a host that shows the bridges or tunnels of another.
pub fn test_duplicate(state: &NetworkState, lanes: &mut Lanes, host: HostId, now: Tick) {
    let Some(lane) = lanes.get(host).filter(|lane| lane.is_ready()) else { return };
    let (Twin::No(claims @ ..CLAIMS), Some(shown)) = (lane.twin(), lane.picture()) else { return };
    let has_bridge = |other: HostId| {
        lanes
            .picture(other)
            .is_some_and(|its| shown.bridges.keys().any(|uuid| its.bridges.contains_key(uuid)))
    };
    // A new leader may reach the second entry first.
    let untried = || lanes.iter().filter(|(_, lane)| lane.is_untried());
    let is_suspect = !has_tunnels_of(state, host, shown)
        && (with_root(lanes, host, shown).any(has_bridge)
            || untried().any(|(other, _)| has_tunnels_of(state, *other, shown)));
    let claims = if is_suspect { claims + 1 } else { CLAIMS };
    let Some(lane) = lanes.get_mut(host) else { return };
    lane.set_twin(Twin::No(claims));
    if is_suspect {
        lane.unclaim(now + timing::RECLAIM);
    }
}

/// Forgets what is known about a host that was removed or has another endpoint. Returns the hosts that are no
/// longer blocked because of it.
pub fn forget_duplicates(lanes: &mut Lanes, host: HostId) -> Vec<HostId> {
    let mut freed = Vec::new();
    for (id, lane) in lanes.iter_mut() {
        let is_its_twin = matches!(*lane.twin(), Twin::Of { host: first, .. } if first == host);
        if is_its_twin || *id == host {
            lane.set_twin(Twin::default());
            freed.extend(is_its_twin.then_some(*id));
        }
    }
    freed
}

/// The other hosts that answer, are not blocked as twins, and have the same root row.
fn with_root<'a>(lanes: &'a Lanes, host: HostId, shown: &'a ObservedHost) -> impl Iterator<Item = HostId> {
    let others = lanes.iter().filter(move |(other, lane)| **other != host && lane.evidence().answers());
    let same = others.filter(|(_, lane)| lane.picture().is_some_and(|its| its.root == shown.root));
    same.filter(|(_, lane)| lane.twin().why().is_none()).map(|(other, _)| *other)
}

/// Whether a tunnel starts at an address of the host.
fn has_tunnels_of(state: &NetworkState, host: HostId, shown: &ObservedHost) -> bool {
    let ports = shown.bridges.values().flat_map(|bridge| bridge.ports.values());
    let interfaces = ports.flat_map(|port| port.interfaces.values());
    let mut local = interfaces.filter_map(|interface| interface.options.get("local_ip")?.parse().ok());
    let transports = state.hosts().get(&host).into_iter().flat_map(|host| host.transports.values());
    local.any(|address: std::net::IpAddr| transports.clone().any(|it| it.address == address))
}
