//! VLANs of the site with one machine on each, for gateways.
//!
//! The fabric's bridge is the physical switch. A machine is a VM behind an access port of a switch that no
//! controller knows. That switch also counts the frames that no gateway may send.

use std::time::Duration;

use asterism_xapi_sim::{InterfaceSpec, Value};

use super::Lab;
use crate::{
    address::{HostName, POOLS_MAX},
    error::{LabError, Result},
    host::{BridgeRef, Host, OvsdbListen, SITE_BRIDGE, SITE_NIC},
    vm::{Cidr, Vm, VmSpec},
    wait,
};

/// The machine's name, and the label of the VLAN's network in a XAPI pool.
pub const OFFICE: &str = "office";
pub const TAG: u16 = 120;
const READ_DEADLINE: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(crate) struct Vlan {
    switch: Host,
    /// The first one is [`OFFICE`].
    machines: Vec<Vm>,
}

impl Lab {
    /// Gives the hosts of a pool a NIC with VLAN 120, and starts the machine [`OFFICE`] there. Probes count
    /// it among the VMs of `network`. Returns the argument for `--gateway`.
    ///
    /// # Errors
    /// When the laboratory has a VLAN already, or a program fails.
    pub fn add_vlan(&mut self, pool: u8, network: &str, cidr: Cidr) -> Result<String> {
        let name = HostName::new(POOLS_MAX + 4, 1);
        let switch = Host::build(name, &self.fabric, &self.dir.join(OFFICE), OvsdbListen::Tcp)?;
        switch.join_site(&self.fabric)?;
        for flow in
            ["priority=3,cookie=1,dl_dst=01:80:c2:00:00:00,actions=drop", "priority=1,cookie=1,actions=drop"]
        {
            switch.ofctl("add-flow", SITE_BRIDGE, &format!("in_port={SITE_NIC},{flow}"))?;
        }
        self.vlan = Some(Vlan { switch, machines: Vec::new() });
        self.add_site_machine(OFFICE, TAG, network, cidr)?;
        for host in self.hosts.values().filter(|host| host.name().pool == pool) {
            host.join_site(&self.fabric)?;
            let Some(xapi) = self.xapi.get(&pool).map(|pool| pool.simulator()) else { continue };
            let nic =
                InterfaceSpec { device: SITE_NIC.into(), network: "site".into(), address: None, mtu: 1500 };
            xapi.add_interface(&host.name().host_name(), &nic);
            xapi.add_vlan(&host.name().host_name(), &nic.network, TAG.into(), OFFICE).map_err(|error| {
                LabError::Xapi { what: "creating a VLAN".into(), source: Box::new(error) }
            })?;
        }
        Ok(self.gateway(pool))
    }

    /// Starts a machine on a VLAN of its own. Probes count it among the VMs of `network`.
    ///
    /// # Errors
    /// When [`Lab::add_vlan`] has not built the site, or a program fails.
    pub fn add_site_machine(&mut self, name: &str, tag: u16, network: &str, cidr: Cidr) -> Result<()> {
        let Some(Vlan { switch, machines }) = &mut self.vlan else {
            return Err(LabError::Invalid { what: "the laboratory has no site".into() });
        };
        switch.vsctl().run(&format!("add-br {name} {SITE_BRIDGE} {tag}"))?;
        switch.ofctl(
            "add-flow",
            SITE_BRIDGE,
            &format!("in_port={SITE_NIC},priority=2,dl_vlan={tag},actions=normal"),
        )?;
        let spec = VmSpec::new(network, BridgeRef::Named(name.into()), switch.name());
        let number = u16::MAX - u16::try_from(machines.len()).unwrap_or_default();
        let machine = Vm::build(VmSpec { name: name.into(), cidr, ..spec }, number)?;
        machine.plug(switch)?;
        machines.push(machine);
        Ok(())
    }

    /// Gives the network [`OFFICE`] of a XAPI pool another VLAN, host by host. Returns its bridge.
    ///
    /// # Errors
    /// When the pool refuses a call.
    pub fn retag_vlan(&self, pool: u8, tag: u16) -> Result<String> {
        let xapi = self.xapi(pool)?.simulator();
        for host in self.hosts.keys().filter(|host| host.pool == pool).map(|host| host.host_name()) {
            xapi.remove_vlan(&host, OFFICE)
                .and_then(|()| xapi.add_vlan(&host, "site", tag.into(), OFFICE))
                .and_then(|()| xapi.call("PIF.plug", vec![Value::text(xapi.pif(&host, OFFICE))]))
                .map_err(|error| LabError::Xapi {
                    what: "replacing a VLAN".into(),
                    source: Box::new(error),
                })?;
        }
        let network = xapi.network(OFFICE);
        Ok(xapi.database().text("network", &network, "bridge").to_owned())
    }

    /// The argument of `--gateway` for the VLAN.
    pub fn gateway(&self, pool: u8) -> String {
        match self.is_behind_xapi(pool) {
            true => format!("p{pool}:network={OFFICE}"),
            false => format!("p{pool}:{SITE_BRIDGE},vlan={TAG}"),
        }
    }

    /// Gives a network this [gateway](Lab::gateway), and waits until it is verified. The leader refuses a new
    /// VLAN of a XAPI pool until it has read the pool's event, so the preview must pass first.
    ///
    /// # Errors
    /// When the leader keeps refusing the gateway, or it does not work.
    pub fn add_gateway(&self, network: &str, gateway: &str) -> Result<()> {
        const WOULD_CHANGE: i32 = 10;
        wait::until(format!("the leader accepts the gateway {gateway}"), READ_DEADLINE, || {
            let preview =
                self.asterctl(&["network", "update", network, "--gateway", gateway, "--dry-run"])?;
            if preview.code() == WOULD_CHANGE { Ok(()) } else { Err(preview.stderr) }
        })?;
        self.ctl(&format!("network update {network} --gateway {gateway} --yes --wait verified")).map(drop)
    }

    /// The machine on the VLAN, if there is one.
    pub fn office(&self) -> Option<&Vm> {
        self.site_machines().next()
    }

    /// The machines on all VLANs.
    pub fn site_machines(&self) -> impl Iterator<Item = &Vm> {
        self.vlan.iter().flat_map(|vlan| &vlan.machines)
    }

    /// How many BPDUs and frames outside of its VLANs the site has received.
    ///
    /// # Errors
    /// When its switch does not answer.
    pub fn stray_frames(&self) -> Result<u64> {
        let Some(vlan) = &self.vlan else { return Ok(0) };
        let text = vlan.switch.ofctl("dump-aggregate", SITE_BRIDGE, "cookie=1/-1")?;
        let count = text.split_whitespace().find_map(|word| word.strip_prefix("packet_count=")?.parse().ok());
        count.ok_or(LabError::Unreadable { what: "ovs-ofctl dump-aggregate".into(), problem: text })
    }
}
