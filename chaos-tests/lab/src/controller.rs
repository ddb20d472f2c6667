//! A controller: a real `asterismd` in a namespace of its own on the management network.
//!
//! Its directory holds data, configuration, certificate and log, and survives a restart.

use std::{
    net::{Ipv4Addr, SocketAddrV4},
    path::{Path, PathBuf},
    process::{Command, ExitStatus},
    time::Duration,
};

use nix::sys::signal::Signal;

use crate::{
    address::{self, CONTROLLER_PORT},
    binaries,
    cpu_quota::throttle,
    daemon::Daemon,
    error::{LabError, Result},
    fabric::{Fabric, Underlay},
    files,
    netns::Netns,
    pki::{Authority, Identity},
    process::{cpu_time, resident_kib},
    tool::Tool,
    worker::Worker,
};

/// Time for a controller to transfer leadership and exit.
const STOP_DEADLINE: Duration = Duration::from_secs(15);

/// Name of the data subdirectory.
const DATA: &str = "data";

/// State of a controller's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ControllerState {
    Running,
    Paused,
    Stopped,
}

/// The controllers' settings for connections to hosts and pools.
#[derive(Debug)]
pub struct HostSessions {
    /// TLS client identity; `None` for plain TCP.
    pub identity: Option<Identity>,
    /// Timeout for replies and keepalives.
    pub timeout: Option<Duration>,
    /// The key that encrypts pool passwords.
    pub cluster_key: PathBuf,
}

impl HostSessions {
    /// The tables `[ovsdb]`, `[ovsdb.tls]` and `[secrets]` of a configuration.
    fn config_text(&self) -> String {
        let timeout = self.timeout.map(|timeout| {
            let seconds = timeout.as_secs();
            format!("\n[ovsdb]\ncall_timeout = \"{seconds}s\"\nprobe_timeout = \"{seconds}s\"\n")
        });
        let tls = self.identity.as_ref().map(|client| {
            let (ca, cert, key) = (client.ca.display(), client.cert.display(), client.key.display());
            // One CA signs the certificates of both hosts and controllers.
            format!(
                "\n[ovsdb.tls]\nca = \"{ca}\"\nauthority = \"{ca}\"\ncert = \"{cert}\"\nkey = \"{key}\"\n"
            )
        });
        let secrets = format!("\n[secrets]\nkey = \"{}\"\n", self.cluster_key.display());
        timeout.into_iter().chain(tls).chain([secrets]).collect()
    }
}

/// One controller.
#[derive(Debug)]
pub struct Controller {
    node: u8,
    netns: Netns,
    dir: PathBuf,
    certificate: PathBuf,
    environment: Vec<(String, String)>,
    /// `None` selects the `asterismd` of the current build.
    program: Option<PathBuf>,
    daemon: Option<Daemon>,
    paused: bool,
}

impl Controller {
    /// Creates namespace, certificate and configuration without starting the process.
    ///
    /// # Errors
    /// When one of them cannot be created.
    pub fn prepare(
        node: u8,
        fabric: &Fabric,
        dir: &Path,
        authority: &Authority,
        hosts: &HostSessions,
        settings: &str,
    ) -> Result<Self> {
        let data = dir.join(DATA);
        files::create_dir(&data)?;
        let netns = Netns::create(&format!("c{node}"))?;
        let address = address::controller(node);
        fabric.attach(&netns, Underlay::Management, "eth0", address)?;
        let identity = issue(node, authority)?;
        let config = format!("{}{settings}", config_text(node, &data, address, &identity, hosts));
        let file = dir.join("asterismd.toml");
        files::write(&file, &config)?;
        Ok(Self {
            node,
            netns,
            dir: dir.to_owned(),
            certificate: identity.cert,
            environment: Vec::new(),
            program: None,
            daemon: None,
            paused: false,
        })
    }

    /// Controller number, 1 and up; its name in the laboratory is `c<node>`.
    pub fn node(&self) -> u8 {
        self.node
    }

    pub fn netns(&self) -> &Netns {
        &self.netns
    }

    pub fn endpoint(&self) -> SocketAddrV4 {
        SocketAddrV4::new(address::controller(self.node), CONTROLLER_PORT)
    }

    /// The member argument for `asterctl`: `4=10.30.0.4:7400`.
    pub fn as_member(&self) -> String {
        format!("{}={}", self.node, self.endpoint())
    }

    /// Runs `asterismd recover` on a stopped controller's data and returns the output.
    ///
    /// # Errors
    /// When it runs, or there is nothing to recover.
    pub fn recover(&mut self, is_confirmed: bool) -> Result<String> {
        if self.state() != ControllerState::Stopped {
            return Err(self.wrong_state("kill or stop it first"));
        }
        let config = self.dir.join("asterismd.toml").display().to_string();
        let confirmed = is_confirmed.then_some("--yes");
        let words: Vec<&str> = ["recover", "--config", &config].into_iter().chain(confirmed).collect();
        let tool = Tool::new(self.program()?).args(&words).inside(&self.netns).deadline(STOP_DEADLINE);
        Ok(tool.succeed(format!("recovering c{}", self.node))?.stderr)
    }

    /// The controller's working directory, which holds its files.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The controller's certificate file (PEM).
    pub fn certificate(&self) -> &Path {
        &self.certificate
    }

    /// Sets additional environment variables for later starts.
    pub fn set_environment(&mut self, environment: Vec<(String, String)>) {
        self.environment = environment;
    }

    /// Its `data_dir`.
    pub fn data_dir(&self) -> PathBuf {
        self.dir.join(DATA)
    }

