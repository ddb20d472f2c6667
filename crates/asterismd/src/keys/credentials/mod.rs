//! This node's certificates, keys and trusted CAs, which are reloaded from their files while it runs.
//!
//! The port and the connections to controllers, hosts and pools use them. Inconsistent files are not loaded:
//! the old credentials stay in use, and [`CredentialState`] says why. A warning is logged before a
//! certificate expires.

mod acceptance;
mod files;
mod identity;
mod replacement;
mod validity;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use anyhow::{Context as _, bail};
use asterism_api::Security;
use asterism_model::NodeId;
use asterism_ovsdb::{Identity, TlsConfig as OvsdbTls};
use asterism_pki::{Certificate, Holder, PrivateKey, token};
use asterism_raft::{ConnectError, Replica, TlsPeers};
use tokio::{sync::watch, time::Instant};
use tokio_rustls::rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    server::{NoClientAuth, danger::ClientCertVerifier},
};
use tracing::{info, warn};

use crate::{
    base::{clock::Clock, peers::PeerClients, tasks::Ticks},
    keys::secrets::Keyring,
};

pub use files::{CredentialFiles, CredentialTexts, HostFiles, TlsTexts};
pub use identity::{HostIdentity, IdentityError};
pub use replacement::open_replacement;

/// The interval between warnings about an expiring certificate.
const WARN_AGAIN: Duration = Duration::from_secs(24 * 3600);

/// The credentials loaded from the files.
pub struct Credentials {
    texts: CredentialTexts,
    /// For the port.
    pub server: Arc<ServerConfig>,
    /// For holders of join tokens, on the same port.
    pub join_server: Arc<ServerConfig>,
    /// For sessions with hosts of static pools.
    pub static_hosts: Option<OvsdbTls>,
    /// For hosts of XAPI pools.
    pub identity: Option<HostIdentity>,
    /// For secrets in the replicated state.
    pub keys: Option<Keyring>,
    /// The certificates, by configuration key.
    certificates: Vec<(&'static str, Certificate)>,
}

/// The credentials in use, and why newer files are not loaded.
#[derive(Clone)]
pub struct CredentialState {
    pub credentials: Arc<Credentials>,
    pub problem: Option<String>,
}

impl Credentials {
    /// Validates and combines this node's files.
    ///
    /// # Errors
    /// A file is invalid; the error names its configuration key.
    pub fn new(node: NodeId, texts: CredentialTexts) -> anyhow::Result<Self> {
        let own = Certificate::from_pem("tls.cert", &texts.tls.certificate)?;
        if own.holder() != Holder::Node(node) {
            bail!(
                "tls.cert: it is for {:?}; expected `controller.asterism` and `{}` among its DNS names, and no other node's",
                own.names(),
                asterism_pki::node_name(node)
            );
        }
        if !own.is_of_key(&PrivateKey::read("tls.key", &texts.tls.key)?) {
            bail!("tls.key: it is not the key of the certificate in tls.cert");
        }
        let authorities = Certificate::all_from_pem("tls.ca", &texts.tls.ca)?;
        let own_chain = Certificate::all_from_pem("tls.cert", &texts.tls.certificate)?;
        let trusted = authorities.iter().map(|authority| ("tls.ca", authority));
        let between = own_chain.iter().skip(1).map(|authority| ("tls.cert", authority));
        let signers = trusted.chain(between).filter(|(_, signer)| own.is_signed_by(signer));
        let signers: Vec<_> =
            signers.map(|(key, signer)| signer.require_may_sign(&own).context(key)).collect();
        if signers.is_empty() {
            bail!(
                "tls.ca: no CA in this file signed tls.cert; add the one that did, or add the intermediate \
                certificates to tls.cert"
            );
        }
        require_any(signers)?;
        let TlsTexts { ca, certificate, key } = &texts.tls;
        let verifier = acceptance::client_verifier(acceptance::roots(ca)?)?;
        let server = server_config(certificate, key, verifier, &[b"h2", b"http/1.1"])?;
        // A token has only the fingerprint of the CA.
        let with_ca = [certificate.as_slice(), ca].concat();
        let join_server = server_config(&with_ca, key, Arc::new(NoClientAuth), &[token::PROTOCOL])?;
        let mut certificates = vec![("tls.cert", own)];
        certificates.extend(authorities.into_iter().map(|authority| ("tls.ca", authority)));
        if let Some(hosts) = &texts.hosts {
            let shown = Certificate::from_pem("ovsdb.tls.cert", &hosts.certificate)?;
            if !shown.is_of_key(&PrivateKey::read("ovsdb.tls.key", &hosts.key)?) {
                bail!("ovsdb.tls.key: it is not the key of the certificate in ovsdb.tls.cert");
            }
            let authorities = Certificate::all_from_pem("ovsdb.tls.authority", &hosts.authority)?;
            let signers = authorities.iter().filter(|signer| shown.is_signed_by(signer));
            require_any(
                signers
                    .map(|signer| signer.require_may_sign(&shown).context("ovsdb.tls.authority"))
                    .collect(),
            )?;
            certificates.push(("ovsdb.tls.cert", shown));
        }
        Ok(Self {
            server,
            join_server,
            static_hosts: texts.static_hosts(),
            identity: texts.identity()?,
            keys: texts.keys.clone(),
            certificates,
            texts,
        })
    }

