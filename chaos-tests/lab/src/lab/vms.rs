//! Creates and attaches VMs, in static and XAPI pools.

use std::collections::BTreeSet;

use asterism_model::ETHERNET_MTU;

use super::{Lab, unknown};
use crate::{
    address::HostName,
    answers::NetworkStatus,
    dhcp::Lease,
    error::{LabError, Result},
    frames::current_mac,
    host::{BridgeRef, HostState},
    parallel,
    vm::{BRIDGE_DEADLINE, Vm, VmSpec},
};

impl Lab {
    pub fn vms(&self) -> impl Iterator<Item = &Vm> {
        self.vms.values()
    }

    /// # Errors
    /// [`LabError::Unknown`] with the valid names.
    pub fn vm(&self, name: &str) -> Result<&Vm> {
        self.vms
            .get(name)
            .or_else(|| self.site_machines().find(|it| it.name() == name))
            .ok_or_else(|| unknown("VM", name, self.vms.keys()))
    }

    /// The VM by its name, for rules of a firewall. A static pool knows only the name of its port.
    pub fn selector(&self, vm: &Vm) -> String {
        if self.is_behind_xapi(vm.host().pool) {
            format!("vm:{}", vm.name())
        } else {
            format!("vm:{}", vm.port())
        }
    }

    /// Creates a VM and plugs it in; waits up to 60 s for its bridge, or for its pool to be able to start it.
    ///
    /// # Errors
    /// When the name, host or bridge is invalid.
    pub fn add_vm(&mut self, spec: VmSpec) -> Result<()> {
        self.add_vms([spec])
    }

