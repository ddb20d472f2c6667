//! Follows the cluster's event stream and switches controllers on failure.

use std::{sync::Arc, time::Duration};

use asterism_api::{
    Client,
    v1::{Consistency, WatchEventsRequest},
};
use asterism_lab::Ending;
use tokio::time::{sleep, timeout};

use super::super::record::Record;

/// Interval between checks of the stop flag.
const EACH: Duration = Duration::from_millis(200);
/// For finding a controller that answers.
pub(super) const TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn listen(mut client: Client, record: Arc<Record>, ending: Ending) {
    // The last event received.
    let mut last = 0;
    while !ending.is_requested() {
        let request = WatchEventsRequest {
            consistency: Consistency::Stale.into(),
            after: last,
            follow: true,
            after_at_ms: 0,
        };
        let Ok(mut events) = client.follow(request).await else {
            sleep(EACH).await;
            continue;
        };
        while !ending.is_requested() {
            match timeout(EACH, events.next()).await {
                Ok(Ok(Some(event))) => {
                    record.record_alarm(&event);
                    record.record_bfd_limit(&event);
                    record.record_event(last, event.sequence, event.text);
                    last = event.sequence;
                }
                // The stream ended or failed. Resume after the last event.
                Ok(Ok(None) | Err(_)) => break,
                Err(_) => {}
            }
        }
    }
}
