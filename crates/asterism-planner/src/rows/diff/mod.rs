//! Compares target and observed rows of a host.
//!
//! A diff changes only rows with our key (the mark of Asterism's rows), except on the bridge of an adopted
//! network, for `forward-bpdu` and the firewall on a bridge that a pool made for us, and for barriers. A row
//! that differs is changed in place; no row is removed to be added again unchanged. A port is identified by
//! its tunnels, not by its name. Where a foreign row prevents a change, the diff omits the change and reports
//! a [`Conflict`].

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use asterism_model::{
    BondMode, BridgeChange, BridgeOwner, BridgeRemoval, CompactString, HostDiff, HostTarget, InterfaceChange,
    NetworkId, ObservedBridge, ObservedHost, ObservedInterface, ObservedPort, PortAddition, PortChange,
    PortRemoval, PortRole, RowUuid, TargetBridge, TargetPort, Tunnel,
    trunk::{MAC_TABLE_SIZE, is_trunk},
};

use crate::{base::scope::Scope, evidence::picture::same_datapath};
use matching::PortMatches;

mod adopted_bridge;
mod barriers;
mod carriers;
mod firewall;
mod gateway;
mod gateway_bridge;
mod matching;
mod mesh;
mod trunk;
mod vlan_probe;

/// The result of comparing a host with its target: the necessary changes, and those that are impossible.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    pub diff: HostDiff,
    /// The networks that `diff` changes.
    pub scope: Scope,
    pub conflicts: BTreeSet<Conflict>,
}

/// A part of the target that a foreign row prevents, or a row of ours that foreign rows use.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Conflict {
    /// A foreign row has the name of the network's bridge, so the host can't carry the network.
    #[error("the bridge name {name} is taken by an object that is not Asterism's; rename or remove it")]
    BridgeNameTaken { network: NetworkId, name: String },
    /// The host's pool has not created the bridge, so the host can't carry the network yet.
    #[error("bridge {name} is missing: its pool has not connected the host to the network yet")]
    BridgeAwaited { network: NetworkId, name: String },
    #[error("the interface name {name} is taken by an object that is not Asterism's; rename or remove it")]
    InterfaceNameTaken { network: NetworkId, name: String },
    #[error(
        "bridge {name} no longer belongs to a network, and stays while it has {foreign_ports} ports that are not \
        Asterism's"
    )]
    BridgeInUse { network: NetworkId, name: String, foreign_ports: usize },
    /// Encrypted networks use this interface's key. They stop working when the key changes or the interface
    /// is removed.
    #[error(
        "interface {name}, which is not Asterism's, already encrypts a path that encrypted networks need; they use \
        its secret as long as it exists"
    )]
    EncryptedByOther { network: NetworkId, name: String },
}

impl Conflict {
    pub fn network(&self) -> NetworkId {
        match self {
            Self::BridgeNameTaken { network, .. }
            | Self::BridgeAwaited { network, .. }
            | Self::InterfaceNameTaken { network, .. }
            | Self::BridgeInUse { network, .. }
            | Self::EncryptedByOther { network, .. } => *network,
        }
    }
}

/// The changes that lead from `observed` to `target`.
pub fn diff(target: &HostTarget, observed: &ObservedHost) -> Difference {
    diff_within(&Scope::All, target, observed)
}

/// The changes for the networks in `scope`; `target` contains only these. Rows that belong to no network are
/// compared only with [`Scope::All`]. Switch settings are compared with any scope, so that they come with a
/// host's first network and go with its last.
pub fn diff_within(scope: &Scope, target: &HostTarget, observed: &ObservedHost) -> Difference {
    let observed = &*firewall::split_picture(scope, observed);
    let mut differ = HostDiffer {
        observed,
        result: Difference {
            diff: HostDiff::empty(target.host, target.revision),
            scope: Scope::none(),
            conflicts: BTreeSet::new(),
        },
    };
    let mut target = Cow::Borrowed(target);
    if !observed.encrypted_by_others.is_empty() {
        target = Cow::Owned(differ.without_foreign_encrypted_paths(&target));
    }
    let has_firewalls = target.bridges.values().any(|bridge| bridge.firewall.is_some());
    if has_firewalls {
        differ.leave_out_firewalls(target.to_mut());
    }
    differ.leave_out_moving_ports(&mut target);
    let has_patches = target.bridges.values().any(|bridge| !bridge.vlans.is_empty());
    let vlans = if has_patches { differ.locate_vlans(target.to_mut()) } else { BTreeMap::new() };
    let tunnel_bridges = if has_firewalls { differ.split_target(target.to_mut()) } else { BTreeMap::new() };
    differ.compare_bridges(scope, &target, tunnel_bridges);
    differ.compare_controllers(scope, &target);
    differ.compare_vlans(scope, &target, vlans);
    differ.compare_probes(scope, &target);
    differ.compare_trunk_links(scope, &target);
    differ.compare_barriers(scope, &target);
    differ.result.diff.change_settings = observed.settings.changes(&target.settings);
    differ.result
}

