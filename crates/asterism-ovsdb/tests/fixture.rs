//! Test helpers: configurations, fences, targets and waits.

use std::{sync::Arc, time::Duration};

use asterism_model::{
    Bfd, BridgeOwner, ClusterId, Datapath, Fence, HostDiff, HostId, NetworkId, ObservedHost, Outcome,
    OvsdbEndpoint, PortAddition, PortChange, PortRole, Protection, RowUuid, TargetBridge, TargetPort, Tunnel,
    TunnelKind, Vni, bridge_name, chain, tunnel_name,
};
use asterism_ovsdb::{
    Backoff, HostSession, Limits, Liveness, SessionConfig, SessionState, connection::Dialer,
    message::Notification, rpc::RpcSession, schema::Schema,
};
use asterism_testkit::ovsdb_server::Server;
use serde_json::json;
use tokio::{
    sync::{mpsc, watch},
    time::timeout,
};

pub const HOST: HostId = HostId(1);
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// Long timeouts and short reconnect pauses.
pub fn config() -> SessionConfig {
    SessionConfig {
        backoff: Backoff { first: Duration::from_millis(20), longest: Duration::from_millis(200) },
        liveness: Liveness {
            probe_interval: Duration::from_secs(60),
            probe_deadline: Duration::from_secs(60),
            follows_distance: false,
        },
        ..SessionConfig::default()
    }
}

/// As [`config`], but a server that says nothing for half a second is dead.
pub fn impatient() -> SessionConfig {
    let half = Duration::from_millis(250);
    SessionConfig {
        liveness: Liveness { probe_interval: half, probe_deadline: half, follows_distance: false },
        ..config()
    }
}

pub fn open(endpoint: OvsdbEndpoint, config: &SessionConfig) -> HostSession {
    HostSession::open(HOST, endpoint, config).unwrap()
}

/// Waits until the state is as wanted, and gives what `wanted` gives.
pub async fn until<T>(session: &HostSession, wanted: impl Fn(&SessionState) -> Option<T>) -> T {
    let mut states = session.state();
    let reached = async {
        loop {
            if let Some(found) = wanted(&states.borrow_and_update()) {
                return found;
            }
            states.changed().await.expect("the session's task runs");
        }
    };
    match timeout(TIMEOUT, reached).await {
        Ok(found) => found,
        Err(_) => panic!("the state is still {:?}", session.state().borrow().clone()),
    }
}

/// Waits for a picture that is as wanted.
pub async fn picture(session: &HostSession, wanted: impl Fn(&ObservedHost) -> bool) -> Arc<ObservedHost> {
    until(session, |state| state.picture().filter(|picture| wanted(picture)).cloned()).await
}

/// Waits for the error that a session could not be had for.
pub async fn last_error(session: &HostSession) -> String {
    until(session, |state| match state {
        SessionState::Connecting { last_error: Some(error), .. } => Some(chain(error.as_ref())),
        SessionState::Connecting { .. } | SessionState::Waiting(_) | SessionState::Connected { .. } => None,
    })
    .await
}

/// The current picture.
pub fn shown(session: &HostSession) -> Arc<ObservedHost> {
    session.state().borrow().picture().cloned().expect("there is a picture")
}

pub fn fence(epoch: u64, revision: u64) -> Fence {
    Fence { cluster: ClusterId(0xa57e), epoch, revision }
}

/// A session that has claimed its host for epoch 1.
pub async fn claimed(endpoint: OvsdbEndpoint, config: &SessionConfig) -> HostSession {
    let session = open(endpoint, config);
    picture(&session, |_| true).await;
    session.claim(fence(1, 0)).await.unwrap();
    session
}

/// An empty server, and a session that has claimed it.
pub async fn claimed_server() -> (Server, HostSession) {
    let server = Server::start();
    let session = claimed(server.endpoint(), &config()).await;
    (server, session)
}

/// Runs `ovs-vsctl` with each of these command lines.
pub fn edit(server: &Server, edits: &[&str]) {
    for edit in edits {
        server.vsctl(&edit.split(' ').collect::<Vec<_>>());
    }
}

