//! Turns a copy of the rows into the model's picture of a host.
//!
//! Pure: rows in, [`ObservedHost`] out. Rows that are not ours appear as names and counts only. A row is ours
//! if and only if it carries [`NETWORK_KEY`]; the port and interface that every bridge has of its own go with
//! the bridge.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    BfdState, BondMode, BridgeOwner, CERTIFIED_OPTION, DAEMON_KEY, FENCE_KEY, ForeignTunnel, GUARD_KEY,
    Guard, IMPORT_KEY, IpsecDaemon, NETWORK_KEY, Name, NetworkId, ObservedBridge, ObservedHost,
    ObservedInterface, ObservedPort, POOL_KEY, RowUuid, SECRET_OPTION, StoredFence, TunnelKind, Vni,
    bridge_network,
    gateway::{announcer_name, patch_name, vlan_port_name},
    state_version::STATE_KEY,
    switch_settings::{SettingValue, SwitchSettings},
    trunk::is_trunk,
};

use crate::{
    firewall::{is_secured_by_others, with_firewalls},
    forwarding::{largest_mtu, needs_reset, settings},
    gateway::{is_patch, runs_bfd, site_bridges, vlan_port_of, vlan_ports},
    gateway_bridge::{branch_of, served_trunk, trunk_gateways},
    guests::guest,
    path_bridge::{is_path_bridge, path_bridge},
    plugin::{known_name, plugin_ports, pool_bridges, pool_networks},
    replica::Replica,
    row::Row,
    schema::Table,
    secret::without_secret,
    trunk::{member_of_end, trunk_links},
    vlan_probe::{is_probe_bridge, probe_bridge, probe_of, vlan_probes},
};

/// The only VLAN in `Port.trunks` of a blocked port. IEEE 802.1Q reserves it, so no VM's traffic has it. The
/// switch handles BFD before it looks at VLANs.
pub(crate) const BLOCKING_VLAN: i64 = 4095;

/// The picture of a host, numbered `picture`; `None` while the database has no root row (`ovs-vsctl init` was
/// never run).
pub fn observe(replica: &Replica, picture: u64) -> Option<ObservedHost> {
    let (root, row) = replica.root()?;
    let view = View { replica };
    let bridges =
        replica.rows(Table::Bridge).filter(|(_, row)| !is_path_bridge(row) && served_trunk(row).is_none());
    let bridges: Vec<_> = bridges.map(|(uuid, row)| (uuid, view.bridge(row))).collect();
    let ovs_version = Some(row.text("ovs_version")).filter(|version| !version.is_empty());
    let picture = ObservedHost {
        picture,
        root,
        fence: stored_fence(row),
        state: row.get("external_ids", STATE_KEY).and_then(|text| text.parse().ok()),
        ovs_version: ovs_version.map(str::to_owned),
        lags: row.integer("cur_cfg") < row.integer("next_cfg"),
        guard: ipsec_guard(row),
        certificate: certificate(row),
        ipsec_daemon: ipsec_daemon(row),
        encrypted_by_others: encrypted_by_others(replica),
        largest_mtu: largest_mtu(replica),
        foreign_tunnels: view.foreign_tunnels(),
        pool_bridges: pool_bridges(replica),
        site_bridges: site_bridges(replica),
        vlan_ports: vlan_ports(replica),
        trunk_gateways: trunk_gateways(replica),
        vlan_probes: vlan_probes(replica),
        probe_bridge: probe_bridge(replica),
        path_bridge: path_bridge(replica),
        trunk_links: trunk_links(replica).into(),
        settings: SwitchSettings::from_fn(|setting| SettingValue {
            text: row.get("other_config", setting.key()).map(str::to_owned),
            is_marked: row.get("external_ids", setting.mark()).is_some(),
        }),
        firewalls: BTreeMap::new(),
        callback: None,
        foreign_names: view.foreign_names(),
        bridges: bridges
            .into_iter()
            .filter(|(_, bridge)| bridge.network.is_some() || !bridge.ports.is_empty())
            .map(|(uuid, bridge)| (uuid, bridge.into()))
            .collect(),
    };
    Some(with_firewalls(replica, picture))
}