/// The working state of one comparison. Each file of this folder adds the methods for one kind of row.
struct HostDiffer<'a> {
    observed: &'a ObservedHost,
    result: Difference,
}

impl HostDiffer<'_> {
    /// Compares each observed bridge in `scope` with its target, removes the unwanted ones, and adds the
    /// missing ones.
    fn compare_bridges(
        &mut self,
        scope: &Scope,
        target: &HostTarget,
        mut tunnel_bridges: BTreeMap<NetworkId, TargetBridge>,
    ) {
        let mut found = BTreeSet::new();
        for (uuid, bridge) in &self.observed.bridges {
            let Some(network) = bridge.network else {
                if *scope == Scope::All {
                    self.clear_foreign_bridge(*uuid, bridge);
                }
                continue;
            };
            if !scope.contains(network) {
                continue;
            }
            if bridge.is_tunnel_bridge() && bridge.owner == BridgeOwner::Ours {
                self.compare_tunnel_bridge(*uuid, network, bridge, tunnel_bridges.remove(&network).as_ref());
                continue;
            }
            // By name and key: a bridge of ours with another network's name is not the wanted one.
            match target.bridges.get(&network).filter(|wanted| wanted.name == bridge.name) {
                Some(wanted) => {
                    found.insert(network);
                    self.compare_bridge(*uuid, bridge, wanted);
                    match bridge.owner {
                        BridgeOwner::Ours | BridgeOwner::Pool => self.compare_ports(*uuid, bridge, wanted),
                        BridgeOwner::Adopted => self.compare_adopted(*uuid, bridge, wanted),
                    }
                }
                None => match bridge.owner {
                    BridgeOwner::Ours => self.drop_bridge(*uuid, network, bridge),
                    BridgeOwner::Pool => self.clear_bridge(*uuid, network, bridge),
                    BridgeOwner::Adopted => self.clear_adopted(*uuid, network, bridge),
                },
            }
        }
        let missing = target.bridges.values().filter(|bridge| !found.contains(&bridge.network));
        let missing = Vec::from_iter(missing.chain(tunnel_bridges.values()));
        if !missing.is_empty() {
            self.add_bridges(missing);
        }
    }

    /// Compares the settings of a bridge, without its ports.
    fn compare_bridge(&mut self, uuid: RowUuid, bridge: &ObservedBridge, target: &TargetBridge) {
        let empty = || BridgeChange::none(uuid, "");
        let (wanted, datapath) = (target.forwards_bpdus, self.datapath_of(target));
        let forwards_bpdus = (bridge.settings.forwards_bpdus != wanted).then_some(wanted);
        let change = match bridge.owner {
            BridgeOwner::Ours => BridgeChange {
                datapath_type: (!same_datapath(&bridge.datapath_type, datapath))
                    .then(|| datapath.into_str().to_owned()),
                ends_secure: bridge.is_secure,
                ends_spanning_tree: bridge.settings.runs_spanning_tree,
                forwards_bpdus,
                mac_table_size: Some(MAC_TABLE_SIZE)
                    .filter(|size| is_trunk(target.network) && bridge.settings.mac_table_size < Some(*size)),
                mtu_request: bridge
                    .own_interface
                    .filter(|(_, mtu)| *mtu != Some(target.mtu))
                    .map(|(interface, _)| (interface, target.mtu)),
                ..empty()
            },
            BridgeOwner::Pool => BridgeChange { forwards_bpdus, ..empty() },
            // It is released as it was adopted.
            BridgeOwner::Adopted => return,
        };
        if change != empty() {
            self.result.scope.add(target.network);
            self.result.diff.change_bridges.push(BridgeChange { name: bridge.name.clone(), ..change });
        }
    }

    fn compare_ports(&mut self, uuid: RowUuid, bridge: &ObservedBridge, target: &TargetBridge) {
        let matches = PortMatches::of(bridge, target, &self.observed.foreign_names);
        let pairs = || bridge.ports.iter().zip(&matches.targets);
        let joins_vlan = self.joins_vlan(bridge, target);
        for ((port_uuid, port), wanted) in pairs() {
            match wanted {
                Some(wanted) => {
                    let was_uplink =
                        wanted.role == PortRole::Direct && self.may_be_uplink(port, bridge, &matches.missing);
                    self.compare_port(*port_uuid, port, target, wanted, was_uplink || joins_vlan);
                }
                None => {
                    self.result.scope.add(target.network);
                    self.drop_port(uuid, bridge, *port_uuid, port);
                }
            }
        }
        if matches.missing.is_empty() {
            return;
        }
        // Existing ports keep their names; new ports get other names if necessary.
        let staying = pairs().filter(|(_, wanted)| wanted.is_some());
        let mut names = staying.map(|((_, port), _)| port.name.clone()).collect();
        for port in matches.missing {
            if let Some(port) = self.port_with_free_names(target.network, port, &mut names) {
                let addition = PortAddition {
                    bridge: uuid,
                    bridge_name: bridge.name.clone(),
                    network: target.network,
                    port,
                };
                self.result.scope.add(target.network);
                self.result.diff.add_ports.push(addition);
            }
        }
    }

    /// Compares a port with its target. With `forgets`, the port must also clear its learned addresses.
    fn compare_port(
        &mut self,
        uuid: RowUuid,
        port: &ObservedPort,
        bridge: &TargetBridge,
        target: &TargetPort,
        forgets: bool,
    ) {
        let network = bridge.network;
        let has_new_key = self.compare_interfaces(port, bridge, target);
        let is_protected = target.role.is_protected();
        let is_there = |tunnel: &Tunnel| port.interfaces.values().any(|it| it.name == tunnel.name);
        let missing = target.tunnels.iter().filter(|tunnel| !is_there(tunnel));
        let missing: Vec<Tunnel> =
            missing.filter(|tunnel| self.check_name_is_free(network, &tunnel.name)).cloned().collect();
        let mut change = PortChange {
            port: uuid,
            name: String::new(),
            network,
            is_protected: (port.is_protected != is_protected).then_some(is_protected),
            is_blocked: Some(self.must_block(port, target, has_new_key))
                .filter(|it| port.needs_reset || *it != port.is_blocked),
            // A new key means another shape or direction.
            forgets: has_new_key || forgets,
            resets: port.needs_reset,
            primary: None,
            // A plain port is not a bond, whatever its columns say.
            mode: (port.mode == BondMode::Other && target.members() > 1).then_some(BondMode::Backup),
            remove_interfaces: surplus_interfaces(port, target),
            add_tunnels: missing,
            adds_patch: false,
            announces: false,
            beacon: None,
        };
        self.compare_patch(port, target, &mut change);
        if change.is_protected.is_some()
            || change.is_blocked.is_some()
            || change.forgets
            || change.beacon.is_some()
            || change.mode.is_some()
            || change.added() > 0
            || !change.remove_interfaces.is_empty()
        {
            self.result.scope.add(network);
            self.result.diff.change_ports.push(PortChange { name: port.name.to_string(), ..change });
        }
    }

    /// Corrects the tunnels that a port keeps. Returns whether one of them gets another key.
    fn compare_interfaces(
        &mut self,
        port: &ObservedPort,
        bridge: &TargetBridge,
        target: &TargetPort,
    ) -> bool {
        let mut has_new_key = false;
        for (uuid, interface) in port.interfaces.iter() {
            let tunnel = target.tunnels.iter().find(|tunnel| tunnel.name == interface.name);
            if let Some(tunnel) = tunnel.filter(|tunnel| !same_tunnel(interface, tunnel, bridge.owner)) {
                let change = InterfaceChange { interface: *uuid, tunnel: tunnel.clone() };
                has_new_key |= !interface.has_key(tunnel.key);
                self.result.scope.add(bridge.network);
                self.result.diff.change_interfaces.push(change);
            }
        }
        has_new_key
    }

    fn drop_port(
        &mut self,
        bridge_uuid: RowUuid,
        bridge: &ObservedBridge,
        uuid: RowUuid,
        port: &ObservedPort,
    ) {
        self.result.diff.remove_ports.push(PortRemoval {
            bridge: bridge_uuid,
            bridge_name: bridge.name.clone(),
            port: uuid,
            name: port.name.to_string(),
        });
    }

    /// Removes our ports from a bridge that is not ours.
    fn clear_foreign_bridge(&mut self, uuid: RowUuid, bridge: &ObservedBridge) {
        for (port_uuid, port) in &bridge.ports {
            self.result.scope = Scope::All;
            self.drop_port(uuid, bridge, *port_uuid, port);
        }
    }

    /// Removes a bridge of ours that no target contains, with its ports, unless it has foreign ports.
    fn drop_bridge(&mut self, uuid: RowUuid, network: NetworkId, bridge: &ObservedBridge) {
        let name = bridge.name.clone();
        if bridge.foreign_ports == 0 {
            self.result.scope.add(network);
            self.result.diff.remove_bridges.push(BridgeRemoval { bridge: uuid, name });
            return;
        }
        self.clear_bridge(uuid, network, bridge);
        let foreign_ports = bridge.foreign_ports;
        self.result.conflicts.insert(Conflict::BridgeInUse { network, name, foreign_ports });
    }

    /// Removes our ports from a bridge that stays.
    fn clear_bridge(&mut self, uuid: RowUuid, network: NetworkId, bridge: &ObservedBridge) {
        for (port_uuid, port) in &bridge.ports {
            self.result.scope.add(network);
            self.drop_port(uuid, bridge, *port_uuid, port);
        }
    }

    fn add_bridges(&mut self, targets: Vec<&TargetBridge>) {
        // Bridges with foreign ports stay, even those of ours with a wrong key. So their names are taken.
        let held: BTreeSet<&str> = self
            .observed
            .bridges
            .values()
            .filter(|bridge| bridge.foreign_ports > 0)
            .map(|bridge| bridge.name.as_str())
            .collect();
        for target in targets {
            let name = target.name.as_str();
            match target.owner {
                BridgeOwner::Ours => {}
                BridgeOwner::Pool => {
                    self.await_bridge(target);
                    continue;
                }
                BridgeOwner::Adopted => {
                    self.claim_bridge(target);
                    continue;
                }
            }
            if held.contains(name) || self.observed.foreign_names.contains(name) {
                let (network, name) = (target.network, target.name.clone());
                self.result.conflicts.insert(Conflict::BridgeNameTaken { network, name });
                continue;
            }
            let mut names = BTreeSet::new();
            let ports = target.ports.values();
            let ports = ports.filter_map(|port| self.port_with_free_names(target.network, port, &mut names));
            let ports = ports.map(|port| (port.name.clone(), port)).collect();
            let bridge = TargetBridge { ports, datapath: self.datapath_of(target), ..target.clone() };
            self.result.scope.add(target.network);
            self.result.diff.add_bridges.push(bridge);
        }
    }

    /// The port as it can be added: without tunnels whose names foreign rows use, and under a name that is
    /// not in `names` or foreign. `None` if no member remains.
    fn port_with_free_names(
        &mut self,
        network: NetworkId,
        port: &TargetPort,
        names: &mut BTreeSet<CompactString>,
    ) -> Option<TargetPort> {
        let tunnels: Vec<Tunnel> = port
            .tunnels
            .iter()
            .filter(|tunnel| self.check_name_is_free(network, &tunnel.name))
            .cloned()
            .collect();
        let is_taken = |name: &str| names.contains(name) || self.observed.foreign_names.contains(name);
        let others = (1..).map(|number: u32| format!("{}.{number}", port.name).into());
        let name = [port.name.clone()].into_iter().chain(others).find(|name| !is_taken(name))?;
        (port.has_patch || !tunnels.is_empty()).then(|| {
            names.insert(name.clone());
            TargetPort { name, tunnels, ..port.clone() }
        })
    }

    /// Whether no foreign row has this interface name. Reports a conflict if one has.
    fn check_name_is_free(&mut self, network: NetworkId, name: &str) -> bool {
        let is_free = !self.observed.foreign_names.contains(name);
        if !is_free {
            let conflict = Conflict::InterfaceNameTaken { network, name: name.to_owned() };
            self.result.conflicts.insert(conflict);
        }
        is_free
    }
}

/// The interfaces to remove from a port.
fn surplus_interfaces(port: &ObservedPort, target: &TargetPort) -> Vec<(RowUuid, String)> {
    let is_wanted = |name: &str| target.tunnels.iter().any(|tunnel| tunnel.name == name);
    let unwanted = port.interfaces.iter().filter(|(_, interface)| !is_wanted(&interface.name));
    unwanted.map(|(uuid, interface)| (*uuid, interface.name.to_string())).collect()
}

/// Whether an interface matches the wanted tunnel.
pub(crate) fn same_tunnel(interface: &ObservedInterface, tunnel: &Tunnel, owner: BridgeOwner) -> bool {
    let ObservedInterface { kind, options, bfd, .. } = interface;
    let is_shown = match owner {
        BridgeOwner::Ours | BridgeOwner::Pool => tunnel.is_shown_by(options),
        BridgeOwner::Adopted => tunnel.is_carried_by(options),
    };
    kind == tunnel.kind.into_str() && is_shown && tunnel.has_bfd(bfd)
}

#[cfg(test)]
mod tests;
