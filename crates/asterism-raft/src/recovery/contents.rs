//! What one data directory contains, and the cluster that it can become.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use asterism_model::{NetworkState, NodeId, Refusal, Timestamp};
use openraft::vote::{RaftLeaderId as _, RaftVote as _};

use crate::{
    Peer,
    disk::Slot,
    history::Position,
    log::LogStore,
    machine::{Snapshots, read_snapshot},
    types::{
        Address, CommittedLeaderId, LeaderId, LogId, Membership, Payload, SnapshotMeta, StoredMembership,
        Vote, term_and_index,
    },
};

/// A directory after all entries of its log are applied. This includes those not known to be committed, since
/// lost members may have acknowledged them.
#[derive(Debug, Clone)]
pub struct Contents {
    pub state: NetworkState,
    /// The voters and learners that it knew last.
    pub members: Vec<Peer>,
    pub term: u64,
    /// The index of the last entry that it knew to be committed; 0 if none.
    pub committed: u64,
    pub last: u64,
    /// Why its replica may not lead, if it may not.
    pub refusal: Option<String>,
    voters: BTreeSet<u64>,
}

/// A single-voter cluster that is not written yet.
pub struct Recovered {
    meta: SnapshotMeta,
    vote: Vote,
    pub state: NetworkState,
}

impl Contents {
    /// `None` if the directory holds no cluster.
    ///
    /// # Errors
    /// It can't be read.
    pub fn read(log: &LogStore, snapshots: &Snapshots) -> io::Result<Option<Self>> {
        let snapshot = snapshots.newest()?.map(|(_, bytes)| read_snapshot(&bytes));
        let (mut last, mut membership, mut state) = match snapshot.transpose().map_err(io::Error::other)? {
            Some((meta, state)) => (meta.last_log_id, meta.last_membership.membership().clone(), state),
            None => Default::default(),
        };
        let committed = log.committed()?.max(last);
        for entry in log.read_all(last.map_or(0, |last| last.index + 1)..u64::MAX)? {
            match entry.payload {
                Payload::Normal(proposal) => drop(state.apply(proposal.command())),
                Payload::Membership(next) => membership = next,
                Payload::Blank => {}
            }
            last = Some(entry.log_id);
        }
        let last = Position::from(last.as_ref());
        let awaited = log.value::<Position>(Slot::Awaited)?.filter(|awaited| *awaited > last);
        let awaited = awaited.map(|_| "it lacks entries that it needs to lead".to_owned());
        let peer = |(node, at): (&u64, &Address)| Peer { node: NodeId(*node), address: at.0.clone() };
        let contents = Self {
            members: membership.nodes().map(peer).collect(),
            voters: membership.voter_ids().collect(),
            term: log.vote()?.map_or(0, |vote| vote.leader_id().term).max(last.term),
            committed: term_and_index(committed.as_ref()).1,
            last: last.index,
            refusal: log.value(Slot::Refusal)?.or(awaited),
            state,
        };
        Ok(contents.state.cluster().is_some().then_some(contents))
    }

    /// The directory with the most changes has the greatest rank.
    pub fn rank(&self) -> impl Ord + use<> {
        (self.state.timeline(), self.state.revision(), self.last)
    }

    /// Whether the node leads on this directory without any other.
    pub(super) fn is_whole(&self, node: NodeId) -> bool {
        self.voters == BTreeSet::from([node.0]) && self.refusal.is_none()
    }

    /// The cluster of `survivor` alone, in a new timeline that refuses all other members.
    ///
    /// # Errors
    /// The last epoch is used up.
    pub fn recover(&self, survivor: &Peer, now: Timestamp) -> Result<Recovered, Refusal> {
        let lost = self.members.iter().map(|member| member.node).collect();
        let state = self.state.clone().recovered_by(survivor.node, lost, now)?;
        let (node, term) = (survivor.node.0, self.term + 1);
        let id = Some(LogId::new(CommittedLeaderId::new(term), self.last + 1));
        let nodes = BTreeMap::from([(node, Address(survivor.address.clone()))]);
        let membership = Membership::new(vec![BTreeSet::from([node])], nodes).expect("the voter is a node");
        let meta = SnapshotMeta { last_log_id: id, last_membership: StoredMembership::new(id, membership) };
        Ok(Recovered { meta, vote: Vote::from_leader_id(LeaderId::new(term, node), false), state })
    }
}

impl Recovered {
    /// Writes the cluster into an empty directory, and returns when it is durable.
    ///
    /// # Errors
    /// The disk failed.
    pub async fn write(&self, log: &LogStore, snapshots: &Snapshots) -> io::Result<()> {
        log.save_vote(&self.vote).await?;
        snapshots.save(&self.meta, &self.state)?;
        log.save_committed(self.meta.last_log_id)?;
        log.purge(self.meta.last_log_id.expect("a recovered cluster has an entry")).await
    }
}
