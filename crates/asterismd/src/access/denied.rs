//! Records denied calls in the audit trail.
//!
//! Any holder of a certificate can cause unlimited denials. So the trail gets one per minute for each caller
//! and method, and the queue is short. This controller's log has all of them.

use std::{collections::BTreeMap, time::Duration};

use asterism_api::{ApiError, v1};
use asterism_model::{Caller, Operation};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};
use tonic::Request;
use tracing::{debug, warn};

use crate::base::{
    consensus::{Consensus, DEADLINE, proposal_failure},
    peers::PeerClients,
};

/// Denials that may wait for the log.
const QUEUE: usize = 16;
/// The minimum interval between two entries for the same caller and method.
const MIN_INTERVAL: Duration = Duration::from_secs(60);
/// Callers and methods that are remembered.
const REMEMBERED: usize = 1024;

/// The queue of denied calls.
#[derive(Clone)]
pub struct Denied {
    queue: mpsc::Sender<(Caller, String)>,
}

impl Denied {
    /// Starts the recording task, which ends with the last handle.
    pub fn start(consensus: Consensus, peers: PeerClients) -> Self {
        let (queue, notes) = mpsc::channel(QUEUE);
        tokio::spawn(keep(notes, consensus, peers));
        Self { queue }
    }

    /// Never waits: the caller has its answer at once.
    pub fn note(&self, caller: &Caller, method: &str) {
        warn!(caller = caller.name, role = %caller.role, from = caller.from, method, "not permitted");
        if self.queue.try_send((caller.clone(), method.to_owned())).is_err() {
            debug!(method, "denial not written to the audit trail: too many at once");
        }
    }
}

async fn keep(mut notes: mpsc::Receiver<(Caller, String)>, consensus: Consensus, peers: PeerClients) {
    let mut recorded: BTreeMap<(String, String), Instant> = BTreeMap::new();
    while let Some((caller, method)) = notes.recv().await {
        let now = Instant::now();
        recorded.retain(|_, at| now.saturating_duration_since(*at) < MIN_INTERVAL);
        let about = (caller.name.clone(), method.clone());
        if recorded.contains_key(&about) || recorded.len() >= REMEMBERED {
            continue;
        }
        recorded.insert(about, now);
        if let Err(error) = send_to_leader(&consensus, &peers, caller, method).await {
            debug!(%error, "denial not written to the audit trail");
        }
    }
}

async fn send_to_leader(
    consensus: &Consensus,
    peers: &PeerClients,
    caller: Caller,
    method: String,
) -> Result<(), ApiError> {
    let leadership = consensus.replica.watch_leadership().borrow().clone();
    if leadership.is_leader {
        return report(consensus, caller, method).await;
    }
    let Some(leader) = leadership.leader else { return Err(ApiError::NotLeader { leader: None }) };
    let Caller { name, role, from } = caller;
    let report = v1::ReportDeniedRequest { method, name, role: role.to_string(), from };
    let mut admin = peers.admin(&leader)?;
    match timeout(DEADLINE, admin.report_denied(Request::new(report))).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(status)) => Err(ApiError::Internal(status.message().to_owned())),
        Err(_) => Err(ApiError::Deadline("the leader did not answer".to_owned())),
    }
}

/// Records a denial in the audit trail. Called on the leader.
///
/// # Errors
/// As any proposal.
pub async fn report(consensus: &Consensus, caller: Caller, method: String) -> Result<(), ApiError> {
    let operation = Operation::RecordDenied { method, subject: String::new(), details: String::new() };
    consensus
        .replica
        .propose_for(caller, operation, None, consensus.clock.wall(), DEADLINE)
        .await
        .map(drop)
        .map_err(proposal_failure)
}