/// What the root row stores in the place of the fence.
pub fn stored_fence(root: &Row) -> StoredFence {
    match root.get("external_ids", FENCE_KEY) {
        None => StoredFence::Absent,
        Some(text) => {
            text.parse().map_or_else(|_| StoredFence::Malformed(text.to_owned()), StoredFence::Present)
        }
    }
}

/// Whether the host reports an active guard.
fn ipsec_guard(root: &Row) -> Guard {
    let is_reported = root.get("external_ids", GUARD_KEY).is_some();
    match (is_reported, certificate(root)) {
        (false, _) => Guard::Absent,
        (true, None) if CERTIFYING.iter().any(|key| root.get("other_config", key).is_some()) => {
            Guard::PartialCertificate
        }
        (true, _) => Guard::Present,
    }
}

/// The name in the certificate of the host's IPsec daemon, if its configuration is complete. The database has
/// only file names. The name in the certificate is the host's `system-id`, as in OVN.
fn certificate(root: &Row) -> Option<Name> {
    let has_all = CERTIFYING.iter().all(|key| root.get("other_config", key).is_some());
    root.get("external_ids", "system-id").filter(|_| has_all)?.parse().ok()
}

/// The keys of `Open_vSwitch.other_config` by which a host has a certificate for IPsec. With any of them its
/// monitor refuses keys (ovs-monitor-ipsec).
const CERTIFYING: [&str; 3] = ["certificate", "private_key", "ca_cert"];

/// The IPsec daemon that the host reports.
pub(crate) fn ipsec_daemon(root: &Row) -> Option<IpsecDaemon> {
    root.get("external_ids", DAEMON_KEY).map(IpsecDaemon::reported)
}

/// The paths that foreign interfaces encrypt, by tunnel type and peer, with the interface's name.
fn encrypted_by_others(replica: &Replica) -> BTreeMap<(String, String), String> {
    let others = replica.rows(Table::Interface).filter(|(_, row)| !is_ours(row));
    let encrypted = others.filter(|(_, row)| ENCRYPTING.iter().any(|key| row.get("options", key).is_some()));
    let ways = encrypted.filter_map(|(_, row)| {
        let remote = row.get("options", "remote_ip")?;
        Some(((row.text("type").to_owned(), remote.to_owned()), row.text("name").to_owned()))
    });
    ways.collect()
}

/// Options that make a host's IPsec daemon encrypt a tunnel (ovs-monitor-ipsec).
const ENCRYPTING: [&str; 3] = [SECRET_OPTION, CERTIFIED_OPTION, "remote_cert"];

/// A key that older versions have left in `Port.other_config`. It has no effect without LACP.
pub const FALLBACK_KEY: &str = "lacp-fallback-ab";

/// The key of `Port.other_config` with the name of the member that a bond forwards over whenever it may (Open
/// vSwitch 2.14 and later).
pub const PRIMARY_KEY: &str = "bond-primary";

/// The key of `Port.other_config` for the type of a QinQ tunnel's outer tag (Open vSwitch 2.8 and later). It
/// has no meaning on tunnels, but a change makes the switch flush the port's learned addresses.
pub const FORGETTING_KEY: &str = "qinq-ethtype";

/// An entry of `Interface.options` that is added or removed to make the switch check all its ports again.
/// The default TTL is 64. Pictures omit the entry, so that no comparison undoes the change.
pub(crate) const RECHECK_OPTION: (&str, &str) = ("ttl", "65");

/// Whether a port still names a primary member after its bond has started. The primary only selects the first
/// member; if it stayed, the bond would return to it. The switch reports `mac_in_use` of a new interface in
/// the transaction that ends a reconfiguration, and has chosen the member by then.
pub fn has_done_with_primary(replica: &Replica, port: &Row) -> bool {
    let is_made = |uuid| {
        replica.row(Table::Interface, uuid).is_some_and(|interface| !interface.text("mac_in_use").is_empty())
    };
    port.get("other_config", PRIMARY_KEY).is_some() && port.uuids("interfaces").all(is_made)
}

