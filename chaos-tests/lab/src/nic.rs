//! A VM's NIC: `eth0` in the guest, and a port on each host that has one for it.
//!
//! A migrating VM has ports on two hosts, and runs behind one of them or, while it pauses, behind none. So a
//! namespace between guest and hosts passes the frames on. The guest sees no change of its link.
//!
//! ```text
//!  guest         namespace of the NIC        hosts
//!  eth0 ---- guest <== nftables ==> leg1 ---- port on the old host
//!                                   leg2 ---- port on the new host
//! ```

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::{error::Result, netns::Netns, tool::Tool, vm::Cidr};

/// Packets queued per unresolved neighbour. The default fills a socket's whole send buffer, so one dead VM
/// would block all sends until the kernel gives up on it.
const WAITING_FOR_NEIGHBOUR: u8 = 4;
/// The devices in between limit no frame; only `eth0` and the ports do.
const MTU_MAX: u16 = u16::MAX;
/// The kernel takes up to a second to start a link whose two ends have the same index. No host has this
/// many devices.
const FIRST_INDEX: u32 = 1_000_000;

#[derive(Debug)]
pub(crate) struct Nic {
    mac: String,
    mtu: u16,
    netns: Netns,
    ports: Mutex<Ports>,
}

#[derive(Debug, Default)]
struct Ports {
    present: Vec<Port>,
    made: u32,
}

/// A device of a host, whose peer is a leg.
#[derive(Debug)]
struct Port {
    host: Netns,
    device: String,
    leg: String,
}

impl Port {
    fn is(&self, host: &Netns, device: &str) -> bool {
        self.host.name() == host.name() && self.device == device
    }
}

impl Nic {
    /// Creates the guest's `eth0`, without a port.
    pub fn build(vm: &Netns, mac: String, cidr: Cidr, mtu: u16) -> Result<Self> {
        let netns = Netns::create(&format!("nic-{}", vm.name()))?;
        let lines = format!(
            "link add eth0 index {FIRST_INDEX} mtu {mtu} address {mac} type veth \
             peer name guest mtu {MTU_MAX} netns {}\n\
             addr add {cidr} broadcast {} dev eth0\nlink set eth0 up\n\
             ntable change name arp_cache dev eth0 queue {WAITING_FOR_NEIGHBOUR}\n",
            netns.name(),
            cidr.broadcast()
        );
        // No hardware computes offloaded checksums here: pings would pass, but TCP would hang.
        let no_offload = Tool::new("ethtool").args(["-K", "eth0", "tx", "off"]).inside(vm);
        match vm.ip("creating the NIC", lines).and_then(|()| no_offload.run("turning offload off")) {
            Ok(_) => Ok(Self { mac, mtu, netns, ports: Mutex::default() }),
            Err(error) => netns.remove().and(Err(error)),
        }
    }

    /// Removes the ports, and frees the name.
    pub fn discard(&self) -> Result<()> {
        for port in self.ports().present.drain(..) {
            self.remove(&port)?;
        }
        self.netns.clone().remove()
    }

    pub fn mac(&self) -> &str {
        &self.mac
    }

    /// Creates a port on a host, unless it is there. No frame passes it yet.
    pub fn add_port(&self, host: &Netns, device: &str, has_link: bool) -> Result<()> {
        let leg = self.leg(host, device)?;
        if has_link { self.netns.ip("starting a link", format!("link set {leg} up\n")) } else { Ok(()) }
    }

    /// Lets the guest run behind this port, and behind no other. Creates the port if it is missing.
    pub fn connect(&self, host: &Netns, device: &str) -> Result<()> {
        let leg = self.leg(host, device)?;
        self.netns.ip("starting a link", format!("link set guest up\nlink set {leg} up\n"))?;
        let pass = |from: &str, to: &str| {
            format!(
                "chain from_{from} {{ type filter hook ingress device {from} priority 0; fwd to {to}; }}\n"
            )
        };
        self.set_rules(&format!("table netdev nic {{\n{}{}}}\n", pass("guest", &leg), pass(&leg, "guest")))
    }

    /// Drops all frames from and to the guest. Its ports keep their links.
    pub fn pause(&self) -> Result<()> {
        self.set_rules("")
    }

    /// The names of its ports on a host, the newest last.
    pub fn ports_on(&self, host: &Netns) -> Vec<String> {
        let ports = self.ports();
        let there = ports.present.iter().filter(|port| port.host.name() == host.name());
        there.map(|port| port.device.clone()).collect()
    }

    /// Removes a port's device, if it is there.
    pub fn remove_port(&self, host: &Netns, device: &str) -> Result<()> {
        let mut ports = self.ports();
        let Some(position) = ports.present.iter().position(|port| port.is(host, device)) else {
            return Ok(());
        };
        self.remove(&ports.present.remove(position))
    }

    fn remove(&self, port: &Port) -> Result<()> {
        self.netns.ip("removing a VM's port", format!("link del {}\n", port.leg))
    }

    /// The leg of a port. Creates both if they are missing.
    fn leg(&self, host: &Netns, device: &str) -> Result<String> {
        let mut ports = self.ports();
        if let Some(port) = ports.present.iter().find(|port| port.is(host, device)) {
            return Ok(port.leg.clone());
        }
        ports.made += 1;
        let (leg, index, mtu) = (format!("leg{}", ports.made), FIRST_INDEX + ports.made, self.mtu);
        let line = format!(
            "link add {leg} index {index} mtu {MTU_MAX} type veth peer name {device} mtu {mtu} netns {}\n",
            host.name()
        );
        self.netns.ip("creating a VM's port", line)?;
        ports.present.push(Port { host: host.clone(), device: device.to_owned(), leg: leg.clone() });
        host.ip("bringing up a VM's port", format!("link set {device} up\n")).map(|()| leg)
    }

    fn set_rules(&self, rules: &str) -> Result<()> {
        let tool = Tool::new("nft").args(["-f", "-"]).inside(&self.netns);
        tool.input(format!("flush ruleset\n{rules}")).run("connecting a VM to its port").map(drop)
    }

    fn ports(&self) -> MutexGuard<'_, Ports> {
        self.ports.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
