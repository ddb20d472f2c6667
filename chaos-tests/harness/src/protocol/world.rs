//! One run: starts replicas and clients, injects faults, repairs them and checks the result.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use asterism_model::{ClusterId, FeatureLevel, Operation};
use asterism_raft::{
    View,
    parts::{Address, Fault as DiskFault, Vote},
};
use openraft::{AsyncRuntime as _, Instant as _, ServerState, async_runtime::watch::WatchReceiver as _};
use tokio::sync::watch;

use super::{
    FIRST_PHASE, Fault, FaultKind, Options, TIMEOUT,
    client::Client,
    cluster::{Cluster, write},
    disaster::Disaster,
    distance::Distance,
    network::{LinkQuality, Links},
    node::Node,
    peer::address,
    recorder::Recorder,
    runtime::{SimInstant, SimRuntime},
};
use crate::sim::Rng;

const CLIENTS: u64 = 4;
/// Interval between checks of the replicas.
const CHECK_INTERVAL: Duration = Duration::from_millis(25);
/// Is added to a node's id to name its copy.
const COPY: u64 = 100;
/// Time limit for all nodes to be ready before a disk is reverted.
const GATHERING: Duration = Duration::from_secs(5);
/// Fault-free time in which the other nodes can detect the revert.
const HEARING: Duration = Duration::from_millis(600);
/// How long distance is the only fault.
const DISTANCE_ALONE: Duration = Duration::from_secs(30);
/// Time limit for replacing a silent leader at any distance.
const FAILOVER: Duration = Duration::from_secs(3);

struct World<'a> {
    cluster: Arc<Cluster>,
    nodes: Vec<Node>,
    /// Further machines with the identities of some of them, and until when they run.
    copies: Vec<(Node, SimInstant)>,
    /// The last one that lost data; it may not be back yet.
    lost: Option<u64>,
    /// When a machine that is down is booted again.
    due: BTreeMap<u64, SimInstant>,
    /// The greatest vote that each was seen with, which it may never forget.
    votes: BTreeMap<u64, Vote>,
    /// Up to where the state of each was compared with the others'.
    compared: BTreeMap<u64, u64>,
    recorder: &'a Arc<Recorder>,
}

pub(super) async fn execute(seed: u64, options: &Options, plan: &[Fault], recorder: &Arc<Recorder>) {
    recorder.begin();
    let count = options.replicas_of(seed);
    let links = Links::new(Rng::of(seed, "network"));
    let cluster = Arc::new(Cluster { links, count, machines: Mutex::default() });
    let nodes = (1..=count).map(|id| Node::new(id, seed, options.broken)).collect();
    let mut world = World {
        cluster: cluster.clone(),
        nodes,
        copies: Vec::new(),
        lost: None,
        due: BTreeMap::new(),
        votes: BTreeMap::new(),
        compared: BTreeMap::new(),
        recorder,
    };
    for id in 1..=count {
        world.boot(id).await;
    }
    world.bootstrap(count).await;
    let (stop, stopped) = watch::channel(false);
    let clients: Vec<_> = (1..=CLIENTS)
        .map(|id| {
            let client = Client {
                id,
                rng: Rng::of(seed, &format!("client {id}")),
                cluster: cluster.clone(),
                recorder: recorder.clone(),
                broken: options.broken,
                stop: stopped.clone(),
                session: None,
                sequence: 0,
            };
            SimRuntime::spawn(client.work())
        })
        .collect();
    let began = SimInstant::now();
    for fault in plan {
        world.live_until(began + fault.at).await;
        world.inject(fault).await;
    }
    world.live_until(began + FIRST_PHASE).await;
    world.repair().await;
    let _ = stop.send(true);
    for client in clients {
        let _ = client.await;
    }
    world.heal().await;
    for fault in plan {
        if let FaultKind::DistanceAlone(distance) = fault.kind
            && !recorder.has_found()
        {
            world.live_apart(distance).await;
        }
    }
    world.end().await;
    if plan.last().is_some_and(|fault| fault.kind == FaultKind::Disaster) && !recorder.has_found() {
        let (links, rng) = (cluster.links.clone(), Rng::of(seed, "disaster"));
        Disaster { nodes: world.nodes, links, recorder, rng, seed }.run().await;
    }
}