    /// For connections between controllers.
    ///
    /// # Errors
    /// The texts don't fit together.
    pub fn peers(&self) -> Result<TlsPeers, ConnectError> {
        TlsPeers::new(&self.texts.tls.ca, &self.texts.tls.certificate, &self.texts.tls.key)
    }

    /// What bridges see when they call. The certificate for hosts may be for client use only, so the node's
    /// is preferred if both have one CA.
    pub fn for_bridges(&self) -> Option<Identity> {
        let TlsTexts { certificate, key, .. } = &self.texts.tls;
        Some(match self.shares_ca_with_hosts() {
            true => Identity { certificate_pem: certificate.clone(), key_pem: key.clone() },
            false => self.identity.as_ref()?.identity.clone(),
        })
    }

    /// Whether the CA that hosts trust has also signed this node's certificate.
    pub fn shares_ca_with_hosts(&self) -> bool {
        let trusted =
            self.identity.as_ref().map(|it| Certificate::from_pem("it", it.authority_pem.as_bytes()));
        trusted
            .and_then(Result::ok)
            .zip(self.certificates.first())
            .is_some_and(|(ca, (_, own))| own.is_signed_by(&ca))
    }

    /// For admin calls to other controllers.
    pub fn security(&self) -> Security {
        let TlsTexts { ca, certificate, key } = self.texts.tls.clone();
        Security::MutualTls { ca_pem: ca, cert_pem: certificate, key_pem: key }
    }

    /// When the node's own certificate expires, in seconds since the Unix epoch.
    pub fn ends(&self) -> i64 {
        self.certificates.first().map_or(0, |(_, own)| own.ends())
    }

    /// Identifies the key of the node's own certificate.
    pub fn key_id(&self) -> String {
        self.certificates.first().map(|(_, own)| own.key_id()).unwrap_or_default()
    }

    /// The earliest expiry in each file, by configuration key, in seconds since the Unix epoch.
    pub fn all_ends(&self) -> BTreeMap<&'static str, i64> {
        let mut ends = BTreeMap::new();
        for (key, certificate) in &self.certificates {
            let first = ends.entry(*key).or_insert(certificate.ends());
            *first = certificate.ends().min(*first);
        }
        ends
    }

    /// Checks that the other controllers accept this node's certificate; `now` is Unix time in seconds. The
    /// node runs even if they don't: it may manage hosts, and it reloads changed files.
    ///
    /// # Errors
    /// Why they don't.
    pub fn require_accepted(&self, now: i64) -> Result<(), String> {
        let (_, own) = self.certificates.first().expect("a node's own certificate is the first");
        acceptance::require_accepted(&self.texts.tls, own, now)
    }

    /// Problems that an operator should fix although everything works; `now` is Unix time in seconds.
    pub fn warnings(&self, now: i64) -> Vec<String> {
        self.ending(now).into_iter().chain(self.exposed().iter().cloned()).collect()
    }

    /// Warnings about keys that other users can read.
    pub fn exposed(&self) -> &[String] {
        &self.texts.exposed
    }

    /// Messages about expiring and expired certificates; `now` is in seconds since the Unix epoch.
    pub fn ending(&self, now: i64) -> Vec<String> {
        let ending = self.certificates.iter().filter(|(_, certificate)| certificate.ends_soon(now));
        let messages = ending.map(|(key, certificate)| match certificate.days_left(now) {
            days if days < 0 => format!("{key} has expired"),
            days => format!("{key} expires in {days} days"),
        });
        messages.collect()
    }
}

impl CredentialState {
    /// Problems that need an operator. `now` is in seconds since the Unix epoch.
    pub fn alarms(&self, now: i64) -> Vec<String> {
        let mut alarms = self.credentials.warnings(now);
        alarms.extend(self.not_loaded());
        alarms
    }

    /// Why newer files are not in use, if there are any.
    pub fn not_loaded(&self) -> Option<String> {
        self.problem.as_ref().map(|problem| format!("newer certificates or keys are not in use: {problem}"))
    }
}

