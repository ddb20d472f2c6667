//! `asterctl settings`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{ClusterSettings, Mode, Operation, SettingsChange};
use clap::{Args, builder::BoolishValueParser};

use crate::{
    args::{ConsistencyArgs, WriteArgs},
    context::Context,
    output,
    view::{index_of, settings::SettingsView},
};

/// Show or change cluster-wide settings.
///
/// In read-only mode the leader reports differences on hosts, but writes nothing and elects no centers.
/// Networks keep working, and switches still fail over by themselves.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl settings
  asterctl settings --bfd-budget 8000
  asterctl settings --auto-extend on
  asterctl settings --mode read-only && asterctl verify
  asterctl settings --mode active")]
pub struct Settings {
    /// BFD packets that a host may send per second over all of its tunnels, 100 to 1000000
    #[arg(long, value_name = "PACKETS/S", value_parser = parse_budget)]
    bfd_budget: Option<u32>,

    /// Whether the leader configures hosts
    #[arg(long, value_enum)]
    mode: Option<Mode>,

    /// Extend a network to an XCP-ng pool when one of its VMs is restored, copied or migrated there
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    auto_extend: Option<bool>,

    #[command(flatten)]
    consistency: ConsistencyArgs,

    #[command(flatten)]
    write: WriteArgs,
}

impl Settings {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if let Some(operation) = self.operation() {
            return context.write(&self.write, &operation, "settings changed".into()).await;
        }
        let request = v1::GetSettingsRequest { consistency: self.consistency.to_proto() };
        let answer = context.client.call(request).await?;
        let view = SettingsView::from(answer.settings.unwrap_or_default());
        output::data(&output::item(self.write.output.output, Some(index_of(answer.mark)), &view)?)
    }

    /// The requested change; `None` if the settings are only to be shown.
    pub fn operation(&self) -> Option<Operation> {
        let change =
            SettingsChange { bfd_budget: self.bfd_budget, mode: self.mode, auto_extend: self.auto_extend };
        (change != SettingsChange::default()).then_some(Operation::ChangeSettings(change))
    }
}

fn parse_budget(text: &str) -> Result<u32, String> {
    let (least, most) = ClusterSettings::BFD_BUDGET;
    text.parse()
        .map_err(|_| format!("`{text}` is not a number of packets per second: expected {least} to {most}"))
}
