//! Reads the [bridge for test packets](asterism_model::path_bridge).

use asterism_model::{
    Datapath, RowUuid, TunnelKind, Vni,
    path_bridge::{ObservedPathBridge, PATH_BRIDGE, PathBridge},
};

use crate::{
    firewall::{controller, datapath_id},
    observe::{is_ours, network},
    replica::Replica,
    row::Row,
    schema::Table,
};

pub(crate) fn is_path_bridge(bridge: &Row) -> bool {
    bridge.text("name") == PATH_BRIDGE && is_ours(bridge) && network(bridge).is_none()
}

pub(crate) fn find(replica: &Replica) -> Option<(RowUuid, &Row)> {
    replica.rows(Table::Bridge).find(|(_, bridge)| is_path_bridge(bridge))
}

pub(crate) fn path_bridge(replica: &Replica) -> Option<ObservedPathBridge> {
    let (_, bridge) = find(replica)?;
    let has_foreign_ports = replica.referred(bridge, "ports", Table::Port).any(|(_, port)| !is_ours(port));
    Some(ObservedPathBridge { settings: settings(replica, bridge), has_foreign_ports })
}

fn settings(replica: &Replica, bridge: &Row) -> Option<PathBridge> {
    let ports: Vec<_> =
        tunnel_ports(replica, bridge).map(|(_, port)| test_port(replica, port)).collect::<Option<_>>()?;
    let (_, key) = *ports.first()?;
    if bridge.text("fail_mode") != "secure" || ports.iter().any(|(_, other)| *other != key) {
        return None;
    }
    let is_its_own = |datapath: &Datapath| datapath.into_str() == bridge.text("datapath_type");
    Some(PathBridge {
        datapath: [Datapath::System, Datapath::Netdev].into_iter().find(is_its_own)?,
        datapath_id: datapath_id(bridge)?,
        controller: controller(replica, bridge)?.into(),
        key,
        kinds: ports.into_iter().map(|(kind, _)| kind).collect(),
    })
}

/// Our ports, without that of the bridge itself.
pub(crate) fn tunnel_ports<'a>(
    replica: &'a Replica,
    bridge: &'a Row,
) -> impl Iterator<Item = (RowUuid, &'a Row)> {
    replica
        .referred(bridge, "ports", Table::Port)
        .filter(|(_, port)| is_ours(port) && port.text("name") != PATH_BRIDGE)
}

/// The kind and the key of a correct port.
pub(crate) fn test_port(replica: &Replica, port: &Row) -> Option<(TunnelKind, Vni)> {
    let [(_, interface)] = Vec::from_iter(replica.referred(port, "interfaces", Table::Interface))[..] else {
        return None;
    };
    let (kind, key): (TunnelKind, _) =
        (interface.text("type").parse().ok()?, interface.get("options", "key")?);
    let is_correct = port.boolean("protected")
        && interface.integer("ofport_request") == Some(kind.test_port().into())
        && interface.pairs("options").eq(options(key));
    is_correct.then_some((kind, Vni::new(key.parse().ok()?)?))
}

/// `Interface.options`, ordered by key. Each packet names its own addresses.
pub(crate) fn options(key: &str) -> [(&str, &str); 3] {
    [("key", key), ("local_ip", "flow"), ("remote_ip", "flow")]
}
