//! Simulated XCP-ng pools on loopback.

use std::sync::Arc;

use asterism_api::v1::{self, xapi_trust::By};
use asterism_xapi_sim::{HostSpec, Listen, PoolSpec, RecordingAgent, Simulator};

use crate::Cluster;

/// In no file of a controller, and in no log.
pub const PASSWORD: &str = "correct-horse-battery-staple";
/// The label of the network that can carry tunnels. Its bridge is `xenbr1`.
pub const ETH1: &str = "Pool-wide network associated with eth1";
/// What a controller's configuration needs for pools.
pub const SETTINGS: &str = "ovsdb.tls = { cert = \"ovsdb.pem\", key = \"ovsdb.key\" }\n";

/// A pool of hosts `h1` to `hN` at 127.0.SEED.N; `h1` is master, and all have a NIC for tunnels.
pub fn pool(seed: u8, hosts: u8) -> Simulator {
    pool_of(seed, hosts, Arc::new(RecordingAgent::default()))
}

pub fn pool_of(seed: u8, hosts: u8, agent: Arc<RecordingAgent>) -> Simulator {
    let host = |number: u8| {
        let address = [127, 0, seed, number].into();
        HostSpec::new(&format!("h{number}"), address)
            .with_interface("eth0", Some((address, 8)))
            .with_interface("eth1", Some(([10, seed, 0, number].into(), 24)))
    };
    let mut spec = PoolSpec::new("lab", (1..=hosts).map(host).collect());
    spec.password = PASSWORD.into();
    spec.seed = seed.into();
    Simulator::start(spec, agent, Listen::https(0)).unwrap()
}

pub fn first_use() -> By {
    By::FirstUse(v1::TrustOnFirstUse {})
}

pub fn access(address: &str, password: &str, by: By) -> v1::XapiAccess {
    v1::XapiAccess {
        addresses: vec![address.into()],
        user: "root".into(),
        password: Some(v1::Secret { text: password.into() }),
        trust: Some(v1::XapiTrust { by: Some(by) }),
    }
}

impl Cluster {
    /// Adds a pool, and waits until the leader has read it.
    pub async fn add_xapi_pool(&mut self, name: &str, pool: &Simulator) {
        let access = Some(access(&pool.url("h1"), PASSWORD, first_use()));
        self.call(v1::AddXapiPoolRequest { request_id: None, name: name.into(), access }).await.unwrap();
        self.pool_where(name, "the pool is read", |xapi| xapi.transports.iter().any(|it| it.label == ETH1))
            .await;
    }
}