/// An empty `bond_mode` means `active-backup` (schema: `Port.bond_mode`).
fn bond_mode(replica: &Replica, port: &Row) -> BondMode {
    let is_slow = port.integer("bond_downdelay") > Some(0);
    if is_slow || has_done_with_primary(replica, port) {
        return BondMode::Other;
    }
    match (port.text("bond_mode"), port.text("lacp")) {
        ("active-backup" | "", "" | "off") => BondMode::Backup,
        _ => BondMode::Other,
    }
}

/// Whether a Bridge, Port or Interface row is ours.
pub fn is_ours(row: &Row) -> bool {
    row.get("external_ids", NETWORK_KEY).is_some()
}

/// The network of one of our rows; also `None` if our key is not a network id.
pub(crate) fn network(row: &Row) -> Option<NetworkId> {
    let text = row.get("external_ids", NETWORK_KEY)?;
    // We write no sign and no leading zero.
    let is_plain = text == "0" || !text.starts_with(['+', '0']);
    text.parse().ok().filter(|_| is_plain).map(NetworkId)
}

/// The network that a bridge carries, and whose it is: ours by our key, its pool's by the pool's key and the
/// network's name or [`IMPORT_KEY`]; an adopted one carries both keys.
pub fn carried(bridge: &Row) -> Option<(NetworkId, BridgeOwner)> {
    match network(bridge) {
        Some(network) if pool_networks(bridge).is_empty() => Some((network, BridgeOwner::Ours)),
        Some(network) => Some((network, BridgeOwner::Adopted)),
        None if is_ours(bridge) => None,
        None => {
            bridge.get("external_ids", POOL_KEY)?;
            Some((imported(bridge).or_else(|| bridge_network(bridge.text("name")))?, BridgeOwner::Pool))
        }
    }
}

/// The network that [`IMPORT_KEY`] names, unless the pool has given the bridge to another one since.
fn imported(bridge: &Row) -> Option<NetworkId> {
    let (uuid, id) = bridge.get("external_ids", IMPORT_KEY)?.split_once('/')?;
    id.parse()
        .ok()
        .filter(|_| uuid.parse().is_ok_and(|it| pool_networks(bridge).contains(&it)))
        .map(NetworkId)
}

/// Whether a bridge carries neither a network nor our gateways, probes or test packets.
pub(crate) fn is_of_site(bridge: &Row) -> bool {
    carried(bridge).is_none()
        && !is_probe_bridge(bridge)
        && !is_path_bridge(bridge)
        && served_trunk(bridge).is_none()
}

struct View<'a> {
    replica: &'a Replica,
}

