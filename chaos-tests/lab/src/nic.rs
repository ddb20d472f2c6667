//! A VM's NIC: a veth pair with `eth0` in the VM and a host end that moves between namespaces.

use std::{
    fs, io,
    sync::{Mutex, MutexGuard, PoisonError},
};

use crate::{
    error::{LabError, Result},
    netns::Netns,
    tool::Tool,
    vm::Cidr,
};

/// The name of the host's end before it was plugged in anywhere.
const UNPLUGGED: &str = "unplugged";

/// Packets queued per unresolved neighbour. The default fills a socket's whole send buffer, so one dead VM
/// would block all sends until the kernel gives up on it.
const WAITING_FOR_NEIGHBOUR: u8 = 4;

/// Whether ARP entries are dropped when the link goes down; Linux 5.16 and later.
const KEEP_NEIGHBOURS: &str = "/proc/sys/net/ipv4/conf/eth0/arp_evict_nocarrier";

/// A pair of virtual Ethernet devices, one of them the VM's.
#[derive(Debug)]
pub(crate) struct Nic {
    mac: String,
    /// Where the host's end is.
    end: Mutex<End>,
}

#[derive(Clone, Debug)]
struct End {
    netns: Netns,
    device: String,
}

impl Nic {
    /// Creates the pair with both ends in the VM's namespace.
    pub fn build(vm: &Netns, mac: String, cidr: Cidr, mtu: u16) -> Result<Self> {
        let lines = format!(
            "link add eth0 mtu {mtu} address {mac} type veth peer name {UNPLUGGED} mtu {mtu}\n\
             addr add {cidr} broadcast {} dev eth0\nlink set eth0 up\n\
             ntable change name arp_cache dev eth0 queue {WAITING_FOR_NEIGHBOUR}\n",
            cidr.broadcast()
        );
        vm.ip("creating the NIC", lines)?;
        // No hardware computes offloaded checksums here: pings would pass, but TCP would hang.
        Tool::new("ethtool").args(["-K", "eth0", "tx", "off"]).inside(vm).run("turning offload off")?;
        // A real guest keeps its ARP cache during migration. Here the link drops, which would flush the
        // cache.
        match vm.enter(|| fs::write(KEEP_NEIGHBOURS, "0")).and_then(|written| written) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(LabError::io(format!("writing {KEEP_NEIGHBOURS}"), error));
            }
            // On an older kernel a moved VM resolves its peers again, which can take a second.
            Ok(()) | Err(_) => {}
        }
        let end = End { netns: vm.clone(), device: UNPLUGGED.to_owned() };
        Ok(Self { mac, end: Mutex::new(end) })
    }

    pub fn mac(&self) -> &str {
        &self.mac
    }

    /// Moves the host end into a namespace, renames it and sets it up.
    pub fn move_to(&self, netns: &Netns, device: &str) -> Result<()> {
        let mut end = self.end();
        if (end.netns.name(), end.device.as_str()) != (netns.name(), device) {
            let line = if end.netns.name() == netns.name() {
                format!("link set {} down\nlink set {} name {device}\n", end.device, end.device)
            } else {
                format!("link set {} netns {} name {device}\n", end.device, netns.name())
            };
            end.netns.ip("moving a NIC", line)?;
            *end = End { netns: netns.clone(), device: device.to_owned() };
        }
        netns.ip("bringing up a VM's port", format!("link set {device} up\n"))
    }

    fn end(&self) -> MutexGuard<'_, End> {
        self.end.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