impl World<'_> {
    fn node(&mut self, id: u64) -> &mut Node {
        let place = usize::try_from(id - 1).expect("a few replicas");
        &mut self.nodes[place]
    }

    async fn boot(&mut self, id: u64) {
        let links = self.cluster.links.clone();
        let node = self.node(id);
        if node.alive.is_some() {
            return;
        }
        let booted = node.boot(&links).await;
        let machine = node.alive.as_ref().map(|alive| alive.machine.clone());
        if let Some(machine) = machine {
            self.cluster.machines().insert(id, machine);
        }
        self.due.remove(&id);
        self.recorder.note(format_args!("{id} boots with vote {booted:?}"));
        let promised = self.votes.get(&id).copied();
        let verdict = booted.and_then(|found| match (found, promised) {
            (found, Some(promised)) if found.is_none_or(|found| found < promised) => {
                Err(format!("{id} had vote {promised} and boots with {found:?}"))
            }
            _ => Ok(()),
        });
        self.recorder.judge("votes are kept", verdict);
    }

    async fn kill(&mut self, id: u64, power: bool, back_after: Duration) {
        let links = self.cluster.links.clone();
        if self.node(id).alive.is_none() {
            return;
        }
        self.check_node(id);
        self.cluster.machines().remove(&id);
        self.node(id).die(&links, power).await;
        self.due.insert(id, SimInstant::now() + back_after);
        self.recorder.crashed();
    }

    /// Initializes the cluster. The request may be repeated.
    async fn bootstrap(&mut self, count: u64) {
        let members: BTreeMap<u64, Address> = (1..=count).map(|id| (id, address(id))).collect();
        let raft = self.cluster.links.raft(1).expect("it was booted just now");
        let founded = raft.initialize(members).await;
        self.recorder.judge("founding", founded.map_err(|error| error.to_string()));
        let name = "simulated".parse().expect("a name");
        let init = Operation::InitCluster { cluster: ClusterId(1), name };
        let raise = Operation::RaiseLevel { level: FeatureLevel::HIGHEST };
        let deadline = SimInstant::now() + Duration::from_secs(5);
        for operation in [init, raise] {
            while self.write(operation.clone()).await.is_none() {
                if SimInstant::now() > deadline {
                    return self.recorder.judge("founding", Err("no leader within 5 s".into()));
                }
                SimRuntime::sleep(CHECK_INTERVAL).await;
            }
        }
    }

    async fn live_until(&mut self, moment: SimInstant) {
        while SimInstant::now() < moment {
            SimRuntime::sleep(CHECK_INTERVAL.min(moment - SimInstant::now())).await;
            self.check_nodes().await;
        }
    }

    /// Checks all replicas, boots those that are due, and takes down those with failed disks.
    async fn check_nodes(&mut self) {
        let ids: Vec<u64> = self.nodes.iter().map(|node| node.id).collect();
        for id in ids {
            self.check_node(id);
            if self.node(id).has_failed() {
                self.recorder.note(format_args!("{id} was stopped by its disk"));
                self.kill(id, true, Duration::from_secs(1)).await;
            }
            if self.node(id).is_to_be_renewed() {
                self.recorder.note(format_args!("{id} begins again"));
                self.restart_on(id, Node::set_aside).await;
            }
            if self.due.get(&id).is_some_and(|due| *due <= SimInstant::now()) {
                self.boot(id).await;
            }
        }
        for (copy, _) in &self.copies {
            let metrics =
                copy.alive.as_ref().map(|alive| alive.process.raft.metrics().borrow_watched().clone());
            if let Some(metrics) = metrics.filter(|metrics| metrics.state == ServerState::Leader) {
                let id = COPY + copy.id;
                self.recorder
                    .record("one leader per term", |history| history.leads(id, metrics.current_term));
            }
        }
        if self.copies.iter().any(|(_, until)| *until <= SimInstant::now()) {
            self.stop_copies().await;
        }
    }

    /// Kills it, changes its disk, and boots it at once.
    async fn restart_on(&mut self, id: u64, change: impl FnOnce(&mut Node)) {
        self.kill(id, false, Duration::ZERO).await;
        change(self.node(id));
        // The vote on the previous disk no longer applies.
        self.votes.remove(&id);
        self.boot(id).await;
    }

    /// Copies that start beside a healthy cluster must not disturb it.
    async fn start_copies(&mut self, ids: &BTreeSet<u64>, stopped_after: Duration) {
        for id in ids {
            let mut copy = self.node(*id).copy();
            let booted = copy.boot(&self.cluster.links).await;
            self.recorder.judge("copies start", booted.map(drop));
            self.copies.push((copy, SimInstant::now() + stopped_after));
        }
        self.live_until(SimInstant::now() + HEARING).await;
        let mut gates =
            self.nodes.iter().filter_map(|node| Some(&node.alive.as_ref()?.process.local_node.gate));
        let verdict = gates.find_map(|gate| gate.refusal()).map_or(Ok(()), Err);
        self.recorder.judge("copies do not displace originals", verdict);
    }

    async fn stop_copies(&mut self) {
        for (mut copy, _) in std::mem::take(&mut self.copies) {
            self.recorder.note(format_args!("the copy of {} is stopped", copy.id));
            copy.die(&self.cluster.links, false).await;
        }
    }

    /// Whether each accepts the others' disks, as they are now.
    fn accept_one_another(&self) -> bool {
        let local_nodes =
            || self.nodes.iter().filter_map(|node| Some(&node.alive.as_ref()?.process.local_node));
        local_nodes().all(|judge| {
            let others = local_nodes().filter(|other| other.node() != judge.node());
            let mut envelopes = others.map(|other| other.write(judge.node(), &()));
            envelopes.all(|envelope| envelope.is_ok_and(|envelope| judge.check(&envelope).is_ok()))
        })
    }

    /// Whether all nodes participate, none is rejoining, and no clone runs.
    fn is_complete(&self) -> bool {
        let is_settled = |view: View| {
            let membership = view.state.membership();
            membership.renewing().is_empty() && membership.invited().is_empty()
        };
        let count = self.cluster.count;
        let raft = |id| self.cluster.links.raft(id);
        self.copies.is_empty()
            && self.accept_one_another()
            && self.nodes.iter().all(Node::takes_part)
            && (1..=count).all(|id| self.cluster.view(id).is_some_and(is_settled))
            && (1..=count).filter_map(raft).all(|raft| {
                let config = raft.metrics().borrow_watched().membership_config.clone();
                config.membership().get_joint_config().len() == 1
                    && config.voter_ids().count() as u64 == count
            })
    }

    /// Waits until all nodes run, because only a node that knew the lost data can detect a revert. Returns
    /// false on timeout.
    async fn gather(&mut self) -> bool {
        self.repair().await;
        let deadline = SimInstant::now() + GATHERING;
        while !self.is_complete() {
            if SimInstant::now() > deadline || self.recorder.has_found() {
                self.recorder.note(format_args!("they are not complete"));
                return false;
            }
            self.live_until(SimInstant::now() + CHECK_INTERVAL).await;
        }
        true
    }

    fn check_node(&mut self, id: u64) {
        let Some(alive) = self.node(id).alive.as_ref() else { return };
        let metrics = alive.process.raft.metrics().borrow_watched().clone();
        let (view, bounds) = (alive.machine.view(), alive.log.bounds());
        if self.compared.insert(id, view.index) != Some(view.index) {
            let digest = asterism_model::stored::digest(&view.state).to_string();
            self.recorder.record("equal states", |history| history.state(id, view.index, digest));
        }
        if metrics.state == ServerState::Leader {
            self.recorder.record("one leader per term", |history| history.leads(id, metrics.current_term));
            // A leader's vote was granted by a quorum, itself included, after it was synced.
            let known = self.votes.entry(id).or_insert(metrics.vote);
            if metrics.vote > *known {
                *known = metrics.vote;
            }
        }
        let purged = bounds.purged.map_or(0, |purged| purged.index);
        let snapshot = metrics.snapshot.map_or(0, |snapshot| snapshot.index);
        let is_ordered = purged <= snapshot.max(view.index);
        let problem =
            || format!("{id} has dropped the log up to {purged}, and its snapshot is of {snapshot}");
        self.recorder.judge("no gaps", if is_ordered { Ok(()) } else { Err(problem()) });
    }

    async fn inject(&mut self, fault: &Fault) {
        self.recorder.note(format_args!("fault {fault}"));
        match &fault.kind {
            FaultKind::Crash { nodes, power, back_after } => {
                for id in nodes {
                    self.kill(*id, *power, *back_after).await;
                }
            }
            FaultKind::Disk { node, on_sync } => {
                let fault = if *on_sync { DiskFault::Sync } else { DiskFault::Write };
                self.node(*node).fail_disk(fault);
            }
            FaultKind::Cut { ways, shape: _ } => self.cluster.links.cut(ways.iter().copied()),
            FaultKind::Join => self.cluster.links.cut([]),
            FaultKind::Storm(quality) => self.cluster.links.set_quality(*quality),
            FaultKind::Calm => self.cluster.links.set_quality(LinkQuality::HEALTHY),
            FaultKind::Transfer { to } => {
                for raft in (1..=self.cluster.count).filter_map(|id| self.cluster.links.raft(id)) {
                    // Followers and stopped nodes have no leadership to transfer.
                    let _ = raft.trigger().transfer_leader(*to).await;
                }
            }
            FaultKind::Snapshot { node } => {
                if let Some(raft) = self.cluster.links.raft(*node) {
                    let _ = raft.trigger().snapshot().await;
                }
            }
            FaultKind::Backup { node } => self.node(*node).back_up(),
            FaultKind::Revert { node } => {
                if self.node(*node).has_backup() && self.gather().await {
                    self.lost = Some(*node);
                    self.restart_on(*node, Node::revert).await;
                    self.live_until(SimInstant::now() + HEARING).await;
                }
            }
            FaultKind::Wipe { node } => {
                // Any node that answers knows the old disk, so others may be down. Data loss on two nodes
                // needs an operator.
                if self.lost.is_none_or(|lost| lost == *node || self.is_complete()) {
                    self.lost = Some(*node);
                    self.restart_on(*node, Node::wipe).await;
                }
            }
            FaultKind::Clone { nodes, stopped_after } => {
                if self.gather().await {
                    self.start_copies(nodes, *stopped_after).await;
                }
            }
            FaultKind::Restarts { node, times } => {
                for _ in 0..*times {
                    self.kill(*node, false, Duration::ZERO).await;
                    self.boot(*node).await;
                    SimRuntime::sleep(Duration::from_millis(1)).await;
                }
            }
            FaultKind::Distance(distance) => self.cluster.links.set_distance(Some(*distance)),
            FaultKind::DistanceAlone(_) | FaultKind::Disaster => {}
        }
    }

    async fn live_apart(&mut self, distance: Distance) {
        self.live_until(SimInstant::now() + FAILOVER).await;
        let before = self.cluster.leader();
        self.cluster.links.set_distance(Some(distance));
        self.live_until(SimInstant::now() + DISTANCE_ALONE).await;
        let after = self.cluster.leader();
        let Some((_, leader)) = after.filter(|_| after == before) else {
            let what = format!("term and leader were {before:?}, and are {after:?}");
            return self.recorder.judge("distance causes no election", Err(what));
        };
        // Each lost packet would add its retransmission to the election.
        self.cluster.links.set_distance(Some(Distance { loss_percent: 0, ..distance }));
        self.live_until(SimInstant::now() + FAILOVER).await;
        self.kill(leader, true, TIMEOUT).await;
        // More than two survivors can split the vote.
        let limit = if self.cluster.count > 3 { FAILOVER * 2 } else { FAILOVER };
        self.live_until(SimInstant::now() + limit).await;
        let verdict = self.cluster.leader().map(drop).ok_or_else(|| format!("no leader after {limit:?}"));
        self.recorder.judge("failover at a distance", verdict);
        self.repair().await;
        self.heal().await;
    }

    /// Repairs all links and disks, and boots all machines.
    async fn repair(&mut self) {
        self.recorder.note(format_args!("all faults are repaired"));
        self.stop_copies().await;
        self.cluster.links.cut([]);
        self.cluster.links.set_distance(None);
        self.cluster.links.set_quality(LinkQuality::HEALTHY);
        for id in 1..=self.cluster.count {
            self.check_node(id);
            if self.node(id).has_failed() {
                self.kill(id, true, Duration::ZERO).await;
            }
            self.boot(id).await;
        }
    }

    /// Waits until a write is accepted and all replicas are equal.
    async fn heal(&mut self) {
        let began = SimInstant::now();
        let mut written = None;
        while SimInstant::now() < began + TIMEOUT && !self.recorder.has_found() {
            SimRuntime::sleep(CHECK_INTERVAL).await;
            self.check_nodes().await;
            if written.is_none() {
                written = self.write(Operation::OpenSession).await;
            }
            let views: Vec<u64> = (1..=self.cluster.count)
                .filter_map(|id| self.cluster.view(id))
                .map(|view| view.index)
                .collect();
            let is_whole = views.len() as u64 == self.cluster.count
                && views.iter().all(|index| Some(*index) >= written && Some(index) == views.first());
            if written.is_some() && is_whole && self.is_complete() {
                let after = SimInstant::now() - began;
                return self.recorder.healed(u64::try_from(after.as_millis()).unwrap_or(u64::MAX));
            }
        }
        let views: Vec<String> = self.nodes.iter().map(Node::describe).collect();
        let what =
            format!("not recovered {TIMEOUT:?} after the last fault: {written:?} {}", views.join(", "));
        self.recorder.judge("healing", Err(what));
    }

    async fn write(&self, operation: Operation) -> Option<u64> {
        write(&self.cluster.links, 1..=self.cluster.count, operation).await
    }

    /// Runs the final checks.
    async fn end(&mut self) {
        let Some(view) = self.cluster.view(1) else { return };
        let present: BTreeSet<String> =
            view.state.pools().values().map(|pool| pool.name.to_string()).collect();
        self.recorder.note(format_args!("ends at {} with {} pools", view.index, present.len()));
        self.recorder
            .record("acknowledged is kept, refused is not", |history| history.pools.settle(&present));
        self.recorder.record("linearizable", |history| history.order());
        let logs: Result<Vec<_>, String> = self
            .nodes
            .iter()
            .filter_map(|node| node.alive.as_ref().map(|alive| (node.id, alive)))
            .map(|(id, alive)| {
                let entries =
                    alive.log.read_all(0..u64::MAX).map_err(|error| format!("the log of {id}: {error}"))?;
                let applied = alive.machine.view().index;
                let kept = entries.into_iter().filter(|entry| entry.log_id.index <= applied);
                Ok(kept.map(|entry| (entry.log_id.index, entry.log_id)).collect::<BTreeMap<_, _>>())
            })
            .collect();
        let verdict = logs.and_then(|logs| {
            let mut known = BTreeMap::new();
            for (index, id) in logs.into_iter().flatten() {
                let first = *known.entry(index).or_insert(id);
                if first != id {
                    return Err(format!("two entries are committed at {index}: {first} and {id}"));
                }
            }
            Ok(())
        });
        self.recorder.judge("equal logs", verdict);
        let links = self.cluster.links.clone();
        for node in &mut self.nodes {
            node.die(&links, false).await;
        }
    }
}
