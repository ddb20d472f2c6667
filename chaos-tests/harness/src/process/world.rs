//! The state of a process run: the laboratory and the targets of active faults.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use asterism_api::{Class, client::Unary};
use asterism_lab::{ControllerState, HostName, Lab, LabError, Migrating, Result, rows::Journal};
use asterism_model::HostId;

use super::{
    Effect, MigrationRecord, Options, client_pool::ClientPool, disk::Disk, record::Record, setup::MAIN,
};
use crate::sim::Rng;

/// A period in which a controller had a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FaultWindow {
    pub node: u8,
    pub from_ms: u64,
    pub until_ms: Option<u64>,
}

/// The states of the network with the firewall.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Guarded {
    Present,
    Deleted,
    /// An operator restores it as soon as a controller leads.
    Returning,
}

/// The file of a backup.
pub(super) struct SavedBackup {
    pub file: String,
    /// [`World::may_share`] when it was taken.
    pub may_share: bool,
}

/// Dropped in this order: the controllers end before their disks do.
pub(super) struct World {
    pub lab: Lab,
    /// The disk of each controller; empty without FUSE.
    pub disks: BTreeMap<u8, Disk>,
    pub client_pool: ClientPool,
    pub record: Arc<Record>,
    pub options: Options,
    /// The names of tunnels have the ids of their peers.
    pub host_ids: BTreeMap<HostId, HostName>,
    /// The membership history with start times. The last entry is current.
    pub rosters: Vec<(u64, BTreeSet<u8>)>,
    /// Controllers that were never started. The ids of removed controllers cannot be reused.
    pub spares: Vec<u8>,
    /// Members whose data may be damaged: if they don't run, they are replaced in the end.
    pub lost: BTreeSet<u8>,
    /// Controllers whose disks failed or were reverted. They may log errors.
    pub damaged: BTreeSet<u8>,
    busy_controllers: BTreeSet<u8>,
    busy_hosts: BTreeSet<HostName>,
    /// While the links between sites have a fault: when the standbys were last asked for their uplinks.
    pub site_fault: Option<u64>,
    /// Number of requests to convert the second network.
    pub conversions: usize,
    /// Whether it was asked to share tunnels, and no return to its own was acknowledged since.
    pub may_share: bool,
    pub fault_windows: Vec<FaultWindow>,
    /// Controllers that lost data, and were not seen voting since. They count toward no quorum.
    pub rejoining: BTreeSet<u8>,
    /// Hosts that started with an empty database.
    pub emptied: BTreeSet<HostName>,
    /// Whether the network with the firewall exists.
    pub guarded: Guarded,
    /// An operator restores these as soon as a controller leads.
    pub due_backups: Vec<SavedBackup>,
    /// The number of backups whose restore was acknowledged.
    pub rollbacks: usize,
    /// The port of a VLAN that a fault has made anew.
    pub replaced_port: Option<String>,
    /// The migrations in progress, by VM.
    pub migrating: BTreeMap<String, Migrating>,
    pub migrations: Vec<MigrationRecord>,
    /// The ports that migrated VMs have left.
    pub left_ports: Vec<(HostName, String)>,
    /// Hosts that came back without their VMs' ports.
    pub unplugged: BTreeSet<HostName>,
    /// VMs that were restored in a pool, by its number and their reference.
    pub guests: Vec<(u8, String)>,
    /// Transaction logs, saved before a database is discarded and at the end.
    pub journals: Vec<(HostName, Journal)>,
}

impl World {
    pub fn new(
        lab: Lab,
        disks: BTreeMap<u8, Disk>,
        client_pool: ClientPool,
        record: Arc<Record>,
        options: Options,
        host_ids: BTreeMap<HostId, HostName>,
    ) -> Self {
        let nodes = client_pool.nodes().to_vec();
        let (members, spares): (BTreeSet<u8>, BTreeSet<u8>) =
            nodes.into_iter().partition(|node| *node <= options.nodes);
        Self {
            lab,
            disks,
            client_pool,
            record,
            options,
            host_ids,
            rosters: vec![(0, members)],
            spares: spares.into_iter().collect(),
            lost: BTreeSet::new(),
            damaged: BTreeSet::new(),
            busy_controllers: BTreeSet::new(),
            busy_hosts: BTreeSet::new(),
            site_fault: None,
            conversions: 0,
            may_share: false,
            fault_windows: Vec::new(),
            rejoining: BTreeSet::new(),
            emptied: BTreeSet::new(),
            guarded: Guarded::Present,
            due_backups: Vec::new(),
            rollbacks: 0,
            replaced_port: None,
            migrating: BTreeMap::new(),
            migrations: Vec::new(),
            left_ports: Vec::new(),
            unplugged: BTreeSet::new(),
            guests: Vec::new(),
            journals: Vec::new(),
        }
    }

    // Targets.

