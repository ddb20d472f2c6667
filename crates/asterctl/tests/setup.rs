//! A controller behind a relay, and the program run against it.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::PathBuf,
    process::{Command, Output},
};

use asterism_api::v1;
use asterism_rig::{Cluster, Relay, pool};
use asterism_testkit::ovsdb_server::Server;
use asterism_xapi_sim::Simulator;
use expect_test::Expect;

pub struct Setup {
    pub cluster: Cluster,
    pub relay: Relay,
    pub hosts: Vec<Server>,
    /// Placeholders in commands and transcripts, and their values.
    variables: Vec<(String, String)>,
}

impl Setup {
    pub async fn new() -> Self {
        Self::of(Cluster::start(1, pool::SETTINGS).await)
    }

    pub fn of(cluster: Cluster) -> Self {
        let relay = Relay::with_tls(&cluster);
        let password = cluster.dir().join("password");
        fs::write(&password, format!("{}\n", pool::PASSWORD)).unwrap();
        fs::set_permissions(password, fs::Permissions::from_mode(0o600)).unwrap();
        let mut setup = Self { cluster, relay, hosts: Vec::new(), variables: Vec::new() };
        setup.define("$DIR", setup.cluster.dir().display().to_string());
        setup.define("$RELAY", setup.relay.address.clone());
        setup.define("$NODE", setup.cluster.addresses[&1].to_string());
        setup
    }

    fn define(&mut self, name: &str, value: String) {
        self.variables.push((name.into(), value));
    }

    /// Starts an OVSDB server at `$OVSDB1`, then `$OVSDB2` and so on.
    pub fn start_ovsdb(&mut self) -> usize {
        let server = Server::start();
        // In place of a switch, confirm all changes in advance.
        server.vsctl(&["set", "Open_vSwitch", ".", "cur_cfg=1000000"]);
        self.define(&format!("$OVSDB{}", self.hosts.len() + 1), server.endpoint().to_string());
        self.hosts.push(server);
        self.hosts.len()
    }

    /// Adds a pool with these hosts.
    pub fn add_pool(&mut self, pool: &str, hosts: &[&str]) {
        self.ok(&format!("pool add {pool}"));
        for host in hosts {
            let number = self.start_ovsdb();
            self.ok(&format!(
                "host add {pool}/{host} --ovsdb $OVSDB{number} --transport storage=10.20.1.{number}"
            ));
        }
    }

    /// Attaches a VM's port to a bridge of a host, and waits until the leader knows it.
    pub async fn attach(&mut self, host: usize, bridge: &str, port: &str) {
        self.hosts[host].vsctl(&["add-port", bridge, port]);
        let has_it = |list: &v1::ListVmsResponse| list.interfaces.iter().any(|it| it.port == port);
        self.cluster.until_answer("the port is known", v1::ListVmsRequest::default(), has_it).await;
    }

    /// Reports BFD as up in a bridge of the first hosts, as their switches would. They then count as alive.
    pub fn report_tunnels_up(&self, hosts: usize, bridge: &str) {
        for host in &self.hosts[..hosts] {
            let interfaces = host.vsctl(&["list-ifaces", bridge]);
            let tunnels = Vec::from_iter(interfaces.lines().filter(|name| name.starts_with("at")));
            assert!(!tunnels.is_empty(), "{bridge} has no tunnel among {interfaces:?}");
            for tunnel in tunnels {
                host.vsctl(&[
                    "set",
                    "Interface",
                    tunnel,
                    "bfd_status:state=up",
                    "bfd_status:forwarding=true",
                ]);
            }
        }
    }

    /// Starts a pool whose master is at `$XAPI`, with the certificate `$FINGERPRINT`.
    pub fn start_xapi(&mut self, seed: u8) -> Simulator {
        let simulator = pool::pool(seed, 2);
        let fingerprint: asterism_model::CertificateFingerprint =
            simulator.fingerprint("h1").unwrap().parse().unwrap();
        self.define("$XAPI", simulator.url("h1"));
        self.define("$FINGERPRINT", fingerprint.to_string());
        simulator
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.cluster.dir().join(name)
    }

    /// The command with these arguments, and the admin's connection settings.
    pub fn command(&self, words: &str) -> Command {
        let words =
            self.variables.iter().fold(words.to_owned(), |words, (name, value)| words.replace(name, value));
        let mut command = Command::new(env!("CARGO_BIN_EXE_asterctl"));
        command.args(words.split_whitespace()).env("ASTERISM_ENDPOINTS", &self.relay.address);
        let files =
            [("ASTERISM_CA", "ca.pem"), ("ASTERISM_CERT", "admin.pem"), ("ASTERISM_KEY", "admin.key")];
        command.envs(files.map(|(variable, file)| (variable, self.path(file))));
        command
    }

    pub fn run(&self, words: &str) -> Output {
        self.command(words).output().unwrap()
    }

    /// Checks the exit code, and returns stdout and stderr.
    pub fn exits(&self, code: i32, words: &str) -> String {
        let output = self.run(words);
        assert_eq!(output.status.code(), Some(code), "{words}: {output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    pub fn ok(&self, words: &str) -> String {
        self.exits(0, words)
    }

    /// Runs the lines that begin with `$ `, and compares the transcript: stdout, stderr after `! `, and the
    /// exit code unless it is 0. `[..]` in an expected line matches any text.
    pub fn check(&self, expected: Expect) {
        let lines: Vec<&str> = expected.data().lines().map(str::trim_start).collect();
        let mut transcript = String::new();
        for words in lines.iter().filter_map(|line| line.strip_prefix("$ ")) {
            let output = self.run(words);
            transcript += &format!("$ {words}\n");
            for (prefix, bytes) in [("", output.stdout), ("! ", output.stderr)] {
                let text = String::from_utf8(bytes).unwrap();
                let text = self.variables.iter().fold(text, |text, (name, value)| text.replace(value, name));
                for line in text.lines().map(|line| format!("{prefix}{line}")) {
                    let shown = line.trim_start();
                    let pattern = lines
                        .iter()
                        .filter(|it| matches(it, shown))
                        .max_by_key(|it| it.replace("[..]", "").len())
                        .unwrap_or(&shown);
                    transcript += &format!("{}\n", line.replacen(shown, pattern, 1).trim_end());
                }
            }
            if let code @ 1.. = output.status.code().unwrap() {
                transcript += &format!("exit {code}\n");
            }
        }
        expected.assert_eq(&transcript);
    }
}

fn matches(pattern: &str, text: &str) -> bool {
    let Some((start, rest)) = pattern.split_once("[..]") else { return pattern == text };
    let Some(text) = text.strip_prefix(start) else { return false };
    (0..=text.len()).filter_map(|at| text.get(at..)).any(|text| matches(rest, text))
}
