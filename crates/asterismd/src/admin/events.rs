//! Streams the cluster's events.

use asterism_api::{ApiError, convert, v1};
use asterism_raft::Replica;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{STREAM_QUEUE, Streamed};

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
        let (sender, receiver) = mpsc::channel(STREAM_QUEUE);
        let events = self.clone();
        tokio::spawn(async move {
            // Either the client has disconnected, or the replica stops. Both end the stream.
            let _ = events.send_events(request, &sender).await;
        });
        Box::pin(ReceiverStream::new(receiver))
    }

    async fn send_events(
        &self,
        request: v1::WatchEventsRequest,
        sender: &mpsc::Sender<Result<v1::Event, Status>>,
    ) -> Result<(), mpsc::error::SendError<Result<v1::Event, Status>>> {
        let mut applied = self.replica.watch_applied();
        let mut stopped = self.stopped.clone();
        let mut last = request.after;
        loop {
            applied.mark_unchanged();
            let state = self.replica.read_stale().state;
            for event in convert::events(&state, last) {
                last = event.sequence;
                sender.send(Ok(event)).await?;
            }
            if !request.follow {
                return Ok(());
            }
            let ended = tokio::select! {
                changed = applied.changed() => changed.is_err(),
                _ = stopped.wait_for(|stopped| *stopped) => true,
                () = sender.closed() => return Ok(()),
            };
            if ended {
                sender.send(Err(ApiError::ShuttingDown.into())).await?;
                return Ok(());
            }
        }
    }
}
