//! What a host does once, so that switches relearn the paths to and from a gateway.

use std::collections::BTreeSet;

use asterism_model::{
    BfdState, BondMode, NetworkId, ObservedPort, PortChange,
    gateway::{announcer_name, vlan_port_name},
};

use crate::{Picture, diff::Difference, scope::Scope};

/// In the order in which a host does them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Chore {
    /// The standby leaves its patch for its tunnel to the root.
    Return,
    /// All our ports clear their addresses. The bridge then knows only its own VMs.
    Flush,
    /// The uplink announces the known addresses.
    Announce,
}

#[derive(Debug, Default)]
pub(super) struct Chores {
    pub due: BTreeSet<(NetworkId, Chore)>,
    /// A transaction for these is in progress.
    pub sent: BTreeSet<(NetworkId, Chore)>,
}

impl Chores {
    /// Adds the next chore of each network in the scope that has no other change.
    pub fn send(&mut self, scope: &Scope, picture: &Picture, found: &mut Difference) {
        self.due.retain(|&(network, chore)| {
            let is_free = scope.contains(network) && !found.scope.contains(network);
            let Some(changes) = is_free.then(|| chore.changes(network, picture)).flatten() else {
                return true;
            };
            if !changes.is_empty() {
                found.diff.change_ports.extend(changes);
                found.scope.add(network);
                self.sent.insert((network, chore));
            }
            false
        });
    }
}

impl Chore {
    /// `None` while the uplink is open for a planned change.
    fn changes(self, network: NetworkId, picture: &Picture) -> Option<Vec<PortChange>> {
        let ports =
            || picture.ports_of(network).map(|(uuid, it)| (it, PortChange::none(uuid, &it.name, network)));
        let uplink = ports().find(|(port, _)| port.is_protected == Some(true) && !port.is_blocked);
        let working = |port: &ObservedPort| {
            port.interfaces.values().find(|it| it.bfd_state == BfdState::Up).map(|it| it.name.clone())
        };
        let change = match (self, uplink) {
            (Self::Flush, _) => {
                let vlan = picture.vlan_ports.get(&network);
                let vlan = vlan.map(|it| PortChange::none(it.port, &vlan_port_name(network), network));
                let all = ports().map(|(_, change)| change).chain(vlan);
                return Some(all.map(|change| PortChange { forgets: true, ..change }).collect());
            }
            (_, None) => None,
            (_, Some((port, _))) if matches!(port.mode, Some(BondMode::Ready | BondMode::Open)) => {
                return None;
            }
            (Self::Return, Some((port, change))) => working(port)
                .filter(|_| port.uses_patch())
                .map(|name| PortChange { primary: Some(name), ..change }),
            (Self::Announce, Some((port, change))) => {
                let can =
                    picture.can_bond && !picture.foreign_names.contains(announcer_name(network).as_str());
                let is_heard = port.patch.is_some() || working(port).is_some();
                (can && is_heard).then_some(PortChange { announces: true, ..change })
            }
        };
        Some(change.into_iter().collect())
    }
}
