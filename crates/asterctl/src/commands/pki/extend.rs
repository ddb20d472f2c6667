//! `asterctl pki extend`

use std::path::{Path, PathBuf};

use anyhow::Result;
use asterism_api::v1;
use asterism_file::{Existing, Readers};
use asterism_pki::{Chain, DAY, Subject, files};
use clap::Args;

use super::{AuthorityArgs, ConnectionArgs, authority, certificates_in, problem};
use crate::{
    context::Context,
    exit::Problem,
    output::{self, table::table},
    view::{time, time_short},
};

/// Make the certificates of running controllers last as long as the CA.
///
/// Signs the certificates of the controllers in DIR again, with their keys unchanged, and sends them to each
/// controller. They take effect within seconds, without a restart. Requires the role admin.
///
/// Exit code 8: a controller does not answer, or uses a certificate that is not in DIR.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pki extend")]
pub struct Extend {
    /// Show when the certificates expire now, and change nothing
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    authority: AuthorityArgs,
}

impl Extend {
    pub async fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let dir = self.authority.dir(connection)?;
        let client = &mut Context::connect(&connection.clone().with_context()?)?.client;
        let controllers = client.cluster_status().await?.controllers;
        let (mut certificates, mut goal) = (String::new(), authority::read(&dir, files::AUTHORITY)?.ends());
        for (path, chain) in extended(&dir)? {
            goal = goal.min(chain.own().ends());
            if !self.dry_run {
                output::file(&path, chain.to_pem().as_bytes(), Readers::All, Existing::Replace)?;
                certificates += &chain.own().to_pem();
            }
        }
        let (mut rows, mut left) = (Vec::new(), Vec::new());
        for v1::Controller { node, .. } in controllers {
            let answer =
                client.call(v1::ExtendCertificatesRequest { node, certificates: certificates.clone() }).await;
            left.extend(answer.as_ref().err().map(|failure| format!("controller {node}: {failure}")));
            for (key, ends_ms) in answer.unwrap_or_default().ends_ms {
                if i64::try_from(ends_ms / 1000).is_ok_and(|ends| ends + DAY < goal) {
                    left.push(format!("controller {node}: its {key} is not in {}", dir.display()));
                }
                rows.push(vec![node.to_string(), key, time_short(&time(ends_ms))]);
            }
        }
        output::data(&table(&["CONTROLLER", "CERTIFICATE", "EXPIRES"], &rows))?;
        match left.as_slice() {
            [] => Ok(()),
            _ if self.dry_run => {
                output::notice("certificates would be extended (dry run)");
                Err(Problem::ChangesPending.shown())
            }
            _ => Err(Problem::NotReached(format!("not extended: {}", left.join("; "))).into()),
        }
    }
}

/// The new content of the controllers' files. Names the other machines' certificates that expire early.
fn extended(dir: &Path) -> Result<Vec<(PathBuf, Chain)>> {
    let orchestra = Some(dir.join("xen-orchestra/client-cert.pem")).filter(|path| path.exists());
    let mut all = Vec::new();
    for path in certificates_in(dir)?.into_iter().chain(orchestra.clone()) {
        let mut chain = files::read_chain(&path, None).map_err(problem)?;
        let Some(subject) = Subject::of(chain.own()).filter(|it| !matches!(it, Subject::Caller { .. }))
        else {
            continue;
        };
        let issuer = authority::read(dir, files::authority_of(dir, &subject))?;
        if matches!(subject, Subject::Host { .. }) || orchestra.as_ref() == Some(&path) {
            if chain.own().ends() + DAY < issuer.ends() {
                output::notice(&format!(
                    "warning: {} is for another machine: issue and copy a new one",
                    path.display()
                ));
            }
        } else if let Some(new) = authority::open(dir, &subject)?.extend(chain.own()).map_err(problem)? {
            chain.extend(&[new], &[issuer]);
            all.push((path, chain));
        }
    }
    Ok(all)
}
