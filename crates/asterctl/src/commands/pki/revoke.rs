//! `asterctl pki revoke`

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result};
use asterism_api::v1;
use asterism_pki::files;
use clap::Args;

use super::{AuthorityArgs, ConnectionArgs, authority, certificates_in};
use crate::{
    change::Change,
    context::Context,
    exit::{Problem, usage},
    output,
};

/// The subdirectory for revoked certificates.
const REVOKED: &str = "revoked";

/// Revoke the certificate of a person, a program or a former controller.
///
/// All controllers refuse it at once, and close its connections. This can't be undone. A name also covers the
/// certificates that `pki renew` has replaced, and moves the files to DIR/revoked. Requires the role admin.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pki revoke alice
  asterctl pki revoke ./grafana.pem")]
pub struct Revoke {
    /// Name of a certificate in DIR, or the path of a certificate file
    #[arg(value_name = "NAME|FILE")]
    certificate: String,

    /// Check the change, and change nothing
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    authority: AuthorityArgs,
}

impl Revoke {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let (dir, connection) = (self.authority.dir(connection)?, connection.clone().with_context()?);
        let is_file = self.certificate.contains('/') || self.certificate.ends_with(".pem");
        let paths =
            if is_file { vec![PathBuf::from(&self.certificate)] } else { named(&dir, &self.certificate)? };
        let client = &mut Context::connect(&connection)?.client;
        let (mut requests, mut is_change) = (Vec::new(), false);
        for path in &paths {
            let certificate = authority::read_file(path)?;
            require_trusted(path, &connection)?;
            if connection.certificate().is_some_and(|own| own.key_id() == certificate.key_id()) {
                return Err(usage(format!(
                    "{} is your own certificate; revoke it as another admin",
                    path.display()
                )));
            }
            let request = v1::RevokeCertificateRequest { certificate: certificate.to_pem() };
            let change = Some(Change::RevokeCertificate(request.clone()));
            is_change |= client.call(v1::PreviewWriteRequest { change }).await?.is_change;
            requests.push(request);
        }
        if self.dry_run && is_change {
            paths
                .iter()
                .try_for_each(|path| output::data(&format!("{} would be revoked\n", path.display())))?;
            return Err(Problem::ChangesPending.into());
        }
        for (path, request) in paths.iter().zip(requests) {
            if is_change {
                client.call(request).await?;
            }
            output::data(&format!("{} is revoked\n", path.display()))?;
        }
        if files::certificate_path(&dir, files::AUTHORITY).exists() {
            authority::warn_if_hosts_trust_all(&dir);
        }
        if is_file || self.dry_run { Ok(()) } else { set_aside(&dir, &self.certificate) }
    }
}

/// DIR may belong to another cluster. The holder would then keep access to this one.
fn require_trusted(path: &Path, connection: &ConnectionArgs) -> Result<()> {
    let read = |path: &Path| files::read_certificates(path).map_err(authority::problem);
    let trusted = connection.ca.as_deref().map(read).transpose()?.unwrap_or_default();
    if read(path)?.iter().any(|certificate| trusted.iter().any(|ca| certificate.is_signed_by(ca))) {
        return Ok(());
    }
    Err(usage(format!(
        "{} is not from this cluster's CA; expected one that --ca has signed: check --dir",
        path.display()
    )))
}

/// The current certificate of this name, and its predecessors.
fn named(dir: &Path, name: &str) -> Result<Vec<PathBuf>> {
    let replaced = dir.join(files::REPLACED);
    let mut paths = if replaced.exists() { certificates_in(&replaced)? } else { Vec::new() };
    paths.retain(|path| path.with_extension("").file_stem().is_some_and(|stem| stem == name));
    paths.insert(0, files::certificate_path(dir, name));
    Ok(paths)
}

/// Frees the name, and keeps `pki renew` from reviving the certificate.
fn set_aside(dir: &Path, name: &str) -> Result<()> {
    let (to, kept) = (dir.join(REVOKED), format!("{name}.{}", authority::read(dir, name)?.serial()));
    for path in [files::key_path, files::certificate_path].into_iter().filter(|path| path(dir, name).exists())
    {
        fs::create_dir_all(&to)
            .and_then(|()| fs::rename(path(dir, name), path(&to, &kept)))
            .with_context(|| format!("moving its files to {}", to.display()))?;
    }
    Ok(())
}
