//! Matches the ports of a bridge with those of its target by the tunnels that they share, so that members and
//! directions change in place.
//!
//! A tunnel that moves to another port is re-created. A plain port uses it at once, a bond only when its BFD
//! is up again, a second later. So the uplink port chooses first, and takes the port with most of its
//! members. A bond whose members become downlinks keeps the member that it forwards over.

use std::{cmp::Reverse, collections::BTreeSet, ptr};

use asterism_model::{ObservedBridge, ObservedPort, PortRole, TargetBridge, TargetPort};

/// The ports of a bridge, paired with those of its target.
pub(super) struct Matches<'a> {
    /// The target of each port, in the order of the bridge's ports.
    pub targets: Vec<Option<&'a TargetPort>>,
    /// Ports of the target that are not there.
    pub missing: Vec<&'a TargetPort>,
}

impl<'a> Matches<'a> {
    /// Names in `foreign` are not available.
    pub fn of(bridge: &ObservedBridge, target: &'a TargetBridge, foreign: &BTreeSet<String>) -> Self {
        let ours = || bridge.ports.values().enumerate().filter(|(_, it)| it.network == Some(target.network));
        let mut targets = vec![None; bridge.ports.len()];
        for (place, port) in ours() {
            targets[place] = plain_target(port, target);
        }
        if let Some(uplink) = target.ports.values().find(|port| port.role == PortRole::Uplink) {
            let best = ours().filter_map(|(place, port)| Some((shared(port, uplink)?, place))).max();
            // An uplink port that loses all of its members for others changes them in one step too.
            let spare = || {
                let mut spare = ours().filter(|(place, _)| targets[*place].is_none());
                let spare = spare.find(|(_, it)| it.is_protected == Some(true) || it.name == uplink.name);
                spare.filter(|_| can_be_had(uplink, foreign)).map(|(place, _)| place)
            };
            if let Some(place) = best.map(|(_, place)| place).or_else(spare) {
                targets[place] = Some(uplink);
            }
        }
        let mut found = Vec::with_capacity(targets.len());
        found.extend(targets.iter().flatten().map(|port| ptr::from_ref(*port)));
        found.sort_unstable();
        let is_missing = |port: &&TargetPort| found.binary_search(&ptr::from_ref(*port)).is_err();
        let missing = target.ports.values().filter(is_missing).collect();
        Self { targets, missing }
    }
}

/// The target other than the uplink that has one of the port's tunnels, preferably the active one.
fn plain_target<'a>(port: &ObservedPort, target: &'a TargetBridge) -> Option<&'a TargetPort> {
    // Each of these targets has one tunnel, and its name.
    let targets = port.interfaces.values().filter_map(|it| target.ports.get(&it.name));
    let targets = targets.filter(|target| target.role != PortRole::Uplink);
    targets.min_by_key(|target| (Some(target.name.as_str()) != port.active.as_deref(), &target.name))
}

/// How well a port matches the uplink: by the number of shared members, then by their preference.
fn shared(port: &ObservedPort, uplink: &TargetPort) -> Option<(usize, Reverse<usize>)> {
    let is_member = |name: &str| port.interfaces.values().any(|it| it.name == name);
    let members = uplink.tunnels.iter().map(|tunnel| is_member(&tunnel.name));
    let mut found = members
        .chain([uplink.has_patch && port.patch.is_some()])
        .enumerate()
        .filter(|(_, is_shared)| *is_shared);
    let (best, _) = found.next()?;
    Some((found.count(), Reverse(best)))
}

/// Whether the port can have any member.
fn can_be_had(port: &TargetPort, foreign: &BTreeSet<String>) -> bool {
    port.has_patch || port.tunnels.iter().any(|tunnel| !foreign.contains(tunnel.name.as_str()))
}