impl View<'_> {
    fn bridge(&self, row: &Row) -> ObservedBridge {
        let name = row.text("name");
        let (network, owner) =
            carried(row).map_or((None, BridgeOwner::Ours), |(network, owner)| (Some(network), owner));
        let ports: Vec<_> =
            self.ports(row).filter(|(_, port)| !(network.is_some() && port.text("name") == name)).collect();
        ObservedBridge {
            name: name.to_owned(),
            network,
            owner,
            datapath_type: row.text("datapath_type").to_owned(),
            is_secure: is_secured_by_others(row) && row.uuids("controller").next().is_none(),
            settings: network.map(|_| settings(self.replica, row)).unwrap_or_default(),
            own_interface: self.own_interface(row),
            plugin_ports: match owner {
                BridgeOwner::Adopted => plugin_ports(self.replica, row),
                BridgeOwner::Ours | BridgeOwner::Pool => BTreeMap::new(),
            },
            foreign_ports: ports.iter().filter(|(_, port)| !is_ours(port)).count(),
            guests: ports
                .iter()
                .filter(|(_, port)| network.is_some_and(|id| !is_trunk(id)) && !is_ours(port))
                .flat_map(|(_, port)| self.interfaces(port).map(move |(_, interface)| (port, interface)))
                .filter_map(|(port, interface)| guest(port, interface, owner))
                .collect(),
            ports: ports
                .into_iter()
                .filter(|(_, port)| {
                    is_ours(port)
                        && member_of_end(port).is_none()
                        && probe_of(port).is_none()
                        && branch_of(port).is_none()
                })
                .filter(|(_, port)| network.is_some() || vlan_port_of(self.replica, row, port).is_none())
                .map(|(uuid, port)| (uuid, self.port(row, port)))
                .collect(),
        }
    }

    /// The interface named like the bridge.
    fn own_interface(&self, bridge: &Row) -> Option<(RowUuid, Option<u16>)> {
        let name = bridge.text("name");
        let (_, port) = self.ports(bridge).find(|(_, port)| port.text("name") == name)?;
        let (uuid, interface) =
            self.interfaces(port).find(|(_, interface)| interface.text("name") == name)?;
        let mtu = interface.integer("mtu_request").and_then(|mtu| u16::try_from(mtu).ok());
        Some((uuid, mtu))
    }

    fn port(&self, bridge: &Row, row: &Row) -> ObservedPort {
        let find = |is_meant: fn(&Row, NetworkId) -> bool| {
            let mut patches = self.interfaces(row).filter(|(_, it)| it.text("type") == "patch");
            patches
                .find(|(_, it)| network(row).is_some_and(|network| is_meant(it, network)))
                .map(|(uuid, _)| uuid)
        };
        let patch = find(|it, network| is_patch(it, &patch_name(network), &vlan_port_name(network)));
        let announcer = find(|it, network| it.text("name") == announcer_name(network));
        ObservedPort {
            name: row.text("name").into(),
            network: network(row),
            is_protected: row.boolean("protected"),
            is_blocked: row.integer("trunks") == Some(BLOCKING_VLAN),
            needs_reset: needs_reset(self.replica, bridge, row),
            mode: bond_mode(self.replica, row),
            active: self.active(row).map(Into::into),
            is_stopped: uses_no_member(row)
                && self.interfaces(row).any(|(_, it)| bfd_state(it) == BfdState::Up),
            interfaces: self
                .interfaces(row)
                .filter(|(uuid, _)| ![patch, announcer].contains(&Some(*uuid)))
                .map(|(uuid, interface)| (uuid, observe_interface(interface)))
                .collect(),
            patch,
            announcer,
            has_beacon: patch.and_then(|it| self.replica.row(Table::Interface, it)).is_some_and(runs_bfd),
        }
    }

    /// The only interface with the address that the switch reports as the bond's active member. While the
    /// bond changes, none or several may match. A former bond keeps the last value of the column.
    fn active<'r>(&'r self, port: &'r Row) -> Option<&'r str> {
        let address = Some(port.text("bond_active_slave")).filter(|address| !address.is_empty())?;
        let is_bond = port.uuids("interfaces").nth(1).is_some();
        let mut active =
            self.interfaces(port).filter(|(_, interface)| interface.text("mac_in_use") == address);
        match (active.next(), active.next()) {
            (Some((_, interface)), None) if is_bond => Some(known_name(interface)),
            (None | Some(_), _) => None,
        }
    }

    /// The tunnels of other software. All tunnels of a switch share one table, whatever bridges they are on.
    fn foreign_tunnels(&self) -> BTreeSet<ForeignTunnel> {
        let is_adopted = |bridge| carried(bridge).is_some_and(|(_, owner)| owner == BridgeOwner::Adopted);
        let bridges = self.replica.rows(Table::Bridge).filter(|(_, bridge)| !is_adopted(bridge));
        let ports = bridges.flat_map(|(_, bridge)| self.ports(bridge));
        let ports = ports.filter(|(_, port)| !is_ours(port));
        let interfaces = ports.flat_map(|(_, port)| self.interfaces(port)).map(|(_, interface)| interface);
        let tunnels = interfaces.filter(|interface| !is_ours(interface)).filter_map(|interface| {
            let kind: TunnelKind = interface.text("type").parse().ok()?;
            let key = interface.get("options", "in_key").or(interface.get("options", "key"))?;
            Some(ForeignTunnel {
                name: interface.text("name").to_owned(),
                kind: kind.into_str().to_owned(),
                remote_ip: interface.get("options", "remote_ip")?.to_owned(),
                key: match key {
                    "flow" => None,
                    number => Some(number.parse().ok().and_then(Vni::new)?),
                },
            })
        });
        tunnels.collect()
    }

    /// Names of all rows that are neither ours, nor a pool's bridge for a network of ours, nor a part of such
    /// a row.
    fn foreign_names(&self) -> BTreeSet<String> {
        let mut ours: BTreeSet<RowUuid> = BTreeSet::new();
        for (uuid, bridge) in self.replica.rows(Table::Bridge).filter(|(_, row)| !is_of_site(row)) {
            ours.insert(uuid);
            for (uuid, port) in
                self.ports(bridge).filter(|(_, port)| port.text("name") == bridge.text("name"))
            {
                ours.insert(uuid);
                ours.extend(port.uuids("interfaces"));
            }
        }
        for (uuid, port) in self.replica.rows(Table::Port).filter(|(_, row)| is_ours(row)) {
            ours.insert(uuid);
            ours.extend(port.uuids("interfaces"));
        }
        [Table::Bridge, Table::Port, Table::Interface]
            .into_iter()
            .flat_map(|table| self.replica.rows(table))
            .filter(|(uuid, _)| !ours.contains(uuid))
            .map(|(_, row)| row.text("name").to_owned())
            .collect()
    }

    fn ports<'r>(&'r self, bridge: &'r Row) -> impl Iterator<Item = (RowUuid, &'r Row)> {
        self.replica.referred(bridge, "ports", Table::Port)
    }

    fn interfaces<'r>(&'r self, port: &'r Row) -> impl Iterator<Item = (RowUuid, &'r Row)> {
        self.replica.referred(port, "interfaces", Table::Interface)
    }
}

