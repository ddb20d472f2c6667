//! Replays the recordings of xapi 26.1.4 (XCP-ng 8.3), and lists every exchange that the simulator answers in
//! another way.
//!
//! The lists are in `tests/replay/differences`, one exchange a line with the first thing that differs. They
//! are expected texts: an exchange that begins to differ, or does not any more, fails the test.
//! `UPDATE_EXPECT=1` writes them again.

use std::{
    fmt::Write as _,
    fs,
    net::{IpAddr, SocketAddr},
    path::Path,
    time::{Duration, Instant},
};

use asterism_testkit::xapi_recording;
use asterism_xapi_sim::{
    Database, ExportedVm, HostSpec, ImportOptions, InterfaceSpec, PoolSpec, Simulator, Value, Version,
};
use expect_test::expect_file;
use openssl::x509::X509;
use serde_json::Value as Json;

use super::{
    compare::Comparison,
    controls, exceptions,
    names::{Kind, Names, kind},
};
use crate::support;

/// After this time the recording counted a host as silent.
const SILENT: Duration = Duration::from_secs(4);
/// So much of a difference is listed.
const SHOWN: usize = 160;

#[test]
fn bonds() {
    replay("12-bond");
}

#[test]
fn certificates() {
    replay("13-certificates");
}

#[test]
fn imports() {
    replay("14-import");
}

#[test]
fn imports_that_get_another_bridge() {
    replay_of("26.1.23", "22-import-bridge");
}

#[test]
fn restarts() {
    replay("15-restart");
}

#[test]
fn high_availability_and_locking() {
    replay("16-ha-locking");
}

#[test]
fn vifs_and_migration() {
    replay("17-vifs-migration");
}

#[test]
fn an_ordinary_life() {
    replay("18-life");
}

/// Two pools that are fed one recording.
struct Replay {
    release: &'static str,
    pool: Simulator,
    /// Of host h3.
    other: Simulator,
    names: Names,
    /// What the master would find on its disk after a power cut.
    written: Database,
    /// A host that is about to start; it answers from the first answer on that the recording has.
    starting: Option<Start>,
    exported: Option<ExportedVm>,
    /// The VM that was imported last; the recording names it in the next answer about a task.
    imported: Option<String>,
}

enum Start {
    Toolstack(String),
    Host(String),
    /// With the database that was on its disk.
    Master(String),
}

fn replay(name: &str) {
    replay_of("26.1.4", name);
}

fn replay_of(release: &'static str, name: &str) {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let text = fs::read_to_string(directory.join(format!("wire/{release}/{name}.jsonl"))).unwrap();
    let (pool, other) = (start("pool-a", 1, &[1, 2]), start("pool-b", 2, &[3]));
    // The later recording numbers objects as they appear.
    let names = if release == "26.1.4" { Names::of_the_start(&pool.database()) } else { Names::default() };
    let written = pool.database();
    let mut replay =
        Replay { release, pool, other, names, written, starting: None, exported: None, imported: None };
    let (mut listed, mut compared, mut differing) = (String::new(), 0, 0);
    for line in xapi_recording::read(&text) {
        let is_excepted = exceptions::is_skipped(name, line["seq"].as_u64().unwrap());
        let differences = if is_excepted { Vec::new() } else { replay.line(&line) };
        compared += 1;
        if let Some(first) = differences.first() {
            differing += 1;
            let method = line["request"]["method"].as_str().unwrap_or("observed");
            let more = if differences.len() > 1 {
                format!(" (and {} more)", differences.len() - 1)
            } else {
                String::new()
            };
            writeln!(listed, "{} {method}: {}{more}", line["seq"], plain(first)).unwrap();
        }
    }
    let listed = format!("{differing} of {compared} exchanges differ\n{listed}");
    expect_file![directory.join(format!("replay/differences/{name}.txt"))].assert_eq(&listed);
}

