//! Tests `asterismd dev` as a new user runs it.

use std::{
    collections::BTreeMap,
    fs,
    io::{BufRead as _, BufReader},
    net::TcpListener,
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use asterism_api::{Client, ClientConfig, Security, client::ATTEMPT_TIMEOUT};
use asterism_rig::{add_pool, ports};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_asterismd");

struct Running {
    child: Child,
    settings: BTreeMap<String, String>,
}

impl Running {
    fn start(listen: &str, dir: Option<&Path>, temporary: &Path) -> Self {
        let mut command = Command::new(PROGRAM);
        command.args(["dev", "--listen", listen]).env("TMPDIR", temporary).stdout(Stdio::piped());
        if let Some(dir) = dir {
            command.arg("--dir").arg(dir);
        }
        let mut child = command.spawn().unwrap();
        let mut settings = BTreeMap::new();
        for line in BufReader::new(child.stdout.take().unwrap()).lines() {
            let line = line.unwrap();
            if line.contains("asterctl status") {
                break;
            }
            if let Some((name, value)) = line.trim().strip_prefix("export ").and_then(|it| it.split_once('='))
            {
                settings.insert(name.to_owned(), value.to_owned());
            }
        }
        Self { child, settings }
    }

    fn client(&self) -> Client {
        let read = |name: &str| fs::read(&self.settings[name]).unwrap();
        let security = Security::MutualTls {
            ca_pem: read("ASTERISM_CA"),
            cert_pem: read("ASTERISM_CERT"),
            key_pem: read("ASTERISM_KEY"),
        };
        let endpoints = vec![self.settings["ASTERISM_ENDPOINTS"].clone()];
        let timeout = Duration::from_secs(10);
        Client::new(ClientConfig { endpoints, security, timeout, attempt_timeout: ATTEMPT_TIMEOUT }).unwrap()
    }

    fn interrupt(mut self) {
        kill(Pid::from_raw(self.child.id().try_into().unwrap()), Signal::SIGINT).unwrap();
        assert_eq!(self.child.wait().unwrap().code(), Some(0));
    }
}

fn address() -> String {
    ports::free(1)[0].to_string()
}

fn entries(dir: &Path) -> usize {
    fs::read_dir(dir).unwrap().count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_command_runs_a_cluster_and_leaves_nothing_behind() {
    let temporary = tempfile::tempdir().unwrap();
    let running = Running::start(&address(), None, temporary.path());
    assert_eq!(entries(temporary.path()), 1);
    running.client().call(add_pool("p1")).await.unwrap();
    running.interrupt();
    assert_eq!(entries(temporary.path()), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_named_directory_keeps_the_cluster() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path().join("my cluster");
    let listen = address();
    let first = Running::start(&listen, Some(&dir), temporary.path());
    assert!(first.settings["ASTERISM_CA"].starts_with('\''), "for a shell: {:?}", first.settings);
    first.interrupt();
    // The address is that of the first run.
    let again = Running::start("127.0.0.1:7400", Some(&dir), temporary.path());
    assert_eq!(again.settings["ASTERISM_ENDPOINTS"], listen);
    again.interrupt();
    assert!(dir.join("asterismd.toml").exists());
}

#[test]
fn a_port_that_is_taken_is_named_and_nothing_is_left() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let listen = taken.local_addr().unwrap().to_string();
    let temporary = tempfile::tempdir().unwrap();
    let started = Command::new(PROGRAM)
        .args(["dev", "--listen", &listen])
        .env("TMPDIR", temporary.path())
        .output()
        .unwrap();
    let reported = String::from_utf8_lossy(&started.stderr).into_owned();
    assert_eq!(started.status.code(), Some(1), "{reported}");
    assert!(reported.contains(&format!("listen: binding {listen}")), "{reported}");
    assert_eq!(entries(temporary.path()), 0);
}
