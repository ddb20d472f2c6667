//! The directory with the CA's key, for commands that sign certificates.

use std::path::{Path, PathBuf};

use anyhow::Result;
use asterism_pki::{Authority, Certificate, PkiError, Subject, files};
use clap::Args;

use crate::{
    connection::ConnectionArgs,
    exit::{Problem, usage},
    output,
};

pub const DEFAULT_DIR: &str = "certificates";

#[derive(Debug, Clone, Args)]
pub struct AuthorityArgs {
    /// Directory of the CA and its certificates [default: ./certificates if it exists, or else the directory
    /// of the context's CA]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

impl AuthorityArgs {
    pub fn dir(&self, connection: &ConnectionArgs) -> Result<PathBuf> {
        let local = Some(PathBuf::from(DEFAULT_DIR)).filter(|dir| dir.exists());
        if let Some(dir) = self.dir.clone().or(local) {
            return Ok(dir);
        }
        let ca = connection.clone().with_context()?.ca.map(std::path::absolute).transpose()?;
        Ok(ca.as_deref().and_then(Path::parent).unwrap_or(DEFAULT_DIR.as_ref()).into())
    }
}

/// The CA that signs for a subject.
pub fn open(dir: &Path, subject: &Subject) -> Result<Authority> {
    files::open_named_authority(dir, files::authority_of(dir, subject)).map_err(|error| {
        let PkiError::Io { .. } = error else { return problem(error) };
        let cause = asterism_model::chain(&error);
        Problem::Certificate(format!(
            "{cause}; run this where the CA's key is, or name its directory with --dir"
        ))
        .into()
    })
}

/// Warns if one CA signs for both people and the connections to hosts.
pub fn warn_if_hosts_trust_all(dir: &Path) {
    if files::authority_of(dir, &Subject::Ovsdb) == files::AUTHORITY {
        output::notice(
            "warning: hosts that trust this CA accept all of its certificates, even a viewer's or a revoked one; \
            see CERTIFICATES: A separate CA for hosts",
        );
    }
}

pub fn read(dir: &Path, name: &str) -> Result<Certificate> {
    read_file(&files::certificate_path(dir, name))
}

pub fn read_file(path: &Path) -> Result<Certificate> {
    Ok(files::read_chain(path, None).map_err(problem)?.own().clone())
}

pub fn unreadable(path: &Path, error: &std::io::Error) -> anyhow::Error {
    Problem::Certificate(format!("{} can't be read: {error}", path.display())).into()
}

/// Maps invalid arguments to a usage error, and all other errors to the exit code for certificates.
pub fn problem(error: PkiError) -> anyhow::Error {
    let text = asterism_model::chain(&error);
    match error {
        PkiError::Days { .. } | PkiError::Twice { .. } | PkiError::Address(_) => usage(text),
        PkiError::Pasted { .. }
        | PkiError::OpenSsl { .. }
        | PkiError::NoCertificate { .. }
        | PkiError::NoKey { .. }
        | PkiError::Text { .. }
        | PkiError::Cut { .. }
        | PkiError::Damaged { .. }
        | PkiError::Binary { .. }
        | PkiError::Passphrase { .. }
        | PkiError::OtherKey
        | PkiError::NoAuthority
        | PkiError::MayNotSign { .. }
        | PkiError::AuthorityEnded
        | PkiError::Exists { .. }
        | PkiError::Exposed { .. }
        | PkiError::Io { .. } => Problem::Certificate(text).into(),
    }
}
