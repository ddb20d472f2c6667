//! A cluster from `asterismd init` and its tokens, on the first day and five years later.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    net::{Ipv4Addr, TcpListener},
    path::Path,
    process::{Child, Command},
    sync::atomic::{AtomicU16, Ordering},
};

use asterism_client::join;
use asterism_pki::token::Token;
use asterism_rig::{pool, ports, until, until_true};
use tempfile::TempDir;

/// Each machine is a directory. The processes end when this is dropped.
struct Machines {
    dir: TempDir,
    addresses: Vec<String>,
    processes: BTreeMap<String, Child>,
    has_fake_clock: bool,
}

impl Machines {
    /// Starts `c1`, and returns the tokens for `c2`, `c3` and the admin.
    async fn init(has_fake_clock: bool) -> (Self, [String; 3]) {
        let (dir, addresses) = (tempfile::tempdir().unwrap(), addresses(5));
        let mut all = Self { dir, addresses, processes: BTreeMap::new(), has_fake_clock };
        all.ok("echo +0 >clock");
        let output =
            all.daemon("c1", &format!("init {}", all.addresses[..3].join(" ")), "context join").await;
        let tokens = output.lines().filter_map(|line| Some(line.split_once(" join ")?.1.to_owned()));
        (all, Vec::from_iter(tokens).try_into().unwrap())
    }

    fn command(&self, line: &str) -> Command {
        let (dir, programs) = (self.dir.path(), Path::new(env!("CARGO_BIN_EXE_asterctl")).with_file_name(""));
        let mut command = Command::new("sh");
        command.args(["-ec", line]).current_dir(dir).env_clear().env("HOME", dir).env("OVS_RUNDIR", dir);
        command.env("PATH", format!("{}:/usr/sbin:{}", programs.display(), std::env::var("PATH").unwrap()));
        command.env("ASTERISM_LOG", "info,asterismd=debug").env("ASTERISM_XAPI_PASSWORD", pool::PASSWORD);
        if self.has_fake_clock {
            command
                .env("LD_PRELOAD", "/usr/$LIB/faketime/libfaketimeMT.so.1")
                .env("FAKETIME_TIMESTAMP_FILE", dir.join("clock"));
            command.env("FAKETIME_CACHE_DURATION", "1").env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        }
        command
    }

    fn exits(&self, code: i32, line: &str, expected: &str) -> String {
        let output = self.command(line).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            output.status.code() == Some(code) && text.contains(expected),
            "{line}: {}: {text}",
            output.status
        );
        text
    }

    fn ok(&self, line: &str) -> String {
        self.exits(0, line, "")
    }

    async fn eventually(&self, line: &str) {
        until_true(line, || self.command(line).output().unwrap().status.success()).await;
    }

    /// Kills an earlier process of this name first.
    fn spawn(&mut self, name: &str, line: &str) {
        self.processes.remove(name).into_iter().for_each(kill);
        let [out, log] =
            ["out", "log"].map(|it| File::create(self.dir.path().join(format!("{name}.{it}"))).unwrap());
        let process = self.command(&format!("exec {line}")).stdout(out).stderr(log).spawn();
        self.processes.insert(name.into(), process.unwrap());
    }

    /// Starts a controller, and waits until it has printed a text.
    async fn daemon(&mut self, name: &str, words: &str, expected: &str) -> String {
        self.spawn(name, &format!("asterismd --config {name}/node.toml {words}"));
        let read = |kind: &str| fs::read_to_string(self.dir.path().join(format!("{name}.{kind}"))).unwrap();
        until(expected, async || {
            Some(read("out")).filter(|it| it.contains(expected)).ok_or_else(|| read("log"))
        })
        .await
    }

    async fn join_all(&mut self, [second, third, admin]: &[String; 3]) {
        self.daemon("c3", &format!("join {third}"), "Controller 3 has joined").await;
        self.daemon("c2", &format!("join {second}"), "Controller 2 has joined").await;
        self.ok(&format!("echo {admin} | asterctl context join -"));
    }

    /// The `join` command for a fourth controller.
    fn invite(&self, verb: &str) -> String {
        self.ok(&format!("asterctl member {verb} 4={} --token 2>&- | cut -d' ' -f2-", self.addresses[3]))
    }
}

/// These controllers listen on all addresses. So their ports are below those that the kernel assigns, which
/// any connection of another test might get meanwhile.
fn addresses(count: usize) -> Vec<String> {
    static USED: AtomicU16 = AtomicU16::new(0);
    let own = ports::free(1)[0].ip();
    let first = 20_000 + 100 * u16::try_from(std::process::id() % 100).unwrap();
    let ports = std::iter::repeat_with(|| first + USED.fetch_add(1, Ordering::Relaxed));
    let free = ports.filter(|port| TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port)).is_ok());
    free.take(count).map(|port| format!("{own}:{port}")).collect()
}

