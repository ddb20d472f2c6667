//! Streams the cluster's events.

use asterism_api::{ApiError, convert, v1};
use asterism_model::NetworkState;
use asterism_raft::Replica;
use tokio::sync::watch;

use super::{
    Streamed,
    stream::{self, Sender},
};

/// Answers `WatchEvents`.
#[derive(Clone)]
pub struct Events {
    replica: Replica,
    stopped: watch::Receiver<bool>,
}

impl Events {
    pub fn new(replica: Replica, stopped: watch::Receiver<bool>) -> Self {
        Self { replica, stopped }
    }

    pub fn stream(&self, request: v1::WatchEventsRequest) -> Streamed<v1::Event> {
        stream::spawn(|sender| self.clone().send_events(request, sender))
    }

    async fn send_events(
        mut self,
        request: v1::WatchEventsRequest,
        sender: Sender<v1::Event>,
    ) -> Result<(), ApiError> {
        let mut applied = self.replica.watch_applied();
        let (mut last, mut is_checked) = (request.after, request.after == 0);
        loop {
            applied.mark_unchanged();
            let state = self.replica.read_stale().state;
            // A stale controller may just lack the reader's last event yet.
            if !is_checked && (last <= state.last_event() || request.consistency() != v1::Consistency::Stale)
            {
                is_checked = true;
                if is_of_lost_history(&state, &request) {
                    last = 0;
                }
            }
            for event in convert::events(&state, last) {
                last = event.sequence;
                sender.send(event).await;
            }
            if !request.follow {
                return Ok(());
            }
            let ended = tokio::select! {
                changed = applied.changed() => changed.is_err(),
                _ = self.stopped.wait_for(|stopped| *stopped) => true,
            };
            if ended {
                return Err(ApiError::ShuttingDown);
            }
        }
    }
}

/// Reverted disks and a new cluster use the numbers of events again.
fn is_of_lost_history(state: &NetworkState, request: &v1::WatchEventsRequest) -> bool {
    let differs = |(sequence, at_ms)| sequence == request.after && at_ms != request.after_at_ms;
    request.after > state.last_event() || request.after_at_ms > 0 && convert::event_times(state).any(differs)
}
