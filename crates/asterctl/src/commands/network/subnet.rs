//! The options of `network create` and `network update` that describe a subnet.

use std::{collections::BTreeMap, net::Ipv4Addr};

use anyhow::Result;
use asterism_model::{
    addresses::{AddressRange, Subnet, SubnetChange},
    firewall::{Prefix, Selector},
};
use clap::Args;

use crate::exit::usage;

#[derive(Debug, Args)]
pub struct SubnetArgs {
    /// IPv4 subnet in which each VM gets an address and the MTU by DHCP. For example: 192.168.7.0/24
    #[arg(long, value_name = "PREFIX")]
    subnet: Option<Prefix>,

    /// The addresses of the subnet that VMs get without a pin [default: all]
    #[arg(long, value_name = "FIRST-LAST")]
    range: Option<AddressRange>,

    /// Default route that the VMs get: the address of a router VM in the subnet
    #[arg(long, value_name = "ADDRESS")]
    router: Option<Ipv4Addr>,

    /// DNS server that the VMs get. Repeat for up to three; they replace the earlier ones
    #[arg(long, value_name = "ADDRESS")]
    dns: Vec<Ipv4Addr>,

    /// Give this address to a VM, which is vm:NAME or mac:ADDRESS. Repeat for more VMs
    #[arg(long = "pin", value_name = "VM=ADDRESS", value_parser = pin)]
    pins: Vec<(Selector, Ipv4Addr)>,
}

#[derive(Debug, Args)]
pub struct SubnetRemovals {
    /// Remove the subnet. Running VMs keep their addresses until they restart
    #[arg(long, conflicts_with_all = ["SubnetArgs", "no_range", "no_router", "no_dns", "no_pins"])]
    no_subnet: bool,

    /// Hand out the whole subnet again
    #[arg(long, conflicts_with = "range")]
    no_range: bool,

    /// Give the VMs no default route
    #[arg(long, conflicts_with = "router")]
    no_router: bool,

    /// Give the VMs no DNS server
    #[arg(long, conflicts_with = "dns")]
    no_dns: bool,

    /// VM whose pin to remove. It keeps its address if that is in the range
    #[arg(long = "no-pin", value_name = "VM")]
    no_pins: Vec<Selector>,
}

impl SubnetArgs {
    /// The subnet of a new network.
    pub fn subnet(&self) -> Result<Option<Box<Subnet>>> {
        let change = self.change(&[])?;
        if change == SubnetChange::default() {
            return Ok(None);
        }
        let missing = |_| usage("--range, --router, --dns and --pin need --subnet, such as 192.168.7.0/24");
        change.applied_to(None).map(|it| Some(it.into())).map_err(missing)
    }

    /// The value of [`asterism_model::NetworkChange::subnet`].
    pub fn with(&self, removals: &SubnetRemovals) -> Result<Option<Option<Box<SubnetChange>>>> {
        let mut change = self.change(&removals.no_pins)?;
        change.range = change.range.or(removals.no_range.then_some(None));
        change.router = change.router.or(removals.no_router.then_some(None));
        change.dns = change.dns.or(removals.no_dns.then(Vec::new));
        Ok((change != SubnetChange::default())
            .then(|| Some(change.into()))
            .or(removals.no_subnet.then_some(None)))
    }

    fn change(&self, no_pins: &[Selector]) -> Result<SubnetChange> {
        let set = self.pins.iter().map(|(vm, address)| (vm, Some(*address)));
        let mut pins = BTreeMap::new();
        for (vm, address) in set.chain(no_pins.iter().map(|vm| (vm, None))) {
            if pins.insert(vm.clone(), address).is_some() {
                return Err(usage(format!("--pin: `{vm}` is given twice; expected each VM once")));
            }
        }
        Ok(SubnetChange {
            prefix: self.subnet,
            range: self.range.map(Some),
            router: self.router.map(Some),
            dns: (!self.dns.is_empty()).then(|| self.dns.clone()),
            pins,
        })
    }
}

fn pin(text: &str) -> Result<(Selector, Ipv4Addr), String> {
    let expected = "expected vm:NAME=ADDRESS or mac:MAC=ADDRESS, as in vm:db=192.168.7.2";
    let (vm, address) = text.rsplit_once('=').ok_or(expected)?;
    vm.parse().ok().zip(address.parse().ok()).ok_or_else(|| expected.into())
}
