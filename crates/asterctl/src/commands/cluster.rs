//! `asterctl cluster`

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use anyhow::Result;
use asterism_api::{Class, Reason, client::RestoreBackup, v1};
use asterism_model::{
    ClusterId, ClusterSettings, Mode, Name, NodeId, Operation, SettingsChange, backup::Backup,
    trunk::TunnelMode,
};
use clap::{Args, Subcommand, builder::BoolishValueParser};

use crate::{
    args::{ConsistencyArgs, ControllerArg, WriteArgs},
    change::{Change, confirm},
    commands::backup,
    connection::ConnectionArgs,
    context::Context,
    exit::{Problem, usage},
    health::lost_changes,
    output::{self, OutputArgs},
    view::{
        cluster::{ClusterView, InitView},
        index_of,
        receipt::ReceiptView,
        settings::SettingsView,
    },
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    Init(Init),
    AcceptDataLoss(AcceptDataLoss),
}

/// Create a cluster from running controllers that belong to none yet.
///
/// Contacts the first controller unless --endpoints names others. Safe to repeat with the same --cluster-id.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl cluster init --controller 1=10.0.0.1:7400 --controller 2=10.0.0.2:7400 --controller 3=10.0.0.3:7400
  asterctl cluster init --name lab --controller 1=127.0.0.1:7400
  asterctl cluster init --restore asterism.snapshot --controller 4=10.0.0.1:7400 --controller 5=10.0.0.2:7400 --controller 6=10.0.0.3:7400")]
pub struct Init {
    /// Controller: its id and the address at which other controllers reach it
    #[arg(long = "controller", value_name = "ID=HOST:PORT", required = true)]
    members: Vec<ControllerArg>,

    /// Cluster name [default: from the contacted controller's configuration]
    #[arg(long)]
    name: Option<Name>,

    /// Cluster id of an earlier attempt [default: random]
    #[arg(long, value_name = "32 HEX DIGITS")]
    cluster_id: Option<ClusterId>,

    /// Restore the cluster from this backup; controllers need ids that the cluster never used
    #[arg(long, value_name = "FILE", conflicts_with_all = ["cluster_id", "name"])]
    restore: Option<PathBuf>,

    #[command(flatten)]
    output: OutputArgs,
}

impl Init {
    pub async fn run(self, mut connection: ConnectionArgs) -> Result<()> {
        let restored = self.restore.as_deref().map(backup::read).transpose()?;
        let identity = restored.as_ref().map(|(_, backup)| backup.head.cluster.clone());
        let cluster_id = identity.as_ref().map(|identity| identity.id).or(self.cluster_id);
        let cluster_id = cluster_id.unwrap_or_else(|| ClusterId(rand::random()));
        let mut request = self.request(cluster_id)?;
        if let (Some((_, backup)), Some(identity)) = (&restored, &identity) {
            require_new_ids(&request, backup)?;
            request.name = identity.name.to_string();
        }
        if connection.endpoints.is_empty() {
            connection.endpoints =
                self.members.iter().map(|member| member.address.to_string()).take(1).collect();
        }
        let mut context = Context::connect(&connection.with_context()?)?;
        let answer = context.client.call(request).await.map_err(|failure| match failure.class {
            Class::OutcomeUnknown => failure
                .with_hint(format_args!("run it again with --cluster-id {cluster_id} to learn the outcome")),
            Class::Refused if failure.is(Reason::AlreadyInitialised) => {
                failure.with_hint("`asterctl controller add --token` adds controllers to it")
            }
            Class::Refused | Class::NotFound | Class::Unavailable | Class::NotPermitted | Class::Internal => {
                failure
            }
        })?;
        if let Some((bytes, _)) = restored {
            context.client.call(RestoreBackup(Arc::from(bytes))).await.map_err(|failure| {
                failure.with_hint(
                    "the cluster was created, but its state is not restored yet; run the same command \
                    again",
                )
            })?;
        }
        let members = self.members.len();
        let v1::InitClusterResponse { cluster_id, name } = answer;
        output::data(&output::item(self.output.output, None, &InitView { name, cluster_id, members })?)
    }

    pub fn request(&self, cluster_id: ClusterId) -> Result<v1::InitClusterRequest> {
        let mut members = BTreeMap::new();
        for ControllerArg { node, address } in &self.members {
            if members.insert(*node, address.to_string()).is_some() {
                return Err(usage(format!(
                    "--controller: controller {node} is given twice; expected each id once"
                )));
            }
        }
        Ok(v1::InitClusterRequest {
            cluster_id: cluster_id.to_string(),
            name: self.name.as_ref().map(Name::to_string).unwrap_or_default(),
            members,
        })
    }
}

/// Refuses used ids: surviving controllers of the old timeline would treat such nodes as their members.
fn require_new_ids(request: &v1::InitClusterRequest, backup: &Backup) -> Result<()> {
    let retired = backup.state.membership().retired();
    let is_used = |node: &&NodeId| backup.head.members.contains_key(*node) || retired.contains(*node);
    let nodes: Vec<NodeId> = request.members.keys().map(|node| NodeId(*node)).collect();
    let Some(used) = nodes.iter().find(is_used) else { return Ok(()) };
    let highest = backup.head.members.keys().chain(retired).map(|node| node.0).max().unwrap_or(0);
    Err(usage(format!(
        "--controller: id {} was already used in this cluster, and that controller may still run; expected ids from {} on",
        used.0,
        highest + 1
    )))
}

