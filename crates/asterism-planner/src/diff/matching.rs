//! Matches the ports of a bridge with those of its target by the tunnels that they share, so that members and
//! directions change in place.
//!
//! A tunnel that moves to another port is re-created. A plain port uses it at once, a bond only when its BFD
//! is up again, a second later. So the uplink port chooses first, and takes the port with most of its
//! members. A bond whose members become downlinks keeps the member that it forwards over.

use std::{
    collections::{BTreeMap, BTreeSet},
    ptr,
};

use asterism_model::{ObservedBridge, ObservedPort, PortRole, RowUuid, TargetBridge, TargetPort};

/// The ports of a bridge, paired with those of its target.
pub(super) struct Matches<'a> {
    pairs: BTreeMap<RowUuid, &'a TargetPort>,
    /// Ports of the target that are not there.
    pub missing: Vec<&'a TargetPort>,
}

impl<'a> Matches<'a> {
    /// Names in `foreign` are not available.
    pub fn of(bridge: &ObservedBridge, target: &'a TargetBridge, foreign: &BTreeSet<String>) -> Self {
        let uplink = target.ports.values().find(|port| port.role == PortRole::Uplink);
        let ours = || bridge.ports.iter().filter(|(_, port)| port.network == Some(target.network));
        let mut pairs: BTreeMap<RowUuid, &'a TargetPort> = BTreeMap::new();

        // Most members first; on a tie, the port with the preferred member.
        let shared = |port: &ObservedPort| {
            let is_member = |name: &String| port.interfaces.values().any(|it| it.name == *name);
            let mut found = uplink?.tunnels.iter().enumerate().filter(|(_, tunnel)| is_member(&tunnel.name));
            let (best, _) = found.next()?;
            Some((found.count(), std::cmp::Reverse(best)))
        };
        let best = ours().filter_map(|(uuid, port)| Some((shared(port)?, *uuid))).max();
        if let (Some((_, uuid)), Some(uplink)) = (best, uplink) {
            pairs.insert(uuid, uplink);
        }

        for (uuid, port) in ours() {
            if pairs.contains_key(uuid) {
                continue;
            }
            let downlinks = port.interfaces.values().filter_map(|it| {
                // All other ports of a target have one tunnel, and its name.
                let port = target.ports.get(&it.name)?;
                (port.role != PortRole::Uplink).then_some((it.name.as_str(), port))
            });
            let kept = downlinks.min_by_key(|(name, _)| (Some(*name) != port.active.as_deref(), *name));
            if let Some((_, wanted)) = kept {
                pairs.insert(*uuid, wanted);
            }
        }
        // An uplink port that loses all of its members for others changes them in one step too.
        if let Some(uplink) = uplink.filter(|uplink| best.is_none() && can_be_had(uplink, foreign)) {
            let mut spare = ours().filter(|(uuid, _)| !pairs.contains_key(uuid));
            let spare = spare.find(|(_, port)| port.is_protected == Some(true) || port.name == uplink.name);
            pairs.extend(spare.map(|(uuid, _)| (*uuid, uplink)));
        }
        let found: BTreeSet<*const TargetPort> = pairs.values().map(|port| ptr::from_ref(*port)).collect();
        let missing = target.ports.values().filter(|port| !found.contains(&ptr::from_ref(*port))).collect();
        Self { pairs, missing }
    }

    pub fn target_of(&self, port: RowUuid) -> Option<&'a TargetPort> {
        self.pairs.get(&port).copied()
    }
}

/// Whether the port can have any member.
fn can_be_had(port: &TargetPort, foreign: &BTreeSet<String>) -> bool {
    port.tunnels.iter().any(|tunnel| !foreign.contains(&tunnel.name))
}
