//! Checks whether a leader's log is plausible, and contains what was applied here.

use std::io;

use openraft::{AsyncRuntime, raft::AppendEntriesRequest};

use crate::{
    log::LogStore,
    machine::StateMachine,
    types::{LogId, Types, Vote},
};

/// Whether an entry is of a later term than its sender leads in. A replaced leader may try once more to send
/// a snapshot, and reads the one that it received meanwhile. openraft would panic.
pub fn is_beyond(sender: &Vote, last: Option<&LogId>) -> bool {
    last.is_some_and(|last| last.committed_leader_id().term > sender.leader_id().term)
}

/// Applied entries are committed, so every later leader's log must have them. If it does not, two majorities
/// decided independently. `term` is this replica's term. The inner error is the message for operators.
///
/// # Errors
/// The log can't be read.
pub fn check<R: AsyncRuntime>(
    machine: &StateMachine,
    log: &LogStore,
    term: u64,
    message: &AppendEntriesRequest<Types<R>>,
) -> io::Result<Result<(), String>> {
    let Some(applied) = machine.last_applied() else { return Ok(Ok(())) };
    let entries = message.prev_log_id.iter().chain(message.entries.iter().map(|entry| &entry.log_id));
    let mut entries = entries.filter(|entry| entry.index <= applied.index).peekable();
    // A leader of an earlier term knows nothing of what came after it.
    if entries.peek().is_none() || message.vote.leader_id().term < term {
        return Ok(Ok(()));
    }
    for leader_entry in entries {
        let own = if leader_entry.index == applied.index {
            Some(applied)
        } else {
            entry_at(log, leader_entry.index)?
        };
        if own.is_some_and(|own| own != *leader_entry) {
            return Ok(Err(format!(
                "this replica applied entry {}, and the leader's log has a different entry there: the cluster \
                continued without changes that this replica had acknowledged. Keep its data directory, and replace it \
                with a new node",
                leader_entry.index
            )));
        }
    }
    Ok(Ok(()))
}

fn entry_at(log: &LogStore, index: u64) -> io::Result<Option<LogId>> {
    if log.bounds().purged.is_some_and(|purged| index <= purged.index) { Ok(None) } else { log.id_at(index) }
}
