//! Controllers as processes on loopback, with their files in a temporary directory.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus},
    time::Duration,
};

use asterism_api::{Client, ClientConfig, Security, v1};
use asterism_model::{AccessRole, FeatureLevel};
use asterism_pki::{Authority, Issued, Subject, files};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tempfile::TempDir;

use crate::{certificates, ports, profile_dir, until};

/// The processes end when this is dropped. A failed test prints their logs.
pub struct Cluster {
    dir: TempDir,
    /// Further tables of each configuration.
    more: String,
    pub addresses: BTreeMap<u64, SocketAddr>,
    processes: BTreeMap<u64, Child>,
    /// The admin's.
    pub client: Client,
    pub(crate) last_event: u64,
}

impl Cluster {
    /// Nodes 1 to `size` as an initialised cluster. `more` is added to each configuration.
    pub async fn start(size: u64, more: &str) -> Self {
        let nodes = Vec::from_iter(1..=size);
        let mut cluster = Self::waiting(&nodes, more);
        cluster.initialise(&nodes).await;
        cluster
    }

    /// Controllers that run and belong to no cluster.
    pub fn waiting(nodes: &[u64], more: &str) -> Self {
        let mut cluster = Self::prepare(nodes, more);
        nodes.iter().for_each(|node| cluster.spawn(*node));
        cluster
    }

    /// Certificates and configurations; nothing runs yet.
    pub fn prepare(nodes: &[u64], more: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        certificates::copy_shared(dir.path());
        let free = ports::free(nodes.len());
        let ca = fs::read_to_string(dir.path().join("ca.pem")).unwrap();
        let client = client(&ca, &certificates::read(dir.path(), "admin"), &free);
        let addresses = nodes.iter().copied().zip(free).collect();
        let cluster =
            Self { dir, more: more.into(), addresses, processes: BTreeMap::new(), client, last_event: 0 };
        nodes.iter().for_each(|node| cluster.configure(*node, *node, cluster.addresses[node], ""));
        cluster
    }

    /// Writes the configuration of `process`, which runs as `node`. `keys` are further keys of the top level.
    pub fn configure(&self, process: u64, node: u64, address: SocketAddr, keys: &str) {
        let text = format!(
            r#"{keys}
            node_id = {node}
            cluster = "test"
            data_dir = "data{process}"
            listen = "{address}"
            advertise = "{address}"
            tls = {{ ca = "ca.pem", cert = "node{node}.pem", key = "node{node}.key", reload_interval = "500ms" }}
            secrets.key = "cluster.key"
            alarms.disk_free_min_mib = 1
            {}
            "#,
            self.more
        );
        fs::write(self.config(process), text).unwrap();
    }

    pub async fn initialise(&mut self, members: &[u64]) {
        self.initialise_as(&format!("{:032x}", 7), members).await;
    }

    /// From then on, [`Self::client`] asks only these members.
    pub async fn initialise_as(&mut self, cluster_id: &str, members: &[u64]) {
        let request = v1::InitClusterRequest {
            cluster_id: cluster_id.into(),
            name: "test".into(),
            members: members.iter().map(|node| (*node, self.addresses[node].to_string())).collect(),
        };
        self.ask(&members[..1]);
        until("the cluster is initialised", async || self.client.call(request.clone()).await).await;
        let status = v1::GetClusterStatusRequest { local: true, diagnosis: None };
        let level = FeatureLevel::HIGHEST.number();
        self.until_answer("all features are enabled", status, |it| it.feature_level == level).await;
        self.ask(members);
    }

    /// From then on, [`Self::client`] asks only these nodes.
    pub fn ask(&mut self, nodes: &[u64]) {
        self.client = self.client_of("admin", &Vec::from_iter(nodes.iter().map(|node| self.addresses[node])));
    }

    // Processes.

    /// `asterismd` with a node's configuration.
    pub fn command(&self, node: u64) -> Command {
        let program = profile_dir().join("asterismd");
        assert!(program.exists(), "build the daemon first: cargo build --workspace --bins --tests");
        let mut command = Command::new(program);
        command.arg("--config").arg(self.config(node));
        // The proxies of the developer's machine must not get the tests' webhooks.
        for variable in ["http_proxy", "https_proxy", "all_proxy", "no_proxy"] {
            command.env_remove(variable).env_remove(variable.to_uppercase());
        }
        command
    }

