//! Live migrations in the order of XCP-ng, Proxmox VE and libvirt, within a pool and between any two.
//!
//! | step | what happens | then comes |
//! |---|---|---|
//! | [`Lab::begin_migration`] | the new host gets a port with the VM's ids; in XCP-ng its link is down | the overlap |
//! | [`Migrating::pause`] | the VM stops sending and receiving | the pause |
//! | [`Lab::resume_vm`] | the VM runs on the new host and is announced, or on the old host after an abort | the lingering |
//! | [`Lab::end_migration`] | the other port goes | |
//!
//! [`Lab::migrate`] takes all steps. A caller that takes them itself can inject faults in between. No step
//! waits for a host that is dead or frozen: such a host loses its port when it is back.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use asterism_xapi_sim::Arrival;

use super::{Lab, unknown};
use crate::{
    address::HostName,
    announcement::Announcement,
    answers::VifMap,
    error::{LabError, Result},
    host::HostState,
    nic::Nic,
    probe::Mark,
    vm::{BRIDGE_DEADLINE, Vm},
    wait,
};

/// The course of a live migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Migration {
    /// How long the new port waits while the VM still runs on the old host.
    pub overlap: Duration,
    /// How long the VM runs nowhere.
    pub pause: Duration,
    pub announcement: Announcement,
    /// How long the unused port stays after the VM has resumed.
    pub linger: Duration,
    /// Whether the VM resumes on the old host. Nobody announces it then.
    pub aborts: bool,
}

impl Migration {
    /// About the quickest migration of a real hypervisor, for a Linux guest of Xen.
    pub const QUICK: Self = Self {
        overlap: Duration::from_millis(100),
        pause: Duration::from_millis(50),
        announcement: Announcement::GratuitousArp,
        linger: Duration::from_millis(200),
        aborts: false,
    };
    /// The same for a VM that nobody announces.
    pub const UNANNOUNCED: Self = Self { announcement: Announcement::Nothing, ..Self::QUICK };
}

/// A migration in progress.
#[derive(Debug)]
#[must_use = "the VM keeps two ports until `Lab::end_migration`"]
pub struct Migrating {
    vm: String,
    from: HostName,
    to: HostName,
    course: Migration,
    nic: Arc<Nic>,
    /// The part of the new host's XAPI, if it has one.
    arrival: Option<Arrival>,
    paused: Option<Instant>,
}

/// A migration that has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Migrated {
    /// Where the VM runs: on the old host after an abort.
    pub host: HostName,
    /// When the pause began; `port_gone` if the VM never paused.
    pub paused: Mark,
    /// When the old port had gone, or the new one after an abort.
    pub port_gone: Mark,
}

impl Migrating {
    /// Pauses the VM until [`Lab::resume_vm`], and returns when its [`Migration::pause`] is over.
    ///
    /// # Errors
    /// When nftables fails.
    pub fn pause(&mut self) -> Result<()> {
        let began = *self.paused.insert(Instant::now());
        self.nic.pause()?;
        wait::pause(self.course.pause.saturating_sub(began.elapsed()));
        Ok(())
    }
}

impl Lab {
    /// Migrates a VM [quickly](Migration::QUICK) to a host of any pool, unless it is there.
    ///
    /// # Errors
    /// As [`Lab::migrate`].
    pub fn move_vm(&mut self, name: &str, to: HostName) -> Result<()> {
        if self.vm(name)?.host() == to { Ok(()) } else { self.migrate(name, to, Migration::QUICK).map(drop) }
    }

    /// Takes all steps of a migration. Waits up to 60 s for the VM's network on the new host.
    ///
    /// # Errors
    /// As [`Lab::begin_migration`]. The VM stays where it is then.
    pub fn migrate(&mut self, name: &str, to: HostName, course: Migration) -> Result<Migrated> {
        let (vm, _) = (self.vm(name)?, self.host(to)?);
        wait::until(format!("the network of {name} on {to}"), BRIDGE_DEADLINE, || self.check_room(vm, to))?;
        let migrating = self.begin_migration(name, to, course)?;
        self.complete(migrating)
    }

    /// Migrates a VM from one XAPI pool to another, as `xe vm-migrate` does with the map of `asterctl pool
    /// vif-map`. At the end, both pools say for a second that it runs.
    ///
    /// # Errors
    /// When one of the pools has no XAPI, an interface has no network there, or the migration fails.
    pub fn migrate_by_vif_map(&mut self, name: &str, to: HostName) -> Result<()> {
        let from = self.vm(name)?.host();
        let words = ["pool", "vif-map", name, "--from", &from.pool_name(), "--to", &to.pool_name()];
        let networks = self.ask_json::<VifMap>(&words)?.map;
        let course = Migration { linger: Duration::from_secs(1), ..Migration::QUICK };
        let migrating = self.begin(name, to, course, Some(networks))?;
        self.complete(migrating).map(drop)
    }

