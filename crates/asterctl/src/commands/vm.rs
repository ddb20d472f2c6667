//! `asterctl vm`

use std::collections::BTreeSet;

use anyhow::Result;
use asterism_api::{Class, Failure, v1};
use asterism_model::{HostRef, Name};
use clap::{Args, Subcommand};

use crate::{
    context::Context,
    output::{self, Format, OutputArgs, VmFormat, hosts_file},
    view::{index_of, vm::VmView, vm_details::VmDetailsView},
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    List(List),
    Find(Find),
    Show(Show),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::List(verb) => verb.run(context).await,
            Self::Find(verb) => verb.run(context).await,
            Self::Show(verb) => verb.run(context).await,
        }
    }
}

/// List the interfaces of VMs on private networks.
///
/// Shows each port as its host reports it, with the VM data from XCP-ng, libvirt, OpenStack or Proxmox VE.
/// Halted VMs are not listed. In a subnet, ADDRESSES has the address that the guest uses. SENT and RECEIVED
/// are measured from the first call on, and appear after 5 s.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl vm list
  asterctl vm list --network blue
  asterctl vm list --network blue -o hosts
  asterctl vm list --host p1/a -o json | jq -r '.items[].mac'")]
pub struct List {
    /// Show only VMs on this network
    #[arg(long)]
    network: Option<Name>,

    /// Show only VMs on this host
    #[arg(long, value_name = "POOL/HOST")]
    host: Option<HostRef>,

    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = VmFormat::Table)]
    output: VmFormat,
}

impl List {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListVmsRequest {
            network: self.network.as_ref().map(Name::to_string),
            host: self.host.as_ref().map(HostRef::to_string),
            ..Default::default()
        };
        let (index, vms) = fetch(context, request).await?;
        let vms = Vec::from_iter(vms.into_iter().map(VmView::from));
        output::data(&match self.output {
            VmFormat::Table => output::list(Format::Table, index, &vms)?,
            VmFormat::Json => output::list(Format::Json, index, &vms)?,
            VmFormat::Yaml => output::list(Format::Yaml, index, &vms)?,
            VmFormat::Hosts => self.hosts_file(context, &vms).await?,
        })
    }

    async fn hosts_file(&self, context: &mut Context, vms: &[VmView]) -> Result<String> {
        let request = v1::ListNetworksRequest {
            network: self.network.as_ref().map(Name::to_string),
            ..Default::default()
        };
        let networks = context.client.call(request).await?.networks.into_iter();
        let domains = networks.filter_map(|network| Some((network.name, network.subnet?.domain?))).collect();
        let (text, shared) = hosts_file::lines(vms, &domains);
        output::warnings(&Vec::from_iter(shared.iter().map(|name| format!("several VMs are called {name}"))));
        Ok(text)
    }
}

/// Find the network and the host of a VM.
///
/// Names are known in XCP-ng pools, and for declared interfaces. IP addresses are known from a subnet, or
/// from guest tools in such pools.
///
/// A VM on a silent host is marked `last seen`, and the port of a crashed one `no device`.
///
/// Exit code 4: no such VM is known on a private network.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl vm find web
  asterctl vm find 192.168.7.2
  asterctl vm find 0a:00:00:00:00:01
  asterctl vm find vif12.0 -o json | jq -r '.items[] | .host'")]
pub struct Find {
    /// VM name or uuid, MAC or IP address, interface uuid, port or POOL/HOST/PORT
    #[arg(value_name = "VM")]
    vm: String,

    #[command(flatten)]
    output: OutputArgs,
}

impl Find {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListVmsRequest { find: Some(self.vm.clone()), ..Default::default() };
        let (index, vms) = fetch(context, request).await?;
        let vms = Vec::from_iter(vms.into_iter().map(VmView::from));
        output::data(&output::list(self.output.output, index, &vms)?)?;
        if vms.is_empty() { Err(not_found(&self.vm)) } else { Ok(()) }
    }
}

/// Show why a VM has no network.
///
/// Shows each interface of the VM: its port, its assigned address and the one in use, its last DHCP answer,
/// its traffic, the rules that can match it, what the firewall has refused and dropped, its problems, and the
/// command for a capture.
///
/// Exit code 4: no such VM is known on a private network.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl vm show web
  asterctl vm show 192.168.7.2 -o json | jq -r '.items[].problems[].text'")]
pub struct Show {
    /// VM name or uuid, MAC or IP address, interface uuid, port or POOL/HOST/PORT
    #[arg(value_name = "VM")]
    vm: String,

    #[command(flatten)]
    output: OutputArgs,
}

impl Show {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListVmsRequest { find: Some(self.vm.clone()), ..Default::default() };
        let (index, interfaces) = fetch(context, request).await?;
        let mut details = Vec::new();
        for network in BTreeSet::from_iter(interfaces.iter().map(|it| it.network.clone())) {
            // Only a verification of everything has the VMs of deleted networks.
            let existing = Some(network.clone()).filter(|it| !it.is_empty());
            let found = context.client.call(v1::VerifyRequest { network: existing.clone() }).await?;
            let firewall = match existing {
                Some(network) => firewall_of(context, network).await?,
                None => None,
            };
            let here = interfaces.iter().filter(|it| it.network == network);
            details.extend(here.map(|it| VmDetailsView::of(it.clone(), &found, firewall.as_ref())));
        }
        if details.is_empty() {
            return Err(not_found(&self.vm));
        }
        output::data(&output::series(self.output.output, index, &details)?)
    }
}

async fn firewall_of(context: &mut Context, network: String) -> Result<Option<v1::Firewall>> {
    match context.client.call(v1::GetFirewallRequest { network }).await {
        Err(failure) if failure.class == Class::NotFound => Ok(None),
        firewall => Ok(Some(firewall?)),
    }
}

fn not_found(vm: &str) -> anyhow::Error {
    Failure::local(Class::NotFound, format!("no running VM `{vm}` is on a private network")).into()
}

/// Returns the log index and the interfaces, and warns of the hosts whose VMs are missing.
async fn fetch(context: &mut Context, request: v1::ListVmsRequest) -> Result<(u64, Vec<v1::VmInterface>)> {
    let answer = context.client.call(request).await?;
    if !answer.silent_hosts.is_empty() {
        let hosts = answer.silent_hosts.join(", ");
        output::notice(&format!(
            "warning: no answer from {hosts}: VMs on these hosts are missing, or shown as last seen"
        ));
    }
    output::warnings(&answer.stranded);
    Ok((index_of(answer.mark), answer.interfaces))
}