    pub fn spawn(&mut self, node: u64) {
        self.spawn_with(node, &[]);
    }

    pub fn spawn_with(&mut self, node: u64, variables: &[(&str, &str)]) {
        let log = File::options().create(true).append(true).open(self.log_file(node)).unwrap();
        let process = self.command(node).envs(variables.iter().copied()).stderr(log).spawn();
        self.processes.insert(node, process.unwrap());
    }

    pub fn kill(&mut self, node: u64) {
        let process = self.processes.get_mut(&node).unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
    }

    pub fn restart(&mut self, node: u64) {
        self.kill(node);
        self.spawn(node);
    }

    /// Sends SIGTERM, and waits for the exit.
    pub async fn terminate(&mut self, node: u64) -> ExitStatus {
        self.signal(node, Signal::SIGTERM);
        self.ended(node).await
    }

    /// Stops the process while `meanwhile` runs.
    pub fn pause(&self, node: u64, meanwhile: impl FnOnce()) {
        self.signal(node, Signal::SIGSTOP);
        meanwhile();
        self.signal(node, Signal::SIGCONT);
    }

    fn signal(&self, node: u64, signal: Signal) {
        kill(self.pid(node), signal).unwrap();
    }

    pub fn pid(&self, node: u64) -> Pid {
        Pid::from_raw(self.processes[&node].id().cast_signed())
    }

    pub async fn ended(&mut self, node: u64) -> ExitStatus {
        let process = self.processes.get_mut(&node).unwrap();
        until("the controller ends", async || process.try_wait().unwrap().ok_or("it runs")).await
    }

    // Files.

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub fn config(&self, node: u64) -> PathBuf {
        self.dir().join(format!("node{node}.toml"))
    }

    pub fn data_dir(&self, node: u64) -> PathBuf {
        self.dir().join(format!("data{node}"))
    }

    fn log_file(&self, node: u64) -> PathBuf {
        self.dir().join(format!("node{node}.log"))
    }

    pub fn log(&self, node: u64) -> String {
        fs::read_to_string(self.log_file(node)).unwrap()
    }

    // Certificates.

    pub fn authority(&self) -> Authority {
        files::open_authority(self.dir()).unwrap()
    }

    pub fn ca(&self) -> String {
        fs::read_to_string(self.dir().join("ca.pem")).unwrap()
    }

    /// Writes a caller's certificate and key into the directory.
    pub fn issue(&self, name: &str, role: AccessRole) {
        let subject = Subject::Caller { name: name.parse().unwrap(), role };
        let issued = self.authority().issue(&subject, certificates::now(), 20).unwrap();
        files::write_pair(self.dir(), name, &issued).unwrap();
    }

    pub fn pair(&self, name: &str) -> Issued {
        certificates::read(self.dir(), name)
    }

    /// A client with the certificate of that name.
    pub fn client_of(&self, name: &str, at: &[SocketAddr]) -> Client {
        client(&self.ca(), &self.pair(name), at)
    }

    pub fn security(&self, name: &str) -> Security {
        security(&self.ca(), &self.pair(name))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for (node, mut process) in std::mem::take(&mut self.processes) {
            // It may have ended by itself.
            drop((process.kill(), process.wait()));
            if std::thread::panicking() {
                eprintln!("--- log of controller {node}:\n{}", self.log(node));
            }
        }
    }
}

pub fn client(ca: &str, pair: &Issued, at: &[SocketAddr]) -> Client {
    let config = ClientConfig {
        endpoints: at.iter().map(ToString::to_string).collect(),
        security: security(ca, pair),
        timeout: Duration::from_secs(20),
        attempt_timeout: Duration::from_secs(5),
    };
    Client::new(config).unwrap()
}

fn security(ca: &str, pair: &Issued) -> Security {
    let (cert_pem, key_pem) = (pair.certificate_pem.clone().into(), pair.key_pem.clone().into());
    Security::MutualTls { ca_pem: ca.into(), cert_pem, key_pem }
}
