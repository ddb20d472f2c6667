//! `asterctl pool check`

use anyhow::Result;
use asterism_api::v1::{self, check_pool_request::Subject};
use asterism_model::Name;
use clap::Args;

use crate::{
    args::AccessArgs,
    context::Context,
    exit::{Problem, usage},
    output::{self, OutputArgs},
    view::pool_check::PoolCheckView,
};

/// Check whether an XCP-ng pool can carry private networks.
///
/// The leader logs in and changes nothing. Exit code 0: no problems. 8: warnings. 9: something prevents a
/// network.
#[derive(Debug, Args)]
#[command(after_help = "\
Checks: versions, the switch of every host, transports without addresses and their MTU, certificates of other SDN \
controllers, other SDN controllers, Xen Orchestra's keys, and whether the hosts' OVSDBs (TCP 6640) can be reached.

Examples:
  asterctl pool check xcp
  asterctl pool check --xapi https://10.30.0.1 --user root --trust-on-first-use   # before it is added
  asterctl pool check xcp -o json | jq -r '.items[] | select(.severity == \"blocking\") | .text'")]
pub struct Check {
    /// Pool of this cluster; use --xapi for one that was not added yet
    #[arg(value_name = "POOL")]
    pool: Option<Name>,

    #[command(flatten)]
    access: AccessArgs,

    #[command(flatten)]
    output: OutputArgs,
}

impl Check {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::CheckPoolRequest { subject: Some(self.subject()?) };
        let view = PoolCheckView::from(context.client.call(request).await?);
        output::data(&output::item(self.output.output, None, &view)?)?;
        match view.severity.as_str() {
            "blocking" => Err(Problem::NotWell(view.summary()).into()),
            "warning" => Err(Problem::NotReached(view.summary()).into()),
            _ => Ok(()),
        }
    }

    /// # Errors
    /// Neither a pool nor an address is given, or both.
    pub fn subject(&self) -> Result<Subject> {
        match (&self.pool, self.access.is_any_given()) {
            (Some(pool), false) => Ok(Subject::Pool(pool.to_string())),
            (Some(_), true) => Err(usage(
                "these options are for a pool that is not added yet; omit either them or the pool's name",
            )),
            (None, true) => Ok(Subject::Access(self.access.to_proto()?)),
            (None, false) => Err(usage(
                "no pool; expected its name, or --xapi https://HOST of a pool that is not added yet",
            )),
        }
    }
}