/// A pool with four NICs in each host, as the recorded ones had.
pub(super) fn start(name: &str, seed: u64, hosts: &[u8]) -> Simulator {
    let host = |number: &u8| {
        let address =
            |network: [u8; 3], host| Some((IpAddr::from([network[0], network[1], network[2], host]), 24));
        let (management, storage) = (address([192, 0, 2], 10 + number), address([198, 51, 100], *number));
        let interface = |(device, address): (u8, _)| InterfaceSpec {
            device: format!("eth{device}"),
            network: format!("Pool-wide network {device}"),
            address,
            mtu: 1500,
        };
        let mut host = HostSpec::new(&format!("h{number}"), [192, 0, 2, 10 + number].into());
        host.interfaces = [(0, management), (1, storage), (2, None), (3, None)].map(interface).into();
        host
    };
    let mut spec = PoolSpec::new(name, hosts.iter().map(host).collect());
    (spec.version, spec.seed) = (Version::V26_1, seed);
    // The recorded pools marked a silent host as dead after 20 s.
    spec.time_factor = 30.0;
    let simulator = super::start_on_loopback(spec);
    simulator.edit(|database| {
        let settings = [
            ("ip_begin", "169.254.0.1"),
            ("ip_end", "169.254.255.254"),
            ("is_guest_installer_network", "true"),
            ("is_host_internal_management_network", "true"),
            ("netmask", "255.255.0.0"),
        ];
        let fields = [
            ("name_label", Value::text("Host internal management network")),
            ("bridge", Value::text("xenapi")),
            ("other_config", Value::map(settings)),
        ];
        database.create("network", fields);
    });
    simulator
}

impl Replay {
    /// What differs.
    fn line(&mut self, line: &Json) -> Vec<String> {
        if let Some(control) = line.get("control") {
            self.control(control);
            return Vec::new();
        }
        if let Some(observed) = line.get("observed") {
            self.start_what_is_starting();
            return self.compare_ca_files(&observed["ca_files"]);
        }
        if line.get("no_answer").is_none() {
            self.start_what_is_starting();
        }
        self.note_deaths(line);
        if let Some(head) = line["request_raw"].as_str() {
            self.transfer(head);
            return Vec::new();
        }
        self.learn_import(line);
        let request = self.names.translate(&line["request"].to_string());
        let limit = if line.get("no_answer").is_some() { SILENT } else { Duration::from_secs(60) };
        let address = self.address(line["server"].as_str());
        let path = line["path"].as_str().unwrap();
        let mut answer = support::post_within(limit, address, path, &request);
        // The recorded client asked again until it was so.
        if line["request"]["method"] == "host.get_all_records_where" {
            let wanted = line["response"]["result"].as_object().unwrap().len();
            self.pool.limit_enabling(wanted);
            let deadline = Instant::now() + SILENT;
            while count(&answer) != wanted && Instant::now() < deadline {
                answer = support::post_within(limit, address, path, &request);
            }
        }
        let mut comparison = Comparison::of_26(&mut self.names);
        comparison.answers(line, &answer);
        let differences = comparison.differences;
        if request.contains("Async.") {
            [&self.pool, &self.other].into_iter().for_each(controls::wait_for_tasks);
        }
        if request.contains("pool.sync_database") {
            self.written = self.pool.database();
        }
        differences
    }

    fn address(&self, server: Option<&str>) -> SocketAddr {
        match server {
            None | Some("h1") => SocketAddr::new([127, 0, 0, 11].into(), self.pool.port()),
            Some("h2") => SocketAddr::new([127, 0, 0, 12].into(), self.pool.port()),
            Some("h3") => SocketAddr::new([127, 0, 0, 13].into(), self.other.port()),
            Some(server) => panic!("no host is called {server}"),
        }
    }

    /// The name of a host of the recording.
    fn host(&self, reference: &str) -> String {
        let host = self.names.ours(reference).unwrap();
        self.pool.database().text("host", host, "name_label").to_owned()
    }

    fn control(&mut self, control: &Json) {
        let text = |key: &str| control[key].as_str().unwrap_or_default();
        if text("op") == "set" {
            return controls::perform(&self.pool, &mut self.names, control);
        }
        let host = self.host(text("host"));
        // The recording saw each step of a master's start, so each step lasts until it is compared.
        self.pool.limit_enabling(0);
        match text("op") {
            "restart_toolstack" => {
                self.pool.stop_toolstack(&host);
                self.starting = Some(Start::Toolstack(host));
            }
            "power_cut" => self.pool.crash_host(&host),
            "power_on" if control.get("database").is_some() => {
                self.starting = Some(Start::Master(host));
            }
            "power_on" => self.starting = Some(Start::Host(host)),
            "write_file" => self.pool.write_ca_file(&host, text("name"), Some(text("text"))),
            "remove_file" => self.pool.write_ca_file(&host, text("name"), None),
            other => panic!("no control is called {other}"),
        }
    }

