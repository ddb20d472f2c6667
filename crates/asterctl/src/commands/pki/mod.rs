//! `asterctl pki`: manages certificates on the machine that has the CA's key. Contacts no replica.

mod init;
mod issue;
mod renew;
mod show;

use std::path::PathBuf;

use anyhow::Result;
use asterism_pki::{PkiError, files};
use clap::{Args, Subcommand};

use crate::{
    clock::now,
    exit::{Problem, usage},
    output::{self, Format, OutputArgs},
    view::certificate::{CertificateView, CertificatesView},
};

use init::Init;
use issue::Issue;
use renew::Renew;
use show::Show;

#[derive(Debug, Subcommand)]
pub enum Verb {
    Init(Init),
    Issue(Issue),
    Renew(Renew),
    Show(Show),
}

impl Verb {
    pub fn run(self) -> Result<()> {
        match self {
            Self::Init(init) => init.run(),
            Self::Issue(issue) => issue.run(),
            Self::Renew(renew) => renew.run(),
            Self::Show(show) => show.run(),
        }
    }
}

/// Options of all `pki` commands.
#[derive(Debug, Clone, Args)]
struct DirArgs {
    /// Directory of the CA and its certificates
    #[arg(long, value_name = "DIR", default_value = "certificates")]
    dir: PathBuf,

    #[command(flatten)]
    output: OutputArgs,
}

impl DirArgs {
    /// Prints the named certificates of the directory.
    fn print(&self, names: &[String]) -> Result<()> {
        let paths = names.iter().map(|name| files::certificate_path(&self.dir, name));
        show(self.output.output, &paths.collect::<Vec<_>>()).map(drop)
    }
}

/// Prints certificates, and returns their views.
fn show(format: Format, paths: &[PathBuf]) -> Result<Vec<CertificateView>> {
    let now = now();
    let read = paths.iter().map(|path| {
        let chain = files::read_chain(path, None).map_err(problem)?;
        Ok(CertificateView::new(path.display().to_string(), chain.own(), now))
    });
    let certificates = read.collect::<Result<Vec<_>>>()?;
    let view = CertificatesView { certificates };
    output::data(&output::item(format, None, &view)?)?;
    Ok(view.certificates)
}

fn unreadable(path: &std::path::Path, error: &std::io::Error) -> anyhow::Error {
    Problem::Certificate(format!("{} can't be read: {error}", path.display())).into()
}

/// Maps invalid arguments to a usage error, and all other errors to the exit code for certificates.
fn problem(error: PkiError) -> anyhow::Error {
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