    /// Picks a controller without a fault: the leader in three of five cases.
    pub fn pick_controller(&self, rng: &mut Rng) -> Result<u8, String> {
        let leader = self.record.leader().filter(|leader| self.is_free(*leader));
        if let Some(leader) = leader.filter(|_| rng.chance(60)) {
            return Ok(leader);
        }
        self.pick_follower(rng)
    }

    pub fn pick_follower(&self, rng: &mut Rng) -> Result<u8, String> {
        let leader = self.record.leader();
        let free: Vec<u8> =
            self.free_controllers().into_iter().filter(|node| Some(*node) != leader).collect();
        rng.pick(&free).ok_or_else(|| "all controllers already have a fault".to_owned())
    }

    /// Members without an active fault.
    pub fn free_controllers(&self) -> Vec<u8> {
        self.members().iter().copied().filter(|node| self.is_free(*node)).collect()
    }

    /// All members without an active fault; an error if there is none.
    pub fn pick_all(&self) -> Result<BTreeSet<u8>, String> {
        let free: BTreeSet<u8> = self.free_controllers().into_iter().collect();
        if free.is_empty() { Err("all controllers already have a fault".into()) } else { Ok(free) }
    }

    fn is_free(&self, node: u8) -> bool {
        self.members().contains(&node) && !self.busy_controllers.contains(&node) && !self.lost.contains(&node)
    }

    /// Picks a host without a fault; a center or standby in half of the cases.
    pub fn pick_host(&self, rng: &mut Rng) -> Result<HostName, String> {
        let free = self.free_hosts();
        if rng.chance(50)
            && let Ok(role_holders) = self.role_holders()
            && let Some(head) =
                rng.pick(&role_holders.into_iter().filter(|head| free.contains(head)).collect::<Vec<_>>())
        {
            return Ok(head);
        }
        rng.pick(&free).ok_or_else(|| "all hosts already have a fault".to_owned())
    }

    pub fn free_hosts(&self) -> Vec<HostName> {
        let is_free = |host: &HostName| !self.busy_hosts.contains(host) && !self.unplugged.contains(host);
        self.lab.hosts().map(|host| host.name()).filter(is_free).collect()
    }

    /// Star-centers and standbys of the network that all VMs are in, as some controller has them.
    pub fn role_holders(&self) -> Result<Vec<HostName>, String> {
        let consistency = asterism_api::v1::Consistency::Stale.into();
        let request = asterism_api::v1::GetTopologyRequest { consistency, network: Some(MAIN.into()) };
        let answer = self.query(request, Duration::from_secs(1))?;
        let stars = answer.topologies.into_iter().flat_map(|topology| topology.stars);
        let role_holders =
            stars.flat_map(|star| star.center.map(|center| center.holder).into_iter().chain(star.standby));
        Ok(role_holders.filter_map(|host| host.parse().ok()).collect())
    }

    /// Marks controllers and hosts as targets of an active fault.
    pub fn occupy(&mut self, controllers: &BTreeSet<u8>, hosts: &BTreeSet<HostName>, from_ms: u64) {
        self.fault_windows.extend(controllers.iter().map(|node| FaultWindow {
            node: *node,
            from_ms,
            until_ms: None,
        }));
        self.busy_controllers.extend(controllers);
        self.busy_hosts.extend(hosts);
    }

    pub fn release(&mut self, controllers: &BTreeSet<u8>, hosts: &BTreeSet<HostName>) {
        let now = self.record.now_ms();
        let lacks_data = |node| self.lost.contains(&node) || self.rejoining.contains(&node);
        let is_over = |it: &FaultWindow| controllers.contains(&it.node) && !lacks_data(it.node);
        let open = self.fault_windows.iter_mut().filter(|it| it.until_ms.is_none() && is_over(it));
        open.for_each(|fault_window| fault_window.until_ms = Some(now));
        self.busy_controllers.retain(|node| !controllers.contains(node));
        self.busy_hosts.retain(|host| !hosts.contains(host));
    }

    // Controllers.

    /// The expected members.
    pub fn members(&self) -> &BTreeSet<u8> {
        &self.rosters.last().expect("the cluster always has members").1
    }

    pub fn set_members(&mut self, members: BTreeSet<u8>) {
        if members != *self.members() {
            self.rosters.push((self.record.now_ms(), members));
        }
    }

    /// Records that `new` replaced `old`.
    pub fn succeed(&mut self, old: u8, new: u8) {
        let others = self.members().iter().copied().filter(|node| *node != old);
        self.set_members(others.chain([new]).collect());
    }

    /// A controller's name in messages: `c2 (leader)`.
    pub fn title(&self, node: u8) -> String {
        if self.record.leader() == Some(node) { format!("c{node} (leader)") } else { format!("c{node}") }
    }

    /// # Errors
    /// When the controller has no FUSE disk.
    pub fn disk(&self, node: u8) -> Result<&Disk> {
        let what = || format!("c{node} has no FUSE disk");
        self.disks.get(&node).ok_or_else(|| LabError::Invalid { what: what() })
    }

