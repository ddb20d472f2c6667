//! Injects and repairs faults of hosts, links and controller connectivity.

use std::net::Ipv4Addr;

use super::Lab;
use crate::{
    address::{self, HostName},
    error::Result,
    fabric::{Defect, Loss, Underlay},
    host::Daemons,
};

impl Lab {
    /// Simulates a power failure. The links go down before the daemons are killed, because a machine without
    /// power closes no connections.
    ///
    /// # Errors
    /// When there is no such host.
    pub fn kill_host(&mut self, name: HostName) -> Result<()> {
        Underlay::BOTH.into_iter().try_for_each(|underlay| self.cut(name, underlay))?;
        self.host_mut(name)?.kill();
        if let Some(pool) = self.xapi.get(&name.pool) {
            pool.simulator().crash_host(&name.host_name());
        }
        Ok(())
    }

    /// Kills hosts at once. They all lose their tunnels first, because killing a switch takes a while.
    ///
    /// # Errors
    /// When there is no such host.
    pub fn kill_hosts(&mut self, names: &[HostName]) -> Result<()> {
        names.iter().try_for_each(|name| self.cut(*name, Underlay::Transport))?;
        names.iter().try_for_each(|name| self.kill_host(*name))
    }

    /// Restarts a dead host with its old database. A host of a XAPI pool keeps its database in memory and so
    /// restarts with an empty one.
    ///
    /// # Errors
    /// When it is not dead, or does not start.
    pub fn revive_host(&mut self, name: HostName) -> Result<()> {
        if self.xapi.contains_key(&name.pool) {
            return self.boot(name);
        }
        Underlay::BOTH.into_iter().try_for_each(|underlay| self.restore(name, underlay))?;
        self.host_mut(name)?.start()
    }

    /// A host reboots as XCP-ng does: its database comes back empty but for the transport bridge. Its VMs
    /// stay unplugged until [`Lab::replug_vms`].
    ///
    /// # Errors
    /// When it does not come back.
    pub fn reboot_host(&mut self, name: HostName) -> Result<()> {
        if let Some(pool) = self.xapi.get(&name.pool) {
            // An orderly shutdown notifies the pool first.
            pool.simulator().shut_down_host(&name.host_name());
        }
        Underlay::BOTH.into_iter().try_for_each(|underlay| self.cut(name, underlay))?;
        self.host_mut(name)?.kill();
        self.boot(name)
    }

    /// Ejects a host from its pool and stops its VMs. The host reboots as the master of its own pool, with
    /// the same password and an empty switch.
    ///
    /// # Errors
    /// When its pool is a static one, or it does not come back.
    pub fn eject_host(&mut self, name: HostName) -> Result<()> {
        self.unplug_vms(name)?;
        self.xapi(name.pool)?.simulator().eject_host(&name.host_name());
        self.host_mut(name)?.reboot()
    }

    /// Starts a host with an empty database. A XAPI pool then creates its bridges.
    fn boot(&mut self, name: HostName) -> Result<()> {
        Underlay::BOTH.into_iter().try_for_each(|underlay| self.restore(name, underlay))?;
        self.host_mut(name)?.reboot()?;
        if let Some(pool) = self.xapi.get(&name.pool) {
            pool.simulator().boot_host(&name.host_name());
        }
        Ok(())
    }

    /// # Errors
    /// When it is not running.
    pub fn freeze(&mut self, name: HostName, which: Daemons) -> Result<()> {
        self.host_mut(name)?.freeze(which)
    }

    /// # Errors
    /// When it is not frozen.
    pub fn thaw(&mut self, name: HostName) -> Result<()> {
        self.host_mut(name)?.thaw()
    }

    /// # Errors
    /// When it is not running, or the switch does not come back.
    pub fn restart_vswitchd(&mut self, name: HostName) -> Result<()> {
        self.host_mut(name)?.restart_vswitchd()
    }

    /// Pulls a cable of a host.
    ///
    /// # Errors
    /// When there is no such host.
    pub fn cut(&mut self, name: HostName, underlay: Underlay) -> Result<()> {
        self.fabric.pull(&self.node(&name.flat())?, underlay)
    }

    /// Reconnects a link and removes the host's drop rules.
    ///
    /// # Errors
    /// When there is no such host.
    pub fn restore(&mut self, name: HostName, underlay: Underlay) -> Result<()> {
        let node = self.node(&name.flat())?;
        self.fabric.end_losses(|loss| loss.touches(&node))?;
        self.fabric.put_back(&node, underlay)
    }

