//! Tests the rows of a firewall.

use asterism_model::{
    HostDiff, NetworkId, ObservedHost, Outcome, TargetBridge,
    firewall_rows::{ControllerChange, ControllerStep, PortVlans, VlanMode, datapath_id, datapath_owner},
};
use asterism_ovsdb::HostSession;
use asterism_testkit::ovsdb_server::Server;

use crate::fixture::{HOST, bridge, bridge_of, claimed_server, edit, fence, no_diff, picture, shown};

const NETWORK: NetworkId = NetworkId(7);
const LEADER: &str = "tcp:127.0.0.1:6653";

fn step(step: ControllerStep) -> HostDiff {
    let change = ControllerChange { network: NETWORK, bridge_name: "ast7".into(), step };
    HostDiff { change_controllers: vec![change], ..no_diff() }
}

fn attach() -> HostDiff {
    let datapath_id = datapath_id(HOST, NETWORK);
    step(ControllerStep::Attach {
        controller: Some(LEADER.into()),
        datapath_id,
        is_secure: true,
        is_sealed: false,
    })
}

fn is_attached(seen: &ObservedHost) -> bool {
    seen.firewalls.get(&NETWORK).is_some_and(|it| {
        it.is_secure
            && it.controller.as_deref() == Some(LEADER)
            && it.datapath_id.map(datapath_owner) == Some((HOST, NETWORK))
    })
}

async fn with_firewall() -> (Server, HostSession) {
    let (server, session) = claimed_server().await;
    let add_bridges = vec![bridge(7, &[]), TargetBridge { name: "asf7".into(), ..bridge(7, &[2, 3]) }];
    let diff = HostDiff { add_bridges, add_trunk_links: vec![(NETWORK, NETWORK)], ..attach() };
    assert_eq!(session.transact(diff, fence(1, 2)).await.outcome, Outcome::Applied);
    (server, session)
}

#[tokio::test]
async fn both_bridges_are_shown_as_one_with_the_ports_for_flows() {
    let (server, session) = with_firewall().await;
    let vms =
        "add-port ast7 vm1 -- set interface vm1 ofport=4 -- add-port ast7 vm2 -- set interface vm2 ofport=-1";
    edit(&server, &[vms, "set interface am7-7 ofport=3"]);
    let seen = picture(&session, |seen| seen.firewalls[&NETWORK].patch == Some(3)).await;
    assert_eq!(seen.firewalls[&NETWORK].ofports, [("vm1".to_owned(), 4)].into());
    let (_, joined) = bridge_of(&seen, 7);
    assert_eq!((seen.bridges.len(), joined.name.as_str(), joined.ports.len()), (1, "ast7", 2));
    assert!(!joined.settings.has_lost_controller);

    edit(&server, &["set port aq7-7 tag=7"]);
    picture(&session, |seen| seen.firewalls[&NETWORK].patch.is_none()).await;
    edit(&server, &["del-br ast7"]);
    let seen = picture(&session, |seen| seen.firewalls.is_empty()).await;
    let (_, left) = bridge_of(&seen, 7);
    assert_eq!((left.name.as_str(), left.ports.len()), ("asf7", 2));
}

#[tokio::test]
async fn each_edit_of_the_controller_is_seen_and_repaired() {
    let (server, session) = with_firewall().await;
    let edits = [
        "del-controller ast7",
        "del-fail-mode ast7",
        "set controller ast7 type=primary",
        "clear controller ast7 connection_mode",
        "set controller ast7 max_backoff=60000",
        "set bridge ast7 protocols=OpenFlow11",
        "clear bridge ast7 other_config",
        "remove bridge ast7 external_ids asterism-firewall",
    ];
    for (revision, line) in (3..).zip(edits) {
        edit(&server, &[line]);
        picture(&session, |seen| !is_attached(seen)).await;
        assert_eq!(session.transact(attach(), fence(1, revision)).await.outcome, Outcome::Applied, "{line}");
        assert!(is_attached(&shown(&session)), "{line}");
    }
}

#[tokio::test]
async fn a_bridge_is_released_as_it_was_with_the_controller_of_other_software() {
    let (server, session) = claimed_server().await;
    session.transact(HostDiff { add_bridges: vec![bridge(7, &[])], ..no_diff() }, fence(1, 1)).await;
    edit(&server, &["set-controller ast7 pssl:"]);
    let rows = || server.vsctl(&["list", "bridge", "--", "list", "controller"]);
    let before = rows();
    for (revision, diff) in (2..).zip([attach(), step(ControllerStep::Detach), step(ControllerStep::Release)])
    {
        assert_eq!(session.transact(diff, fence(1, revision)).await.outcome, Outcome::Applied);
    }
    assert_eq!(rows(), before);
}

#[tokio::test]
async fn the_vlan_settings_of_ports_are_read_as_the_switch_reads_them() {
    let (server, session) = with_firewall().await;
    edit(&server, &["add-port ast7 vm1 -- set interface vm1 ofport=4"]);
    for (columns, mode, tag, listed) in [
        ("trunks=10", VlanMode::Trunk, 0, 10),
        ("tag=7", VlanMode::Access, 7, 10),
        ("vlan_mode=trunk", VlanMode::Trunk, 0, 10),
        ("vlan_mode=native-untagged", VlanMode::NativeUntagged, 7, 10),
        ("vlan_mode=dot1q-tunnel cvlans=20", VlanMode::Tunnel, 7, 20),
    ] {
        edit(&server, &[&format!("set port vm1 {columns}")]);
        let expected = PortVlans { mode, tag, listed: [listed].into() };
        picture(&session, |seen| seen.firewalls[&NETWORK].vlans.get("vm1") == Some(&expected)).await;
    }
}
