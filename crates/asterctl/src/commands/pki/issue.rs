//! `asterctl pki issue`

use anyhow::Result;
use asterism_model::{AccessRole, Machine, Name, NodeId};
use asterism_pki::{Subject, files};
use clap::{ArgGroup, Args};

use super::{AuthorityArgs, ConnectionArgs, OutputArgs, authority, now, print, problem, show};
use crate::output;

/// Issue a certificate for a controller, a user, a host, OVSDB connections or Xen Orchestra.
///
/// Roles: a viewer can read, an operator can change pools, hosts and networks, an admin can change the
/// cluster itself. The audit log shows the name in the certificate, and the files are named after it.
#[derive(Debug, Args)]
#[command(
    group(ArgGroup::new("holder").required(true).args(["node", "role", "ovsdb", "orchestra", "host"])),
    after_help = "\
Examples:
  asterctl pki issue --role operator --name alice
  asterctl pki issue --role viewer --name grafana --days 1825
  asterctl pki issue --node 4 --address 10.0.0.4
  asterctl pki issue --ovsdb --dir other
  asterctl pki issue --orchestra                         # for its plugin sdn-controller, in DIR/xen-orchestra
  asterctl pki issue --host hv-a                         # for encrypted networks: cluster-config/host"
)]
pub struct Issue {
    /// Issue it for this controller
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u64).range(1..), requires = "addresses")]
    node: Option<u64>,

    /// IP address or DNS name of the controller. Repeat for more
    #[arg(long = "address", value_name = "ADDRESS", requires = "node", conflicts_with_all = ["role", "ovsdb", "orchestra", "host"])]
    addresses: Vec<Machine>,

    /// Issue it for a person or program with this role: viewer, operator or admin
    #[arg(long, requires = "name")]
    role: Option<AccessRole>,

    /// Name of the person or program
    #[arg(long, requires = "role", conflicts_with_all = ["node", "ovsdb", "orchestra", "host"])]
    name: Option<Name>,

    /// Issue the certificate that controllers present to hosts
    #[arg(long)]
    ovsdb: bool,

    /// Issue it for Xen Orchestra's plugin sdn-controller, as a directory for its option `cert-dir`
    #[arg(long)]
    orchestra: bool,

    /// Issue it for the host with this `external_ids:system-id`, for encrypted networks
    #[arg(long, value_name = "SYSTEM-ID")]
    host: Option<Name>,

    /// Lifetime in days [default: 30 for a person or program, otherwise as long as the CA]
    #[arg(long, value_name = "DAYS")]
    days: Option<i64>,

    #[command(flatten)]
    authority: AuthorityArgs,

    #[command(flatten)]
    output: OutputArgs,
}

impl Issue {
    pub fn run(self, connection: &ConnectionArgs) -> Result<()> {
        let dir = &self.authority.dir(connection)?;
        let subject = self.subject();
        let authority = authority::open(dir, &subject)?;
        let now = now();
        let days = self.days.unwrap_or_else(|| authority.default_days(&subject, now));
        let issued = authority.issue(&subject, now, days).map_err(problem)?;
        let name = subject.common_name();
        if subject == Subject::Orchestra {
            let dir = dir.join(&name);
            files::write_for_orchestra(&dir, &authority, &issued).map_err(problem)?;
            output::notice(&format!(
                "copy {} to the server of Xen Orchestra, and set `cert-dir` of its plugin sdn-controller to \
                 the copy",
                dir.display()
            ));
            return show(self.output.output, &[dir.join("client-cert.pem")]).map(drop);
        }
        files::write_pair(dir, &name, &issued).map_err(problem)?;
        print(&self.output, dir, &[name])
    }

    fn subject(&self) -> Subject {
        match (self.node, &self.host, self.role, &self.name) {
            (Some(node), ..) => Subject::Node {
                node: NodeId(node),
                addresses: self.addresses.iter().map(ToString::to_string).collect(),
            },
            (None, Some(name), ..) => Subject::Host { name: name.clone() },
            (None, None, Some(role), Some(name)) => Subject::Caller { name: name.clone(), role },
            (None, None, ..) if self.orchestra => Subject::Orchestra,
            // clap rejects all other combinations.
            (None, None, ..) => Subject::Ovsdb,
        }
    }
}
