//! Three Asterism controllers and their clients.

use std::{
    fs,
    net::SocketAddr,
    path::Path,
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use anyhow::{Context as _, bail};
use asterism_api::{
    Security, client,
    v1::{self, AdminClient, Consistency, receipt::Effect},
};
use asterism_model::{NodeId, Operation, SettingsChange};
use asterism_pki::{InitialPki, Subject};
use asterism_rig::ports;
use asterismd::base::clock::Clock;

use crate::{
    contender::{self, Contender},
    servers::Servers,
};

/// What the setting may be, and how many values are gone through.
const MIN_BUDGET: u32 = 1000;
const BUDGETS: u64 = 10_000;

pub struct Cluster {
    servers: Servers,
    addresses: Vec<SocketAddr>,
    security: Security,
    clients: AtomicU64,
}

#[derive(Clone)]
pub struct Client {
    admins: Vec<AdminClient<client::Channel>>,
    session: u64,
    /// Gives concurrent clients different values.
    number: u64,
}

impl Cluster {
    pub async fn start(dir: &Path) -> anyhow::Result<Self> {
        fs::create_dir(dir)?;
        let addresses = ports::free(3);
        let security = certificates(dir, &addresses)?;
        let mut arguments = Vec::new();
        for (node, address) in (1..).zip(&addresses) {
            let path = dir.join(format!("node{node}.toml"));
            fs::write(&path, configuration(node, *address))?;
            arguments.push(vec!["--config".to_owned(), path.display().to_string()]);
        }
        let servers = Servers::start(env!("CARGO_BIN_EXE_asterismd"), arguments, dir.to_owned())?;
        let cluster = Self { servers, addresses, security, clients: AtomicU64::new(0) };
        cluster.initialise().await?;
        Ok(cluster)
    }

    async fn initialise(&self) -> anyhow::Result<()> {
        let mut client = asterism_api::Client::new(asterism_api::ClientConfig {
            endpoints: self.addresses.iter().map(SocketAddr::to_string).collect(),
            security: self.security.clone(),
            timeout: Duration::from_secs(20),
            attempt_timeout: client::ATTEMPT_TIMEOUT,
        })?;
        let members = (1..).zip(self.addresses.iter().map(SocketAddr::to_string)).collect();
        let cluster_id = "00000000000000000000000000000007".into();
        client.call(v1::InitClusterRequest { cluster_id, name: "bench".into(), members }).await?;
        Ok(())
    }

    fn admins(&self) -> anyhow::Result<Vec<AdminClient<client::Channel>>> {
        let admin = |address: &SocketAddr| {
            Ok(client::admin(client::channel(self.security.endpoint(&address.to_string())?.connect_lazy())))
        };
        self.addresses.iter().map(admin).collect()
    }
}

impl Contender for Cluster {
    const NAME: &'static str = "asterismd";
    type Client = Client;

    fn servers(&mut self) -> &mut Servers {
        &mut self.servers
    }

    async fn client(&self) -> anyhow::Result<Client> {
        let admins = self.admins()?;
        let opened = admins[0].clone().write(v1::WriteRequest::from(&Operation::OpenSession)).await?;
        let Some(Effect::Session(session)) = opened.into_inner().effect else {
            bail!("no session was opened")
        };
        Ok(Client { admins, session, number: self.clients.fetch_add(1, Ordering::Relaxed) })
    }

    async fn settled(&self) -> anyhow::Result<Option<usize>> {
        let mut admin = self.admins()?.swap_remove(0);
        let all = admin.get_cluster_status(v1::GetClusterStatusRequest::default()).await?.into_inner();
        let applied = |controller: &v1::Controller| Some(controller.reachable()?.applied_index);
        let indexes: Vec<Option<u64>> = all.controllers.iter().map(applied).collect();
        let is_whole =
            indexes.len() == 3 && indexes.iter().all(|index| index.is_some() && *index == indexes[0]);
        let leader = all.leader.filter(|_| is_whole);
        Ok(leader.and_then(|node| usize::try_from(node - 1).ok()))
    }
}

impl contender::Client for Client {
    async fn write(&self, server: usize, number: u64) -> anyhow::Result<()> {
        let bfd_budget = Some(MIN_BUDGET + u32::try_from((self.number + number) % BUDGETS)?);
        let operation = Operation::ChangeSettings(SettingsChange { bfd_budget, ..Default::default() });
        let request_id = Some(v1::RequestId { session: self.session, sequence: number });
        self.admins[server].clone().write(v1::WriteRequest { request_id, ..(&operation).into() }).await?;
        Ok(())
    }

    async fn read(&self, server: usize) -> anyhow::Result<()> {
        let consistency = Consistency::Linearizable.into();
        self.admins[server].clone().get_settings(v1::GetSettingsRequest { consistency }).await?;
        Ok(())
    }
}

/// Creates the certificates of a cluster, and returns the admin's.
pub fn certificates(dir: &Path, addresses: &[SocketAddr]) -> anyhow::Result<Security> {
    let node = |(id, address): (u64, &SocketAddr)| Subject::Node {
        node: NodeId(id),
        addresses: vec!["127.0.0.1".to_owned(), address.ip().to_string()],
    };
    let now = i64::try_from(Clock::start().wall().0 / 1000)?;
    let nodes = (1..).zip(addresses).map(node).collect();
    InitialPki { nodes, admin: "admin".parse()?, days: 30 }.make(dir, now)?;
    security(dir, "admin")
}

/// Calls as the holder of that certificate.
pub fn security(dir: &Path, name: &str) -> anyhow::Result<Security> {
    let read = |name: String| fs::read(dir.join(&name)).with_context(|| format!("reading {name}"));
    Ok(Security::MutualTls {
        ca_pem: read("ca.pem".into())?,
        cert_pem: read(format!("{name}.pem"))?,
        key_pem: read(format!("{name}.key"))?,
    })
}

/// The defaults, except for the limits that would throttle the benchmark's single caller.
fn configuration(node: u64, address: SocketAddr) -> String {
    format!(
        r#"
        node_id = {node}
        cluster = "bench"
        data_dir = "data{node}"
        listen = "{address}"
        advertise = "{address}"
        [tls]
        ca = "ca.pem"
        cert = "node{node}.pem"
        key = "node{node}.key"
        [limits]
        connections_per_address = 1024
        writes_per_second = 1000000
        "#
    )
}