fn kill(mut process: Child) {
    drop((process.kill(), process.wait()));
}

impl Drop for Machines {
    fn drop(&mut self) {
        std::mem::take(&mut self.processes).into_values().for_each(kill);
    }
}

#[tokio::test]
async fn tokens_form_a_cluster_work_once_and_leave_no_secret_on_a_node() {
    let (mut all, tokens) = Machines::init(false).await;
    let [second, _, admin] = &tokens;
    all.exits(1, &format!("asterismd --config c1/node.toml join {second}"), "already has a controller");
    all.exits(1, &format!("asterismd --config c2/node.toml join {admin}"), "is for an admin");
    all.exits(
        1,
        &format!("asterismd --config c2/node.toml join {}", &second[..100]),
        "incomplete or altered",
    );
    all.exits(2, &format!("asterctl context join {second}"), "is for a controller");
    let mut of_other_cluster: Token = second.parse().unwrap();
    of_other_cluster.pin = "00".repeat(32);
    let refusal = join::redeem(&of_other_cluster, Default::default()).err().unwrap();
    assert!(refusal.to_string().contains("not from the token's CA"), "{refusal}");

    all.join_all(&tokens).await;
    all.eventually("asterctl check quorum-critical digest certs").await;
    all.exits(7, &format!("asterctl context join {admin} --name again"), "the token was used");

    // The first replica in the token is dead.
    all.processes.remove("c1").into_iter().for_each(kill);
    let (replaced, newest) = (all.invite("replace 1"), all.invite("replace 1"));
    all.exits(1, &format!("asterismd --config c4/node.toml {replaced}"), "was replaced");
    all.daemon("c4", &newest, "Controller 4 has joined").await;
    all.eventually("asterctl pki revoke node1").await;

    all.ok("for key in ca ovsdb-ca admin; do sed -n 2p .config/asterism/stars/$key.key; done >secrets");
    all.ok(&format!("printf '%s\\n' {} >>secrets; asterctl audit -o json >audit", tokens.join(" ")));
    all.exits(1, "grep -rlFf secrets c? c?.log audit", "");
}

#[tokio::test]
async fn external_a_cluster_programs_hosts_and_pools_for_five_years() {
    let (mut all, tokens) = Machines::init(true).await;
    all.join_all(&tokens).await;
    let (pool, address) = (pool::pool(91, 1), all.addresses[4].clone());
    all.ok(
        "asterctl host prepare p1/a --address 127.0.0.1 | sed '$c cp * ~' | sh; ovsdb-tool create conf.db",
    );
    let (ip, port) = address.split_once(':').unwrap();
    let host = format!(
        "ovsdb-server conf.db --remote=punix:db.sock --remote=pssl:{port}:{ip} -p host.key -c host.pem -C controllers.pem"
    );
    all.spawn("host", &host);
    all.ok(&format!(
        "ovs-vsctl --retry --no-wait init -- set Open_vSwitch . cur_cfg=1000000
        asterctl pool add p1
        asterctl host add p1/a --ovsdb ssl:{address} --transport storage=10.20.1.1
        asterctl pool add xcp --xapi {} --trust-on-first-use",
        pool.url("h1")
    ));
    for (code, holder) in [(0, "ovsdb"), (1, "admin")] {
        let options = format!("-p {holder}.key -c {holder}.pem -C ca.pem");
        all.exits(
            code,
            &format!("cd .config/asterism/stars; ovsdb-client {options} list-dbs ssl:{address}"),
            "",
        );
    }
    let (join, start) = (all.invite("add"), all.ok("date +%Y"));

    for (number, days) in (1..).zip([1, 31, 91, 366, 731, 1096, 1461, 1827]) {
        all.ok(&format!("echo +{days}d >next; mv next clock"));
        // Only a new connection checks the certificates.
        all.spawn("host", &host);
        for node in ["c1", "c2", "c3"] {
            all.daemon(node, "", "").await;
        }
        all.ok(&format!(
            "asterctl --timeout 60s network create n{days} --pool p1 --pool xcp:xenbr1 --wait committed"
        ));
        all.eventually(&format!("ovs-vsctl br-exists ast{number}")).await;
        all.eventually(&format!("asterctl -o json network show n{days} | jq -e '.. | .xapi_uuid? // empty'"))
            .await;
        all.eventually("asterctl check certs clock digest").await;
        all.exits(1, &format!("asterismd --config c4/node.toml {join}"), "has expired");
    }
    assert_ne!(all.ok("date +%Y"), start, "libfaketime is not installed; `make test-all` installs it");
}
