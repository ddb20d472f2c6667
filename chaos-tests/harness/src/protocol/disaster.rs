//! The last phase of a run: machines come back on any of their former disks, several at once, and then an
//! operator follows the procedure that `asterctl doctor` prints.
//!
//! Acknowledged changes may be lost here, and histories may diverge. Two promises remain: the procedure leads
//! to a cluster that takes writes, and no change is given up without a decision.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::{Invitation, MemberChange, MemberRole, NetworkState, NodeId, Operation};
use asterism_raft::Contents;
use openraft::{AsyncRuntime as _, Instant as _};

use super::{
    TIMEOUT,
    cluster::write,
    network::Links,
    node::Node,
    peer::address,
    recorder::Recorder,
    runtime::{SimInstant, SimRuntime},
};
use crate::sim::Rng;

const STEP: Duration = Duration::from_millis(250);
/// How long the operator waits for the cluster to recover by itself.
const PATIENCE: Duration = Duration::from_secs(10);

pub(super) struct Disaster<'a> {
    pub nodes: Vec<Node>,
    pub links: Links,
    pub recorder: &'a Recorder,
    pub rng: Rng,
    pub seed: u64,
}

type Verdict = Result<(), String>;

impl Disaster<'_> {
    pub async fn run(mut self) {
        let verdict = self.play().await;
        self.recorder.judge("no dead end", verdict);
        for node in &mut self.nodes {
            node.die(&self.links, false).await;
        }
    }

    async fn play(&mut self) -> Verdict {
        if self.rng.chance(40) {
            self.revert_most().await?;
        }
        for _ in 0..self.rng.between(0, 3) {
            self.exchange_disks().await?;
            self.add_pools().await?;
        }
        self.recorder.note(format_args!("the operator starts all machines"));
        for node in self.nodes.iter_mut().filter(|node| node.alive.is_none()) {
            node.boot(&self.links).await?;
        }
        if self.heals().await? {
            return Ok(());
        }
        // Either history may be kept.
        if self.rng.chance(70) && self.accept_loss().await {
            // It retires the nodes that were rejoining.
            self.step().await?;
            let states = Vec::from_iter(self.nodes.iter().filter_map(Node::state));
            let stays =
                |id: &u64| states.iter().all(|state| !state.membership().retired().contains(&NodeId(*id)));
            return self.require_healing(self.ids().into_iter().filter(stays).collect()).await;
        }
        self.recover().await
    }

    fn ids(&self) -> Vec<u64> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    /// Tries to make changes for a while.
    async fn add_pools(&mut self) -> Verdict {
        let until = SimInstant::now() + self.rng.millis(300, 5_000);
        while SimInstant::now() < until {
            let name = format!("d{}", self.recorder.now()).parse().expect("letters and digits are a name");
            write(&self.links, self.ids(), Operation::AddPool { name }).await;
            self.step().await?;
        }
        Ok(())
    }

    /// All machines but one are reverted to the same moment, and continue without that one.
    async fn revert_most(&mut self) -> Verdict {
        self.recorder.note(format_args!("all but one are reverted"));
        for node in &mut self.nodes {
            node.back_up();
            node.boot(&self.links).await?;
        }
        self.add_pools().await?;
        for node in &mut self.nodes {
            node.die(&self.links, false).await;
        }
        let spared = self.rng.index(self.nodes.len());
        for (_, node) in self.nodes.iter_mut().enumerate().filter(|(place, _)| *place != spared) {
            node.revert();
            node.boot(&self.links).await?;
        }
        self.add_pools().await
    }

    /// One machine keeps its data, so that there is something to recover.
    async fn exchange_disks(&mut self) -> Verdict {
        let spared = self.rng.index(self.nodes.len());
        for (place, node) in self.nodes.iter_mut().enumerate() {
            let draw = self.rng.below(10);
            if draw >= 2 {
                node.die(&self.links, false).await;
            }
            let what = match draw {
                0..4 => "keeps its disk",
                4..8 if node.take_former_disk(&mut self.rng) => "gets a former disk",
                8 if place != spared => {
                    node.wipe();
                    "is emptied"
                }
                _ => {
                    node.back_up();
                    "is backed up"
                }
            };
            self.recorder.note(format_args!("{} {what}", node.id));
        }
        for node in &mut self.nodes {
            if node.alive.is_none() && self.rng.chance(75) {
                self.recorder.note(format_args!("{} boots", node.id));
                node.boot(&self.links).await?;
                SimRuntime::sleep(self.rng.millis(0, 600)).await;
            }
        }
        Ok(())
    }

    /// Lets time pass, and restarts the machines that are told to begin again.
    async fn step(&mut self) -> Verdict {
        SimRuntime::sleep(STEP).await;
        for place in 0..self.nodes.len() {
            let node = &self.nodes[place];
            if node.has_failed() {
                return Err(format!("{} has stopped", node.id));
            }
            let Some(own) = node.state().filter(|_| node.is_to_be_renewed()) else { continue };
            let covers = |other: &NetworkState| {
                other.timeline() > own.timeline() || pools(&own).is_subset(&pools(other))
            };
            let mut others = self.nodes.iter().filter(|other| other.id != node.id).filter_map(Node::state);
            if !others.any(|other| covers(&other)) {
                return Err(format!("{} must begin again, and no other has all of its changes", node.id));
            }
            let node = &mut self.nodes[place];
            self.recorder.note(format_args!("{} begins again", node.id));
            node.die(&self.links, false).await;
            node.set_aside();
            node.boot(&self.links).await?;
        }
        Ok(())
    }

    async fn heals(&mut self) -> Result<bool, String> {
        self.heals_within(self.ids(), PATIENCE).await
    }

    async fn require_healing(&mut self, members: Vec<u64>) -> Verdict {
        if self.heals_within(members, TIMEOUT).await? {
            return Ok(());
        }
        Err(format!("not recovered: {}", Vec::from_iter(self.nodes.iter().map(Node::describe)).join(", ")))
    }

    /// Whether a write is accepted, and these nodes get equal states with it.
    async fn heals_within(&mut self, members: Vec<u64>, time: Duration) -> Result<bool, String> {
        let until = SimInstant::now() + time;
        while SimInstant::now() < until {
            let written = write(&self.links, members.clone(), Operation::OpenSession).await;
            self.step().await?;
            let nodes = self.nodes.iter().filter(|node| members.contains(&node.id));
            let states = Vec::from_iter(nodes.map(|node| node.state().filter(|_| node.takes_part())));
            if written.is_some() && states.iter().all(|state| state.is_some() && *state == states[0]) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// `asterctl cluster accept-data-loss`, if a leader reports two histories.
    async fn accept_loss(&self) -> bool {
        let mut leaders = self.nodes.iter().filter_map(|node| Some(&node.alive.as_ref()?.process.local_node));
        let Some(leader) = leaders.find(|it| it.leader() == Some(it.node())) else { return false };
        if leader.known_peers.refused(PATIENCE).values().all(|it| it.other_changes.is_none()) {
            return false;
        }
        self.recorder.note(format_args!("the operator accepts the loss"));
        let accept = Operation::RecoverCluster { survivor: leader.node(), lost: BTreeSet::new() };
        write(&self.links, self.ids(), accept).await.is_some()
    }

    /// `asterismd recover` on the best copy, and a new member. The other machines may return.
    async fn recover(&mut self) -> Verdict {
        let mut copies: Vec<(usize, Contents)> = Vec::new();
        for (place, node) in self.nodes.iter_mut().enumerate() {
            node.die(&self.links, false).await;
            copies.extend(node.copies()?.into_iter().map(|contents| (place, contents)));
        }
        let Some((place, best)) = copies.iter().max_by_key(|(_, contents)| contents.rank()) else {
            self.recorder.note(format_args!("no disk has a cluster"));
            return Ok(());
        };
        let kept = pools(&best.state);
        if copies.iter().any(|(_, other)| pools(&other.state).len() > kept.len()) {
            return Err("another copy has more changes than the chosen one".to_owned());
        }
        let survivor = self.nodes[*place].id;
        self.recorder.note(format_args!("the operator recovers {survivor}"));
        self.nodes[*place].recover(best).await?;
        let new = self.nodes.len() as u64 + 1;
        self.nodes.push(Node::new(new, self.seed, None));
        for node in &mut self.nodes {
            if [survivor, new].contains(&node.id) || self.rng.chance(50) {
                node.boot(&self.links).await?;
            }
        }
        self.require_healing(vec![survivor]).await?;
        let invitation = Invitation { address: address(new).0, role: MemberRole::Voter, replaces: None };
        let invite = Operation::ChangeMembers(MemberChange::Invite { node: NodeId(new), invitation });
        write(&self.links, [survivor], invite).await.ok_or("the invitation is not accepted")?;
        self.require_healing(vec![survivor, new]).await?;
        let state = self.nodes.last().and_then(Node::state).unwrap_or_default();
        if pools(&state) == kept { Ok(()) } else { Err("the recovered cluster has other pools".to_owned()) }
    }
}

fn pools(state: &NetworkState) -> BTreeSet<&str> {
    state.pools().values().map(|pool| pool.name.as_str()).collect()
}
