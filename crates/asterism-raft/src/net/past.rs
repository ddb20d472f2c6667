//! Checks whether a leader's log is plausible, and contains what was applied here.
//!
//! Applied entries are committed, so every later leader must have them. If it does not, two majorities have
//! decided independently. This replica then keeps its data, and takes no part.

use std::io;

use asterism_model::{NetworkState, NodeId};
use openraft::{AsyncRuntime, raft::AppendEntriesRequest};

use super::{Appended, LocalNode};
use crate::types::{LogId, Types, Vote};

/// Whether an entry is of a later term than its sender leads in. A replaced leader may try once more to send
/// a snapshot, and reads the one that it received meanwhile. openraft would panic.
pub fn is_beyond(sender: &Vote, last: Option<&LogId>) -> bool {
    last.is_some_and(|last| last.committed_leader_id().term > sender.leader_id().term)
}

impl LocalNode {
    /// Comes before openraft gets a leader's entries; `term` is this replica's. The gate may be closed
    /// afterwards.
    ///
    /// # Errors
    /// The disk failed.
    pub fn examine_entries<R: AsyncRuntime>(
        &self,
        leader: NodeId,
        term: u64,
        message: &AppendEntriesRequest<Types<R>>,
    ) -> io::Result<()> {
        if self.meets_second_leader(&message.vote)? {
            return Ok(());
        }
        let leaders_term = message.vote.leader_id().term;
        // A leader of an earlier term knows nothing of what came after it.
        let applied = self.machine.last_applied().filter(|_| leaders_term >= term);
        for theirs in message.prev_log_id.iter().chain(message.entries.iter().map(|entry| &entry.log_id)) {
            let Some(applied) = applied.filter(|applied| theirs.index <= applied.index) else { break };
            let own =
                if theirs.index == applied.index { Some(applied) } else { self.entry_at(theirs.index)? };
            if own.is_some_and(|own| own != *theirs) {
                let why = format!("this controller applied another entry {} than the leader", theirs.index);
                self.gate.stand_aside(&why);
                return Ok(());
            }
        }
        self.gate.catch_up_with(leaders_term)?;
        self.known_peers.led(leader, leaders_term, message.last_log_id().as_ref().into())
    }

    /// Comes after openraft has answered entries up to `last`.
    pub fn note_entries(&self, leader: NodeId, last: Option<LogId>, answer: Appended) {
        if answer == Appended::Success && last >= self.machine.last_applied() {
            self.majority.follows(leader);
        }
    }

    /// Like [`Self::examine_entries`], for a snapshot that ends at `last`.
    ///
    /// # Errors
    /// The disk failed.
    pub fn examine_snapshot(
        &self,
        leader: NodeId,
        vote: &Vote,
        last: Option<LogId>,
        state: &NetworkState,
    ) -> io::Result<()> {
        if self.meets_second_leader(vote)? {
            return Ok(());
        }
        let (index, version) = self.machine.version();
        let lacks = |last: LogId| last.index < index || version.is_some_and(|own| state.lacks(&own));
        if last > self.machine.last_applied() && last.is_some_and(lacks) {
            self.gate.stand_aside("the leader's snapshot lacks entries that this controller applied");
            return Ok(());
        }
        self.gate.catch_up_with(vote.leader_id().term)?;
        self.known_peers.led(leader, vote.leader_id().term, last.as_ref().into())
    }

    /// Whether this replica knows another leader of the same term: a reverted voter has voted twice. Entries
    /// of the two can have the same id, so their logs can't be compared. A replica of a working majority
    /// leaves the message to openraft, which rejects it.
    fn meets_second_leader(&self, theirs: &Vote) -> io::Result<bool> {
        let (leader, term) = (theirs.leader_id(), theirs.leader_id().term);
        let is_other =
            |own: Vote| own.is_committed() && own.leader_id().term == term && own.leader_id() != leader;
        let is_second = self.log.vote()?.is_some_and(is_other);
        if is_second && self.leader().is_none() {
            self.gate.stand_aside(&format!("two nodes were elected in term {term}"));
        }
        Ok(is_second)
    }

    fn entry_at(&self, index: u64) -> io::Result<Option<LogId>> {
        let is_purged = self.log.bounds().purged.is_some_and(|purged| index <= purged.index);
        if is_purged { Ok(None) } else { self.log.id_at(index) }
    }
}
