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
    /// All our ports clear their addresses, and the uplink announces the others: the host's own VMs. Between
    /// two transactions, the switch could learn an outdated address again.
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
        let uplink =
            picture.ports_of(network).find(|(_, port)| port.is_protected == Some(true) && !port.is_blocked);
        let working = |port: &ObservedPort| {
            port.interfaces.values().find(|it| it.bfd_state == BfdState::Up).map(|it| it.name.clone())
        };
        if uplink.is_some_and(|(_, port)| matches!(port.mode, Some(BondMode::Ready | BondMode::Open))) {
            return None;
        }
        let unchanged = |row, name: &str| PortChange::none(row, name, network);
        Some(match self {
            Self::Return => {
                Vec::from_iter(uplink.filter(|(_, port)| port.uses_patch()).and_then(|(row, port)| {
                    Some(PortChange { primary: Some(working(port)?), ..unchanged(row, &port.name) })
                }))
            }
            Self::Announce => {
                let can =
                    picture.can_bond && !picture.foreign_names.contains(announcer_name(network).as_str());
                let heard =
                    uplink.filter(|(_, port)| can && (port.patch.is_some() || working(port).is_some()));
                let vlan =
                    picture.vlan_ports.get(&network).map(|it| unchanged(it.port, &vlan_port_name(network)));
                let all = picture.ports_of(network).map(|(row, port)| unchanged(row, &port.name)).chain(vlan);
                let announces = |port| heard.is_some_and(|(row, _)| row == port);
                all.map(|it| PortChange { forgets: true, announces: announces(it.port), ..it }).collect()
            }
        })
    }
}
