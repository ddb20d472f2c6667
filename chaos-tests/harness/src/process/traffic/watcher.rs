//! Polls one controller's role, state digest and topologies five times a second.

use std::{sync::Arc, time::Duration};

use asterism_api::{
    Client,
    v1::{Consistency, ControllerStatus, GetClusterStatusRequest, GetTopologyRequest, Role, controller},
};
use asterism_lab::Ending;

use super::super::{client_pool::ClientPool, record::Record};

const EACH: Duration = Duration::from_millis(200);
/// A slower controller is skipped in this round.
const TIMEOUT: Duration = Duration::from_millis(500);

pub(super) struct Watcher {
    client: Client,
    record: Arc<Record>,
    node: u8,
    ending: Ending,
    /// Start time and applied index of the last process seen.
    last: (u64, u64),
}

/// Far above what a controller of a laboratory needs in a debug build.
const MEMORY_MAX: u64 = 512 << 20;
const FILES_MAX: u32 = 1024;

impl Watcher {
    pub fn new(client_pool: &ClientPool, record: &Arc<Record>, node: u8, ending: Ending) -> Self {
        Self {
            client: client_pool.client(&[node], TIMEOUT),
            record: Arc::clone(record),
            node,
            ending,
            last: (0, 0),
        }
    }

    pub async fn work(mut self) {
        while !self.ending.is_requested() {
            if let Ok(answer) =
                self.client.call(GetClusterStatusRequest { local: true, diagnosis: None }).await
            {
                let own =
                    answer.controllers.into_iter().find(|controller| controller.node == u64::from(self.node));
                if let Some(controller::Status::Reachable(status)) =
                    own.and_then(|controller| controller.status)
                {
                    self.see(status);
                    self.follow_roles().await;
                }
            }
            tokio::time::sleep(EACH).await;
        }
    }

    /// Reads the topologies, unless another controller has shown them at this index or a later one.
    async fn follow_roles(&mut self) {
        let (applied, known) = (self.last.1, self.record.seen().roles.index);
        if applied == known {
            self.record.seen().roles.confirmed_ms = self.record.now_ms();
        }
        let request = GetTopologyRequest { consistency: Consistency::Stale.into(), network: None };
        if applied > known
            && let Ok(answer) = self.client.call(request).await
        {
            let index = answer.mark.map_or(0, |mark| mark.index);
            self.record.seen().roles.see(index, answer.topologies, self.record.now_ms());
        }
    }

    fn see(&mut self, status: ControllerStatus) {
        let at_ms = self.record.now_ms();
        let role = match status.role() {
            Role::Leader => "leader",
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Learner => "learner",
            Role::Stopped => "stopped",
            Role::Unspecified => "unknown",
        };
        let mut seen = self.record.seen();
        seen.record_role(self.node, at_ms, role, status.term);
        let (before, applied) = (self.last, status.applied_index);
        self.last = (status.started_at_ms, applied);
        if before.0 == status.started_at_ms && applied < before.1 {
            let verdict = format!("c{} is at entry {applied}, and was at {} before", self.node, before.1);
            seen.judge("goes forward", at_ms, Err(verdict));
        }
        if let Some(vitals) = &status.vitals
            && (vitals.resident_bytes > MEMORY_MAX || vitals.open_files > FILES_MAX)
        {
            let (memory, files) = (vitals.resident_bytes >> 20, vitals.open_files);
            let verdict = format!("c{} uses {memory} MiB and {files} files", self.node);
            seen.judge("bounds", at_ms, Err(verdict));
        }
        let now = (status.applied_index, status.digest);
        let earlier = status.digests.into_iter().map(|digest| (digest.index, digest.digest));
        for (index, digest) in earlier.chain([now]) {
            let verdict = seen.history.state(self.node.into(), index, digest);
            seen.judge("equal states", at_ms, verdict);
        }
    }
}
