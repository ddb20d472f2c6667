//! What a host does once, so that switches relearn the paths to and from a gateway.

use std::collections::BTreeSet;

use asterism_model::{
    Beacon, BfdState, BondMode, HostId, NetworkId, ObservedPort, PortChange, RowUuid,
    gateway::{announcer_name, vlan_port_name},
};

use crate::{
    Picture,
    diff::Difference,
    evidence::View,
    reconciler::hosts::{Lanes, Stale},
    scope::Scope,
};

/// In the order in which a host does them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Chore {
    StopBeacon,
    /// The standby leaves its patch for its tunnel to the root.
    Return,
    /// All our ports clear their addresses, and the uplink announces the others: the host's own VMs. Between
    /// two transactions, the switch could learn an outdated address again.
    Announce,
    /// The root announces a VM. Those of its own pool come first, since a former root is among their hosts.
    StartBeacon {
        is_remote: bool,
        mac: String,
    },
}

#[derive(Debug, Default)]
pub struct Chores {
    pub due: BTreeSet<(NetworkId, Chore)>,
    /// A transaction for these is in progress.
    pub sent: BTreeSet<(NetworkId, Chore)>,
}

pub fn assign(lanes: &mut Lanes, host: HostId, network: NetworkId, chore: Chore) {
    let Some(lane) = lanes.get_mut(host) else { return };
    lane.flushes_mut().chores.due.insert((network, chore));
    lanes.invalidate(Stale::Networks(host, Scope::of(network)));
}

impl Chores {
    /// Adds the next chore of each network in the scope that has no other change.
    pub fn send(&mut self, scope: &Scope, picture: &Picture, found: &mut Difference) {
        let mut waiting = None;
        self.due.retain(|&(network, ref chore)| {
            let is_free =
                waiting != Some(network) && scope.contains(network) && !found.scope.contains(network);
            let Some(changes) = is_free.then(|| chore.changes(network, picture)).flatten() else {
                waiting = Some(network);
                return true;
            };
            if !changes.is_empty() {
                found.diff.change_ports.extend(changes);
                found.scope.add(network);
                self.sent.insert((network, chore.clone()));
            }
            false
        });
    }

    pub fn cancel_beacons(&mut self, network: NetworkId, is_outdated: impl Fn(&str) -> bool) {
        for chores in [&mut self.due, &mut self.sent] {
            chores.retain(|(id, it)| !matches!(it, Chore::StartBeacon { mac, .. } if *id == network && is_outdated(mac)));
        }
    }
}

impl Chore {
    /// `None` while the uplink is open for a planned change, or has a beacon that must stop first.
    fn changes(&self, network: NetworkId, picture: &Picture) -> Option<Vec<PortChange>> {
        let uplink = View { picture, network }.uplink();
        let working = |port: &ObservedPort| {
            port.interfaces.values().find(|it| it.bfd_state == BfdState::Up).map(|it| it.name.clone())
        };
        if uplink.is_some_and(|(_, port)| matches!(port.mode, Some(BondMode::Ready | BondMode::Open))) {
            return None;
        }
        let unchanged = |row, name: &str| PortChange::none(row, name, network);
        let has_beacon = uplink.is_some_and(|(_, port)| port.has_beacon);
        let at_root = |beacon: &dyn Fn(RowUuid) -> Beacon| {
            Vec::from_iter(uplink.filter(|(_, port)| port.interfaces.is_empty()).and_then(|(row, port)| {
                Some(PortChange { beacon: Some(beacon(port.patch?)), ..unchanged(row, &port.name) })
            }))
        };
        Some(match self {
            Self::StopBeacon if has_beacon => at_root(&|patch| Beacon::Stop { patch }),
            Self::StopBeacon => Vec::new(),
            _ if has_beacon => return None,
            Self::StartBeacon { mac, .. } => at_root(&|patch| Beacon::Start { patch, mac: mac.clone() }),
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
