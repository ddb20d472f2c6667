//! The options of `network create` and `network update` that describe a subnet.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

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

    /// Default route that the VMs get: a router VM, or the router behind the gateway
    #[arg(long, value_name = "ADDRESS")]
    router: Option<Ipv4Addr>,

    /// DNS server that the VMs get. Repeat for up to three; they replace the earlier ones
    #[arg(long, value_name = "ADDRESS")]
    dns: Vec<Ipv4Addr>,

    /// Give this address to a VM, which is vm:NAME or mac:ADDRESS. Repeat for more VMs
    #[arg(long = "pin", value_name = "VM=ADDRESS", value_parser = pin)]
    pins: Vec<(Selector, Ipv4Addr)>,

    /// DNS domain that the VMs get. With one, each VM that has a name also gets that as its host name
    #[arg(long, value_name = "DOMAIN")]
    domain: Option<String>,

    /// Static route that the VMs get. Repeat for up to eight; they replace the earlier ones
    #[arg(long = "route", value_name = "PREFIX=ROUTER", value_parser = route)]
    routes: Vec<(Prefix, Ipv4Addr)>,

    /// VMs that get no default route: vm:NAME, tag:TAG or mac:ADDRESS. Repeat for more; they replace the
    /// earlier ones
    #[arg(long, value_name = "SELECTOR")]
    unrouted: Vec<Selector>,

    /// Address or prefix that only a pin gives to a VM, such as a virtual address. Repeat for more; they
    /// replace the earlier ones
    #[arg(long = "reserve", value_name = "ADDRESS")]
    reserved: Vec<Prefix>,

    /// File or URL that VMs load when they boot from the network
    #[arg(long, value_name = "FILE")]
    boot_file: Option<String>,

    /// TFTP server that has the boot file
    #[arg(long, value_name = "ADDRESS")]
    boot_server: Option<Ipv4Addr>,
}

#[derive(Debug, Args)]
pub struct SubnetRemovals {
    /// Remove the subnet. Running VMs keep their addresses until they restart, or another DHCP server answers
    #[arg(long, conflicts_with_all = [
        "SubnetArgs", "no_range", "no_router", "no_dns", "no_pins", "no_domain", "no_routes", "no_unrouted",
        "no_reserved", "no_boot",
    ])]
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

    /// VM whose pin to remove. Within a day, it returns to its former address; later, it keeps one in the
    /// range
    #[arg(long = "no-pin", value_name = "VM")]
    no_pins: Vec<Selector>,

    /// Give the VMs no domain and no host names
    #[arg(long, conflicts_with = "domain")]
    no_domain: bool,

    /// Give the VMs no static routes
    #[arg(long, conflicts_with = "routes")]
    no_routes: bool,

    /// Give all VMs the default route again
    #[arg(long, conflicts_with = "unrouted")]
    no_unrouted: bool,

    /// Reserve no addresses
    #[arg(long = "no-reserve", conflicts_with = "reserved")]
    no_reserved: bool,

    /// Remove the boot file and its server
    #[arg(long, conflicts_with_all = ["boot_file", "boot_server"])]
    no_boot: bool,
}

impl SubnetArgs {
    /// The subnet of a new network.
    pub fn subnet(&self) -> Result<Option<Box<Subnet>>> {
        let change = self.change(&[])?;
        if change == SubnetChange::default() {
            return Ok(None);
        }
        let missing = |_| usage("the options of a subnet need --subnet, such as 192.168.7.0/24");
        change.applied_to(None).map(|it| Some(it.into())).map_err(missing)
    }

    /// The value of [`asterism_model::NetworkChange::subnet`].
    pub fn with(&self, removals: &SubnetRemovals) -> Result<Option<Option<Box<SubnetChange>>>> {
        let mut change = self.change(&removals.no_pins)?;
        change.range = change.range.or(removals.no_range.then_some(None));
        change.router = change.router.or(removals.no_router.then_some(None));
        change.dns = change.dns.or(removals.no_dns.then(Vec::new));
        change.domain = change.domain.or(removals.no_domain.then_some(None));
        change.routes = change.routes.or(removals.no_routes.then(BTreeMap::new));
        change.unrouted = change.unrouted.or(removals.no_unrouted.then(BTreeSet::new));
        change.reserved = change.reserved.or(removals.no_reserved.then(BTreeSet::new));
        change.boot_file = change.boot_file.or(removals.no_boot.then_some(None));
        change.boot_server = change.boot_server.or(removals.no_boot.then_some(None));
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
        let mut routes = BTreeMap::new();
        if let Some((prefix, _)) =
            self.routes.iter().find(|(prefix, router)| routes.insert(*prefix, *router).is_some())
        {
            return Err(usage(format!("--route: {prefix} is given twice; expected each prefix once")));
        }
        Ok(SubnetChange {
            prefix: self.subnet,
            range: self.range.map(Some),
            router: self.router.map(Some),
            dns: (!self.dns.is_empty()).then(|| self.dns.clone()),
            pins,
            domain: self.domain.clone().map(Some),
            routes: Some(routes).filter(|it| !it.is_empty()),
            unrouted: (!self.unrouted.is_empty()).then(|| self.unrouted.iter().cloned().collect()),
            reserved: (!self.reserved.is_empty()).then(|| self.reserved.iter().copied().collect()),
            boot_file: self.boot_file.clone().map(Some),
            boot_server: self.boot_server.map(Some),
        })
    }
}

fn pin(text: &str) -> Result<(Selector, Ipv4Addr), String> {
    let expected = "expected vm:NAME=ADDRESS or mac:MAC=ADDRESS, as in vm:db=192.168.7.2";
    let (vm, address) = text.rsplit_once('=').ok_or(expected)?;
    vm.parse().ok().zip(address.parse().ok()).ok_or_else(|| expected.into())
}

fn route(text: &str) -> Result<(Prefix, Ipv4Addr), String> {
    let expected = "expected PREFIX=ROUTER, as in 10.9.0.0/16=192.168.7.1";
    let (prefix, router) = text.split_once('=').ok_or(expected)?;
    Ok((prefix.parse()?, router.parse().or(Err(expected))?))
}
