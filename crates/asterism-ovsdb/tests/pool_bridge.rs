//! Tests bridges that a pool creates, identified by the pool's key and the network's name. Only their tunnel
//! ports are ours.

use asterism_model::{BridgeOwner, BridgeRemoval, HostDiff, NetworkId, Outcome, PortRemoval};
use asterism_ovsdb::HostSession;
use asterism_testkit::ovsdb_server::Server;

use crate::fixture::{addition, bridge_of, claimed_server, fence, no_diff, picture, port, rejected};

/// A claimed server on which the pool has made the bridge of network 7.
async fn plugged() -> (Server, HostSession) {
    let (server, session) = claimed_server().await;
    let ids = "external_ids:xs-network-uuids=5d840e30-6c9f-4b3a-8f9c-0a1b2c3d4e5f";
    server.vsctl(&["add-br", "ast7", "--", "set", "bridge", "ast7", ids]);
    (server, session)
}

#[tokio::test]
async fn ports_are_put_into_a_bridge_that_the_pool_made_and_taken_off_again() {
    let (server, session) = plugged().await;
    server.vsctl(&["add-br", "xapi0", "--", "set", "bridge", "xapi0", "external_ids:xs-network-uuids=x"]);
    server.vsctl(&["add-port", "ast7", "vif1.0"]);
    let seen = picture(&session, |seen| seen.bridges.values().any(|bridge| bridge.foreign_ports == 1)).await;
    let (uuid, found) = bridge_of(&seen, 7);
    assert_eq!((found.owner, found.foreign_ports, found.ports.len()), (BridgeOwner::Pool, 1, 0));
    assert_eq!(seen.bridges.len(), 1, "other bridges of the pool are ignored");

    let before = server.vsctl(&["list", "bridge", "ast7"]);
    let diff = HostDiff { add_ports: vec![addition(&seen, 7, port(7, 2))], ..no_diff() };
    assert_eq!(session.transact(diff, fence(1, 2)).await.outcome, Outcome::Applied);
    let seen = picture(&session, |seen| bridge_of(seen, 7).1.ports.len() == 1).await;
    assert_eq!(server.vsctl(&["list-ports", "ast7"]), "at7-2\nvif1.0\n");
    let but_ports = |listing: &str| listing.lines().filter(|line| !line.starts_with("ports")).count();
    assert_eq!(but_ports(&server.vsctl(&["list", "bridge", "ast7"])), but_ports(&before));

    let (row, added) = bridge_of(&seen, 7).1.ports.first_key_value().unwrap();
    let name = added.name.to_string();
    let removal = PortRemoval { bridge: uuid, bridge_name: "ast7".into(), port: *row, name };
    let diff = HostDiff { remove_ports: vec![removal], ..no_diff() };
    assert_eq!(session.transact(diff, fence(1, 3)).await.outcome, Outcome::Applied);
    assert_eq!(server.vsctl(&["list-ports", "ast7"]), "vif1.0\n");
}

#[tokio::test]
async fn what_is_the_pools_is_neither_removed_nor_given_to_another_network() {
    let (server, session) = plugged().await;
    let seen = picture(&session, |seen| !seen.bridges.is_empty()).await;
    let (uuid, _) = bridge_of(&seen, 7);
    let removal = BridgeRemoval { bridge: uuid, name: "ast7".into() };
    let diff = HostDiff { remove_bridges: vec![removal], ..no_diff() };
    let refused = session.transact(diff, fence(1, 2)).await;
    assert!(rejected(&refused.outcome).contains("not Asterism's"), "{:?}", refused.outcome);

    let mut other = addition(&seen, 7, port(8, 2));
    other.network = NetworkId(8);
    let refused = session.transact(HostDiff { add_ports: vec![other], ..no_diff() }, fence(1, 3)).await;
    assert!(rejected(&refused.outcome).contains("not Asterism's"), "{:?}", refused.outcome);
    assert_eq!(server.vsctl(&["list-ports", "ast7"]), "");
}

/// XAPI sets the network's MTU on a VM's interface, but not on its emulated device.
#[tokio::test]
async fn the_mtu_of_a_vms_interface_is_reported_and_not_that_of_its_stand_in() {
    let (server, session) = plugged().await;
    for port in ["tap1.0", "vif1.0"] {
        server.vsctl(&["add-port", "ast7", port, "--", "set", "interface", port, "mtu=1500"]);
    }
    let seen = picture(&session, |seen| seen.bridges.values().any(|bridge| bridge.foreign_ports == 2)).await;
    let guests = &bridge_of(&seen, 7).1.guests;
    let mtus: Vec<_> = guests.iter().map(|(name, guest)| (name.as_str(), guest.mtu)).collect();
    assert_eq!(mtus, [("tap1.0", None), ("vif1.0", Some(1500))]);
}

/// Each kind of software writes down in its own way whose interface a port is.
#[tokio::test]
async fn the_vm_behind_a_port_is_known() {
    let (server, session) = plugged().await;
    for (port, ids) in [
        ("vif1.0", vec!["xs-vm-uuid=vm-x", "xs-vif-uuid=vif-x", "attached-mac=\"0A:00:00:00:00:01\""]),
        (
            "vnet0",
            vec!["vm-id=vm-l", "iface-id=if-l", "attached-mac=\"52:54:00:00:00:02\"", "iface-status=active"],
        ),
        ("tap5e8", vec!["vm-uuid=vm-o", "iface-id=if-o"]),
        ("tap100i1", vec![]),
        ("eth7", vec![]),
    ] {
        let ids: Vec<String> = ids.iter().map(|id| format!("external_ids:{id}")).collect();
        let mut words = vec!["add-port", "ast7", port];
        if !ids.is_empty() {
            words.extend(["--", "set", "interface", port]);
            words.extend(ids.iter().map(String::as_str));
        }
        server.vsctl(&words);
    }
    let seen = picture(&session, |seen| seen.bridges.values().any(|bridge| bridge.foreign_ports == 5)).await;
    let guests = bridge_of(&seen, 7).1.guests.iter();
    let known: Vec<_> = guests.map(|(port, it)| [port.as_str(), &it.vm, &it.interface, &it.mac]).collect();
    assert_eq!(
        known,
        [
            ["eth7", "", "", ""],
            ["tap100i1", "100", "1", ""],
            ["tap5e8", "vm-o", "if-o", ""],
            ["vif1.0", "vm-x", "vif-x", "0a:00:00:00:00:01"],
            ["vnet0", "vm-l", "if-l", "52:54:00:00:00:02"],
        ]
    );
}