    /// `/export` and `/import` are methods of the simulator's, and not served over HTTP.
    fn transfer(&mut self, head: &str) {
        if head.starts_with("GET /export?") && self.exported.is_none() {
            self.exported = Some(self.pool.export_vm("web"));
        } else if head.starts_with("PUT /import?") {
            let options = ImportOptions {
                is_restore: head.contains("restore=true"),
                keeps_bridges: self.release == "26.1.4",
                ..Default::default()
            };
            self.imported = self.exported.as_ref().and_then(|vm| self.pool.import_vm(vm, options).ok());
        }
    }

    fn learn_import(&mut self, line: &Json) {
        let result = line["response"]["result"]["result"].as_str().unwrap_or_default();
        let named = result.find("OpaqueRef:vm").and_then(|at| result[at..].split('<').next());
        if let (Some(theirs), Some(ours)) = (named, self.imported.take_if(|_| named.is_some())) {
            self.names.learn(theirs, &ours);
        }
    }

    /// The recorded pool marked a silent host as dead after a timeout. Do that now if this line shows it.
    fn note_deaths(&self, line: &Json) {
        let is_asked =
            line["request"]["method"].as_str().is_some_and(|method| method.starts_with("host_metrics."));
        let result = &line["response"]["result"];
        if is_asked && (result == false || result["live"] == false) {
            let database = self.pool.database();
            let metrics = self.names.ours(line["request"]["params"][1].as_str().unwrap()).unwrap();
            let host = database.find("host", "metrics", &Value::text(metrics)).unwrap();
            self.pool.set_live(database.text("host", &host, "name_label"), false);
        }
    }

    fn start_what_is_starting(&mut self) {
        match self.starting.take() {
            Some(Start::Toolstack(host)) => self.pool.start_toolstack(&host),
            Some(Start::Host(host)) => self.pool.boot_host(&host),
            Some(Start::Master(host)) => {
                self.pool.put_back(self.written.clone());
                self.pool.boot_host(&host);
            }
            None => {}
        }
    }

    /// Compares the CA files of hosts: their names, and mostly how many certificates each has and whose the
    /// first is.
    fn compare_ca_files(&self, hosts: &Json) -> Vec<String> {
        let mut differences = Vec::new();
        for (reference, theirs) in hosts.as_object().unwrap() {
            let host = self.host(reference);
            let mut theirs: Vec<String> = match theirs.as_array() {
                Some(files) => files.iter().map(|file| file.as_str().unwrap().to_owned()).collect(),
                None => vec!["off".to_owned()],
            };
            theirs.sort();
            let is_bare = theirs.iter().all(|file| !file.contains(' '));
            let summary = |(file, pem)| if is_bare { file } else { format!("{file} {}", describe(pem)) };
            let ours: Vec<String> = match self.pool.ca_files(&host) {
                Some(files) => files.into_iter().map(summary).collect(),
                None => vec!["off".to_owned()],
            };
            if theirs != ours {
                differences.push(format!("{host} has {theirs:?}, and ours {ours:?}"));
            }
        }
        differences
    }
}

/// How many records an answer has.
fn count(answer: &Option<support::Answer>) -> usize {
    let answer = answer.as_ref().and_then(|answer| serde_json::from_str::<Json>(&answer.body).ok());
    answer.and_then(|answer| Some(answer["result"].as_object()?.len())).unwrap_or(0)
}

/// How many certificates there are, and whose the first is.
fn describe(pem: String) -> String {
    let certificates = X509::stack_from_pem(pem.as_bytes()).unwrap();
    let subject = certificates.first().and_then(|first| {
        let name = first.subject_name().entries_by_nid(openssl::nid::Nid::COMMONNAME).next()?;
        String::from_utf8(name.data().as_slice().to_vec()).ok()
    });
    format!("{} {}", certificates.len(), subject.unwrap_or_default())
}

/// A difference without what changes from run to run, and not longer than a line.
fn plain(difference: &str) -> String {
    let is_word = |one: char| one.is_ascii_alphanumeric() || ":-,".contains(one);
    let mut text = String::new();
    let mut rest = difference;
    while let Some(start) = rest.find(is_word) {
        text.push_str(&rest[..start]);
        let word = rest[start..].split(|one| !is_word(one)).next().unwrap_or_default();
        let bare = word.trim_end_matches([',', ':']);
        text.push_str(match kind(bare) {
            Kind::Reference | Kind::Uuid => "~",
            Kind::Mac => "MAC",
            Kind::Token => "TOKEN",
            Kind::Date => "DATE",
            Kind::Plain => bare,
        });
        text.push_str(&word[bare.len()..]);
        rest = &rest[start + word.len()..];
    }
    text.push_str(rest);
    text.chars().take(SHOWN).collect()
}
