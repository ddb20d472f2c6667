//! `asterctl pool update`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{Name, config::Resource};
use clap::Args;

use super::first_use_notice;
use crate::{
    args::{AccessArgs, WriteArgs},
    change::{Change, goals},
    context::Context,
    exit::usage,
    output,
};

/// Change the address, user, password or certificate for the XAPI of a pool.
///
/// Other settings are kept. The leader tests the new settings before it stores them. Networks and hosts are
/// not affected.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pool update xcp --password                  # asks for the new password
  asterctl pool update xcp --password-file pw
  asterctl pool update xcp --fingerprint AB:CD:...     # its hosts have new certificates
  asterctl pool update xcp --xapi https://10.30.0.2 --xapi https://10.30.0.3")]
pub struct Update {
    /// Pool to change
    #[arg(value_name = "POOL")]
    pool: Name,

    /// Change the password [from ASTERISM_XAPI_PASSWORD, or a prompt]
    #[arg(long, conflicts_with = "password_file", help_heading = "XAPI")]
    password: bool,

    #[command(flatten)]
    access: AccessArgs,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Update {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if !self.password && !self.access.is_any_given() {
            return Err(usage("nothing to change; see `asterctl pool update --help`"));
        }
        let access = self.access.change(self.pool.as_str(), self.password)?;
        let request = v1::ChangeXapiAccessRequest {
            request_id: None,
            pool: self.pool.to_string(),
            access: Some(access),
        };
        if self.write.dry_run {
            return context.dry_run(&self.write.output, Change::ChangeXapiAccess(request)).await;
        }
        let answer = context
            .commit_as(&self.write, |id| v1::ChangeXapiAccessRequest { request_id: Some(id), ..request })
            .await?;
        let trusted = answer.survey.as_ref().and_then(|survey| first_use_notice(&self.access, survey));
        if let Some(trusted) = trusted {
            output::notice(&trusted);
        }
        let receipt = answer.receipt.unwrap_or_default();
        let goal = goals::of_resource(&Resource::Pool(self.pool.clone()));
        context
            .wait_and_report(&self.write, &receipt, vec![goal], format!("pool {} updated", self.pool))
            .await
    }
}
