//! The directory with the CA's key, for commands that sign certificates.

use std::path::{Path, PathBuf};

use anyhow::Result;
use asterism_pki::{Authority, Certificate, HostCa, Issued, PkiError, Subject, files};
use clap::Args;

use crate::{
    clock::now,
    connection::ConnectionArgs,
    exit::{Problem, usage},
    output,
};

pub const DEFAULT_DIR: &str = "certificates";

#[derive(Debug, Clone, Args)]
pub struct AuthorityArgs {
    /// Directory of the CA and its certificates [default: that of the CA of --context; or else ./certificates
    /// if it exists; or else that of the context in use]
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

impl AuthorityArgs {
    pub fn dir(&self, connection: &ConnectionArgs) -> Result<PathBuf> {
        if let Some(dir) = &self.dir {
            return Ok(dir.clone());
        }
        let local = Path::new(DEFAULT_DIR);
        let ca = connection.clone().with_context().map(|connection| connection.ca);
        // `pki init` makes this directory for a new cluster, which has no context yet.
        if connection.context.is_none() && local.exists() {
            if let Ok(Some(ca)) = &ca
                && has_key(local)
                && !is_trusted(local, ca)
            {
                output::notice(&format!(
                    "warning: using ./{DEFAULT_DIR}, whose CA is not that of the cluster in use ({}); choose \
                     with --context or --dir",
                    ca.display()
                ));
            }
            return Ok(local.into());
        }
        let Some(ca) = ca?.map(std::path::absolute).transpose()? else { return Ok(local.into()) };
        let beside = ca.parent().unwrap_or(local);
        match [beside, local].into_iter().find(|dir| has_key(dir) && is_trusted(dir, &ca)) {
            Some(dir) => Ok(dir.into()),
            None if connection.context.is_some() && has_key(beside) => Err(usage(format!(
                "--context: the CA in {} is not that of {}; name the right directory with --dir",
                beside.display(),
                ca.display()
            ))),
            None => Ok(beside.into()),
        }
    }
}

fn has_key(dir: &Path) -> bool {
    files::key_path(dir, files::AUTHORITY).exists()
}

/// Whether the file `ca` has the CA of a directory, or its issuer.
fn is_trusted(dir: &Path, ca: &Path) -> bool {
    let [own, trusted] = [files::certificate_path(dir, files::AUTHORITY).as_path(), ca]
        .map(|path| files::read_certificates(path).unwrap_or_default());
    own.iter()
        .any(|own| trusted.iter().any(|ca| own.fingerprint() == ca.fingerprint() || own.is_signed_by(ca)))
}

/// The CA that signs for a subject.
pub fn open(dir: &Path, subject: &Subject) -> Result<Authority> {
    files::open_named_authority(dir, files::authority_of(dir, subject)).map_err(|error| {
        let PkiError::Io { .. } = error else { return problem(error) };
        let cause = asterism_model::chain(&error);
        Problem::Certificate(format!(
            "{cause}; run this where the CA's key is, or name its directory with --dir; see also CERTIFICATES: \
            The CA's key is lost"
        ))
        .into()
    })
}

/// Issues a certificate. That toward hosts is followed by its CA, and by the links to the CAs before that.
pub fn issue(dir: &Path, authority: &Authority, subject: &Subject, days: i64) -> Result<Issued> {
    let mut issued = authority.issue(subject, now(), days).map_err(problem)?;
    if *subject == Subject::Ovsdb {
        let former = files::read_certificates(&files::certificate_path(dir, &subject.common_name()));
        issued.certificate_pem.extend(HostCa::links(&former.unwrap_or_default()).map(Certificate::to_pem));
        issued.certificate_pem += authority.certificate_pem();
    }
    Ok(issued)
}

/// The file of the CA that hosts must trust. Open vSwitch obeys all its certificates, so it must sign nothing
/// for people.
pub fn for_hosts(dir: &Path) -> Result<PathBuf> {
    let path = files::certificate_path(dir, files::OVSDB_AUTHORITY);
    if path.exists() {
        return Ok(path);
    }
    Err(Problem::Certificate(format!(
        "{} is missing, and a host that trusts the cluster's CA would obey even a viewer; first run \
        `asterctl pki replace-host-ca`",
        path.display()
    ))
    .into())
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
        | PkiError::NoSuccessor
        | PkiError::Exists { .. }
        | PkiError::Exposed { .. }
        | PkiError::Io { .. } => Problem::Certificate(text).into(),
    }
}