/// Show the controllers' logs, versions and round trips, and whether their states agree.
///
/// Works with any controller, without a leader or a quorum.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl controller status
  asterctl controller status -o json | jq '.replicas[] | {node, role: .status.role, lag: .status.lag}'")]
pub struct Status {
    /// Show only the contacted controller
    #[arg(long)]
    local: bool,

    #[command(flatten)]
    output: OutputArgs,
}

impl Status {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let answer = match self.local {
            true => context.client.call(v1::GetClusterStatusRequest { local: true, diagnosis: None }).await?,
            false => context.client.cluster_status().await?,
        };
        let view = ClusterView::from(answer);
        for warning in view.diverged() {
            output::notice(&format!("warning: {warning}"));
        }
        output::data(&output::item(self.output.output, None, &view)?)
    }
}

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
  asterctl settings --default-tunnels own
  asterctl settings --measure-paths off
  asterctl settings --set-max-revalidator off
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

    /// Tunnels of new networks that are created without --tunnels. Existing networks keep theirs
    #[arg(long, value_enum, value_name = "TUNNELS")]
    default_tunnels: Option<TunnelMode>,

    /// Send test packets between hosts, and move roles away from a host that loses them
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    measure_paths: Option<bool>,

    /// Set Open vSwitch's max-revalidator to 100 ms on hosts that have a network and no value. Failovers
    /// without a leader need it. `off` removes the values that the leader has set
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    set_max_revalidator: Option<bool>,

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
        let change = SettingsChange {
            bfd_budget: self.bfd_budget,
            mode: self.mode,
            auto_extend: self.auto_extend,
            default_tunnels: self.default_tunnels,
            measure_paths: self.measure_paths,
            set_max_revalidator: self.set_max_revalidator,
        };
        (change != SettingsChange::default()).then_some(Operation::ChangeSettings(change))
    }
}

fn parse_budget(text: &str) -> Result<u32, String> {
    let (least, most) = ClusterSettings::BFD_BUDGET;
    text.parse()
        .map_err(|_| format!("`{text}` is not a number of packets per second: expected {least} to {most}"))
}

/// Continue without acknowledged changes that the controllers have lost.
///
/// If the disks of most controllers were reverted, or a backup was restored onto new machines, hosts or a
/// refused controller may have changes that the cluster lacks. While hosts have them, the cluster changes
/// nothing. This command discards the lost changes: the controller sets its data aside, hosts are configured
/// from the cluster's state, and bridges of lost networks are removed, except those with VMs. Ids and VNIs of
/// lost networks are never reused. Drained controllers may lead again. Except after a restore, pending ones
/// must be invited again, under new ids. The command first lists what is lost, and what changes for VMs.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl cluster accept-data-loss
  asterctl cluster accept-data-loss --yes && asterctl verify")]
pub struct AcceptDataLoss {
    /// Don't ask for confirmation; a script needs this
    #[arg(long)]
    yes: bool,

    /// List what is lost, and change nothing
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    #[command(flatten)]
    output: OutputArgs,
}

impl AcceptDataLoss {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if !self.yes {
            let status = context.client.cluster_status().await?;
            if lost_changes::all(&status).next().is_some() {
                output::warnings(&affected_vms(context).await);
            }
            let lost = Vec::from_iter(lost_changes::all(&status).map(lost_changes::describe));
            if self.dry_run || lost.is_empty() || !confirm::is_watched(&self.output) {
                return self.preview(&status, &lost);
            }
            lost.iter().for_each(|text| output::notice(text));
            confirm::require_yes("Continue without the lost changes?")?;
        }
        let receipt = context.client.call(v1::AcceptDataLossRequest {}).await?;
        let done = "the loss is accepted; a new timeline begins".to_owned();
        let view = ReceiptView::new(&receipt, "committed", done);
        output::data(&output::item(self.output.output, Some(receipt.index), &view)?)
    }

    /// Says what the command would do. Without `--dry-run` it fails, since nothing is accepted.
    fn preview(&self, status: &v1::ClusterStatus, lost: &[String]) -> Result<()> {
        let text = match (lost.is_empty(), lost_changes::unknown(status)) {
            (false, _) => format!(
                "{}; nothing was changed: use --yes to continue without the lost changes",
                lost.join("; ")
            ),
            (true, Some(why)) => {
                return Err(Problem::Unavailable(format!("{why}; try again in a moment")).into());
            }
            (true, None) => "no host has changes that this cluster lacks: nothing was lost".into(),
        };
        if !self.dry_run {
            return Err(usage(text));
        }
        output::notice(&text);
        if lost.is_empty() { Ok(()) } else { Err(Problem::ChangesPending.shown()) }
    }
}

/// Unlike the list of lost changes, this needs a leader and the role admin.
async fn affected_vms(context: &mut Context) -> Vec<String> {
    match context.preview(Change::AcceptDataLoss(v1::AcceptDataLossRequest {})).await {
        Ok(preview) => preview.effect.unwrap_or_default().warnings,
        Err(failure) => vec![format!("affected VMs are not listed: {failure}")],
    }
}
