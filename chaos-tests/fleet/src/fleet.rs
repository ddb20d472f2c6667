//! Three controllers, pools of hosts, and what an operator does with them.

use std::{
    fs,
    net::{Ipv4Addr, TcpListener},
    ops::Range,
    str::FromStr,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, anyhow, ensure};
use asterism_api::{convert::request_id_to_proto, v1};
use asterism_client::{
    input::Stage,
    wait::{Wait, goals},
};
use asterism_rig::Cluster;
use asterism_testkit::ovsdb_server::Server;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::switch::{CERTIFICATE, KEY, Switches};

const POOL_SIZE: usize = 16;
pub const NODES: [u64; 3] = [1, 2, 3];
/// After this time, a step has failed.
pub const PATIENCE: Duration = Duration::from_secs(600);

#[derive(Clone, Copy)]
pub struct Size {
    pub pools: usize,
    pub networks: usize,
}

impl Size {
    pub fn hosts(self) -> usize {
        self.pools * POOL_SIZE
    }
}

impl FromStr for Size {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (hosts, networks) = text.split_once(':').context("expected HOSTS:NETWORKS")?;
        let hosts: usize = hosts.parse()?;
        let size = Self { pools: hosts / POOL_SIZE, networks: networks.parse()? };
        ensure!(size.hosts() == hosts && size.pools > 1, "expected two or more pools of {POOL_SIZE} hosts");
        ensure!(size.networks >= size.pools, "expected at least one network for each {POOL_SIZE} hosts");
        Ok(size)
    }
}

pub struct Fleet {
    size: Size,
    pub cluster: Cluster,
    /// Host number N is called `hN`.
    pub servers: Vec<Server>,
    _switches: Switches,
}

/// A committed change.
pub struct Change {
    revision: u64,
    goals: Vec<v1::Goal>,
}

impl Fleet {
    /// Starts all processes, and adds the hosts.
    pub async fn start(size: Size) -> Result<Self> {
        let tls = r#"ovsdb.tls = { cert = "ovsdb.pem", key = "ovsdb.key", ca = "ca.pem" }"#;
        let mut cluster = Cluster::prepare(&NODES, tls);
        let files = [("certificate", CERTIFICATE), ("private-key", KEY), ("ca-cert", "ovsdb-ca.pem")];
        let options =
            files.map(|(option, file)| format!("--{option}={}", cluster.dir().join(file).display()));
        let servers = Vec::from_iter((0..size.hosts()).map(|_| Server::start_tls(options.to_vec())));
        let switches = Switches::start(cluster.dir(), (0..).map(address).zip(&servers))?;
        for node in NODES {
            // As with controllers on several machines, a new leader must tell the hosts where to call it.
            let port = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port();
            cluster.configure(node, node, cluster.addresses[&node], &format!("openflow.port = {port}"));
            // The rig reads certificates far more often than the product does.
            let config =
                fs::read_to_string(cluster.config(node))?.replace(r#", reload_interval = "500ms""#, "");
            fs::write(cluster.config(node), config)?;
            cluster.spawn(node);
        }
        cluster.initialise(&NODES).await;
        let mut fleet = Self { size, cluster, servers, _switches: switches };
        let change = fleet.apply(fleet.inventory()).await?;
        fleet.wait_until_verified(change).await?;
        Ok(fleet)
    }

    fn inventory(&self) -> Value {
        let pools = (0..self.size.pools).map(|pool| json!({"name": format!("p{pool}")}));
        let hosts = self.servers.iter().enumerate().map(|(host, server)| {
            json!({
                "name": format!("p{}/h{host}", host / POOL_SIZE),
                "ovsdb": server.endpoint().to_string(),
                "transports": {"lan": {"address": address(host)}},
            })
        });
        json!({"pools": Vec::from_iter(pools), "hosts": Vec::from_iter(hosts)})
    }

    /// Network number N spans pool N and the next one, in a ring, on shared tunnels.
    pub async fn create(&mut self, networks: Range<usize>) -> Result<Change> {
        let networks = networks.map(|number| {
            let [one, other] = [number, number + 1].map(|pool| format!("p{}", pool % self.size.pools));
            let pools = json!({one: {"transport": "lan"}, other: {"transport": "lan"}});
            json!({"name": format!("n{number}"), "tunnels": "shared", "pools": pools})
        });
        self.apply(json!({"networks": Vec::from_iter(networks)})).await
    }

    async fn apply(&mut self, configuration: Value) -> Result<Change> {
        let json = configuration.to_string();
        let goals = goals::of_configuration(&serde_json::from_str(&json)?, false);
        let id = self.cluster.client.next_request_id().await?;
        let request = v1::ApplyConfigurationRequest {
            request_id: Some(request_id_to_proto(id)),
            json,
            ..Default::default()
        };
        let answer = self.cluster.client.call_as(id, request).await?;
        let receipt = answer.receipt.context("nothing has changed")?;
        Ok(Change { revision: receipt.revision, goals })
    }

    /// As `--wait verified --wait-unreachable` does.
    pub async fn wait_until_verified(&mut self, Change { revision, goals }: Change) -> Result<()> {
        let wait = Wait { stage: Stage::Verified, timeout: Some(PATIENCE), include_unreachable: true };
        let waited = wait.until(&mut self.cluster.client, revision, goals, |_| ()).await;
        waited.map(drop).map_err(|error| anyhow!("not verified: {:.2000}", format!("{error:?}")))
    }

    /// Waits until `verify` finds nothing, not even a note.
    pub async fn wait_until_flawless(&mut self) -> Result<()> {
        let start = Instant::now();
        loop {
            let answer = self.cluster.call(v1::VerifyRequest::default()).await;
            let Some(flaw) = answer.map(|it| it.problems.into_iter().next()).transpose() else {
                return Ok(());
            };
            ensure!(start.elapsed() < PATIENCE, "`verify` does not pass: {flaw:?}");
            sleep(Duration::from_millis(200).max(start.elapsed() / 40)).await;
        }
    }

    /// The number of the host that is the root of a network.
    pub async fn root(&mut self, network: usize) -> Result<usize> {
        let request = v1::GetTopologyRequest { network: Some(format!("n{network}")), consistency: 0 };
        let topology = self.cluster.call(request).await?.topologies.remove(0);
        let pool = topology.pool_center.context("there is no pool-center")?.holder;
        let center = topology.stars.into_iter().find(|star| star.pool == pool).and_then(|star| star.center);
        Ok(center.context("there is no root")?.holder.rsplit('h').next().unwrap().parse()?)
    }

    /// The lines with this text in the logs of all controllers.
    pub fn logged(&self, text: &str) -> Vec<String> {
        let logs = NODES.map(|node| self.cluster.log(node)).concat();
        logs.lines().filter(|line| line.contains(text)).map(str::to_owned).collect()
    }
}

fn address(host: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(Ipv4Addr::new(10, 20, 0, 1).to_bits() + 2 * u32::try_from(host).unwrap())
}