    /// Like [`Lab::add_vm`], for several VMs at a time.
    ///
    /// # Errors
    /// The first error. The VMs that could be plugged in stay.
    pub fn add_vms(&mut self, specs: impl IntoIterator<Item = VmSpec>) -> Result<()> {
        let mut numbered = Vec::new();
        for spec in specs {
            if self.vms.contains_key(&spec.name) {
                return Err(LabError::Invalid { what: format!("VM {} already exists", spec.name) });
            }
            self.host(spec.host)?;
            self.vms_made += 1;
            numbered.push((spec, self.vms_made));
        }
        let started = parallel::map(&numbered, |(spec, number)| {
            let vm = Vm::build(spec.clone(), *number)?;
            match self.plug(&vm) {
                Ok(()) => Ok(vm),
                Err(error) => vm.discard().and(Err(error)),
            }
        });
        let mut outcome = Ok(());
        for vm in started {
            match vm {
                Ok(vm) => drop(self.vms.insert(vm.name().to_owned(), vm)),
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    /// Adds a [VM of the network](VmSpec::new) to each of these hosts.
    ///
    /// # Errors
    /// As [`Lab::add_vms`], and when there is no such network.
    pub fn add_vms_of(&mut self, network: &str, hosts: impl IntoIterator<Item = HostName>) -> Result<()> {
        let bridge = BridgeRef::OfNetwork(self.network(network)?.id);
        self.add_vms(hosts.into_iter().map(|host| VmSpec::new(network, bridge.clone(), host)))
    }

    /// Creates a VM as a hypervisor starts a new image: its port has the network's MTU, but the guest has
    /// that of Ethernet, and no address.
    ///
    /// # Errors
    /// When the name, host or network is invalid.
    pub fn add_new_guest(&mut self, name: &str, host: HostName, network: &str) -> Result<()> {
        let NetworkStatus { id, mtu, .. } = self.network(network)?;
        self.add_vm(VmSpec {
            name: name.into(),
            mtu,
            ..VmSpec::new(network, BridgeRef::OfNetwork(id), host)
        })?;
        let lines = format!("addr flush dev eth0\nlink set eth0 mtu {ETHERNET_MTU}\n");
        self.vm(name)?.netns().ip("removing the address", lines)
    }

    /// Makes a VM ask for its address and MTU by DHCP, and use them. Waits up to 60 s.
    ///
    /// # Errors
    /// When there is no such VM, or no answer.
    pub fn start_dhcp(&mut self, name: &str) -> Result<Lease> {
        let lease = self.vm(name)?.ask_for_lease(BRIDGE_DEADLINE)?;
        self.vms.get_mut(name).map_or(Ok(()), |vm| vm.use_lease(lease)).map(|()| lease)
    }

    /// Reattaches a host's VMs that were stopped or lost their ports in a reboot. Waits up to 60 s for each.
    ///
    /// # Errors
    /// When a bridge does not come back.
    pub fn replug_vms(&self, name: HostName) -> Result<()> {
        self.host(name)?;
        self.vms.values().filter(|vm| vm.host() == name).try_for_each(|vm| self.plug(vm))
    }

    /// Whether the networks of all VMs of a running host are there, so that [`Lab::replug_vms`] has nothing
    /// to wait for.
    ///
    /// # Errors
    /// When there is no such host.
    pub fn can_replug_vms(&self, name: HostName) -> Result<bool> {
        let mut vms = self.vms.values().filter(|vm| vm.host() == name);
        Ok(self.host(name)?.state() == HostState::Running && vms.all(|vm| self.can_run_vm(vm.name(), name)))
    }

    /// Stops and detaches all VMs of a host.
    ///
    /// # Errors
    /// When the host's database does not answer.
    pub fn unplug_vms(&self, name: HostName) -> Result<()> {
        self.host(name)?;
        self.vms.values().filter(|vm| vm.host() == name).try_for_each(|vm| self.unplug(vm))
    }

    /// Gives the VMs of a network permanent ARP entries for each other. They then send no ARP requests, from
    /// which switches would learn their location.
    ///
    /// # Errors
    /// When `ip` fails.
    pub fn pin_neighbours(&self, network: &str) -> Result<()> {
        self.pin(network, |_, _| true)
    }

    /// Makes a VM a server that [only answers](Vm::only_answers). It and the present machines of its network
    /// get permanent ARP entries for each other, since it would repair the switches' tables with each ARP
    /// request or reply.
    ///
    /// # Errors
    /// When there is no such VM, or `ip` fails.
    pub fn silence_vm(&self, name: &str) -> Result<()> {
        let vm = self.vm(name)?;
        vm.silence();
        self.pin_silent(&vm.spec().network)
    }

    /// [Silences](Lab::silence_vm) every second VM, by name, in each network that has no such VM yet.
    ///
    /// # Errors
    /// When `ip` fails.
    pub fn silence_half_of_the_vms(&self) -> Result<()> {
        let networks: BTreeSet<&String> = self.vms().map(|vm| &vm.spec().network).collect();
        networks.into_iter().try_for_each(|network| {
            let vms = || self.vms().filter(|vm| vm.spec().network == *network);
            if !vms().any(Vm::only_answers) {
                vms().skip(1).step_by(2).for_each(Vm::silence);
            }
            self.pin_silent(network)
        })
    }

    fn pin_silent(&self, network: &str) -> Result<()> {
        self.pin(network, |one, other| one.only_answers() || other.only_answers())
    }

    /// Gives the selected pairs of a network's machines permanent ARP entries for each other.
    fn pin(&self, network: &str, which: impl Fn(&Vm, &Vm) -> bool) -> Result<()> {
        let vms = || self.vms().chain(self.site_machines()).filter(|vm| vm.spec().network == network);
        // A guest may have changed its MAC address.
        let entry = |vm: &Vm| {
            let mac = current_mac(vm.netns(), "eth0")?.map(|octet| format!("{octet:02x}")).join(":");
            Ok(format!("neigh replace {} lladdr {mac} dev eth0 nud permanent\n", vm.address()))
        };
        let all = vms().map(entry).collect::<Result<Vec<_>>>()?;
        vms().try_for_each(|vm| {
            let chosen = vms().zip(&all).filter(|(other, _)| which(vm, other));
            let entries = String::from_iter(chosen.map(|(_, entry)| entry.as_str()));
            vm.netns().ip("adding ARP entries", entries)
        })
    }

    fn plug(&self, vm: &Vm) -> Result<()> {
        match self.xapi.get(&vm.host().pool) {
            Some(pool) => pool.start_vm(vm, vm.host()),
            None => vm.plug(self.host(vm.host())?),
        }
    }

    fn unplug(&self, vm: &Vm) -> Result<()> {
        let host = self.host(vm.host())?;
        match self.xapi.get(&vm.host().pool) {
            Some(pool) => pool.unplug_vm(vm),
            None if host.state() == HostState::Running => vm.unplug(host),
            None => Ok(()),
        }
    }
}