    /// Starts a controller unless it runs.
    ///
    /// # Errors
    /// When the program can't be started.
    pub fn start(&mut self, node: u8) -> Result<()> {
        let controller = self.lab.controller_mut(node)?;
        if controller.state() == ControllerState::Stopped { controller.start() } else { Ok(()) }
    }

    /// Whether a controller's process has ended.
    pub fn has_ended(&mut self, node: u8) -> bool {
        self.lab.controller_mut(node).is_ok_and(|one| one.state() == ControllerState::Stopped)
    }

    /// Checks that no member exits without a fault. Such a member is reported with its last log line,
    /// restarted and excluded from further faults. If it exits again, it is replaced at the end.
    ///
    /// # Errors
    /// When it can't be started.
    pub fn supervise_controllers(&mut self) -> Result<()> {
        for node in self.free_controllers() {
            if self.has_ended(node) {
                let log = std::fs::read_to_string(self.lab.controller_mut(node)?.log()).unwrap_or_default();
                if self.damaged.contains(&node) && ended_by_its_disk(&log) {
                    // The disk was repaired while the controller was still exiting.
                    self.start(node)?;
                    continue;
                }
                let last = log.lines().last().unwrap_or("no log output");
                self.record.judge("stays up", Err(format!("c{node} exited unexpectedly: {last}")));
                self.lost.insert(node);
                self.start(node)?;
            }
        }
        Ok(())
    }

    /// Sends a request to the cluster on behalf of a fault.
    ///
    /// # Errors
    /// The flag is true if the outcome is unknown.
    pub fn ask<R: Unary<Answer: Send> + Send>(&self, request: R) -> Result<R::Answer, (bool, String)> {
        let answer = self.client_pool.ask(self.record.leader(), request, Duration::from_secs(3));
        answer.map_err(|failure| (failure.class == Class::OutcomeUnknown, failure.to_string()))
    }

    /// Sends a request that changes nothing.
    pub fn query<R>(&self, request: R, timeout: Duration) -> Result<R::Answer, String>
    where
        R: Unary<Answer: Send> + Send,
    {
        self.client_pool.ask(self.record.leader(), request, timeout).map_err(|failure| failure.to_string())
    }

    // Hosts.

    /// Saves a host's transaction log before a fault that may destroy it.
    ///
    /// # Errors
    /// When its file can't be read.
    pub fn keep_journal(&mut self, host: HostName) -> Result<()> {
        self.journals.push((host, self.lab.host(host)?.journal()?));
        Ok(())
    }

    /// Pools write their databases to disk: what comes after that may be lost.
    ///
    /// # Errors
    /// Only if the pools do not match the options.
    pub fn save_pools(&self) -> Result<()> {
        (1..=self.options.xapi_pools)
            .try_for_each(|pool| self.lab.xapi(pool).map(|it| it.simulator().back_up()))
    }

    /// A pool's restored database may show a host as disabled, until an operator enables it.
    pub fn enable_hosts(&self) -> Result<()> {
        let mut hosts =
            self.lab.hosts().map(|host| host.name()).filter(|it| self.lab.is_behind_xapi(it.pool));
        hosts.try_for_each(|host| {
            self.lab.xapi(host.pool)?.simulator().set_enabled(&host.host_name(), true);
            Ok(())
        })
    }

    /// The host of a VM at that time.
    ///
    /// # Errors
    /// When there is no such VM.
    pub fn host_of(&self, vm: &str, at_ms: u64) -> Result<HostName> {
        let mut later = self.migrations.iter().filter(|it| it.vm == vm && at_ms < it.resumed_ms);
        later.find_map(|it| it.hosts).map_or_else(|| Ok(self.lab.vm(vm)?.host()), |(from, _)| Ok(from))
    }

    /// A host came back without the ports of its VMs.
    pub fn came_back_empty(&mut self, host: HostName) {
        self.emptied.insert(host);
        self.unplugged.insert(host);
        self.record.begin(Effect::VmsStopped(host));
    }

    /// Plugs in the VMs of hosts that have come back, where their networks are there again.
    ///
    /// # Errors
    /// When a VM does not start.
    pub fn plug_vms(&mut self) -> Result<()> {
        for host in self.unplugged.clone() {
            // A host without VMs is down until it has the main network, too.
            let of_main = self.lab.vms().find(|vm| vm.spec().network == MAIN);
            if self.lab.can_replug_vms(host)? && of_main.is_none_or(|vm| self.lab.can_run_vm(vm.name(), host))
            {
                self.lab.replug_vms(host)?;
                self.unplugged.remove(&host);
                self.record.end(Effect::VmsStopped(host));
                self.record.end(Effect::HostDown(host));
            }
        }
        Ok(())
    }
}

/// Whether the controller's last process exited because of a disk failure.
fn ended_by_its_disk(log: &str) -> bool {
    let last_run = log.rsplit_once("controller started").map_or(log, |(_, rest)| rest);
    last_run.contains("this controller has failed and stops") && last_run.contains("IO error")
}
