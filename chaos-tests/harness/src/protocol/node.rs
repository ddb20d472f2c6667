//! A simulated machine that boots from its storage, is killed and boots again.

use std::{sync::Arc, time::Duration};

use asterism_model::{DirectoryId, NetworkState, NodeId, Timestamp};
use asterism_raft::{
    Contents, Participant, ReplicaConfig, Timing,
    parts::{
        Addresses, Blocking, Clearance, Failure, Fault, Identity, LocalNode, LogStore, Snapshots,
        StateMachine, Vote, openraft_config,
    },
};
use openraft::{Instant as _, async_runtime::watch::WatchReceiver as _};

use super::{
    Breakage, Raft,
    disk::{Mounted, Storage, SyncWorker},
    network::{BootId, Links, Network},
    peer::{Process, address, start_tasks},
    runtime::SimInstant,
};
use crate::sim::Rng;

/// Small, so that snapshots are created, sent and installed often.
const SNAPSHOT_EVERY: u64 = 25;
/// The first boot id of cloned machines.
const COPIES: BootId = 1 << 16;

pub(super) struct Node {
    pub id: u64,
    storage: Arc<Storage>,
    backup: Option<Arc<Storage>>,
    /// Backups, copies and replaced disks, which an operator may put back.
    former: Vec<Arc<Storage>>,
    /// Former disks that are still on the machine.
    aside: Vec<Arc<Storage>>,
    boot_id: BootId,
    copies: BootId,
    pub alive: Option<Alive>,
    broken: Option<Breakage>,
    rng: Rng,
}

/// The state of a running machine.
pub(super) struct Alive {
    pub process: Process,
    pub machine: StateMachine,
    pub log: LogStore,
    disk: Arc<Mounted>,
}

impl Node {
    pub fn new(id: u64, seed: u64, broken: Option<Breakage>) -> Self {
        let mut rng = Rng::of(seed, &format!("machine {id}"));
        let storage = Storage::new(identity(id, &mut rng), broken);
        Self::on(id, storage, broken, rng)
    }

    fn on(id: u64, storage: Arc<Storage>, broken: Option<Breakage>, rng: Rng) -> Self {
        let (former, aside) = Default::default();
        Self { id, storage, backup: None, former, aside, boot_id: 0, copies: 0, alive: None, broken, rng }
    }

    /// Another machine with a copy of this one's disk and identity.
    pub fn copy(&mut self) -> Self {
        let rng = Rng::of(self.rng.below(u64::MAX), "copy");
        self.copies += 1;
        let storage = self.storage.copy();
        self.former.push(storage.clone());
        Self { boot_id: COPIES * self.copies, ..Self::on(self.id, storage, self.broken, rng) }
    }

    pub fn is_copy(&self) -> bool {
        self.boot_id >= COPIES
    }

    pub fn back_up(&mut self) {
        self.backup = Some(self.storage.copy());
        self.former.extend(self.backup.clone());
    }

    pub fn has_backup(&self) -> bool {
        self.backup.is_some()
    }

    /// Restores the last backup. The machine must be down.
    pub fn revert(&mut self) {
        if let Some(backup) = &self.backup {
            self.former.push(std::mem::replace(&mut self.storage, backup.copy()));
        }
    }

    /// Puts any former disk back, if there is one. The machine must be down.
    pub fn take_former_disk(&mut self, rng: &mut Rng) -> bool {
        if self.former.is_empty() {
            return false;
        }
        let former = self.former[rng.index(self.former.len())].copy();
        self.former.push(std::mem::replace(&mut self.storage, former));
        true
    }

    /// Empties the disk, and keeps its data on the machine.
    pub fn set_aside(&mut self) {
        self.aside.push(self.storage.clone());
        self.wipe();
    }

    /// What `asterismd recover` finds on the machine, which must be down.
    pub fn copies(&self) -> Result<Vec<Contents>, String> {
        let read = |storage: &Arc<Storage>| {
            let (log, snapshots) = open(Mounted::new(storage.clone()), Blocking::Inline, Failure::default())?;
            Contents::read(&log, &snapshots).map_err(|error| error.to_string())
        };
        self.aside.iter().chain([&self.storage]).filter_map(|it| read(it).transpose()).collect()
    }

    /// `asterismd recover --yes`
    pub async fn recover(&mut self, contents: &Contents) -> Result<(), String> {
        let survivor = asterism_raft::Peer { node: NodeId(self.id), address: address(self.id).0 };
        let recovered = contents.recover(&survivor, Timestamp(0)).map_err(|error| error.to_string())?;
        self.set_aside();
        let (log, snapshots) =
            open(Mounted::new(self.storage.clone()), Blocking::Inline, Failure::default())?;
        recovered.write(&log, &snapshots).await.map_err(|error| error.to_string())
    }

    /// Empties the disk. The machine must be down.
    pub fn wipe(&mut self) {
        let mut identity = identity(self.id, &mut self.rng);
        if self.broken == Some(Breakage::LossesHidden) {
            identity.incarnation = self.storage.identity.incarnation;
        }
        self.former.push(std::mem::replace(&mut self.storage, Storage::new(identity, self.broken)));
        self.backup = None;
    }

