//! Client sessions, which make a retried request take effect only once.

use serde::{Deserialize, Serialize};

use crate::state::{
    Timestamp,
    requests::{
        command::{Reply, RequestId},
        refusal::Refusal,
    },
};

/// The most sessions that are kept; the least recently used one is dropped first. The CLI opens one session
/// for each invocation, so this is the number of commands that may pass between a request and its retry.
pub const MAX_SESSIONS: usize = 1024;

/// How long an unused session is kept, in milliseconds of replicated time: a day. A retry that comes later is
/// refused, and its outcome stays unknown. A longer time would keep more dead sessions in each snapshot.
pub const MAX_IDLE_MS: u64 = 24 * 3600 * 1000;

/// One client's session.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    pub last_used: Timestamp,
    /// The sequence number of the last applied request, and its reply. A retry gets this reply again.
    pub last: Option<(u64, Reply)>,
}

impl Session {
    /// Checks a request's sequence number. `Ok(None)` means that the request is new and must be applied.
    /// `Ok(Some(reply))` means that it is a retry of the last request.
    pub fn admit(&self, request: RequestId) -> Result<Option<&Reply>, Refusal> {
        let expected = self.last.as_ref().map_or(1, |(sequence, _)| sequence.saturating_add(1));
        match &self.last {
            Some((sequence, reply)) if *sequence == request.sequence => Ok(Some(reply)),
            Some(_) | None if request.sequence == expected => Ok(None),
            Some(_) | None => Err(Refusal::OutOfSequence { sequence: request.sequence, expected }),
        }
    }
}
