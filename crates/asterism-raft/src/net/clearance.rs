//! Whether this replica may vote, lead and acknowledge entries.
//!
//! Its own data directory can't show that it is an older copy, but its peers can. So the replica asks them
//! after each start, before it takes part. A peer that remembers more than the directory contains refuses it.
//! This refusal is stored on disk. From then on the replica only answers questions, until the cluster tells
//! it to restart with an empty directory. The same applies if the cluster has continued with another history.
//!
//! Entries that the replica itself sent as a leader are different. They count as soon as they are synced, but
//! a peer can't know whether they were: a power cut may have removed them. A replica that lacks some
//! continues, and behaves in elections as if it had them.

use std::{
    io,
    sync::{Mutex, PoisonError},
};

use tokio::sync::watch;

use crate::{disk::Slot, history::Position, log::LogStore};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Clearance {
    /// The peers were not all asked yet.
    Pending,
    Granted,
    /// Refused, with the peer's reason.
    Refused(String),
}

pub struct Gate {
    log: LogStore,
    state: watch::Sender<Clearance>,
    awaited: Mutex<Position>,
}

impl Gate {
    /// # Errors
    /// The log can't be read.
    pub fn open(log: LogStore) -> io::Result<Self> {
        let refusal: Option<String> = log.value(Slot::Refusal)?;
        let state = refusal.map_or(Clearance::Pending, Clearance::Refused);
        let awaited = log.value(Slot::Awaited)?.unwrap_or_default();
        Ok(Self { log, state: watch::Sender::new(state), awaited: Mutex::new(awaited) })
    }

    /// A peer received entries up to `last` from this node as a leader. Returns once that is durable, if the
    /// log lacks some.
    pub async fn wait_for(&self, last: Position) -> io::Result<()> {
        let end = Position::from(self.log.bounds().last.as_ref());
        if last <= end || last <= self.awaited() {
            return Ok(());
        }
        tracing::warn!(
            entry = last.index,
            found = end.index,
            "the log lacks entries that this controller sent as leader; until it has them again, it votes only for \
            controllers that have them"
        );
        *self.awaited.lock().unwrap_or_else(PoisonError::into_inner) = last;
        self.log.save(Slot::Awaited, &last).await
    }

    /// A leader of that term sends entries. A node that was empty does not stand for election until it has
    /// one of them: in an earlier part of the log, its id may be the only voter.
    pub(super) fn catch_up_with(&self, term: u64) -> io::Result<()> {
        let first = Position { term, index: 0 };
        if self.log.bounds().last.is_some() || first <= self.awaited() {
            return Ok(());
        }
        *self.awaited.lock().unwrap_or_else(PoisonError::into_inner) = first;
        self.log.note(Slot::Awaited, &first)
    }

    /// This node does not stand for election without this entry. Unless its index is 0, a replica without it
    /// gets no vote either.
    pub fn awaited(&self) -> Position {
        *self.awaited.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether this node's own log is as long as it has to be to lead.
    pub fn is_complete(&self) -> bool {
        Position::from(self.log.bounds().last.as_ref()) >= self.awaited()
    }

    pub fn state(&self) -> Clearance {
        self.state.borrow().clone()
    }

    pub fn refusal(&self) -> Option<String> {
        match self.state() {
            Clearance::Refused(why) => Some(why),
            Clearance::Pending | Clearance::Granted => None,
        }
    }

    /// All peers that answer were asked.
    pub fn grant(&self) {
        self.state.send_if_modified(|state| {
            let is_pending = *state == Clearance::Pending;
            if is_pending {
                *state = Clearance::Granted;
            }
            is_pending
        });
    }

    /// A peer knows that this directory has lost data. This is final.
    pub fn refuse(&self, why: &str) {
        self.close(why, "this controller's data directory has lost data, or is a copy");
    }

    /// A majority works with another history than this directory has. This is final.
    pub fn stand_aside(&self, why: &str) {
        self.close(&format!("two histories: {why}"), "the cluster has continued with another history");
    }

    fn close(&self, why: &str, cause: &str) {
        let is_new = self.state.send_if_modified(|state| {
            let is_first = !matches!(state, Clearance::Refused(_));
            if is_first {
                *state = Clearance::Refused(why.to_owned());
            }
            is_first
        });
        if is_new {
            tracing::error!(why, "{cause}; this controller takes no part; see `asterctl doctor`");
            // A failure is latched, and ends the replica.
            let _ = self.log.note_last(Slot::Refusal, &why);
        }
    }
}