    /// Boots from the storage and returns the stored vote.
    ///
    /// # Errors
    /// When the stored data is rejected, which is a bug.
    pub async fn boot(&mut self, links: &Links) -> Result<Option<Vote>, String> {
        self.boot_id += 1;
        let (disk, failure) = (Mounted::new(self.storage.clone()), Failure::default());
        let sync_worker = SyncWorker::new(Rng::of(self.rng.below(u64::MAX), "spindle"));
        let queued = Blocking::Queued(Arc::new(sync_worker));
        let opened = open(disk.clone(), queued, failure.clone());
        let (log, snapshots) =
            opened.map_err(|error| format!("the disk of {} is refused: {error}", self.id))?;
        let machine = StateMachine::new(snapshots, Blocking::Inline, failure.clone());
        let vote = log.vote().map_err(|error| format!("the vote of {}: {error}", self.id))?;
        let at = address(self.id).0;
        let began = SimInstant::now();
        let clock = Arc::new(move || SimInstant::now() - began);
        let addresses = Addresses::new(at.clone(), [].into());
        let local_node = LocalNode::open(
            self.storage.identity.clone(),
            addresses,
            &log,
            &machine,
            clock,
            Timing::default(),
        )
        .await;
        let local_node = Arc::new(local_node.map_err(|error| format!("the peers of {}: {error}", self.id))?);
        let mut config =
            ReplicaConfig::new(NodeId(self.id), "simulated".parse().expect("a name"), "/nowhere".into(), at);
        config.snapshot_every = SNAPSHOT_EVERY;
        let config = openraft_config(&config).map_err(|error| error.to_string())?;
        let is_silent = self.broken == Some(Breakage::LossesHidden);
        let network = Network {
            links: links.clone(),
            node: self.id,
            boot_id: self.boot_id,
            local_node: local_node.clone(),
            is_silent,
        };
        let raft = Raft::new(self.id, config, network.clone(), log.clone(), machine.clone()).await;
        let raft = raft.map_err(|error| format!("{} does not start: {error}", self.id))?;
        let process = Participant::new(raft, local_node, Arc::new(network), failure);
        if self.is_copy() {
            links.plug_copy(self.id, self.boot_id);
        } else {
            links.plug(process.clone());
        }
        start_tasks(process.clone());
        self.alive = Some(Alive { process, machine, log, disk });
        Ok(vote)
    }

    /// Kills the machine at once. With `power`, unsynced writes are lost.
    pub async fn die(&mut self, links: &Links, power: bool) {
        let Some(alive) = self.alive.take() else { return };
        links.unplug(self.id, self.boot_id);
        alive.disk.unmount();
        if power {
            self.storage.lose_power(&mut self.rng)
        } else {
            self.storage.keep_all()
        }
        // The remaining tasks can no longer reach the disk or the network.
        let _ = alive.process.raft.shutdown().await;
    }

    /// Only while it runs: nothing starts on a disk that fails.
    pub fn fail_disk(&self, fault: Fault) {
        if self.alive.is_some() {
            self.storage.fail(fault);
        }
    }

    /// Whether a disk failure has stopped the node.
    pub fn has_failed(&self) -> bool {
        self.alive.as_ref().is_some_and(|alive| alive.process.failure.get().is_some())
    }

    /// Whether the cluster has asked the node to restart with an empty disk.
    pub fn is_to_be_renewed(&self) -> bool {
        self.alive.as_ref().is_some_and(|alive| *alive.process.renewal().borrow())
    }

    /// Whether it runs, its peers let it take part, and it lacks no entries that it sent as leader: until
    /// then another disk may hold the only copy of them.
    pub fn takes_part(&self) -> bool {
        let gate = self.alive.as_ref().map(|alive| &alive.process.local_node.gate);
        gate.is_some_and(|gate| gate.state() == Clearance::Granted && gate.is_complete())
    }

    pub fn state(&self) -> Option<Arc<NetworkState>> {
        self.alive.as_ref().map(|alive| alive.machine.view().state)
    }

    /// For the report of a failure.
    pub fn describe(&self) -> String {
        let id = self.id;
        let Some(alive) = &self.alive else { return format!("{id}: down") };
        let (it, view) = (alive.process.raft.metrics().borrow_watched().clone(), alive.machine.view());
        let (membership, gate) = (view.state.membership(), &alive.process.local_node.gate);
        let refused = alive.process.local_node.known_peers.refused(Duration::MAX);
        format!(
            "{id}: {:?} of {}, members {:?}, invited {:?}, renewing {:?}, applied {} of {:?}, {:?}, awaits {:?}, \
             refuses {:?}",
            it.state,
            it.vote,
            Vec::from_iter(it.membership_config.nodes().map(|(node, _)| *node)),
            membership.invited().keys(),
            membership.renewing().keys(),
            view.index,
            it.last_log_index,
            gate.state(),
            gate.awaited(),
            Vec::from_iter(refused.into_iter().map(|(node, it)| (node, it.loss))),
        )
    }
}

fn open(disk: Arc<Mounted>, blocking: Blocking, failure: Failure) -> Result<(LogStore, Snapshots), String> {
    let log = LogStore::open(disk.clone(), blocking, failure).map_err(|error| error.to_string())?;
    let snapshots = Snapshots::open(disk, log.bounds().purged).map_err(|error| error.to_string())?;
    log.reach_back_to(&snapshots);
    Ok((log, snapshots))
}

fn identity(id: u64, rng: &mut Rng) -> Identity {
    let mut identity = Identity::new("simulated".parse().expect("a name"), NodeId(id));
    identity.incarnation = DirectoryId(rng.below(u64::MAX).into());
    identity
}
