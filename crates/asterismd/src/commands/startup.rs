//! The checks before a controller runs. Startup and `asterismd --check` share them and their messages.
//!
//! Startup stops at the first error. [`check`] reports all errors. It changes nothing on disk, and does not
//! disturb a controller that runs with the same configuration.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, sync::Arc};

use anyhow::Context as _;
use asterism_model::chain;
use asterism_raft::{StartError, occupant, rehearse};
use nix::sys::stat::{Mode, umask};
use tracing::warn;

use crate::{
    base::logging,
    config::Config,
    controller::{
        backups,
        ports::{PortError, Ports},
    },
    keys::credentials::Credentials,
    monitoring::agreement,
};

/// The results of the checks that startup needs.
pub struct Startup {
    pub credentials: Arc<Credentials>,
    pub ports: Ports,
}

impl Startup {
    /// Checks everything except the content of the data directory, which is checked when it is opened.
    ///
    /// # Errors
    /// What a controller can't run with.
    pub fn prepare(config: &Config) -> anyhow::Result<Self> {
        let credentials = Arc::new(Credentials::new(config.node, config.texts.clone())?);
        agreement::check(&config.data_dir)?;
        if occupant(&config.replica())?.is_some() {
            return Err(StartError::InUse { path: config.data_dir.clone() }.into());
        }
        backups::check_writable(&config.backups)?;
        Ok(Self { credentials, ports: Ports::take(config)? })
    }
}

/// Hides from other users what this process creates, as the systemd unit does, and what earlier versions have
/// left readable. An existing `data_dir` keeps its own mode, since it may have other uses.
pub fn keep_private(data_dir: &Path) {
    umask(Mode::S_IRWXG | Mode::S_IRWXO);
    for entry in fs::read_dir(data_dir).into_iter().flatten().flatten() {
        let path = entry.path();
        let is_ours =
            path.file_stem().is_some_and(|it| it == "log" || it == "snapshots" || it == "set-aside");
        let is_open = fs::metadata(&path).is_ok_and(|it| it.is_dir() && it.permissions().mode() & 0o007 != 0);
        if is_ours
            && is_open
            && let Err(error) = fs::set_permissions(&path, fs::Permissions::from_mode(0o700))
        {
            warn!(dir = %path.display(), %error, "other users can read this controller's data");
        }
    }
}

/// The result of `asterismd --check`.
#[derive(Debug, Default)]
pub struct Findings {
    /// Why a controller would not start, or not be accepted by any other.
    pub refusals: Vec<String>,
    /// Problems that do not prevent a start.
    pub warnings: Vec<String>,
    /// The process that runs with this configuration now.
    pub running: Option<u32>,
}

/// Runs all startup checks; `now` is Unix time in seconds. Blocks.
pub fn check(config: &Config, now: i64) -> Findings {
    let mut findings = Findings::default();
    match Credentials::new(config.node, config.texts.clone()) {
        Ok(credentials) => {
            findings.refusals.extend(credentials.require_accepted(now).err());
            findings.warnings = credentials.warnings(now);
        }
        Err(error) => findings.refuse(&error),
    }
    findings.require(logging::filter(&config.log));
    findings.require(agreement::check(&config.data_dir));
    findings.require(backups::check_writable(&config.backups));
    match occupant(&config.replica()) {
        Ok(running) => {
            findings.running = running;
            if running.is_none() {
                findings.require(rehearsal(config));
            }
        }
        Err(error) => findings.refuse(&error.into()),
    }
    let ports = Ports::take(config).map(drop);
    // A running controller holds its ports, and releases them when it restarts.
    let is_own = |error: &PortError| findings.running.is_some_and(|process| error.is_of(process));
    if let Some(error) = ports.err().filter(|error| !is_own(error)) {
        findings.refusals.push(chain(&error));
    }
    findings
}

impl Findings {
    fn require<T>(&mut self, found: anyhow::Result<T>) {
        if let Err(error) = found {
            self.refuse(&error);
        }
    }

    fn refuse(&mut self, error: &anyhow::Error) {
        self.refusals.push(chain(error.as_ref()));
    }
}

fn rehearsal(config: &Config) -> anyhow::Result<()> {
    let scratch = tempfile::tempdir().context("creating a directory for a copy of data_dir")?;
    Ok(rehearse(&config.replica(), scratch.path())?)
}

#[cfg(test)]
mod tests {
    use std::{fs, net::TcpListener, os::unix::fs::PermissionsExt as _, path::Path};

    use asterism_model::{AccessRole, NodeId};
    use asterism_pki::{Authority, Certificate, DAY, Issued, Keys, PrivateKey, Subject, files};
    use openssl::{
        asn1::Asn1Time,
        ec::{EcGroup, EcKey},
        hash::MessageDigest,
        nid::Nid,
        pkey::PKey,
        x509::{
            X509, X509Extension, X509Name,
            extension::{BasicConstraints, KeyUsage},
        },
    };

