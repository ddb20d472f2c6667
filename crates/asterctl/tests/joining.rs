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
use asterism_xapi_sim::Simulator;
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
        let (dir, addresses) = (tempfile::tempdir().unwrap(), addresses(7));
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

    /// Starts a new controller in the place of another, which keeps running.
    async fn replace(&mut self, old: usize, new: usize) {
        self.ok(&format!(
            "asterctl controller replace {old} {new}={} --token >token",
            self.addresses[new - 1]
        ));
        self.daemon(&format!("c{new}"), "join <token", "has joined").await;
    }

    /// Gives a host the files of `host prepare`, and starts its OVSDB. Returns its address.
    fn start_host(&mut self) -> String {
        self.ok("asterctl host prepare p1/a --address 127.0.0.1 | sed '$c cp * ~' | sh");
        self.ok("test -e conf.db || ovsdb-tool create conf.db");
        self.restart_host();
        self.ok("ovs-vsctl --retry --no-wait init -- set Open_vSwitch . cur_cfg=1000000");
        self.addresses[6].clone()
    }

    fn restart_host(&mut self) {
        let (ip, port) = self.addresses[6].split_once(':').unwrap();
        let line = format!(
            "ovsdb-server conf.db --remote=punix:db.sock --remote=pssl:{port}:{ip} -p host.key -c host.pem -C controllers.pem"
        );
        self.spawn("host", &line);
    }

    /// Adds a plain host and an XCP-ng pool. Returns the host's address.
    fn add_pools(&mut self, pool: &Simulator) -> String {
        let address = self.start_host();
        self.ok(&format!(
            "asterctl pool add p1
            asterctl host add p1/a --ovsdb ssl:{address} --transport storage=10.20.1.1
            asterctl pool add xcp --xapi {} --trust-on-first-use",
            pool.url("h1")
        ));
        address
    }

    /// Creates a network, and waits until the pool has it, and the host has the bridges of so many networks.
    async fn program(&self, number: usize) {
        self.ok(&format!(
            "asterctl --timeout 60s network create n{number} --pool p1 --pool xcp:xenbr1 --wait committed"
        ));
        self.eventually(&format!("test $(ovs-vsctl list-br | grep -vc astz) = {number}")).await;
        self.eventually(&format!(
            "asterctl -o json network show n{number} | jq -e '.. | .xapi_uuid? // empty'"
        ))
        .await;
    }

    /// The `join` command for a fourth controller.
    fn invite(&self, verb: &str) -> String {
        self.ok(&format!("asterctl controller {verb} 4={} --token 2>&- | cut -d' ' -f2-", self.addresses[3]))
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
    all.exits(1, &format!("asterismd --config c2/node.toml join {admin}"), "is for a person");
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
    let arguments = fs::read_to_string(format!("/proc/{}/cmdline", all.processes["c2"].id())).unwrap();
    assert!(arguments.ends_with("\0join\0-\0"), "{arguments}");
    assert_eq!(all.ok("find c?/data -perm /077"), "");
    all.exits(3, &format!("asterctl controller add 1={} --token", all.addresses[0]), "runs, and needs none");
    all.exits(7, &format!("asterctl context join {admin} --name again"), "the token was used");

    // The first controller in the token is dead.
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
async fn a_context_follows_while_all_controllers_are_replaced() {
    let (mut all, tokens) = Machines::init(false).await;
    all.join_all(&tokens).await;
    all.ok("asterctl pki issue --role viewer --name vera --token | HOME=$PWD/vera asterctl context join");
    for old in 1..=3 {
        all.replace(old, old + 3).await;
        all.eventually(&format!("asterctl pki revoke node{old}")).await;
        all.processes.remove(&format!("c{old}")).into_iter().for_each(kill);
        all.ok(&format!(
            "asterctl pool add p{old} --wait committed; HOME=$PWD/vera asterctl pool show p{old}"
        ));
    }
    for home in [".", "vera"] {
        let endpoints = format!(" {} ", all.addresses[3..6].join(","));
        all.exits(0, &format!("HOME=$PWD/{home} asterctl context list"), &endpoints);
    }
}

#[tokio::test]
async fn people_join_and_renew_by_tokens_and_are_revoked_without_their_files() {
    let (mut all, tokens) = Machines::init(false).await;
    all.join_all(&tokens).await;
    let [bob, olga] = ["bob", "olga"].map(|name| format!("HOME=$PWD/{name} asterctl"));
    let issue = "asterctl pki issue --role operator --name olga --token";
    all.exits(2, &format!("{issue} --with-ca-key"), "expected admin");
    all.ok(&format!(
        "{issue} >olga.token; asterctl pki issue --role admin --name bob --token --with-ca-key >bob.token"
    ));
    all.exits(7, issue, "pki renew olga --token");
    all.exits(2, "asterctl context join <olga.token", "for another CA or person");
    all.ok(&format!("{olga} context join <olga.token; HOME=$PWD/bob sh bob.token"));
    assert_eq!(all.ok("ls olga/.config/asterism/stars"), "ca.pem\nolga.key\nolga.pem\n");
    all.exits(0, &format!("{olga} events"), "olga used a join token");
    all.ok(&format!("{bob} controller add 4={} --token", all.addresses[3]));

    let old_key = all.ok("asterctl pki list | awk '$1 == \"olga\" { print $3 }'");
    all.ok(&format!("asterctl pki renew olga --token | {olga} context join; {bob} pki revoke {old_key}"));
    all.ok(&format!("{olga} pool list; asterctl pki renew olga --token >olga.token; {bob} pki revoke olga"));
    all.exits(7, &format!("{olga} context join <olga.token"), "the token was");

    // Only a follower sees this certificate.
    let files = "--cert .config/asterism/stars/xo.pem --key .config/asterism/stars/xo.key";
    let xo = format!("asterctl {files} --endpoints {}", all.addresses[2]);
    all.ok(&format!("asterctl pki issue --role viewer --name xo; {xo} pool list --stale"));
    all.eventually(&format!("{bob} pki revoke xo")).await;
    all.ok(&format!("{bob} pki revoke admin"));
    for holder in ["asterctl", &olga, &xo] {
        all.eventually(&format!("{holder} pool list 2>&1 | grep 'is revoked'")).await;
    }

    // As earlier versions have left it.
    all.ok("chmod 755 c3/data/log");
    all.daemon("c3", "", "").await;
    all.eventually("test $(stat -c %a c3/data/log) = 700").await;
}

#[tokio::test]
async fn slow_init_restores_a_backup_onto_new_machines() {
    let (mut all, tokens) = Machines::init(false).await;
    all.join_all(&tokens).await;
    let pool = pool::pool(94, 1);
    all.add_pools(&pool);
    all.program(1).await;
    all.ok("asterctl backup save backup; cp -r .config/asterism/stars copy");
    all.invite("add");
    all.ok("cp .config/asterism/stars/node4.pem copy");
    ["c1", "c2", "c3"].into_iter().filter_map(|it| all.processes.remove(it)).for_each(kill);

    let init = format!("init {}", all.addresses[4..6].join(" "));
    for (words, text) in
        [("clock --dir copy", "not an Asterism backup"), ("backup --dir c1/certificates", "--dir:")]
    {
        all.exits(1, &format!("asterismd --config c5/node.toml {init} --restore {words}"), text);
    }
    let output = all.daemon("c5", &format!("{init} --restore backup --dir copy"), "is restored").await;
    assert!(!output.contains("Warning"), "{output}");
    all.ok("rm -r copy; grep 'asterismd join' c5.out >token; grep 'context join' c5.out | sh");
    all.daemon("c6", "join <token", "Controller 6 has joined").await;
    all.program(2).await;
    all.exits(0, "asterctl pki list", "former controller");
    all.ok("asterctl pki revoke node1");
    all.exits(1, "find c5 c6 | grep ca.key", "");
}

#[tokio::test]
async fn a_new_ca_for_hosts_locks_a_removed_controller_out_and_a_new_key_of_a_host_is_refused() {
    let (mut all, tokens) = Machines::init(false).await;
    all.join_all(&tokens).await;
    let pool = pool::pool(92, 1);
    let host = all.add_pools(&pool);
    all.program(1).await;
    let as_removed =
        format!("cd c3/certificates; ovsdb-client -p ovsdb.key -c ovsdb.pem -C ca.pem list-dbs ssl:{host}");
    all.replace(3, 4).await;
    all.eventually("asterctl check certs | grep 'removed controllers: 3'").await;

    all.exits(10, "asterctl pki replace-host-ca --dry-run", "1 plain hosts");
    // A host may miss a replacement.
    for _ in 0..2 {
        all.exits(0, "asterctl pki replace-host-ca", "asterctl host prepare p1/a");
    }
    let authority = all.ok("cat .config/asterism/stars/ovsdb-ca.pem");
    until_true("the pool has the new CA", || pool.certificates("h1").values().any(|it| *it == authority))
        .await;
    // The host still trusts the first CA, and accepts the new key.
    all.restart_host();
    all.program(2).await;
    all.ok(&as_removed);
    all.eventually("asterctl check certs | grep 'replaced CA: p1/a'").await;

    all.ok("cp controllers.pem first-ca.pem");
    // These files have a new key too, as after a reinstallation.
    all.start_host();
    all.exits(1, &as_removed, "");
    all.eventually("asterctl host show p1/a | grep 'another key'").await;
    all.ok("asterctl host update p1/a --new-key --wait committed");
    all.program(3).await;
    all.eventually("! asterctl check certs | grep p1/a").await;

    // The host returns with an older disk.
    all.ok("cp first-ca.pem controllers.pem");
    all.restart_host();
    all.eventually("asterctl check certs | grep 'replaced CA: p1/a'").await;
}

/// Follows "Change the CA" in CERTIFICATES.md.
#[tokio::test]
async fn slow_a_cluster_gets_a_new_ca_after_the_admins_machine_is_lost() {
    let (mut all, tokens) = Machines::init(false).await;
    all.join_all(&tokens).await;
    let pool = pool::pool(93, 1);
    all.add_pools(&pool);
    all.program(1).await;
    all.ok("mkdir lost; mv .config/asterism/stars/admin.* lost; rm -r .config");

    let (ip, endpoints) = (all.addresses[0].split_once(':').unwrap().0, all.addresses[..3].join(","));
    all.ok(&format!(
        "asterctl pki init --dir new --controller 1={ip} --controller 2={ip} --controller 3={ip}
        cp c1/certificates/cluster.key new/
        for n in 1 2 3; do cat new/ca.pem >>c$n/certificates/ca.pem; done"
    ));
    all.eventually("test $(grep -l 'certificates reloaded' c?.log | wc -l) = 3").await;
    all.ok(&format!(
        "for n in 1 2 3; do cp new/node$n.* new/ovsdb.* new/ovsdb-ca.pem c$n/certificates/; done
        asterctl context save new --endpoints {endpoints} --ca new/ca.pem --cert new/admin.pem --key new/admin.key"
    ));
    for address in &all.addresses[..3] {
        all.eventually(&format!("asterctl --endpoints {address} pool list")).await;
    }
    all.start_host();
    for node in ["c1", "c2", "c3"] {
        all.ok(&format!("cp new/ca.pem {node}/certificates/"));
        all.daemon(node, "", "").await;
        all.eventually("asterctl check quorum-critical").await;
    }
    all.program(2).await;
    let authority = all.ok("cat new/ovsdb-ca.pem");
    until_true("the pool has the new CA", || pool.certificates("h1").values().any(|it| *it == authority))
        .await;
    all.exits(7, "asterctl --cert lost/admin.pem --key lost/admin.key pool list", "");
    all.replace(1, 4).await;
}

#[tokio::test]
async fn slow_init_and_join_work_with_a_name_that_has_only_an_ipv6_address() {
    let dir = tempfile::tempdir().unwrap();
    let all = Machines { dir, addresses: Vec::new(), processes: BTreeMap::new(), has_fake_clock: false };
    all.ok("timeout -s KILL 60 unshare --map-root-user --mount --net --pid --kill-child sh -ec '
        ip link set lo up; echo ::1 six.test >hosts; mount --bind hosts /etc/hosts
        asterismd --config c1/node.toml init six.test six.test:7402 >c1.out &
        until grep node: c1.out >token; do sleep 0.1; done
        asterismd --config c2/node.toml join <token >c2.out &
        until grep joined c2.out; do sleep 0.1; done
        grep admin: c1.out | asterctl context join
        asterctl pool list'");
}

#[tokio::test]
async fn external_a_cluster_programs_hosts_and_pools_for_five_years() {
    let (mut all, tokens) = Machines::init(true).await;
    all.join_all(&tokens).await;
    let pool = pool::pool(91, 1);
    let address = all.add_pools(&pool);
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
        all.restart_host();
        for node in ["c1", "c2", "c3"] {
            all.daemon(node, "", "").await;
        }
        all.program(number).await;
        all.eventually("asterctl check certs clock digest").await;
        all.exits(1, &format!("asterismd --config c4/node.toml {join}"), "has expired");
    }
    assert_ne!(all.ok("date +%Y"), start, "libfaketime is not installed; `make test-all` installs it");
}
