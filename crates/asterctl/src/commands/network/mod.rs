//! `asterctl network`

mod create;
mod options;
mod subnet;
mod update;

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{HostRef, Name, Operation};
use clap::{Args, Subcommand};

use crate::{
    args::{ConsistencyArgs, ReadArgs, WriteArgs},
    change::{Change, goals},
    context::{Context, only},
    exit::usage,
    output::{self, Format, NetworkFormat, attach},
    view::{
        index_of,
        network::{DeletedNetworkView, NetworkView},
        sharing::TunnelSetView,
    },
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    Create(create::Create),
    List(List),
    Show(Show),
    Update(update::Update),
    Rename(Rename),
    MoveCenter(MoveCenter),
    MovePoolCenter(MovePoolCenter),
    RotateKeys(RotateKeys),
    Delete(Delete),
    Restore(Restore),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::Create(verb) => verb.run(context).await,
            Self::Update(verb) => verb.run(context).await,
            Self::Delete(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::MoveCenter(verb) => context.write(&verb.write, &verb.operation()?, verb.done()?).await,
            Self::MovePoolCenter(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::Rename(verb) => verb.run(context).await,
            Self::Restore(verb) => verb.run(context).await,
            Self::RotateKeys(verb) => verb.run(context).await,
            Self::List(verb) => verb.run(context).await,
            Self::Show(verb) => verb.run(context).await,
        }
    }
}

/// List networks.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network list
  asterctl network list --sets
  asterctl network list -o json | jq '.items[] | {name, vni, root}'")]
pub struct List {
    /// List the deleted networks that `network restore` can bring back
    #[arg(long)]
    deleted: bool,

    /// List the sets of shared tunnels, with their networks, centers and time of failover
    #[arg(long, conflicts_with = "deleted")]
    sets: bool,

    #[command(flatten)]
    read: ReadArgs,
}

impl List {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request =
            v1::ListNetworksRequest { consistency: self.read.consistency.to_proto(), network: None };
        let answer = context.client.call(request).await?;
        if self.deleted {
            let deleted = Vec::from_iter(answer.deleted.into_iter().map(DeletedNetworkView::from));
            return output::data(&output::list(self.read.output.output, index_of(answer.mark), &deleted)?);
        }
        if self.sets {
            let mut sets = TunnelSetView::of(&answer.networks);
            for set in &mut sets {
                let (consistency, network) =
                    (self.read.consistency.to_proto(), set.networks.first().cloned());
                let found = context.client.call(v1::GetTopologyRequest { consistency, network }).await?;
                set.add_centers(&only(found.topologies)?);
            }
            return output::data(&output::list(self.read.output.output, index_of(answer.mark), &sets)?);
        }
        let networks: Vec<NetworkView> = answer.networks.into_iter().map(NetworkView::from).collect();
        output::data(&output::list(self.read.output.output, index_of(answer.mark), &networks)?)
    }
}

/// Show a network.
///
/// VMs are attached to its bridge. For the links between its hosts see `asterctl topology`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network show blue
  asterctl network show blue -o libvirt > blue.xml; virsh net-define blue.xml
  asterctl network show blue -o proxmox
  asterctl network show blue -o ovs-vsctl")]
pub struct Show {
    /// Network to show
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = NetworkFormat::Table)]
    output: NetworkFormat,

    #[command(flatten)]
    consistency: ConsistencyArgs,
}

impl Show {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListNetworksRequest {
            consistency: self.consistency.to_proto(),
            network: Some(self.network.to_string()),
        };
        let answer = context.client.call(request).await?;
        let network = NetworkView::from(only(answer.networks)?);
        let item = |format| output::item(format, Some(index_of(answer.mark)), &network);
        output::data(&match self.output {
            NetworkFormat::Table => item(Format::Table)?,
            NetworkFormat::Json => item(Format::Json)?,
            NetworkFormat::Yaml => item(Format::Yaml)?,
            NetworkFormat::Libvirt => attach::libvirt(&network)?,
            NetworkFormat::Proxmox => attach::proxmox(&network, None)?,
            NetworkFormat::OvsVsctl => attach::ovs_vsctl(&network)?,
        })
    }
}

/// Rename a network; its bridges, tunnels and VMs stay as they are.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network rename blue azure")]
pub struct Rename {
    /// Network to rename
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// New name, unique in the cluster
    #[arg(value_name = "NAME")]
    to: Name,

    #[command(flatten)]
    write: WriteArgs,
}

impl Rename {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let Self { network, to, write } = self;
        let done = format!("network {network} renamed to {to}");
        context.write(&write, &Operation::RenameNetwork { network, to }, done).await
    }
}

/// Move the star-center of a pool to another host.
///
/// The new paths are up before the old ones are removed. The host stays center until it fails or the center
/// is moved again. Naming the current center cancels a move in progress. For a lasting preference use
/// `asterctl network update --prefer-host`. Networks that share its tunnels move too.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network move-center blue --pool p1 --to b
  asterctl network move-center blue --to p1/b")]
pub struct MoveCenter {
    /// Network to change
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// Pool of the host
    #[arg(long, value_name = "POOL")]
    pool: Option<Name>,