    use super::*;

    /// Some moment of 2026.
    const NOW: i64 = 1_780_000_000;

    const CONFIGURATION: &str = r#"
        node_id = 1
        cluster = "test"
        data_dir = "data"
        listen = "127.0.0.1:0"
        advertise = "127.0.0.1:7400"
        [tls]
        ca = "ca.pem"
        cert = "node1.pem"
        key = "node1.key"
    "#;

    fn node(node: u64) -> Subject {
        Subject::Node { node: NodeId(node), addresses: vec!["127.0.0.1".to_owned()] }
    }

    fn files() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("Asterism authority", Keys::Ecdsa, NOW, 365).unwrap();
        files::write_authority(dir.path(), &authority).unwrap();
        let admin = Subject::Caller { name: "admin".parse().unwrap(), role: AccessRole::Admin };
        for (subject, days) in [(node(1), 90), (node(2), 365), (admin, 365)] {
            let issued = authority.issue(&subject, NOW, days).unwrap();
            files::write_pair(dir.path(), &subject.common_name(), &issued).unwrap();
        }
        dir
    }

    fn load(dir: &Path, from: &str, to: &str) -> Config {
        assert!(CONFIGURATION.contains(from));
        fs::write(dir.join("node.toml"), CONFIGURATION.replace(from, to)).unwrap();
        Config::load(&dir.join("node.toml")).unwrap()
    }

    #[test]
    fn nothing_is_found_and_nothing_changed_where_all_is_well() {
        let dir = files();
        let config = load(dir.path(), "1", "1");
        let findings = check(&config, NOW);
        assert!(findings.refusals.is_empty() && findings.warnings.is_empty(), "{findings:?}");
        assert_eq!(findings.running, None);
        assert!(!config.data_dir.exists());
        assert!(Startup::prepare(&config).is_ok());
    }

    #[test]
    fn check_and_startup_refuse_with_the_same_messages() {
        let dir = files();
        fs::write(dir.path().join("file"), "").unwrap();
        for (from, to, reported) in [
            ("node1.key", "node2.key", "tls.key: it is not the key"),
            ("node1", "node2", "and `node-1.asterism`"),
            ("node1", "admin", "and `node-1.asterism`"),
            ("ca.pem", "node2.pem", "tls.ca: no CA in this file signed tls.cert"),
            ("\"data\"", "\"file\"", "file: not a directory"),
            ("127.0.0.1:0", "192.0.2.1:0", "listen: binding 192.0.2.1:0"),
        ] {
            let config = load(dir.path(), from, to);
            let refusals = check(&config, NOW).refusals;
            assert!(refusals.iter().any(|refusal| refusal.contains(reported)), "{to}: {refusals:?}");
            let refused = Startup::prepare(&config).err().map(|error| chain(error.as_ref()));
            assert!(refused.as_ref().is_some_and(|refused| refusals.contains(refused)), "{to}: {refused:?}");
        }
    }

    /// Signs itself, with these extensions.
    fn authority(extensions: Vec<X509Extension>) -> Authority {
        let key = PKey::from_ec_key(
            EcKey::generate(EcGroup::from_curve_name(Nid::X9_62_PRIME256V1).unwrap().as_ref()).unwrap(),
        )
        .unwrap();
        let mut name = X509Name::builder().unwrap();
        name.append_entry_by_text("CN", "by hand").unwrap();
        let name = name.build();
        let mut made = X509::builder().unwrap();
        made.set_version(2).unwrap();
        made.set_subject_name(&name).unwrap();
        made.set_issuer_name(&name).unwrap();
        made.set_not_before(&Asn1Time::from_unix(NOW - DAY).unwrap()).unwrap();
        made.set_not_after(&Asn1Time::from_unix(NOW + 900 * DAY).unwrap()).unwrap();
        made.set_pubkey(&key).unwrap();
        extensions.into_iter().for_each(|extension| made.append_extension(extension).unwrap());
        made.sign(&key, MessageDigest::sha256()).unwrap();
        let certificate = Certificate::from_pem("it", &made.build().to_pem().unwrap()).unwrap();
        let key = PrivateKey::read("it", &key.private_key_to_pem_pkcs8().unwrap()).unwrap();
        Authority::open(&certificate, &key).unwrap()
    }

    #[test]
    fn an_authority_that_may_not_sign_is_refused() {
        let dir = files();
        let constraints = |is_ca: bool| {
            let mut constraints = BasicConstraints::new();
            if is_ca {
                constraints.ca();
            }
            constraints.critical().build().unwrap()
        };
        let usage = || KeyUsage::new().critical().crl_sign().build().unwrap();
        for (extensions, lacks) in [
            (vec![constraints(true)], None),
            (vec![constraints(false)], Some("`CA:TRUE`")),
            (vec![constraints(true), usage()], Some("`keyCertSign`")),
        ] {
            let authority = authority(extensions);
            let Issued { certificate_pem, key_pem } = authority.issue(&node(1), NOW, 90).unwrap();
            fs::write(dir.path().join("ca.pem"), authority.certificate_pem()).unwrap();
            fs::write(dir.path().join("node1.pem"), certificate_pem).unwrap();
            fs::write(dir.path().join("node1.key"), key_pem).unwrap();
            let config = load(dir.path(), "1", "1");
            let refusals = check(&config, NOW).refusals;
            let refused = Startup::prepare(&config).err().map(|error| chain(error.as_ref()));
            assert_eq!(refusals, refused.into_iter().collect::<Vec<_>>());
            let reported = refusals.iter().any(|refusal| {
                refusal.starts_with("tls.ca: it may not sign others")
                    && lacks.is_some_and(|lacks| refusal.contains(lacks))
            });
            assert_eq!(reported, lacks.is_some(), "{refusals:?}");
        }
    }

    #[test]
    fn an_authority_for_hosts_that_may_not_sign_is_refused() {
        let (dir, authority) =
            (files(), authority(vec![BasicConstraints::new().critical().build().unwrap()]));
        fs::write(dir.path().join("other-ca.pem"), authority.certificate_pem()).unwrap();
        files::write_pair(dir.path(), "other", &authority.issue(&node(9), NOW, 90).unwrap()).unwrap();
        let table =
            "ovsdb.tls = { cert = 'other.pem', key = 'other.key', authority = 'other-ca.pem' }\n[tls]";
        let refusals = check(&load(dir.path(), "[tls]", table), NOW).refusals.concat();
        assert!(refusals.starts_with("ovsdb.tls.authority: it may not sign others"), "{refusals}");
    }

    #[test]
    fn all_problems_are_reported_at_once() {
        let dir = files();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let listen = listener.local_addr().unwrap().to_string();
        fs::create_dir(dir.path().join("data")).unwrap();
        fs::write(dir.path().join("data/identity.json"), "{}").unwrap();
        fs::write(
            files::key_path(dir.path(), "node1"),
            fs::read(files::key_path(dir.path(), "node2")).unwrap(),
        )
        .unwrap();
        let reported = check(&load(dir.path(), "127.0.0.1:0", &listen), NOW).refusals.join("\n");
        for part in ["tls.key: ", "identity.json can't be read", "listen: binding"] {
            assert!(reported.contains(part), "{reported}");
        }
    }

    #[test]
    fn a_certificate_that_no_controller_accepts_is_reported_with_the_reason() {
        let dir = files();
        let config = load(dir.path(), "1", "1");
        for (now, reported) in [
            (NOW + 91 * DAY, "tls.cert: no other controller accepts it: it expired at 2026-08-"),
            (NOW - 2 * DAY, "check this machine's clock"),
        ] {
            let refusals = check(&config, now).refusals;
            assert!(refusals.len() == 1 && refusals[0].contains(reported), "{refusals:?}");
        }
        assert!(Startup::prepare(&config).is_ok(), "a node runs with it, and takes a newer one up");

        // The issuer is in the same file but is not trusted, whether or not it has the trusted CA's name.
        let trusted = Authority::create_timeless("root", Keys::Ecdsa).unwrap();
        fs::write(dir.path().join("ca.pem"), trusted.certificate_pem()).unwrap();
        for name in ["root", "other"] {
            let other = Authority::create_timeless(name, Keys::Ecdsa).unwrap();
            let Issued { certificate_pem, key_pem } = other.issue_timeless(&node(1)).unwrap();
            let chain = format!("{certificate_pem}{}", other.certificate_pem());
            fs::write(dir.path().join("node1.pem"), chain).unwrap();
            fs::write(dir.path().join("node1.key"), key_pem).unwrap();
            let refusals = check(&load(dir.path(), "1", "1"), NOW).refusals;
            assert!(
                refusals.len() == 1 && refusals[0].contains("the CA that signed it is not in tls.ca"),
                "{refusals:?}"
            );
        }
    }

    #[test]
    fn a_key_that_others_can_read_is_warned_of() {
        let dir = files();
        fs::set_permissions(dir.path().join("node1.key"), fs::Permissions::from_mode(0o644)).unwrap();
        let findings = check(&load(dir.path(), "1", "1"), NOW);
        assert!(findings.refusals.is_empty());
        let [warning] = findings.warnings.as_slice() else { panic!("{findings:?}") };
        assert!(warning.starts_with("tls.key: ") && warning.contains("chmod 600"), "{warning}");
    }
}
