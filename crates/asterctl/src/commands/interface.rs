//! `asterctl interface`

use std::net::Ipv4Addr;

use anyhow::Result;
use asterism_api::{Class, Failure, v1};
use asterism_model::{Name, NetworkChange, Operation, addresses::InterfaceChange, firewall::Mac};
use clap::{Args, Subcommand, ValueEnum};

use crate::{
    args::WriteArgs,
    context::{Context, only},
    output::{self, Format, OutputArgs, attach},
    view::{index_of, network::NetworkView, subnet::InterfaceView},
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    Set(Set),
    List(List),
    Show(Show),
    Remove(Remove),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::Set(verb) => verb.run(context).await,
            Self::List(verb) => verb.run(context).await,
            Self::Show(verb) => verb.run(context).await,
            Self::Remove(Remove { named, write }) => named.change(context, &write, None, "removed").await,
        }
    }
}

#[derive(Debug, Args)]
struct Named {
    /// Network of the interface
    network: Name,

    /// Name of the interface, which `vm:NAME` matches
    name: Name,
}

/// Declare an interface of a VM, or change one; other settings are kept.
///
/// The VM need not exist yet. Whichever VM runs with the interface's MAC address has its name, its tags and
/// its IP address, so a rebuilt VM keeps them. `asterctl interface show` prints what its hypervisor needs.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl interface set blue web --tag front
  asterctl interface set blue db --address 192.168.7.2
  asterctl interface set blue mail --mac 52:54:00:00:00:07    # names a VM that exists")]
pub struct Set {
    #[command(flatten)]
    named: Named,

    /// Its MAC address [default: a random one]
    #[arg(long)]
    mac: Option<Mac>,

    /// Its address in the network's subnet, also outside of the range [default: one of the range]
    #[arg(long)]
    address: Option<Ipv4Addr>,

    /// Let the subnet choose its address again
    #[arg(long, conflicts_with = "address")]
    no_address: bool,

    /// Tag that `tag:TAG` matches. Repeat for more; they replace the earlier ones
    #[arg(long = "tag", value_name = "TAG")]
    tags: Vec<String>,

    /// Remove all tags
    #[arg(long, conflicts_with = "tags")]
    no_tags: bool,

    #[command(flatten)]
    write: WriteArgs,
}

impl Set {
    async fn run(self, context: &mut Context) -> Result<()> {
        let change = InterfaceChange {
            mac: self.mac,
            address: (self.address.is_some() || self.no_address).then_some(self.address),
            tags: (!self.tags.is_empty() || self.no_tags).then(|| self.tags.into_iter().collect()),
        };
        self.named.change(context, &self.write, Some(change), "set").await?;
        if self.write.output.output == Format::Table {
            let (_, _, interface) = self.named.read(context).await?;
            output::data(&output::item(Format::Table, None, &interface)?)?;
        }
        Ok(())
    }
}

/// List the declared interfaces of a network.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  asterctl interface list blue")]
pub struct List {
    /// Network of the interfaces
    network: Name,

    #[command(flatten)]
    output: OutputArgs,
}

impl List {
    async fn run(self, context: &mut Context) -> Result<()> {
        let (index, network) = read_network(context, &self.network).await?;
        let all = network.interfaces.into_iter().map(|(name, interface)| InterfaceView { name, interface });
        output::data(&output::list(self.output.output, index, &Vec::from_iter(all))?)
    }
}

/// Show a declared interface, or print it for a hypervisor or for cloud-init.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl interface show blue db
  asterctl interface show blue db -o libvirt >db.xml    # for `virsh attach-device`
  asterctl interface show blue db -o cloud-init >network-config")]
pub struct Show {
    #[command(flatten)]
    named: Named,

    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = InterfaceFormat::Table)]
    output: InterfaceFormat,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum InterfaceFormat {
    /// Human-readable text
    Table,
    /// Stable format for programs, versioned by `api`
    Json,
    /// The JSON document as YAML
    Yaml,
    /// An element for a domain of libvirt
    Libvirt,
    /// The command that adds it to a VM of Proxmox VE
    Proxmox,
    /// The command that adds it to a VM of XCP-ng
    Xe,
    /// A network configuration with its address, for a guest that must boot without DHCP
    CloudInit,
}

impl Show {
    async fn run(self, context: &mut Context) -> Result<()> {
        let (index, network, shown) = self.named.read(context).await?;
        let (item, mac) = (|format| output::item(format, Some(index), &shown), &shown.interface.mac);
        output::data(&match self.output {
            InterfaceFormat::Table => item(Format::Table)?,
            InterfaceFormat::Json => item(Format::Json)?,
            InterfaceFormat::Yaml => item(Format::Yaml)?,
            InterfaceFormat::Libvirt => attach::libvirt_interface(&network, mac)?,
            InterfaceFormat::Proxmox => attach::proxmox(&network, Some(mac))?,
            InterfaceFormat::Xe => attach::xe(&network, mac)?,
            InterfaceFormat::CloudInit => attach::cloud_init(&network, &shown)?,
        })
    }
}

/// Remove a declared interface. A VM that has its MAC address loses the name and the tags.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  asterctl interface remove blue db")]
pub struct Remove {
    #[command(flatten)]
    named: Named,

    #[command(flatten)]
    write: WriteArgs,
}

impl Named {
    async fn change(
        &self,
        context: &mut Context,
        write: &WriteArgs,
        change: Option<InterfaceChange>,
        verb: &str,
    ) -> Result<()> {
        let Self { network, name } = self;
        let change =
            NetworkChange { interfaces: [(name.clone(), change)].into(), ..NetworkChange::default() };
        let operation = Operation::UpdateNetwork { network: network.clone(), change };
        context.write(write, &operation, format!("interface {name} of network {network} {verb}")).await
    }

    /// The log index, the network and the interface.
    async fn read(&self, context: &mut Context) -> Result<(u64, NetworkView, InterfaceView)> {
        let (index, mut network) = read_network(context, &self.network).await?;
        let Some((name, interface)) = network.interfaces.remove_entry(self.name.as_str()) else {
            let Self { network, name } = self;
            let what = format!(
                "network `{network}` has no interface `{name}`; see `asterctl interface list {network}`"
            );
            return Err(Failure::local(Class::NotFound, what).into());
        };
        Ok((index, network, InterfaceView { name, interface }))
    }
}

async fn read_network(context: &mut Context, network: &Name) -> Result<(u64, NetworkView)> {
    let request = v1::ListNetworksRequest { network: Some(network.to_string()), ..Default::default() };
    let answer = context.client.call(request).await?;
    Ok((index_of(answer.mark), only(answer.networks)?.into()))
}