/// Reloads the files while the node runs.
pub struct Reloader {
    pub node: NodeId,
    pub files: CredentialFiles,
    pub replica: Replica,
    pub every: Duration,
    pub peers: Arc<TlsPeers>,
    pub clients: PeerClients,
    pub clock: Clock,
    pub state: watch::Sender<CredentialState>,
}

impl Reloader {
    /// Reloads the credentials until `stopped`.
    pub async fn run(self, stopped: watch::Receiver<bool>) {
        let mut ticks = Ticks::new(self.every, stopped);
        let mut warned: Option<Instant> = None;
        let mut suspected = None;
        while ticks.tick().await {
            let problem = self.reload().await.err().map(|error| format!("{error:#}"));
            // Files are replaced one by one, so a mismatch counts only if the next check finds it too.
            let is_lasting = problem == suspected;
            if is_lasting {
                self.report_problem(problem.clone());
            }
            suspected = problem;
            let ending = self.state.borrow().credentials.ending(self.clock.seconds());
            let is_due = warned.is_none_or(|warned| warned.elapsed() >= WARN_AGAIN);
            if !ending.is_empty() && is_due {
                warn!(
                    ending = ending.join(", "),
                    "certificates expire soon: run `asterctl pki extend` or `asterctl pki renew`"
                );
                warned = Some(Instant::now());
            }
        }
    }

    /// Reloads changed files.
    async fn reload(&self) -> anyhow::Result<()> {
        let files = self.files.clone();
        let mut texts =
            tokio::task::spawn_blocking(move || files.read()).await.context("reading was interrupted")??;
        // A missing cluster key must not keep the other files from being loaded.
        let replaced = texts.replace_for_hosts(&self.replica.read_stale().state);
        self.load(texts).and(replaced)
    }

    fn load(&self, texts: CredentialTexts) -> anyhow::Result<()> {
        let (are_certificates_same, are_keys_same, is_exposure_same) = {
            let known = &self.state.borrow().credentials.texts;
            let are_certificates_same = known.tls == texts.tls && known.hosts == texts.hosts;
            (are_certificates_same, known.keys == texts.keys, known.exposed == texts.exposed)
        };
        if are_certificates_same && are_keys_same && is_exposure_same {
            return Ok(());
        }
        let credentials = Credentials::new(self.node, texts)?;
        if !are_keys_same {
            info!(keys = ?credentials.keys, "cluster keys reloaded");
        }
        if are_certificates_same {
            self.state.send_replace(CredentialState { credentials: Arc::new(credentials), problem: None });
            return Ok(());
        }
        if let Some(problem) = validity::unusable(&credentials.certificates, self.clock.seconds()) {
            bail!("{problem}; if that should not be, check this machine's clock, and that of the issuer");
        }
        let TlsTexts { ca, certificate, key } = &credentials.texts.tls;
        self.peers.update_credentials(ca, certificate, key)?;
        self.clients.update_credentials(credentials.security());
        info!(
            days_left = (credentials.ends() - self.clock.seconds()) / asterism_pki::DAY,
            "certificates reloaded"
        );
        self.state.send_replace(CredentialState { credentials: Arc::new(credentials), problem: None });
        Ok(())
    }

    /// Reports each problem once.
    fn report_problem(&self, problem: Option<String>) {
        self.state.send_if_modified(|state| {
            if state.problem == problem {
                return false;
            }
            if let Some(problem) = &problem {
                warn!(problem, "certificates and keys not reloaded: the old ones stay in use");
            }
            state.problem = problem;
            true
        });
    }
}

/// One signer is enough: a renewed CA is in the file together with its predecessor, and both have the same
/// key.
fn require_any(signers: Vec<anyhow::Result<()>>) -> anyhow::Result<()> {
    if signers.iter().any(Result::is_ok) { Ok(()) } else { signers.into_iter().collect() }
}

fn server_config(
    chain: &[u8],
    key: &[u8],
    verifier: Arc<dyn ClientCertVerifier>,
    protocols: &[&[u8]],
) -> anyhow::Result<Arc<ServerConfig>> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain).collect();
    let key = PrivateKeyDer::from_pem_slice(key).context("tls.key: it can't be read")?;
    let mut config = ServerConfig::builder_with_provider(acceptance::provider())
        .with_safe_default_protocol_versions()
        .context("TLS can't be set up")?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain.context("tls.cert: it can't be read")?, key)
        .context(
            "tls.key: expected an ECDSA key on P-256 or P-384, an Ed25519 key, or RSA of 2048 bits or more",
        )?;
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    Ok(Arc::new(config))
}
