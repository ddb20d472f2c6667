//! Tests the daemon's interfaces to its supervisor, Prometheus and other controllers.

mod dev;
mod traces;

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    os::unix::{fs::OpenOptionsExt as _, net::UnixDatagram},
    path::Path,
    time::{Duration, Instant},
};

use asterism_api::v1::{self, controller::Status};
use asterism_rig::{Cluster, TIMEOUT, add_pool, ports, until};
use nix::{fcntl::OFlag, sys::stat::Mode, unistd::mkfifo};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_supervisor_gets_ready_watchdog_and_stopping_notifications() {
    let dir = tempfile::tempdir().unwrap();
    let socket = UnixDatagram::bind(dir.path().join("notify")).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let name = dir.path().join("notify").display().to_string();
    let (metrics, settings) = with_metrics();
    let mut cluster = Cluster::prepare(&[1], &settings);
    cluster.spawn_with(1, &[("NOTIFY_SOCKET", &name), ("WATCHDOG_USEC", "600000")]);
    let first = next_notification(&socket);
    assert!(first.starts_with("READY=1\nSTATUS=controller 1 of test serves 127."), "{first}");
    assert_eq!(next_notification(&socket), "WATCHDOG=1", "though it belongs to no cluster yet");

    assert!(get(&metrics, "/readyz").starts_with("HTTP/1.1 503"));
    cluster.initialise(&[1]).await;
    assert!(get(&metrics, "/healthz").starts_with("HTTP/1.1 200"));
    cluster.call(add_pool("p1")).await.unwrap();
    let wanted = [
        "asterism_raft_role{role=\"leader\"} 1.0",
        "asterism_receipt_seconds_count{stage=\"committed\"} 1",
        "asterism_receipt_seconds_count{stage=\"verified\"} 1",
        "asterism_writes_total{outcome=\"applied\"} 1",
        "asterism_pool_hosts{pool=\"p1\"} 0.0",
    ];
    until("the change in the metrics", async || {
        let text = get(&metrics, "/metrics");
        match wanted.iter().find(|line| !text.lines().any(|found| found == **line)) {
            None => Ok(()),
            Some(missing) => Err(format!("{missing} is missing in {text}")),
        }
    })
    .await;
    let probed = cluster.client.call(v1::ProbeRequest {}).await.unwrap();
    assert!(probed.node == 1 && probed.index > 0);
    let reported = cluster.client.call(v1::GetMetricsRequest { node: 1 }).await.unwrap();
    assert!(reported.openmetrics.contains("process_resident_memory_bytes"));
    assert!(cluster.client.call(v1::GetMetricsRequest { node: 9 }).await.is_err());

    assert!(cluster.terminate(1).await.success());
    let mut last = next_notification(&socket);
    while last == "WATCHDOG=1" {
        last = next_notification(&socket);
    }
    assert_eq!(last, "STOPPING=1");
}

