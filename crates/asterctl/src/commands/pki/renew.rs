//! `asterctl pki renew`

use std::path::Path;

use anyhow::Result;
use asterism_model::{Machine, Name};
use asterism_pki::{Authority, Certificate, DAY, Issued, Subject, files};
use clap::Args;

use super::{
    AuthorityArgs, ConnectionArgs, OutputArgs, TokenArgs,
    authority::{self, read},
    certificates_in, now, print, problem,
};
use crate::{
    exit::{Problem, usage},
    output,
};

const AUTHORITIES: [&str; 2] = [files::AUTHORITY, files::OVSDB_AUTHORITY];

/// Renew certificates, with new keys, for the same holder and lifetime.
///
/// Without names it renews those that expire soon: within a third of their lifetime, or thirty days. Old
/// files are kept in DIR/replaced. Copy the new files over the old ones: asterismd loads them within seconds,
/// without a restart.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pki renew
  asterctl pki renew alice --days 60 --token
  asterctl pki renew node2 --address 10.0.0.22")]
pub struct Renew {
    /// Certificates in DIR, by file name without extension
    #[arg(value_name = "NAME")]
    names: Vec<Name>,

    /// New IP address or DNS name of a controller, replacing all old ones. Repeat for more
    #[arg(long = "address", value_name = "ADDRESS", requires = "names")]
    addresses: Vec<Machine>,

    /// Lifetime in days [default: as before]
    #[arg(long, value_name = "DAYS")]
    days: Option<i64>,

    #[command(flatten)]
    delivery: TokenArgs,

    #[command(flatten)]
    authority: AuthorityArgs,

    #[command(flatten)]
    output: OutputArgs,
}

impl Renew {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let dir = &self.authority.dir(connection)?;
        if self.delivery.token && self.names.len() != 1 {
            return Err(usage("--token: expected exactly one NAME"));
        }
        let names = if self.names.is_empty() { expiring_soon(dir)? } else { self.names.clone() };
        if names.is_empty() {
            output::notice(&format!("no certificate in {} expires soon", dir.display()));
            return Ok(());
        }
        let names = Vec::from_iter(names.iter().map(Name::to_string));
        for name in &names {
            let (authority, subject, issued) = self.renew(dir, name)?;
            if self.delivery.token {
                return self.delivery.send(connection, (dir, name), &authority, &subject, issued).await;
            }
            files::replace_pair(dir, name, &issued).map_err(problem)?;
        }
        print(&self.output, dir, &names)
    }

    fn renew(&self, dir: &Path, name: &str) -> Result<(Authority, Subject, Issued)> {
        if AUTHORITIES.contains(&name) {
            return Err(usage(
                "the CA can't be renewed: create a new CA in another --dir, trust both CAs everywhere, then issue new certificates (OPERATIONS: Certificates and roles)",
            ));
        }
        if self.delivery.token && !files::certificate_path(dir, name).exists() {
            let remedy = format!("run `asterctl pki issue --role ROLE --name {name} --token`");
            return Err(Problem::Certificate(format!("{} has no {name}.pem; {remedy}", dir.display())).into());
        }
        let old = read(dir, name)?;
        let subject = self.subject(name, &old)?;
        let authority_certificate = read(dir, files::authority_of(dir, &subject))?;
        if !old.is_signed_by(&authority_certificate) {
            let text = format!("{name}.pem is not signed by the CA in {}", dir.display());
            return Err(Problem::Certificate(text).into());
        }
        let authority = authority::open(dir, &subject)?;
        let now = now();
        let most = authority.days_left(now);
        let as_before = (old.ends() - old.starts()) / DAY;
        let days = self.days.unwrap_or_else(|| as_before.min(most).max(1));
        let issued = authority::issue(dir, &authority, &subject, days)?;
        Ok((authority, subject, issued))
    }

    fn subject(&self, name: &str, old: &Certificate) -> Result<Subject> {
        let expected = "a controller, client, host or OVSDB certificate";
        let subject = Subject::of(old)
            .ok_or_else(|| usage(format!("{name}.pem has an unknown kind of holder; expected {expected}")))?;
        match (subject, self.addresses.is_empty()) {
            (subject, true) => Ok(subject),
            (Subject::Node { node, .. }, false) => Ok(Subject::Node {
                node,
                addresses: self.addresses.iter().map(ToString::to_string).collect(),
            }),
            (
                Subject::Caller { .. }
                | Subject::Ovsdb
                | Subject::Orchestra
                | Subject::Host { .. }
                | Subject::Other { .. },
                false,
            ) => Err(usage(format!("--address: {name}.pem is not a controller's certificate"))),
        }
    }
}

fn expiring_soon(dir: &Path) -> Result<Vec<Name>> {
    let now = now();
    let mut found = Vec::new();
    for path in certificates_in(dir)? {
        let name = path.file_stem().and_then(|stem| stem.to_str()).and_then(|stem| stem.parse::<Name>().ok());
        let Some(name) = name.filter(|name| !AUTHORITIES.contains(&name.as_str())) else { continue };
        if read(dir, name.as_str())?.ends_soon(now) {
            found.push(name);
        }
    }
    Ok(found)
}