/// Whether the port is a bond whose members are all disabled. A former bond keeps the column.
pub(crate) fn uses_no_member(port: &Row) -> bool {
    port.uuids("interfaces").nth(1).is_some() && port.text("bond_active_slave") == "00:00:00:00:00:00"
}

fn observe_interface(row: &Row) -> ObservedInterface {
    ObservedInterface {
        name: known_name(row).into(),
        kind: row.text("type").into(),
        options: without_secret(row.pairs("options")).filter(|option| *option != RECHECK_OPTION).collect(),
        bfd: row.pairs("bfd").collect(),
        bfd_state: bfd_state(row),
        error: Some(row.text("error")).filter(|error| !error.is_empty()).map(str::to_owned),
    }
}

/// Schema: `Interface.bfd_status`, keys `state`, `forwarding` and `flap_count`. A session that is up does not
/// forward if the peer signals that its concatenated path is down; the signalling end forwards. `flap_count`
/// counts each change of `forwarding`, including the first. At 0 the session was never up, so its state is no
/// evidence about the peer.
pub(crate) fn bfd_state(row: &Row) -> BfdState {
    let status = |key| row.get("bfd_status", key);
    match (status("state"), status("forwarding"), status("flap_count")) {
        // The switch could not make the tunnel, and has said so.
        (None, ..) if !row.text("error").is_empty() => BfdState::Unknown,
        (None, ..) => BfdState::Unreported,
        (Some("up"), Some("true") | None, _) => BfdState::Up,
        (Some("up"), Some(_), _) => BfdState::Drained,
        (Some(_), _, Some("0") | None) => BfdState::Unknown,
        (Some(_), _, Some(_)) => BfdState::Down,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{schema::ColumnKind, value::map_json};

    #[test]
    fn only_an_id_as_we_write_it_names_a_network() {
        let named = |text: &str| {
            let row = json!({"external_ids": map_json([(NETWORK_KEY, text)])});
            let columns = [("external_ids", ColumnKind::Several)].into();
            network(&Row::read(&columns, row.as_object().unwrap()).unwrap())
        };
        assert_eq!(["0", "70"].map(named), [0, 70].map(|id| Some(NetworkId(id))));
        assert_eq!(["", "00", "07", "+7", "-7", "7 ", "4294967296"].map(named), [None; 7]);
    }
}
