//! Proposals that arrive together go into the log together: one write, one sync, and one message to each
//! follower for all of them.

use openraft::{
    errors::{ClientWriteError, Fatal},
    impls::ProgressResponder,
    raft::ClientWriteResponse,
    type_config::alias::WriteResponderOf,
};
use tokio::{
    sync::mpsc::{self, Receiver, Sender},
    task::{JoinHandle, yield_now},
};

use super::Raft;
use crate::{
    failure::Failure,
    types::{Proposal, TokioTypes},
};

/// The number of scheduler rounds that a request takes from its connection to its proposal.
const ROUNDS: usize = 3;

pub type Written = Result<ClientWriteResponse<TokioTypes>, ClientWriteError<TokioTypes>>;
type Waiting = (Proposal, WriteResponderOf<TokioTypes>);

pub struct Batches {
    waiting: Sender<Waiting>,
    task: JoinHandle<()>,
}

impl Batches {
    /// `room` is the maximum number of proposals in flight.
    pub fn start(raft: Raft, failure: &Failure, room: usize) -> Self {
        let (waiting, received) = mpsc::channel(room);
        Self { waiting, task: failure.spawn(run(raft, received, room)) }
    }

    /// Returns when the proposal is applied here, or refused.
    ///
    /// # Errors
    /// openraft has stopped; the proposal may be in the log.
    pub async fn write(&self, proposal: Proposal) -> Result<Written, Fatal<TokioTypes>> {
        let (responder, written) = ProgressResponder::complete_only();
        let sent = self.waiting.send((proposal, responder)).await;
        sent.map_err(|_| Fatal::Stopped)?;
        written.await.map_err(|_| Fatal::Stopped)
    }
}

impl Drop for Batches {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn run(raft: Raft, mut waiting: Receiver<Waiting>, room: usize) {
    let mut batch = Vec::new();
    while waiting.recv_many(&mut batch, room).await > 0 {
        // This does not wait for a timer: without other work, these rounds end at once.
        let mut idle = 0;
        while idle < ROUNDS && batch.len() < room {
            yield_now().await;
            let before = batch.len();
            while let Ok(another) = waiting.try_recv() {
                batch.push(another);
            }
            idle = if batch.len() > before { 0 } else { idle + 1 };
        }
        for (proposal, responder) in batch.drain(..) {
            // openraft handles adjacent proposals together. If it has stopped, the responder is dropped, and
            // the caller notices.
            if raft.client_write_ff(proposal, Some(responder)).await.is_err() {
                return;
            }
        }
    }
}
