//! `asterctl pool add`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{Name, Operation, config::Resource};
use clap::Args;

use super::first_use_notice;
use crate::{
    args::{AccessArgs, WriteArgs},
    change::{Change, goals},
    context::Context,
    exit::usage,
    output, remarks,
};

/// Add a pool of hosts.
///
/// Without --xapi it is a static pool, to which you add hosts. With --xapi it is an XCP-ng or XenServer pool,
/// whose hosts are added and removed automatically. The leader logs in before anything is stored. `asterctl
/// pool check` shows beforehand what would prevent a network there.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pool add p1
  asterctl pool add xcp --xapi https://10.30.0.1 --trust-on-first-use          # asks for root's password
  asterctl pool add xcp --xapi https://10.30.0.1 --user asterism --password-file pw --fingerprint AB:CD:...
  ASTERISM_XAPI_PASSWORD=... asterctl pool add xcp --xapi https://xcp1.example.org --xapi-ca pool-ca.pem")]
pub struct Add {
    /// Pool name, unique in the cluster
    #[arg(value_name = "POOL")]
    pool: Name,

    #[command(flatten)]
    access: AccessArgs,

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Add {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if !self.access.is_given() {
            let done = format!("pool {} added", self.pool);
            context.write(&self.write, &self.operation()?, done).await?;
            remarks::on_pool(&mut context.client, &self.pool).await;
            return Ok(());
        }
        let request = v1::AddXapiPoolRequest {
            request_id: None,
            name: self.pool.to_string(),
            access: Some(self.access.to_proto()?),
        };
        if self.write.dry_run {
            return context.dry_run(&self.write.output, Change::AddXapiPool(request)).await;
        }
        let answer = context
            .commit_as(&self.write, |id| v1::AddXapiPoolRequest { request_id: Some(id), ..request })
            .await?;
        let receipt = answer.receipt.unwrap_or_default();
        let mut done = format!("pool {} added", self.pool);
        if let Some(survey) = answer.survey {
            if let Some(trusted) = first_use_notice(&self.access, &survey) {
                output::notice(&trusted);
            }
            let hosts: Vec<&str> = survey.hosts.iter().map(|host| host.name.as_str()).collect();
            if !survey.label.is_empty() {
                done = format!("{done}: `{}`", survey.label);
            }
            done = format!("{done} with {}", hosts.join(", "));
        }
        let goal = goals::of_resource(&Resource::Pool(self.pool));
        context.wait_and_report(&self.write, &receipt, vec![goal], done).await
    }

    /// The operation that adds a static pool.
    ///
    /// # Errors
    /// XAPI options are given without `--xapi`.
    pub fn operation(&self) -> Result<Operation> {
        if self.access.is_any_given() {
            return Err(usage("these options are for XCP-ng pools; add --xapi https://HOST"));
        }
        Ok(Operation::AddPool { name: self.pool.clone() })
    }
}