    /// Gives a host's transport port a defect, until [`Lab::restore`].
    ///
    /// # Errors
    /// When nftables fails.
    pub fn sicken(&mut self, host: HostName, defect: Defect) -> Result<()> {
        self.lose(Loss::Port { node: host.flat(), underlay: Underlay::Transport, defect })
    }

    /// Drops all transport packets between two hosts, in both directions.
    ///
    /// # Errors
    /// When nftables fails.
    pub fn cut_path(&mut self, one: HostName, other: HostName) -> Result<()> {
        path_losses(one, other).into_iter().try_for_each(|loss| self.lose(loss))
    }

    /// Undoes [`Lab::cut_path`].
    ///
    /// # Errors
    /// When nftables fails.
    pub fn restore_path(&mut self, one: HostName, other: HostName) -> Result<()> {
        self.end_losses(|loss| path_losses(one, other).contains(loss))
    }

    /// Adds a rule that drops frames while the links stay up.
    ///
    /// # Errors
    /// When nftables fails.
    pub fn lose(&mut self, loss: Loss) -> Result<()> {
        self.fabric.lose(loss)
    }

    /// Removes the drop rules that `which` selects.
    ///
    /// # Errors
    /// When nftables fails.
    pub fn end_losses(&mut self, which: impl Fn(&Loss) -> bool) -> Result<()> {
        self.fabric.end_losses(which)
    }

    /// Disconnects a controller from all other nodes.
    ///
    /// # Errors
    /// When there is no such controller.
    pub fn isolate_controller(&mut self, node: u8) -> Result<()> {
        self.fabric.pull(&self.node(&controller_node(node))?, Underlay::Management)
    }

    /// Partitions a controller from the other controllers in both directions. Hosts and the operator stay
    /// reachable.
    ///
    /// # Errors
    /// When there is no such controller.
    pub fn partition_controller(&mut self, node: u8) -> Result<()> {
        let parted = self.node(&controller_node(node))?;
        let others: Vec<u8> = self.controllers.keys().copied().filter(|other| *other != node).collect();
        for other in others {
            self.lose(silence(parted.clone(), address::controller(other)))?;
            self.lose(silence(controller_node(other), address::controller(node)))?;
        }
        Ok(())
    }

    /// Drops a controller's packets to the hosts. Its kernel keeps retransmitting unacknowledged data, so a
    /// write can be delayed for any length of time.
    ///
    /// # Errors
    /// When there is no such controller.
    pub fn hold_back_writes(&mut self, node: u8) -> Result<()> {
        let node = self.node(&controller_node(node))?;
        let hosts: Vec<HostName> = self.hosts.keys().copied().collect();
        hosts.into_iter().try_for_each(|host| self.lose(silence(node.clone(), host.management())))
    }

    /// Lets through what [`Lab::hold_back_writes`] held back.
    ///
    /// # Errors
    /// When nftables fails.
    pub fn release_writes(&mut self, node: u8) -> Result<()> {
        let hosts: Vec<HostName> = self.hosts.keys().copied().collect();
        let held: Vec<Loss> =
            hosts.iter().map(|host| silence(controller_node(node), host.management())).collect();
        self.end_losses(|loss| held.contains(loss))
    }

    /// Plugs a controller in again, and ends all losses from and to it.
    ///
    /// # Errors
    /// When there is no such controller.
    pub fn rejoin_controller(&mut self, node: u8) -> Result<()> {
        let name = self.node(&controller_node(node))?;
        let address = address::controller(node);
        self.fabric.end_losses(|loss| {
            loss.touches(&name) || matches!(loss, Loss::Between { to, .. } if *to == address)
        })?;
        self.fabric.put_back(&name, Underlay::Management)
    }
}

fn path_losses(one: HostName, other: HostName) -> [Loss; 2] {
    [(one, other), (other, one)].map(|(from, to)| Loss::Between {
        node: from.flat(),
        underlay: Underlay::Transport,
        to: to.transport(),
    })
}

fn controller_node(node: u8) -> String {
    format!("c{node}")
}

/// A rule that drops a node's frames to one management address.
fn silence(node: String, to: Ipv4Addr) -> Loss {
    Loss::Between { node, underlay: Underlay::Management, to }
}
