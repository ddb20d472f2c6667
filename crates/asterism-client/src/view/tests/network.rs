//! Networks as tables and JSON.

use asterism_api::v1;
use expect_test::expect;
use serde_json::json;

use super::{check_item, check_list, json_of};
use crate::{output::Format, view::network::NetworkView};

fn network() -> NetworkView {
    let attachment = v1::PoolAttachment { transport: "storage".into(), preferred_host: Some("a".into()) };
    NetworkView::from(v1::Network {
        interfaces: Default::default(),
        subnet: None,
        vm_count: None,
        vm_interfaces: Vec::new(),
        id: 1,
        name: "blue".into(),
        encapsulation: v1::Encapsulation::Vxlan.into(),
        mtu: 1400,
        vni: Some(100),
        requested_vni: Some(100),
        resilience: v1::Resilience::Dual.into(),
        detection: v1::Detection::Normal.into(),
        pools: [
            ("p1".to_owned(), attachment),
            ("p2".to_owned(), v1::PoolAttachment { transport: "storage".into(), preferred_host: None }),
        ]
        .into(),
        preferred_pool: Some("p1".into()),
        pool_center: Some("p1".into()),
        root: Some("p1/a".into()),
        revision: 9,
        adoption: None,
        shape: v1::Shape::Unspecified.into(),
        conversion: None,
        left_out: vec![v1::LeftOutHost { host: "p1/c".into(), why: "it has no address on storage".into() }],
        vms: vec![v1::PoolVm {
            pool: "p2".into(),
            name: "web".into(),
            uuid: "00000000-0000-0000-0000-0000000000c1".into(),
            kind: v1::pool_vm::Kind::Vm.into(),
            is_plugged: false,
        }],
        silent_pools: Vec::new(),
        firewall: None,
        still_open: Vec::new(),
        failover_risks: Vec::new(),
        bridges: [("p1".to_owned(), "ast1".to_owned()), ("p2".to_owned(), "ast1".to_owned())].into(),
        is_encrypted: false,
        authentication: v1::Authentication::Keys.into(),
        status: Some(v1::NetworkStatus {
            failover_ms: Some(1500),
            failover_without_leader_ms: None,
            failover_inside_pools_ms: None,
            hosts: 6,
            hosts_programmed: 5,
            links: 5,
            links_up: 4,
            pairs_disconnected: 0,
            hosts_untried: 0,
        }),
        description: String::new(),
        xapi_uuids: Default::default(),
        gateway: None,
        tunnels: v1::TunnelMode::Own.into(),
        sharing: None,
    })
}

#[test]
fn networks() {
    check_list(
        Format::Table,
        &[network()],
        expect![[r#"
            NETWORK  ENCAPSULATION  VNI  MTU   POOLS   ROOT  PROGRAMMED  LINKS UP  BRIDGE  VMS  SHAPE  ISOLATED  FIREWALL
            blue     vxlan          100  1400  p1, p2  p1/a  5/6         4/5       ast1    -    stars  yes       -
        "#]],
    );
    check_item(
        Format::Table,
        &network(),
        expect![[r#"
            network:           blue
            id:                1
            bridge:            ast1
            encapsulation:     vxlan
            vni:               100 (requested)
            mtu:               1400 bytes
            shape:             stars
            resilience:        dual
            encrypted:         no
            pools:             p1 over storage, prefers a; p2 over storage
            preferred pool:    p1
            pool-center:       p1
            root:              p1/a
            hosts programmed:  5/6
            links up:          4/5
            revision:          9
            failover:          about 1.5 s; none without controllers
            left out:          p1/c: it has no address on storage
            VMs:               web (unplugged) in pool p2
        "#]],
    );
    let json = json_of(&network());
    assert_eq!(json["shape"], "stars");
    assert_eq!(json["conversion"], json!(null));
    assert_eq!(json["pools"]["p1"], json!({"transport": "storage", "preferred_host": "a", "bridge": "ast1"}));
}
