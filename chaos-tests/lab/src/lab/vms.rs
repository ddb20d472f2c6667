//! Creates, attaches and moves VMs, in static and XAPI pools.

use std::time::Duration;

use super::{Lab, unknown};
use crate::{
    address::HostName,
    answers::VifMap,
    error::{LabError, Result},
    host::HostState,
    parallel,
    vm::{Vm, VmSpec},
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

    /// Moves a running VM to a host in any pool: by live migration within a XAPI pool, otherwise by
    /// unplugging and plugging. The VM then sends a broadcast, as a guest driver does, so that switches learn
    /// its location.
    ///
    /// # Errors
    /// When the VM or host is unknown, or the network does not reach the host within 60 s. This is checked
    /// before the VM is unplugged.
    pub fn move_vm(&mut self, name: &str, to: HostName) -> Result<()> {
        self.move_vm_silently(name, to)?;
        self.vm(name)?.announce()
    }

    /// Like [`Lab::move_vm`], without the broadcast.
    ///
    /// # Errors
    /// As [`Lab::move_vm`].
    pub fn move_vm_silently(&mut self, name: &str, to: HostName) -> Result<()> {
        let Some(mut vm) = self.vms.remove(name) else { return Err(unknown("VM", name, self.vms.keys())) };
        let moved = self.relocate(&mut vm, to);
        self.vms.insert(name.to_owned(), vm);
        moved
    }

    /// Migrates a running VM from one XAPI pool to another, as `xe vm-migrate` does with the map of
    /// `asterctl pool vif-map`.
    ///
    /// # Errors
    /// When one of the pools has no XAPI, an interface has no network there, or the migration fails.
    pub fn migrate_vm(&mut self, name: &str, to: HostName) -> Result<()> {
        let from = self.vm(name)?.host();
        let words = ["pool", "vif-map", name, "--from", &from.pool_name(), "--to", &to.pool_name()];
        let networks = self.ask_json::<VifMap>(&words)?.map;
        self.xapi(from.pool)?.send_vm(self.vm(name)?, self.xapi(to.pool)?, to, &networks)?;
        let known: Vec<String> = self.vms.keys().cloned().collect();
        let vm = self.vms.get_mut(name).ok_or_else(|| unknown("VM", name, known))?;
        vm.now_on(to);
        vm.announce()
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
        let host = self.host(name)?;
        let is_there = |vm: &&Vm| match self.xapi.get(&name.pool) {
            Some(pool) => pool.find_network(vm, name).is_ok(),
            None => host.vsctl().wait_for_bridge(&vm.spec().bridge, Duration::ZERO).is_ok(),
        };
        let mut vms = self.vms.values().filter(|vm| vm.host() == name);
        Ok(host.state() == HostState::Running && vms.all(|vm| is_there(&vm)))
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
        let vms = || self.vms().chain(self.site_machines()).filter(|vm| vm.spec().network == network);
        let entry =
            |vm: &Vm| format!("neigh replace {} lladdr {} dev eth0 nud permanent\n", vm.address(), vm.mac());
        let entries: String = vms().map(entry).collect();
        vms().try_for_each(|vm| vm.netns().ip("adding ARP entries", &entries))
    }

    fn relocate(&self, vm: &mut Vm, to: HostName) -> Result<()> {
        let (from, target) = (vm.host(), self.host(to)?);
        match self.xapi.get(&to.pool) {
            Some(pool) if from.pool == to.pool => pool.migrate_vm(vm, to)?,
            Some(pool) => {
                pool.wait_for_network(vm, to)?;
                self.unplug(vm)?;
                pool.start_vm(vm, to)?;
            }
            None => {
                target.vsctl().wait_for_bridge(&vm.spec().bridge, crate::vm::BRIDGE_DEADLINE)?;
                self.unplug(vm)?;
                vm.plug(target)?;
            }
        }
        vm.now_on(to);
        Ok(())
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
