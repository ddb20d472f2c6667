//! The node's configuration: one TOML file, parsed to raw values, then checked into what the program uses.
//!
//! Every refusal names the key and what would be valid.

mod backups;
mod firewall;
mod limits;
mod listen;
mod peers;
mod traces;
mod values;

use std::{
    collections::BTreeMap,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail};
use asterism_model::{HostPort, Name, NodeId, listen_address, pasted::Pasted, text};
use asterism_ovsdb::SessionConfig;
use asterism_planner::timing::Settings;
use asterism_raft::{ReplicaConfig, Timing};
use serde::Deserialize;

use self::{
    backups::RawBackupPlan,
    limits::RawLimits,
    listen::{metrics_address, overlap},
    peers::check_peers,
    traces::RawTraces,
    values::{DurationText, at_least, directory, duration, parse},
};
use crate::{
    base::logging::{LogConfig, LogFilter, LogFormat},
    keys::credentials::{CredentialFiles, CredentialTexts, HostFiles},
    pools::PoolAccess,
};

pub use self::{
    backups::BackupPlan,
    firewall::FirewallConfig,
    limits::{ConnectionLimits, Limits},
    traces::{EXPORT_DEADLINE, TraceConfig},
};

/// The validated configuration.
#[derive(Debug, Clone)]
pub struct Config {
    pub node: NodeId,
    pub cluster: Name,
    pub data_dir: PathBuf,
    pub listen: SocketAddr,
    /// `host:port` at which controllers and operators reach this one.
    pub advertise: String,
    /// The addresses of the other controllers, needed if all have moved.
    pub peers: BTreeMap<NodeId, String>,
    /// The files of certificates and keys, and their reload interval.
    pub files: CredentialFiles,
    pub texts: CredentialTexts,
    pub reload_every: Duration,
    pub limits: Limits,
    pub timing: Timing,
    pub snapshot_every: u64,
    pub backups: BackupPlan,
    /// How sessions with hosts are kept.
    pub sessions: SessionConfig,
    pub settings: Settings,
    /// This node's access to XCP-ng pools.
    pub pools: PoolAccess,
    pub log: LogConfig,
    /// Where `/metrics`, `/healthz` and `/readyz` are served, if anywhere.
    pub metrics: Option<SocketAddr>,
    pub alarms: AlarmConfig,
    pub firewall: FirewallConfig,
    /// Where traces of changes go, if anywhere.
    pub traces: Option<TraceConfig>,
    /// Where leaderships are kept on record, if anywhere.
    pub record_dir: Option<PathBuf>,
}

