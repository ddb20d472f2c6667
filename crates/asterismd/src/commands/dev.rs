//! `asterismd dev`: a cluster of one node on this machine, to try Asterism out and to develop against.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use asterism_api::{Client, ClientConfig, Failure, Reason, Security, client::ATTEMPT_TIMEOUT, v1};
use asterism_file::{Existing, Readers};
use asterism_model::{ClusterId, HostPort, NodeId};
use asterism_pki::{InitialPki, Subject, files};

use crate::{base::clock::Clock, config::Config};

const NODE: NodeId = NodeId(1);
const ADMIN: &str = "admin";
const CONFIGURATION: &str = "asterismd.toml";
const CERTIFICATES: &str = "certificates";
/// How long the first start may take.
const READY: Duration = Duration::from_secs(30);

/// The directory of such a cluster.
pub struct Dev {
    dir: PathBuf,
    /// Removes the directory at the end, if the user named none.
    temporary: Option<tempfile::TempDir>,
    pub config: Config,
}

impl Dev {
    /// Opens the cluster in `dir`, or creates it there. Without `dir` its files last as long as this value.
    ///
    /// # Errors
    /// The files can't be written or read.
    pub fn open(dir: Option<&Path>, listen: &HostPort) -> anyhow::Result<Self> {
        let (dir, temporary) = match dir {
            Some(dir) => (dir.to_owned(), None),
            None => {
                let new = tempfile::Builder::new().prefix("asterism-dev-").tempdir();
                let new = new.context("creating a temporary directory")?;
                (new.path().to_owned(), Some(new))
            }
        };
        fs::create_dir_all(&dir).with_context(|| format!("--dir: creating {}", dir.display()))?;
        let dir = dir.canonicalize().with_context(|| format!("--dir: {}", dir.display()))?;
        let configuration = dir.join(CONFIGURATION);
        if !configuration.exists() {
            let addresses = vec![listen.host().to_string()];
            let nodes = vec![Subject::Node { node: NODE, addresses }];
            let now = Clock::start().seconds();
            let pki = InitialPki { nodes, admin: ADMIN.parse()?, days: asterism_pki::AUTHORITY_DAYS };
            pki.make(&dir.join(CERTIFICATES), now).context("creating certificates")?;
            asterism_file::write(
                &configuration,
                configure(listen).as_bytes(),
                Readers::All,
                Existing::Refuse,
            )
            .with_context(|| format!("writing {}", configuration.display()))?;
        }
        let config = Config::load(&configuration)?;
        Ok(Self { dir, temporary, config })
    }

    /// Makes the node a cluster as soon as it answers, and returns what a user does next.
    ///
    /// # Errors
    /// It does not answer in time.
    pub fn introduce(&self) -> impl Future<Output = anyhow::Result<String>> + use<> {
        let address = self.config.advertise.clone();
        let certificates = self.dir.join(CERTIFICATES);
        let end = match &self.temporary {
            Some(_) => format!("Ctrl-C stops it and removes {}.", self.dir.display()),
            None => format!("Ctrl-C stops it; its files stay in {}.", self.dir.display()),
        };
        let export = |name: &str, path: PathBuf| format!("  export {name}={}\n", quoted(&path));
        let text = [
            format!("A cluster of one controller runs on {address}. {end}\n\nIn another terminal:\n"),
            format!("  export ASTERISM_ENDPOINTS={address}\n"),
            export("ASTERISM_CA", files::certificate_path(&certificates, files::AUTHORITY)),
            export("ASTERISM_CERT", files::certificate_path(&certificates, ADMIN)),
            export("ASTERISM_KEY", files::key_path(&certificates, ADMIN)),
            "  asterctl status\n".to_owned(),
        ]
        .concat();
        async move { found(address, certificates).await.map(|()| text) }
    }
}

async fn found(address: String, certificates: PathBuf) -> anyhow::Result<()> {
    let read = |path: PathBuf| fs::read(&path).with_context(|| format!("reading {}", path.display()));
    let security = Security::MutualTls {
        ca_pem: read(files::certificate_path(&certificates, files::AUTHORITY))?,
        cert_pem: read(files::certificate_path(&certificates, ADMIN))?,
        key_pem: read(files::key_path(&certificates, ADMIN))?,
    };
    let endpoints = vec![address.clone()];
    let mut client =
        Client::new(ClientConfig { endpoints, security, timeout: READY, attempt_timeout: ATTEMPT_TIMEOUT })?;
    let request = v1::InitClusterRequest {
        cluster_id: ClusterId(rand::random()).to_string(),
        name: String::new(),
        members: [(NODE.0, address)].into(),
    };
    match client.call(request).await {
        // It was created by an earlier run.
        Err(failure) if failure.is(Reason::AlreadyInitialised) => Ok(()),
        created => Ok(created
            .map(drop)
            .map_err(|failure: Failure| anyhow::anyhow!("creating the cluster: {failure}"))?),
    }
}

fn configure(listen: &HostPort) -> String {
    format!(
        r#"# Written by `asterismd dev`; cluster-config/node1.toml explains each key.

node_id = {NODE_ID}
cluster = "dev"
data_dir = "data"
listen = "{listen}"
advertise = "{listen}"

[tls]
ca = "certificates/ca.pem"
cert = "certificates/node1.pem"
key = "certificates/node1.key"

[ovsdb.tls]
cert = "certificates/ovsdb.pem"
key = "certificates/ovsdb.key"
ca = "certificates/ca.pem"

[secrets]
key = "certificates/cluster.key"

[metrics]
listen = "off"

[log]
level = "warn"
"#,
        NODE_ID = NODE.0
    )
}

/// For a POSIX shell.
fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_one_word_of_a_shell() {
        assert_eq!(quoted(Path::new("/tmp/a-1/ca.pem")), "/tmp/a-1/ca.pem");
        assert_eq!(quoted(Path::new("/my dir/$(x)'s")), r"'/my dir/$(x)'\''s'");
    }
}