    /// Whether a host runs and has the VM's network, so that the VM can start there or migrate there.
    pub fn can_run_vm(&self, name: &str, host: HostName) -> bool {
        self.vm(name).is_ok_and(|vm| self.check_room(vm, host).is_ok())
    }

    /// Gives the VM a waiting port on another host. The old host may be dead.
    ///
    /// # Errors
    /// When the VM is on that host already, the host [can't run it](Lab::can_run_vm), or its pool refuses.
    pub fn begin_migration(&mut self, name: &str, to: HostName, course: Migration) -> Result<Migrating> {
        self.begin(name, to, course, None)
    }

    /// Ends the pause. The migration also aborts if the new host has died, hangs or has lost the port.
    /// Returns the host that runs the VM.
    ///
    /// # Errors
    /// When a program fails.
    pub fn resume_vm(&mut self, migrating: &Migrating) -> Result<HostName> {
        let Migrating { vm: name, from, to, course, nic, arrival, .. } = migrating;
        let newest_port = |host| self.host(host).map(|host| (host, nic.ports_on(host.netns()).pop()));
        let (target, port) = newest_port(*to)?;
        let arrives = !course.aborts && port.is_some_and(|port| target.has_port(&port));
        let (host, port) = newest_port(if arrives { *to } else { *from })?;
        port.map_or(Ok(()), |port| nic.connect(host.netns(), &port))?;
        if !arrives {
            return Ok(*from);
        }
        course.announcement.send(self.vm(name)?)?;
        arrival.iter().for_each(Arrival::resume);
        self.vms.get_mut(name).ok_or_else(|| unknown("VM", name, [""; 0]))?.now_on(*to);
        Ok(*to)
    }

    /// Removes the port that the VM does not use, and its records in a pool that it is not in. Before the
    /// pause, this aborts the migration.
    ///
    /// # Errors
    /// When a program fails.
    pub fn end_migration(&mut self, migrating: Migrating) -> Result<Migrated> {
        let Migrating { vm: name, from, to, nic, paused, .. } = migrating;
        let host = self.vm(&name)?.host();
        let unused = self.host_mut(if host == to { from } else { to })?;
        let ports = nic.ports_on(unused.netns());
        ports.iter().try_for_each(|port| unused.remove_port(port))?;
        let port_gone = Instant::now();
        ports.iter().try_for_each(|port| nic.remove_port(unused.netns(), port))?;
        for (number, pool) in self.xapi.iter().filter(|(number, _)| [from.pool, to.pool].contains(number)) {
            pool.end_migration(&name, *number == host.pool);
        }
        Ok(Migrated { host, paused: paused.unwrap_or(port_gone).into(), port_gone: port_gone.into() })
    }

    /// `networks` has the network in another XAPI pool for each VIF, all by uuid.
    fn begin(
        &mut self,
        name: &str,
        to: HostName,
        course: Migration,
        networks: Option<BTreeMap<String, String>>,
    ) -> Result<Migrating> {
        let (vm, target) = (self.vm(name)?, self.host(to)?);
        let refuse = |why| LabError::Invalid { what: format!("{name} can't migrate to {to}: {why}") };
        let from = vm.host();
        if from == to {
            return Err(refuse("it is there already".to_owned()));
        }
        self.check_room(vm, to).map_err(refuse)?;
        let received = match self.xapi.get(&to.pool) {
            Some(pool) => pool.receive_vm(vm, to, self.xapi.get(&from.pool), networks).map(Some),
            None => vm.add_waiting_port(target).map(|()| None),
        };
        let nic = Arc::clone(vm.nic());
        let migrating = Migrating { vm: name.to_owned(), from, to, course, nic, arrival: None, paused: None };
        match received {
            Ok(arrival) => Ok(Migrating { arrival, ..migrating }),
            Err(error) => self.end_migration(migrating).and(Err(error)),
        }
    }

    fn complete(&mut self, mut migrating: Migrating) -> Result<Migrated> {
        wait::pause(migrating.course.overlap);
        migrating.pause()?;
        self.resume_vm(&migrating)?;
        wait::pause(migrating.course.linger);
        self.end_migration(migrating)
    }

    /// Says what a host lacks to run the VM.
    fn check_room(&self, vm: &Vm, name: HostName) -> Result<(), String> {
        let host = self.host(name)?;
        if host.state() != HostState::Running {
            return Err(format!("the host is {:?}", host.state()));
        }
        match self.xapi.get(&name.pool) {
            Some(pool) => pool.find_network(vm, name).map(drop),
            None => Ok(host.vsctl().wait_for_bridge(&vm.spec().bridge, Duration::ZERO).map(drop)?),
        }
    }
}