/// A JSON-RPC session without a host's task, and the server's schema.
pub async fn rpc_session(server: &Server) -> (RpcSession, mpsc::Receiver<Notification>, Schema) {
    let stream = Dialer::new(server.unix_endpoint(), None, TIMEOUT).unwrap().dial().await.unwrap();
    let liveness = Liveness { probe_interval: TIMEOUT, probe_deadline: TIMEOUT, follows_distance: false };
    let (session, notifications) =
        RpcSession::start(stream, "a server", liveness, Limits::default(), watch::channel(None).0);
    let schema = session.call("get_schema", json!(["Open_vSwitch"]), TIMEOUT).await.unwrap();
    (session, notifications, Schema::from_json(&schema).unwrap())
}

pub fn tunnel(network: u32, peer: u32) -> Tunnel {
    Tunnel {
        name: tunnel_name(NetworkId(network), HostId(peer)),
        peer: HostId(peer),
        kind: TunnelKind::Vxlan,
        local_ip: "10.0.0.1".parse().unwrap(),
        remote_ip: format!("10.0.1.{peer}").parse().unwrap(),
        key: Vni::new(network).unwrap(),
        protection: Protection::None,
        bfd: Some(Bfd {
            interval_ms: 100,
            multiplier: None,
            is_drained: false,
            addresses: asterism_model::BfdAddresses::PUBLIC,
        }),
        out_key: None,
        inherits_dscp: false,
    }
}

pub fn port(network: u32, peer: u32) -> TargetPort {
    TargetPort { role: PortRole::Downlink, ..uplink(network, &tunnel(network, peer).name, &[peer]) }
}

/// An uplink port of that name, with tunnels to these peers.
pub fn uplink(network: u32, name: &str, peers: &[u32]) -> TargetPort {
    let tunnels = peers.iter().map(|peer| tunnel(network, *peer)).collect();
    TargetPort { name: name.into(), role: PortRole::Uplink, tunnels, has_patch: false }
}

pub fn bridge(network: u32, peers: &[u32]) -> TargetBridge {
    TargetBridge {
        name: bridge_name(NetworkId(network)),
        network: NetworkId(network),
        owner: BridgeOwner::Ours,
        adoption: None,
        imported: None,
        datapath: Datapath::Netdev,
        mtu: 1450,
        forwards_bpdus: true,
        trunk: None,
        firewall: None,
        ports: peers.iter().map(|peer| port(network, *peer)).map(|port| (port.name.clone(), port)).collect(),
        vlans: Vec::new(),
        probes: None,
    }
}

/// Why a transaction was rejected.
pub fn rejected(outcome: &Outcome) -> &str {
    match outcome {
        Outcome::Rejected(reason) => reason,
        Outcome::Applied | Outcome::Fenced | Outcome::Unknown(_) => panic!("{outcome:?}"),
    }
}

/// Sends a diff that must be rejected and change nothing. Returns the reason.
pub async fn refusal(server: &Server, session: &HostSession, diff: HostDiff) -> String {
    let before = server.dump();
    let done = session.transact(diff, fence(1, 0)).await;
    assert_eq!(server.dump(), before);
    rejected(&done.outcome).to_owned()
}

pub fn no_diff() -> HostDiff {
    HostDiff::empty(HOST, 1)
}

pub fn add_bridge(bridge: TargetBridge) -> HostDiff {
    HostDiff { add_bridges: vec![bridge], ..no_diff() }
}

/// The addition of a port to a network's bridge that is there.
pub fn addition(picture: &ObservedHost, network: u32, port: TargetPort) -> PortAddition {
    let (bridge, found) = bridge_of(picture, network);
    PortAddition { bridge, bridge_name: found.name.clone(), network: NetworkId(network), port }
}

/// An empty change of a port.
pub fn unchanged(port: RowUuid, name: &str, network: u32) -> PortChange {
    PortChange::none(port, name, NetworkId(network))
}

/// The one bridge of a network.
pub fn bridge_of(picture: &ObservedHost, network: u32) -> (RowUuid, &asterism_model::ObservedBridge) {
    let mut found = picture.bridges.iter().filter(|(_, bridge)| bridge.network == Some(NetworkId(network)));
    let (uuid, bridge) = found.next().expect("the network has a bridge");
    (*uuid, bridge)
}