    pub fn log(&self) -> PathBuf {
        self.dir.join("asterismd.log")
    }

    pub fn state(&mut self) -> ControllerState {
        let running = self.daemon.as_mut().is_some_and(|daemon| daemon.ended().is_none());
        match (running, self.paused) {
            (true, false) => ControllerState::Running,
            (true, true) => ControllerState::Paused,
            (false, true | false) => ControllerState::Stopped,
        }
    }

    /// Selects the `asterismd` program for later starts.
    pub fn install(&mut self, program: PathBuf) {
        self.program = Some(program);
    }

    /// Replaces the certificate and key. The controller reloads them by itself.
    ///
    /// # Errors
    /// When they cannot be created or written.
    pub fn renew_certificate(&self, authority: &Authority) -> Result<()> {
        issue(self.node, authority).map(drop)
    }

    fn program(&self) -> Result<PathBuf> {
        self.program.clone().map_or_else(|| binaries::find("asterismd"), Ok)
    }

    /// Starts the process on whatever data its directory holds. Does not wait until it serves.
    ///
    /// # Errors
    /// When it runs already, or the program is not built.
    pub fn start(&mut self) -> Result<()> {
        if self.state() != ControllerState::Stopped {
            return Err(self.wrong_state("kill or stop it first"));
        }
        let mut command = Command::new(self.program()?);
        command.arg("--config").arg(self.dir.join("asterismd.toml")).current_dir(&self.dir);
        // The proxies of the developer's machine can't be reached from the laboratory.
        for variable in ["http_proxy", "https_proxy", "all_proxy"] {
            command.env_remove(variable).env_remove(variable.to_uppercase());
        }
        command.envs(self.environment.iter().map(|(key, value)| (key, value)));
        self.daemon =
            Some(Daemon::start(format!("asterismd {}", self.node), command, &self.netns, &self.log())?);
        self.paused = false;
        Ok(())
    }

    /// `kill -9`.
    ///
    /// # Errors
    /// When it is not running.
    pub fn kill(&mut self) -> Result<()> {
        self.running_daemon()?.kill();
        self.daemon = None;
        self.paused = false;
        Ok(())
    }

    /// Pauses the process with SIGSTOP.
    ///
    /// # Errors
    /// When it is not running.
    pub fn pause(&mut self) -> Result<()> {
        self.running_daemon()?.signal(Signal::SIGSTOP)?;
        self.paused = true;
        Ok(())
    }

    /// SIGCONT.
    ///
    /// # Errors
    /// When it is not running.
    pub fn resume(&mut self) -> Result<()> {
        self.running_daemon()?.signal(Signal::SIGCONT)?;
        self.paused = false;
        Ok(())
    }

    /// Limits the process to `share` percent of every 100 ms until the worker is dropped.
    ///
    /// # Errors
    /// When it is not running.
    pub fn cpu_quota(&mut self, share: u32) -> Result<Worker> {
        throttle(self.running_daemon()?.pid(), share)
    }

    /// SIGTERM, and waits until it has ended.
    ///
    /// # Errors
    /// When it is not running, or still there after 15 s.
    pub fn stop(&mut self) -> Result<ExitStatus> {
        let status = self.running_daemon()?.stop(STOP_DEADLINE)?;
        self.daemon = None;
        Ok(status)
    }

    /// Resident memory in KiB; 0 when it does not run.
    pub fn memory_kib(&self) -> u64 {
        self.daemon.as_ref().map_or(0, |daemon| resident_kib(daemon.pid()))
    }

    /// User and system time that it has used since it was started; zero when it does not run.
    pub fn cpu_time(&self) -> Duration {
        self.daemon.as_ref().map_or(Duration::ZERO, |daemon| cpu_time(daemon.pid()))
    }

    /// The last lines of its log, for error messages.
    pub fn log_tail(&self, lines: usize) -> String {
        self.daemon.as_ref().map_or_else(String::new, |daemon| daemon.log_tail(lines))
    }

    fn running_daemon(&mut self) -> Result<&mut Daemon> {
        if self.state() == ControllerState::Stopped {
            return Err(self.wrong_state("start it first"));
        }
        Ok(self.daemon.as_mut().expect("only a stopped controller has no process"))
    }

    fn wrong_state(&mut self, hint: &'static str) -> LabError {
        let state = format!("{:?}", self.state());
        LabError::WrongState { what: format!("controller c{}", self.node), state, hint }
    }
}

/// Issues a node's certificate and writes it to the node's files.
fn issue(node: u8, authority: &Authority) -> Result<Identity> {
    let names = ["controller.asterism".to_owned(), format!("node-{node}.asterism")];
    authority.issue(&format!("node-{node}"), &names, &[address::controller(node)])
}

fn config_text(
    node: u8,
    data: &Path,
    address: Ipv4Addr,
    identity: &Identity,
    hosts: &HostSessions,
) -> String {
    let endpoint = SocketAddrV4::new(address, CONTROLLER_PORT);
    let ovsdb = hosts.config_text();
    format!(
        "node_id = {node}\ncluster = \"lab\"\ndata_dir = \"{data}\"\nlisten = \"{endpoint}\"\n\
         advertise = \"{endpoint}\"\n\n[tls]\nca = \"{ca}\"\ncert = \"{cert}\"\nkey = \"{key}\"\n{ovsdb}\n\
         [log]\nlevel = \"info\"\nformat = \"text\"\n",
        data = data.display(),
        ca = identity.ca.display(),
        cert = identity.cert.display(),
        key = identity.key.display(),
    )
}
