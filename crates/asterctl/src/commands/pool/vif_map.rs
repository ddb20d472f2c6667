//! `asterctl pool vif-map`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::Name;
use clap::Args;

use crate::{
    context::Context,
    exit::Problem,
    output::{self, OutputArgs},
    view::vif_map::VifMapView,
};

/// Show the VIF map that a migration of a VM to another XCP-ng pool needs.
///
/// XAPI needs a target network for each interface of the VM and of its snapshots. Private networks are found
/// by Asterism's key, others by name. Changes nothing. Exit code 9: an interface has no network in the other
/// pool.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl pool vif-map web --to xcp2
  asterctl pool vif-map 5c1a0c9e-0000-4000-8000-000000000001 --from xcp1 --to xcp2
  xe vm-migrate uuid=... remote-master=... $(asterctl pool vif-map web --to xcp2 -o json | jq -r .xe)
  asterctl pool vif-map web --to xcp2 -o json | jq .map    # for Xen Orchestra: `mapVifsNetworks` of vm.migrate")]
pub struct VifMap {
    /// VM name or uuid
    #[arg(value_name = "VM")]
    vm: String,

    /// Target pool
    #[arg(long, value_name = "POOL")]
    to: Name,

    /// Current pool [default: any other XCP-ng pool]
    #[arg(long, value_name = "POOL")]
    from: Option<Name>,

    #[command(flatten)]
    output: OutputArgs,
}

impl VifMap {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::MapVifsRequest {
            vm: self.vm,
            to: self.to.to_string(),
            from: self.from.as_ref().map(Name::to_string),
        };
        let view = VifMapView::from(context.client.call(request).await?);
        output::data(&output::item(self.output.output, None, &view)?)?;
        match view.vifs.iter().filter(|vif| !vif.problem.is_empty()).count() {
            0 => Ok(()),
            count => {
                Err(Problem::NotWell(format!("interfaces without a network in the target pool: {count}"))
                    .into())
            }
        }
    }
}
