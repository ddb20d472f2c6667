//! Finds two hosts of the state that are one Open vSwitch, and blocks one of them.
//!
//! Each of their lanes would undo the other's writes. No value in the database can tell, since a clone has
//! the same ones. But a lane then sees a fence that this leader sent to the other host.

use std::collections::BTreeMap;

use asterism_model::{HostId, NetworkState, ObservedHost};

use super::lanes::Lanes;
use crate::{evidence::picture::Picture, reconciler::base::Context};

/// How often a host that shows the rows of another is claimed again, so that the other one can show its
/// fence. The first claim may have the same fence as the other host's.
const MAX_EXTRA_CLAIMS: u8 = 2;

#[derive(Default)]
pub struct Duplicates {
    /// For each blocked host, the one that stays.
    originals: BTreeMap<HostId, HostId>,
    /// How many of the [`MAX_EXTRA_CLAIMS`] each host has used.
    claims: BTreeMap<HostId, u8>,
}

impl Duplicates {
    pub fn contains(&self, host: HostId) -> bool {
        self.originals.contains_key(&host)
    }

    pub fn hosts(&self) -> impl Iterator<Item = HostId> {
        self.originals.keys().copied()
    }

    /// Examines a host's new picture. Returns a host that must be blocked, and why.
    pub fn find(
        &mut self,
        context: &Context,
        lanes: &Lanes,
        host: HostId,
        shown: &ObservedHost,
    ) -> Option<(HostId, String)> {
        let known = self.originals.get(&host).map(|original| [*original, host]);
        let both @ [original, duplicate] =
            known.or_else(|| pair_sharing_a_fence(context, lanes, host, shown))?;
        self.originals.insert(duplicate, original);
        let [original, label] = both.map(|host| context.state.host_label(host));
        let why = format!("it is the same Open vSwitch as {original}; run `asterctl host remove {label}`");
        Some((duplicate, why))
    }

    /// Whether a ready host must be claimed again before its first write, since it shows the rows of another.
    pub fn needs_claim(&mut self, state: &NetworkState, lanes: &Lanes, host: HostId) -> bool {
        let claims = self.claims.entry(host).or_default();
        let Some(shown) = lanes.picture(host).filter(|_| *claims < MAX_EXTRA_CLAIMS) else { return false };
        let has_bridge = |other: &Picture| shown.bridges.keys().any(|uuid| other.bridges.contains_key(uuid));
        // A new leader may reach the second entry first.
        let mut untried = lanes.iter().filter(|(_, lane)| lane.is_untried());
        let may_be_duplicate = !has_tunnels_of(state, host, shown)
            && (hosts_with_same_root_row(lanes, host, shown)
                .filter_map(|other| lanes.picture(other))
                .any(has_bridge)
                || untried.any(|(other, _)| has_tunnels_of(state, *other, shown)));
        *claims = if may_be_duplicate { *claims + 1 } else { MAX_EXTRA_CLAIMS };
        may_be_duplicate
    }

    /// Forgets a host that was removed or has another endpoint. Returns the hosts that it no longer blocks.
    pub fn forget(&mut self, host: HostId) -> Vec<HostId> {
        self.originals.remove(&host);
        let freed = self.originals.extract_if(.., |_, original| *original == host);
        let freed: Vec<HostId> = freed.map(|(duplicate, _)| duplicate).collect();
        self.claims.retain(|other, _| *other != host && !freed.contains(other));
        freed
    }
}

/// If the host shows a fence that was sent to another host: both hosts, in [`DuplicateOrder`].
fn pair_sharing_a_fence(
    context: &Context,
    lanes: &Lanes,
    host: HostId,
    shown: &ObservedHost,
) -> Option<[HostId; 2]> {
    let lane = lanes.get(host).filter(|lane| lane.evidence().answers())?;
    let is_new = lane.picture()?.fence != shown.fence;
    let revision = context.leadership.wrote(&shown.fence)?.revision;
    let has_sent = |sender: &HostId| lanes.get(*sender).is_some_and(|lane| lane.sent_revision() >= revision);
    if !is_new || has_sent(&host) {
        return None;
    }
    let mut both = [host, hosts_with_same_root_row(lanes, host, shown).find(has_sent)?];
    both.sort_by_key(|host| DuplicateOrder {
        lacks_tunnels: !has_tunnels_of(&context.state, *host, shown),
        host: *host,
    });
    Some(both)
}

/// Of two hosts that are one switch, the lesser stays: the one whose addresses the tunnels already use, or
/// else the one that was added first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DuplicateOrder {
    lacks_tunnels: bool,
    host: HostId,
}

/// The other hosts that answer and have the same root row.
fn hosts_with_same_root_row<'a>(
    lanes: &'a Lanes,
    host: HostId,
    shown: &'a ObservedHost,
) -> impl Iterator<Item = HostId> {
    let others = lanes.iter().filter(move |(other, lane)| **other != host && lane.evidence().answers());
    let same = others.filter(|(_, lane)| lane.picture().is_some_and(|its| its.root == shown.root));
    same.map(|(other, _)| *other)
}

/// Whether a tunnel starts at an address of the host.
fn has_tunnels_of(state: &NetworkState, host: HostId, shown: &ObservedHost) -> bool {
    let ports = shown.bridges.values().flat_map(|bridge| bridge.ports.values());
    let interfaces = ports.flat_map(|port| port.interfaces.values());
    let mut local = interfaces.filter_map(|interface| interface.options.get("local_ip")?.parse().ok());
    let transports = state.hosts().get(&host).into_iter().flat_map(|host| host.transports.values());
    local.any(|address: std::net::IpAddr| transports.clone().any(|it| it.address == address))
}
