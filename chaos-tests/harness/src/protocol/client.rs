//! A client that writes unique names, retries writes with an unknown outcome, and reads.

use std::{sync::Arc, time::Duration};

use asterism_model::{Command, Effect, Operation, Reply, RequestId, SessionId, Timestamp};
use asterism_raft::parts::Proposal;
use openraft::{
    AsyncRuntime as _, ReadPolicy,
    errors::{ClientWriteError, RaftError},
};
use tokio::sync::watch;

use super::{Breakage, cluster::Cluster, recorder::Recorder, runtime::SimRuntime};
use crate::{history::Done, sim::Rng};

/// Timeout of one request.
const DEADLINE: Duration = Duration::from_millis(800);
/// Keeps the clients within the cluster's limit on pools.
const MOST_WRITES: u64 = 40;

pub(super) struct Client {
    pub id: u64,
    pub rng: Rng,
    pub cluster: Arc<Cluster>,
    pub recorder: Arc<Recorder>,
    pub broken: Option<Breakage>,
    pub stop: watch::Receiver<bool>,
    /// `None` until a session is open.
    pub session: Option<SessionId>,
    pub sequence: u64,
}

/// The outcome of one attempt.
enum Tried {
    Done {
        index: u64,
        reply: Reply,
    },
    /// It is not in the log, and never will be.
    Refused,
    Unknown,
}

impl Client {
    /// Works until told to stop.
    pub async fn work(mut self) {
        let mut writes = 0;
        while !*self.stop.borrow() {
            SimRuntime::sleep(self.rng.millis(20, 300)).await;
            match self.rng.below(10) {
                0..4 if writes < MOST_WRITES => {
                    writes += 1;
                    self.write(writes).await;
                }
                4 if writes < MOST_WRITES => {
                    writes += 1;
                    self.write_once(writes).await;
                }
                _ => self.read().await,
            }
        }
    }

    /// A write within a session, tried until it is known to be done.
    async fn write(&mut self, number: u64) {
        let Some(session) = self.session().await else { return };
        self.sequence += 1;
        let request = Some(RequestId { session, sequence: self.sequence });
        let name = format!("c{}-{number}", self.id);
        let begun = self.recorder.now();
        while !*self.stop.borrow() {
            let sent = request.filter(|_| self.broken != Some(Breakage::NoRequestIds));
            match self.attempt(add_pool(&name), sent).await {
                Tried::Done { index, reply } => return self.acknowledged(name, begun, index, &reply),
                Tried::Refused | Tried::Unknown => SimRuntime::sleep(self.rng.millis(10, 200)).await,
            }
        }
    }

    /// A write without a session: tried once, since a second try could take effect twice.
    async fn write_once(&mut self, number: u64) {
        let name = format!("c{}-{number}", self.id);
        let begun = self.recorder.now();
        match self.attempt(add_pool(&name), None).await {
            Tried::Done { index, reply } => self.acknowledged(name, begun, index, &reply),
            Tried::Refused => self.recorder.record("refused", |history| {
                history.pools.refused(name);
                Ok(())
            }),
            Tried::Unknown => {}
        }
    }

    fn acknowledged(&self, name: String, begun: u64, index: u64, reply: &Reply) {
        let (client, ended) = (self.id, self.recorder.now());
        self.recorder.note(format_args!("client {client}: {name} at {index}: {reply:?}"));
        let verdict = match reply {
            Reply::Applied { effect: Effect::Pool(_), .. } => Ok(()),
            // The name is unique, so the write was applied before and the retry was not recognized.
            Reply::Applied { .. } | Reply::Refused(_) => Err(format!("{name} was answered {reply:?}")),
        };
        self.recorder.judge("exactly once", verdict);
        self.recorder.record("acknowledged", |history| {
            history.pools.acknowledged(name);
            // A retry reports its own log index, which is at least that of the first attempt.
            history.done.push(Done { begun, ended, index, is_write: true });
            Ok(())
        });
    }

    async fn session(&mut self) -> Option<SessionId> {
        while self.session.is_none() && !*self.stop.borrow() {
            match self.attempt(Operation::OpenSession, None).await {
                Tried::Done { reply: Reply::Applied { effect: Effect::Session(session), .. }, .. } => {
                    self.session = Some(session);
                }
                Tried::Done { .. } | Tried::Refused | Tried::Unknown => {
                    SimRuntime::sleep(self.rng.millis(10, 200)).await;
                }
            }
        }
        self.session
    }

    /// One attempt at some replica. Errors are classified as in `Replica::propose`.
    async fn attempt(&mut self, operation: Operation, request: Option<RequestId>) -> Tried {
        let Some((_, raft)) = self.cluster.some_replica(&mut self.rng) else {
            SimRuntime::sleep(Duration::from_millis(50)).await;
            return Tried::Refused;
        };
        let at = Timestamp(self.recorder.now() / 1_000_000);
        let proposal = Proposal::new(Command { caller: None, request, at, operation });
        match SimRuntime::timeout(DEADLINE, raft.client_write(proposal)).await {
            Ok(Ok(written)) => match written.data.0 {
                Some(reply) => Tried::Done { index: written.log_id.index, reply },
                None => Tried::Unknown,
            },
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => Tried::Refused,
            Ok(Err(_)) | Err(_) => Tried::Unknown,
        }
    }

    async fn read(&mut self) {
        let Some((node, raft)) = self.cluster.some_replica(&mut self.rng) else { return };
        let begun = self.recorder.now();
        if self.broken != Some(Breakage::StaleReads) {
            let asked = SimRuntime::timeout(DEADLINE, raft.get_read_linearizer(ReadPolicy::ReadIndex)).await;
            let Ok(Ok(linearizer)) = asked else { return };
            let index = linearizer.read_log_id().log_id().index;
            let reached = SimRuntime::timeout(DEADLINE, self.cluster.applied(node, index)).await;
            if reached != Ok(true) {
                return;
            }
        }
        let Some(view) = self.cluster.view(node) else { return };
        let (client, ended, index) = (self.id, self.recorder.now(), view.index);
        let digest = asterism_model::stored::digest(&view.state).to_string();
        self.recorder.note(format_args!("client {client}: reads {index} of {node}"));
        self.recorder.record("equal states", |history| {
            history.done.push(Done { begun, ended, index, is_write: false });
            history.state(node, index, digest)
        });
    }
}

fn add_pool(name: &str) -> Operation {
    Operation::AddPool { name: name.parse().expect("letters and digits are a name") }
}