/// As on a disk that does not answer: no thread that waits for it can be ended.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_controller_ends_in_time_while_a_file_hangs() {
    let mut cluster = Cluster::start(1, "").await;
    let ca = cluster.dir().join("ca.pem");
    fs::remove_file(&ca).unwrap();
    mkfifo(&ca, Mode::S_IRUSR | Mode::S_IWUSR).unwrap();
    // This succeeds when the controller checks its certificates. Its read then blocks for ever.
    let _never_written = until("the controller to read it", async || {
        let mut options = fs::File::options();
        options.write(true).custom_flags(OFlag::O_NONBLOCK.bits());
        options.open(&ca).map_err(|error| error.to_string())
    })
    .await;
    let start = Instant::now();
    assert!(cluster.terminate(1).await.success());
    assert!(start.elapsed() < Duration::from_secs(15), "{:?}", start.elapsed());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_controller_whose_state_differs_ends_and_does_not_come_back() {
    let mut cluster = Cluster::start(3, "raft.snapshot_every = 100").await;
    // Enough entries for a snapshot, in which the fault is planted.
    for number in 0..130 {
        cluster.call(add_pool(&format!("pool{number}"))).await.unwrap();
    }
    let has_snapshot = |status: &v1::ClusterStatus| matches!(&status.controllers[2].status, Some(Status::Reachable(third)) if third.snapshot_index > 0);
    let status = cluster.status_where("a snapshot of controller 3", has_snapshot).await;
    assert!(
        matches!(&status.controllers[0].status, Some(Status::Reachable(first)) if first.digests.len() < 40)
    );
    assert!(cluster.terminate(3).await.success());
    corrupt_snapshots(&cluster.data_dir(3).join("snapshots"));

    cluster.spawn(3);
    assert_eq!(cluster.ended(3).await.code(), Some(2), "{}", cluster.log(3));
    assert!(cluster.log(3).contains("differs from the majority's"), "{}", cluster.log(3));
    cluster.spawn(3);
    assert_eq!(cluster.ended(3).await.code(), Some(1), "it has a note");
    assert!(cluster.log(3).contains("DIVERGED"), "{}", cluster.log(3));

    // The others go on.
    let probed = cluster.client.call(v1::ProbeRequest {}).await.unwrap();
    assert!(probed.node != 3);
    let all = cluster.client.call(v1::GetClusterStatusRequest::default()).await.unwrap();
    let answering = all.controllers.iter().filter(|it| matches!(it.status, Some(Status::Reachable(_))));
    assert_eq!(answering.count(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_configuration_is_checked_beside_the_controller_that_runs_with_it() {
    let (metrics, settings) = with_metrics();
    let mut cluster = Cluster::prepare(&[1], &settings);
    let (is_valid, reported) = check(&cluster);
    assert!(is_valid && !reported.contains("runs"), "{reported}");
    cluster.spawn(1);
    cluster.initialise(&[1]).await;
    let (is_valid, reported) = check(&cluster);
    assert!(
        is_valid && reported.contains("controller 1 runs with this data directory now, as process"),
        "{reported}"
    );
    cluster.client.call(v1::ProbeRequest {}).await.unwrap();

    // A port of another process is still an error, since the next start would fail.
    let other = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let config = fs::read_to_string(cluster.config(1)).unwrap();
    fs::write(cluster.config(1), config.replace(&metrics, &other.local_addr().unwrap().to_string())).unwrap();
    let (is_valid, reported) = check(&cluster);
    assert!(!is_valid && reported.contains("metrics.listen: binding"), "{reported}");
    assert!(cluster.terminate(1).await.success());
}

/// A free address, and the setting that serves metrics there.
fn with_metrics() -> (String, String) {
    let address = ports::free(1)[0].to_string();
    (address.clone(), format!("metrics.listen = \"{address}\"\n"))
}

/// Whether `--check` accepts the configuration of node 1, and its output.
fn check(cluster: &Cluster) -> (bool, String) {
    let output = cluster.command(1).arg("--check").output().unwrap();
    (output.status.success(), String::from_utf8(output.stderr).unwrap())
}

/// Renames a pool and corrects the checksum, as faulty memory would.
fn corrupt_snapshots(dir: &Path) {
    let mut corrupted = 0;
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        let Some(at) = bytes.windows(7).position(|window| window == b"\"pool7\"") else { continue };
        bytes[at + 5] = b'z';
        let end = bytes.len() - 4;
        let checksum = crc32c::crc32c(&bytes[..end]);
        bytes[end..].copy_from_slice(&checksum.to_le_bytes());
        fs::write(&path, bytes).unwrap();
        corrupted += 1;
    }
    assert!(corrupted > 0, "there is a snapshot with the pool in {}", dir.display());
}

fn next_notification(socket: &UnixDatagram) -> String {
    let mut buffer = [0; 512];
    let length = socket.recv(&mut buffer).expect("the controller tells its supervisor in time");
    String::from_utf8_lossy(&buffer[..length]).trim_end().to_owned()
}

fn get(address: &str, path: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nhost: test\r\n\r\n").unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}
