//! Delays messages that only tell a follower what is committed, so that they can be sent with the next
//! entries.
//!
//! openraft sends such a message after each commit without a following entry. If a client writes one change
//! after the other, this is every second message, and the next entries would wait for its answer.

use std::time::Duration;

use futures::{Stream, StreamExt as _, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout_at};

use super::DISTANT;
use crate::types::TokioTypes;

/// How much later a follower applies the last entries. Only reads at a follower wait for this.
const MAX_DELAY: Duration = Duration::from_millis(5);
/// The same for a distant follower. Heartbeats carry the commit index too.
const DISTANT_DELAY: Duration = Duration::from_secs(10);

type Message = AppendEntriesRequest<TokioTypes>;

/// Drops the messages that a later message supersedes.
pub fn merged<S>(
    messages: S,
    round_trip: impl Fn() -> Duration + Send + 'static,
) -> impl Stream<Item = Message> + Send + Unpin + 'static
where
    S: Stream<Item = Message> + Send + Unpin + 'static,
{
    Box::pin(stream::unfold(Some((messages, round_trip)), |state| async {
        let (mut messages, round_trip) = state?;
        let mut message = messages.next().await?;
        let until = Instant::now() + if round_trip() < DISTANT { MAX_DELAY } else { DISTANT_DELAY };
        while message.entries.is_empty() {
            match timeout_at(until, messages.next()).await {
                Ok(Some(next)) => message = next,
                Ok(None) => return Some((message, None)),
                Err(_) => break,
            }
        }
        Some((message, Some((messages, round_trip))))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::{CommittedLeaderId, Entry, LogId, Payload, Vote};

    fn message(committed: u64, entries: &[u64]) -> Message {
        let id = |index| LogId::new(CommittedLeaderId::new(1), index);
        let entry = |index: &u64| Entry { log_id: id(*index), payload: Payload::Blank };
        Message {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            entries: entries.iter().map(entry).collect(),
            leader_commit: Some(id(committed)),
        }
    }

    async fn sent(
        round_trip: Duration,
        messages: impl Stream<Item = Message> + Send + 'static,
    ) -> Vec<(u64, usize)> {
        let merged = merged(Box::pin(messages), move || round_trip);
        merged.map(|it| (it.leader_commit.unwrap().index, it.entries.len())).collect().await
    }

    #[tokio::test(start_paused = true)]
    async fn the_commit_index_is_sent_with_the_next_entries_or_alone_after_a_delay() {
        let together = stream::iter([message(1, &[]), message(2, &[]), message(2, &[3]), message(3, &[])]);
        assert_eq!(sent(Duration::ZERO, together).await, [(2, 1), (3, 0)]);
        let slow = || {
            stream::iter([message(1, &[]), message(1, &[2])]).then(|message| async {
                tokio::time::sleep(2 * MAX_DELAY).await;
                message
            })
        };
        assert_eq!(sent(DISTANT, slow()).await, [(1, 1)]);
        assert_eq!(sent(Duration::ZERO, slow()).await, [(1, 0), (1, 1)]);
    }
}