    /// New star-center: a host of the pool, or POOL/HOST
    #[arg(long, value_name = "HOST")]
    to: String,

    #[command(flatten)]
    write: WriteArgs,
}

impl MoveCenter {
    fn host(&self) -> Result<HostRef> {
        let host: HostRef = match (&self.pool, self.to.contains('/')) {
            (_, true) => self.to.parse().map_err(|problem| usage(format!("--to: {problem}")))?,
            (Some(pool), false) => {
                let host = self.to.parse().map_err(|problem| usage(format!("--to: {problem}")))?;
                HostRef { pool: pool.clone(), host }
            }
            (None, false) => {
                return Err(usage(format!(
                    "--to: the pool of `{}` is missing; expected --to POOL/HOST, or --pool POOL",
                    self.to
                )));
            }
        };
        match &self.pool {
            Some(pool) if *pool != host.pool => Err(usage(format!(
                "--to: `{host}` is not a host of pool `{pool}`; expected one of its hosts"
            ))),
            Some(_) | None => Ok(host),
        }
    }

    pub fn operation(&self) -> Result<Operation> {
        Ok(Operation::MoveCenter { network: self.network.clone(), host: self.host()? })
    }

    pub fn done(&self) -> Result<String> {
        let host = self.host()?;
        let subject = format!("star-center of {} in network {}", host.pool, self.network);
        Ok(self.write.done(&subject, &format!("moved to {host}"), &format!("moves to {host}")))
    }
}

/// Move the pool-center to another pool.
///
/// The star-center of that pool becomes the root of the network. The new paths are up before the old ones are
/// removed. The pool stays pool-center until it fails or the pool-center is moved again. Naming the current
/// pool-center cancels a move in progress. For a lasting preference use `asterctl network update
/// --prefer-pool`. Networks that share its tunnels move too.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network move-pool-center blue --to p2")]
pub struct MovePoolCenter {
    /// Network to change
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// New pool-center
    #[arg(long, value_name = "POOL")]
    to: Name,

    #[command(flatten)]
    write: WriteArgs,
}

impl MovePoolCenter {
    pub fn operation(&self) -> Operation {
        Operation::MovePoolCenter { network: self.network.clone(), pool: self.to.clone() }
    }

    pub fn done(&self) -> String {
        let subject = format!("pool-center of network {}", self.network);
        self.write.done(&subject, &format!("moved to {}", self.to), &format!("moves to {}", self.to))
    }
}

/// Replace the IPsec keys of all encrypted networks.
///
/// Two hosts change their key at about the same time. Traffic between them stops for a moment while their
/// IPsec daemons agree on the new key; nothing is sent unencrypted. Hosts with libreswan change the keys of
/// one peer after another. A host that does not answer keeps its keys, and its peers keep theirs, until it
/// answers.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network rotate-keys
  asterctl network rotate-keys --wait verified --wait-timeout 10m    # prints the longest interruption")]
pub struct RotateKeys {
    #[command(flatten)]
    write: WriteArgs,
}

impl RotateKeys {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        if self.write.dry_run {
            return context.dry_run(&self.write.output, Change::RotateKeys(Default::default())).await;
        }
        let request = |id| v1::RotateKeysRequest { request_id: Some(id) };
        let receipt = context.commit_as(&self.write, request).await?;
        let done = "encrypted networks have new keys".to_owned();
        context.wait_and_report(&self.write, &receipt, vec![goals::of_key_rotation()], done).await
    }
}

/// Delete a network.
///
/// Removes its tunnels at once, and its bridges except those with VMs. In an XCP-ng pool the network object
/// is removed when no VM has an interface on it. VMs keep their interfaces; the command lists these VMs
/// first. `asterctl network restore` brings the network back.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network delete blue
  asterctl network delete blue --yes   # don't ask, even if VMs have interfaces on it")]
pub struct Delete {
    /// Network to delete
    #[arg(value_name = "NETWORK")]
    network: Name,

    #[command(flatten)]
    write: WriteArgs,
}

impl Delete {
    pub fn operation(&self) -> Operation {
        Operation::DeleteNetwork { network: self.network.clone() }
    }

    pub fn done(&self) -> String {
        format!("network {} deleted", self.network)
    }
}

/// Bring a deleted network back onto its bridges.
///
/// VMs that are still attached are connected again. The cluster remembers the last 256 deleted networks. If
/// several had this name, the last one that still has VMs is restored.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network list --deleted
  asterctl network restore blue --dry-run   # lists the VMs that get it back
  asterctl network restore blue --wait verified")]
pub struct Restore {
    /// Name that the network had
    #[arg(value_name = "NETWORK")]
    network: Name,

    #[command(flatten)]
    write: WriteArgs,
}

impl Restore {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let done = format!("network {} restored", self.network);
        context
            .write(&self.write, &Operation::RestoreNetwork { network: self.network, from: None }, done)
            .await
    }
}

/// Parses a VNI from 1 to 16777215.
fn parse_vni(text: &str) -> Result<asterism_model::Vni, String> {
    let number: u32 =
        text.parse().map_err(|_| format!("`{text}` is not a VNI: expected a number, 1 to 16777215"))?;
    number.try_into()
}
