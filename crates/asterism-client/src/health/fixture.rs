//! A healthy cluster for tests.

use asterism_api::v1::{self, controller};

use super::Networks;

pub const NOW_MS: u64 = 1_772_000_000_000;
pub const DAY_MS: u64 = 86_400_000;

/// Three healthy controllers.
pub fn cluster() -> v1::ClusterStatus {
    let controller = |node: u64| v1::Controller {
        node,
        address: format!("10.0.0.{node}:7400"),
        is_voter: true,
        is_drained: false,
        refused: String::new(),
        clock_ahead_ms: Some(3),
        round_trip_ms: Some(2),
        status: Some(controller::Status::Reachable(v1::ControllerStatus {
            role: if node == 1 { v1::Role::Leader.into() } else { v1::Role::Follower.into() },
            term: 7,
            leader: Some(1),
            last_log_index: 120,
            applied_index: 120,
            lag: Some(0),
            version: "0.1.0".into(),
            digest: "aa".into(),
            vitals: Some(vitals()),
            ..Default::default()
        })),
    };
    v1::ClusterStatus {
        cluster_id: Some("2a".into()),
        name: Some("prod".into()),
        node: 1,
        leader: Some(1),
        controllers: [1, 2, 3].map(controller).into(),
        ..Default::default()
    }
}

pub fn host(name: &str) -> v1::Host {
    v1::Host {
        name: name.into(),
        status: Some(v1::HostStatus {
            session: v1::Session::Connected.into(),
            phase: v1::LanePhase::Settled.into(),
            target: v1::TargetState::Reached.into(),
            ..Default::default()
        }),
        ..Default::default()
    }
}

pub fn networks() -> Networks {
    let network = v1::Network {
        name: "blue".into(),
        encapsulation: v1::Encapsulation::Vxlan.into(),
        root: Some("p1/a".into()),
        status: Some(v1::NetworkStatus {
            failover_ms: None,
            failover_without_leader_ms: None,
            failover_inside_pools_ms: None,
            hosts: 2,
            hosts_programmed: 2,
            links: 1,
            links_up: 1,
            pairs_disconnected: 0,
            hosts_untried: 0,
        }),
        ..Default::default()
    };
    let center = v1::Choice { holder: "p1/a".into(), ..Default::default() };
    let star = v1::Star { pool: "p1".into(), center: Some(center), ..Default::default() };
    let topology = v1::Topology { network: "blue".into(), stars: vec![star], ..Default::default() };
    Networks { networks: vec![network], topologies: vec![topology] }
}

fn vitals() -> v1::Vitals {
    v1::Vitals {
        now_ms: NOW_MS,
        disk: Some(v1::Disk { size_bytes: 20 << 30, free_bytes: 12 << 30, free_min_bytes: 512 << 20 }),
        certificates: vec![v1::CertificateEnd { key: "tls.cert".into(), ends_ms: NOW_MS + 90 * DAY_MS }],
        backups: Some(v1::Backups { last_ms: NOW_MS - 1000, overdue: String::new() }),
        ..Default::default()
    }
}
