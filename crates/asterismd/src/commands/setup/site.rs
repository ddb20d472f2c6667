//! This machine as the place of a new controller: its checks, its files, and its service.

use std::{
    fs,
    net::TcpListener,
    os::unix::fs::{PermissionsExt as _, chown},
    path::{Path, PathBuf, absolute},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use asterism_client::{
    join::Payload,
    view::member::{DATA_DIR, node_settings},
};
use asterism_file::{Existing, Readers};
use asterism_model::{HostPort, Machine};
use nix::unistd::{User, geteuid};

/// The configuration that the packaged unit reads.
pub const PACKAGED_CONFIG: &str = "/etc/asterism/asterismd.toml";

pub struct Site {
    pub config: PathBuf,
    address: HostPort,
    /// The IP address behind `address`.
    resolved: Machine,
    /// As the configuration names it.
    data_dir: &'static str,
    /// The user of the packaged unit, if that unit is to run the controller.
    service: Option<User>,
}

impl Site {
    /// Checks everything that can fail before a token is used up.
    pub fn prepare(config: &Path, address: HostPort) -> Result<Self> {
        let is_packaged = config == PACKAGED_CONFIG;
        ensure!(
            !is_packaged || geteuid().is_root(),
            "writing {PACKAGED_CONFIG} needs root; or use --config FILE"
        );
        let has_systemd = Path::new("/run/systemd/system").exists();
        let service = User::from_name("asterism")?.filter(|_| is_packaged && has_systemd);
        let data_dir = if is_packaged { DATA_DIR } else { "data" };
        let mut site =
            Self { config: absolute(config)?, resolved: address.host().clone(), address, data_dir, service };
        let is_new = !config.exists() && !site.beside(data_dir).join("log").exists();
        ensure!(is_new, "this machine already has a controller. {}", site.how_to_start_over());
        let bound = TcpListener::bind(site.address.as_str())
            .with_context(|| format!("expected {} to be a free address of this machine", site.address))?;
        site.resolved = Machine::Ip(bound.local_addr()?.ip());
        Payload::prepare(&site.beside("certificates"))?;
        Ok(site)
    }

    pub fn how_to_start_over(&self) -> String {
        let paths = [self.config.clone(), self.beside("certificates/*"), self.beside(self.data_dir)];
        let [config, certificates, data] = paths.each_ref().map(|path| path.display());
        format!(
            "To give it up with all its data, stop asterismd, and delete {config}, {certificates} and {data}"
        )
    }

    /// Whether systemd runs the controller. Otherwise this process has to.
    pub fn is_service(&self) -> bool {
        self.service.is_some()
    }

    /// Writes the files, the configuration last, and starts the service.
    pub fn install(&self, payload: &Payload) -> Result<()> {
        let node = payload.node.context("the token is not for a controller")?;
        let authority = if payload.files.contains_key("ovsdb-ca.pem") { "ovsdb-ca" } else { "ca" };
        let text = format!(
            "# /usr/share/doc/asterismd/examples/node1.toml explains all keys.\n{}",
            node_settings(
                node.0,
                &self.address,
                &self.resolved,
                payload.cluster.as_str(),
                self.data_dir,
                authority
            )
        );
        let files = payload.unpack(&self.beside("certificates"))?;
        asterism_file::write(&self.config, text.as_bytes(), Readers::Owner, Existing::Refuse)
            .with_context(|| format!("writing {}", self.config.display()))?;
        let Some(user) = &self.service else { return Ok(()) };
        for path in &files {
            chown(path, Some(user.uid.as_raw()), Some(user.gid.as_raw()))
                .with_context(|| format!("giving {} to the user asterism", path.display()))?;
        }
        // Whatever root's umask is.
        fs::set_permissions(&self.config, fs::Permissions::from_mode(0o644))?;
        let status = Command::new("systemctl").args(["enable", "--quiet", "--now", "asterismd"]).status();
        ensure!(
            status.context("running systemctl")?.success(),
            "the service did not start; see `journalctl -u asterismd`"
        );
        Ok(())
    }

    fn beside(&self, name: &str) -> PathBuf {
        self.config.with_file_name(name)
    }
}