/// The thresholds of alarms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AlarmConfig {
    /// Free bytes under `data_dir`.
    pub disk_free_min: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawConfig {
    node_id: u64,
    cluster: String,
    data_dir: PathBuf,
    listen: String,
    advertise: String,
    #[serde(default)]
    peers: Vec<String>,
    tls: RawTls,
    #[serde(default)]
    raft: RawRaft,
    #[serde(default)]
    ovsdb: RawOvsdb,
    #[serde(default)]
    openflow: firewall::RawOpenFlow,
    secrets: Option<RawSecrets>,
    #[serde(default)]
    limits: RawLimits,
    #[serde(default)]
    snapshots: RawBackupPlan,
    #[serde(default)]
    log: RawLog,
    #[serde(default)]
    metrics: RawMetrics,
    #[serde(default)]
    alarms: RawAlarms,
    #[serde(default)]
    traces: RawTraces,
    #[serde(default)]
    record: RawRecord,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawTls {
    ca: PathBuf,
    cert: PathBuf,
    key: PathBuf,
    reload_interval: Option<DurationText>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct RawRaft {
    heartbeat_interval: Option<DurationText>,
    election_timeout_min: Option<DurationText>,
    election_timeout_max: Option<DurationText>,
    snapshot_every: Option<u64>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct RawOvsdb {
    connect_timeout: Option<DurationText>,
    call_timeout: Option<DurationText>,
    probe_interval: Option<DurationText>,
    probe_timeout: Option<DurationText>,
    tls: Option<RawOvsdbTls>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawOvsdbTls {
    ca: Option<PathBuf>,
    cert: PathBuf,
    key: PathBuf,
    authority: Option<PathBuf>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawSecrets {
    key: PathBuf,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct RawLog {
    level: Option<String>,
    format: LogFormat,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct RawMetrics {
    listen: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct RawRecord {
    dir: Option<String>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields, default)]
struct RawAlarms {
    disk_free_min_mib: Option<u64>,
    firewall_connections: Option<u64>,
}

/// Room for some snapshots of the largest state that is measured, and for the log between them.
const DISK_FREE_MIN_MIB: u64 = 512;

/// How soon a silent host's session counts as lost: one second to the next probe, two for its answer. Beside
/// BFD this is what the time to replace a dead center consists of; an idle host costs one echo a second.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Short, because reading a few files is cheap, and the operator who copied them waits.
const RELOAD: Duration = Duration::from_secs(5);

impl Config {
    /// Reads and checks the file and those that it names; relative paths are relative to it.
    ///
    /// # Errors
    /// A sentence that names the file, the key, and what would be valid.
    pub fn load(path: &Path) -> anyhow::Result<Self> {
        let shown = path.display();
        let content = fs::read(path).with_context(|| format!("reading the configuration {shown}"))?;
        let text = text::decode(&content).with_context(|| shown.to_string())?;
        let raw = parse(&text).with_context(|| format!("{shown} is malformed"));
        let base = path.parent().unwrap_or(Path::new("."));
        let checked =
            raw.and_then(|raw| Self::check(raw, base).with_context(|| format!("{shown} is not valid")));
        checked.map_err(|error| anyhow!(Pasted::explain(format_args!("{error:#}"), &text)))
    }

    fn check(raw: RawConfig, base: &Path) -> anyhow::Result<Self> {
        if raw.node_id == 0 {
            bail!("node_id: 0 is not valid; expected 1 or more, never used before in this cluster");
        }
        let listen = listen_address(&raw.listen).context("listen")?;
        let advertise = HostPort::reachable(&raw.advertise).context("advertise")?;
        let data_dir = directory("data_dir", &raw.data_dir, base)?;
        let files = credential_files(&raw.tls, raw.ovsdb.tls.as_ref(), raw.secrets.as_ref(), base, &data_dir);
        let metrics = metrics_address(raw.metrics.listen.as_deref())?;
        if let Some(metrics) = metrics.filter(|metrics| overlap(*metrics, listen)) {
            bail!("metrics.listen: {metrics} is taken by `listen`; expected another port");
        }
        let texts = files.read()?;
        Ok(Self {
            node: NodeId(raw.node_id),
            cluster: raw.cluster.parse().context("cluster")?,
            listen,
            advertise: advertise.to_string(),
            peers: check_peers(NodeId(raw.node_id), &raw.peers)?,
            sessions: SessionConfig { tls: texts.static_hosts(), ..sessions(&raw.ovsdb)? },
            reload_every: duration("tls.reload_interval", raw.tls.reload_interval.as_deref(), RELOAD)?,
            limits: Limits::check(&raw.limits)?,
            timing: timing(&raw.raft)?,
            backups: raw.snapshots.check(base, &data_dir)?,
            data_dir,
            snapshot_every: at_least("raft.snapshot_every", raw.raft.snapshot_every, 100, 5000)?,
            settings: Settings::default(),
            pools: PoolAccess::new(NodeId(raw.node_id), texts.keys.clone(), texts.identity()?),
            log: log(&raw.log)?,
            traces: raw.traces.check(base)?,
            record_dir: match raw.record.dir.filter(|dir| dir != "off") {
                Some(dir) => Some(directory("record.dir", dir.as_ref(), base)?),
                None => None,
            },
            files,
            texts,
            metrics,
            firewall: raw.openflow.check(raw.alarms.firewall_connections)?,
            alarms: AlarmConfig {
                disk_free_min: raw
                    .alarms
                    .disk_free_min_mib
                    .unwrap_or(DISK_FREE_MIN_MIB)
                    .saturating_mul(1 << 20),
            },
        })
    }

    /// The configuration of consensus.
    pub fn replica(&self) -> ReplicaConfig {
        ReplicaConfig {
            timing: self.timing,
            snapshot_every: self.snapshot_every,
            peers: self.peers.clone(),
            ..ReplicaConfig::new(
                self.node,
                self.cluster.clone(),
                self.data_dir.clone(),
                self.advertise.clone(),
            )
        }
    }
}

fn log(raw: &RawLog) -> anyhow::Result<LogConfig> {
    let filter = raw.level.as_deref().map(LogFilter::parse).transpose().context("log.level")?;
    Ok(LogConfig { filter: filter.unwrap_or_default(), format: raw.format })
}

fn timing(raw: &RawRaft) -> anyhow::Result<Timing> {
    let default = Timing::default();
    let mut timing = Timing {
        is_adaptive: true,
        heartbeat: duration("raft.heartbeat_interval", raw.heartbeat_interval.as_deref(), default.heartbeat)?,
        election_min: duration(
            "raft.election_timeout_min",
            raw.election_timeout_min.as_deref(),
            default.election_min,
        )?,
        election_max: duration(
            "raft.election_timeout_max",
            raw.election_timeout_max.as_deref(),
            default.election_max,
        )?,
    };
    timing.is_adaptive = Timing { heartbeat: default.heartbeat, ..timing } == default;
    if timing.election_min < timing.heartbeat * 2 {
        bail!(
            "raft.election_timeout_min: {:?} is less than two heartbeats of {:?}; expected three or more",
            timing.election_min,
            timing.heartbeat
        );
    }
    if timing.election_max <= timing.election_min {
        bail!(
            "raft.election_timeout_max: {:?} is not more than election_timeout_min; expected about twice {:?}",
            timing.election_max,
            timing.election_min
        );
    }
    Ok(timing)
}

fn sessions(raw: &RawOvsdb) -> anyhow::Result<SessionConfig> {
    let mut config = SessionConfig::default();
    config.connect_deadline =
        duration("ovsdb.connect_timeout", raw.connect_timeout.as_deref(), config.connect_deadline)?;
    config.call_deadline = duration("ovsdb.call_timeout", raw.call_timeout.as_deref(), config.call_deadline)?;
    config.liveness.probe_interval =
        duration("ovsdb.probe_interval", raw.probe_interval.as_deref(), PROBE_INTERVAL)?;
    config.liveness.probe_deadline =
        duration("ovsdb.probe_timeout", raw.probe_timeout.as_deref(), PROBE_TIMEOUT)?;
    config.liveness.follows_distance = config.liveness.probe_deadline == PROBE_TIMEOUT;
    Ok(config)
}

fn credential_files(
    tls: &RawTls,
    hosts: Option<&RawOvsdbTls>,
    secrets: Option<&RawSecrets>,
    base: &Path,
    data_dir: &Path,
) -> CredentialFiles {
    CredentialFiles {
        ca: base.join(&tls.ca),
        certificate: base.join(&tls.cert),
        key: base.join(&tls.key),
        hosts: hosts.map(|hosts| HostFiles {
            ca: hosts.ca.as_ref().map(|ca| base.join(ca)),
            certificate: base.join(&hosts.cert),
            key: base.join(&hosts.key),
            authority: base.join(hosts.authority.as_ref().unwrap_or(&tls.ca)),
        }),
        secrets: secrets.map(|secrets| base.join(&secrets.key)),
        extended: data_dir.join("extended-certificates.pem"),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use asterism_pki::{Authority, Keys};
    use proptest::prelude::*;

    use super::*;

    const VALID: &str = r#"
        node_id = 1
        cluster = "prod"
        data_dir = "data"
        listen = "0.0.0.0:7400"
        advertise = "10.0.0.1:7400"
        [tls]
        ca = "ca.pem"
        cert = "cert.pem"
        key = "key.pem"
    "#;

    /// The CA also serves as the node's certificate; only `credentials` checks identities.
    static AUTHORITY: LazyLock<Authority> =
        LazyLock::new(|| Authority::create_timeless("a test's authority", Keys::Ecdsa).unwrap());

    fn load(text: &str) -> Result<Config, String> {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("ca.pem"), AUTHORITY.certificate_pem()).unwrap();
        fs::write(dir.path().join("cert.pem"), AUTHORITY.certificate_pem()).unwrap();
        fs::write(dir.path().join("key.pem"), AUTHORITY.key_pem()).unwrap();
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
        fs::set_permissions(dir.path().join("key.pem"), private).unwrap();
        let path = dir.path().join("node.toml");
        fs::write(&path, text).unwrap();
        Config::load(&path).map_err(|error| format!("{error:#}"))
    }

    fn refusal(from: &str, to: &str) -> String {
        assert!(VALID.contains(from));
        load(&VALID.replace(from, to)).unwrap_err()
    }

    #[test]
    fn a_minimal_configuration_has_the_defaults() {
        let config = load(VALID).unwrap();
        assert_eq!(config.timing, Timing::default());
        assert_eq!(config.sessions.liveness.probe_interval, PROBE_INTERVAL);
        assert!(config.data_dir.ends_with("data") && config.data_dir.is_absolute());
    }

    #[test]
    fn a_refusal_names_the_key_and_what_would_be_valid() {
        for (from, to, key, valid) in [
            ("node_id = 1", "node_id = 0", "node_id", "1 or more"),
            ("\"prod\"", "\"a b\"", "cluster", "letters"),
            ("\"0.0.0.0:7400\"", "\"7400\"", "listen", "IP:PORT"),
            ("\"10.0.0.1:7400\"", "\"0.0.0.0:7400\"", "advertise", "HOST:PORT"),
            ("\"ca.pem\"", "\"none.pem\"", "tls.ca", "none.pem"),
            ("\"key.pem\"", "\"cert.pem\"", "tls.key", "private key"),
            ("[tls]", "[raft]\nheartbeat_interval = \"100\"\n[tls]", "raft.heartbeat_interval", "100ms"),
            ("[tls]", "[raft]\nelection_timeout_min = \"150ms\"\n[tls]", "election_timeout_min", "three"),
            ("[tls]", "[secrets]\nkey = \"key.pem\"\n[tls]", "secrets.key", "64 hexadecimal"),
            ("[tls]", "[secrets]\nkye = \"key.pem\"\n[tls]", "kye", "key"),
            ("[tls]", "[log]\nlevel = \"a=b=c\"\n[tls]", "log.level", "debug"),
            ("[tls]", "[ovsdb]\nprobe = \"1s\"\n[tls]", "probe", "probe_interval"),
            ("[tls]", "[metrics]\nlisten = \"9464\"\n[tls]", "metrics.listen", "127.0.0.1:"),
            ("[tls]", "[metrics]\nlisten = \"127.0.0.1:7400\"\n[tls]", "metrics.listen", "another port"),
            ("cluster =", "cluster\u{a0}=", "line 3", "a no-break space (U+00A0)"),
            ("\"prod\"", "\u{201c}prod\u{201d}", "line 3", "a typographic quote"),
            ("\"data\"", "\"data\u{200b}\"", "data_dir", "a zero-width character"),
            ("[tls]", "[alarms]\ndisk = 1\n[tls]", "disk", "disk_free_min_mib"),
            ("[tls]", "[openflow]\nport = 0\n[tls]", "openflow.port", "1 to 65535"),
            ("[tls]", "[openflow]\nadvertise = \"10.0.0.1:6653\"\n[tls]", "openflow.advertise", "IP address"),
            ("cluster", "clutser", "clutser", "cluster"),
            ("[tls]", "[limits]\nconnections = 3\n[tls]", "limits.connections", "16 or more"),
            ("[tls]", "[limits]\nwrites = 3\n[tls]", "writes", "writes_per_second"),
            ("key.pem\"", "key.pem\"\nreload_interval = \"5\"", "tls.reload_interval", "100ms"),
            ("[tls]", "[raft]\nheartbeat_interval = 100\n[tls]", "heartbeat_interval", "\"100ms\""),
            ("\"data\"", "\"~/data\"", "data_dir", "absolute path"),
            ("\"data\"", "\"$HOME/data\"", "data_dir", "absolute path"),
            ("[tls]", "[record]\ndir = \"~\"\n[tls]", "record.dir", "absolute path"),
            ("cluster = \"prod\"", "", "`cluster`", "is missing"),
            ("ca = \"ca.pem\"", "", "`ca`", "is missing in [tls]"),
        ] {
            let text = refusal(from, to);
            assert!(text.contains(key) && text.contains(valid), "{to}: {text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn any_file_is_accepted_or_refused_with_a_message(
            at in 0..VALID.len(), cut in 0..60_usize, text in "\\PC{0,30}",
        ) {
            let mut changed = VALID.to_owned();
            changed.replace_range(at..VALID.len().min(at + cut), &text);
            let message = load(&changed).err();
            prop_assert!(message.is_none_or(|message| message.contains("node.toml")));
        }
    }
}
