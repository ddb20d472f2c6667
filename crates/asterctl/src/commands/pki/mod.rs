//! `asterctl pki`: manages certificates on the machine that has the CA's key.

mod extend;
mod init;
mod issue;
mod renew;
mod revoke;
mod show;

use std::path::{Path, PathBuf};

use anyhow::Result;
use asterism_pki::files;
use clap::Subcommand;

use crate::{
    authority::{self, AuthorityArgs, problem, unreadable},
    clock::now,
    connection::ConnectionArgs,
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
    Extend(extend::Extend),
    Revoke(revoke::Revoke),
    Show(Show),
}

impl Verb {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        match self {
            Self::Init(init) => init.run(),
            Self::Issue(issue) => issue.run(connection),
            Self::Renew(renew) => renew.run(connection),
            Self::Extend(extend) => extend.run(connection).await,
            Self::Revoke(revoke) => revoke.run(connection).await,
            Self::Show(show) => show.run(connection),
        }
    }
}

/// Prints the named certificates of a directory.
fn print(output: &OutputArgs, dir: &Path, names: &[String]) -> Result<()> {
    let paths = names.iter().map(|name| files::certificate_path(dir, name));
    show(output.output, &paths.collect::<Vec<_>>()).map(drop)
}

/// Prints certificates, and returns their views.
fn show(format: Format, paths: &[PathBuf]) -> Result<Vec<CertificateView>> {
    let now = now();
    let read = paths
        .iter()
        .map(|path| Ok(CertificateView::new(path.display().to_string(), &authority::read_file(path)?, now)));
    let certificates = read.collect::<Result<Vec<_>>>()?;
    let view = CertificatesView { certificates };
    output::data(&output::item(format, None, &view)?)?;
    Ok(view.certificates)
}
