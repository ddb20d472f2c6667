//! Decides when a lease ends, when a node stands for election, and when a leader pauses its heartbeats.

use std::{cmp::Reverse, time::Duration};

use asterism_model::NodeId;

use super::Timeouts;
use crate::types::{LogId, Vote};

/// Elections in a row without a leader multiply the timeout, up to this factor: a disk may be slow to sync.
const MAX_BACKOFF: u32 = 4;

/// The better candidate has the longer log, or else the lower id.
type Rank = (Option<LogId>, Reverse<NodeId>);

/// Any change of this restarts the timer. `I` is the runtime's instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Contact<I> {
    pub term: u64,
    pub vote: Vote,
    /// The leader's last message; on the leader, the last one that a majority answered.
    pub last: Option<I>,
}

/// What a node knows when its timer fires.
pub struct Seen<I> {
    pub contact: Contact<I>,
    /// The age of the leader's last message, on a follower.
    pub age: Duration,
    pub leads: bool,
    /// This node as a candidate, if it may lead.
    pub rank: Option<Rank>,
    /// Random, between the two election timeouts.
    pub timeout: Duration,
}

#[derive(Debug, Default)]
pub struct Due {
    pub ends_lease: bool,
    pub stands: bool,
    /// A leader without a majority falls silent from time to time, so that the voters that it still reaches
    /// may elect another.
    pub is_quiet: bool,
    /// The time until the next step.
    pub pause: Duration,
}

pub struct ElectionTimer<I> {
    contact: Option<Contact<I>>,
    /// When the last step ran, and the pause after it.
    stepped: Option<(Duration, Duration)>,
    elections: u32,
    silence: Silence,
}

/// The time since the last contact.
#[derive(Default)]
struct Silence {
    length: Duration,
    is_lease_over: bool,
    /// The length at which this node stands next.
    next_round: Option<Duration>,
    rounds: u32,
    /// The best candidate of the first round.
    favourite: Option<Rank>,
}

impl<I: Copy + Eq> ElectionTimer<I> {
    pub fn new() -> Self {
        Self { contact: None, stepped: None, elections: 0, silence: Silence::default() }
    }

    pub fn step(&mut self, seen: &Seen<I>, timeouts: &Timeouts) -> Due {
        self.advance(seen, timeouts);
        let silence = &mut self.silence;
        let has_lease = seen.leads || seen.contact.last.is_some();
        let lease = if has_lease { timeouts.lease() } else { Duration::ZERO };
        let mut due = Due { pause: timeouts.timing.heartbeat, ..Due::default() };
        if silence.length < lease && !silence.is_lease_over {
            due.pause = due.pause.min(lease - silence.length);
        } else if seen.leads {
            silence.is_lease_over = true;
            due.is_quiet = silence.length.as_millis() / (lease * 5 / 2).as_millis() % 2 == 1;
        } else {
            due.ends_lease = !std::mem::replace(&mut silence.is_lease_over, true);
            let round = seen.timeout * self.elections.clamp(1, MAX_BACKOFF) + timeouts.margin();
            let first = silence.length + if has_lease { seen.timeout } else { round };
            let next_round = silence.next_round.get_or_insert(first);
            if silence.length >= *next_round {
                *next_round = silence.length + round;
                silence.favourite = seen.rank.filter(|_| silence.rounds == 0);
                silence.rounds = silence.rounds.saturating_add(1);
                due.stands = seen.rank.is_some();
            }
            due.pause = due.pause.min(*next_round - silence.length);
        }
        self.stepped = Some((timeouts.now(), due.pause));
        due
    }

    /// Only the planned pause counts as silence. While this node was stalled, it could not listen.
    fn advance(&mut self, seen: &Seen<I>, timeouts: &Timeouts) {
        let now = timeouts.now();
        let (at, pause) = self.stepped.unwrap_or((now, Duration::ZERO));
        timeouts.record_delay(now.saturating_sub(at + pause));
        self.silence.length += pause;
        let before = self.contact.replace(seen.contact);
        if before == Some(seen.contact) {
            return;
        }
        let age = seen.age.min(pause);
        if before.is_some_and(|before| before.term != seen.contact.term) {
            self.elections = self.elections.saturating_add(1);
        } else if before.is_some_and(|before| before.last.is_some()) {
            // Two heartbeats may have arrived between two steps.
            timeouts.record_delay(self.silence.length.saturating_sub(age + timeouts.timing.heartbeat * 2));
        }
        if seen.contact.last.is_some() {
            self.elections = 0;
        }
        self.silence = Silence { length: age, ..Silence::default() };
    }

    /// Whether the lease has ended, and nothing was heard since.
    pub fn is_lease_over(&self, contact: Contact<I>) -> bool {
        self.silence.is_lease_over && self.contact == Some(contact)
    }

    /// Whether a candidate may get a pre-vote. Distant candidates start within one round trip of each other,
    /// and would split the vote, so the first round goes to the better one. Later rounds are open, since that
    /// one may reach no majority.
    pub fn admits(&self, contact: Contact<I>, candidate: Rank) -> bool {
        (contact.last.is_none() || self.is_lease_over(contact)) && self.silence.favourite <= Some(candidate)
    }

    /// Whether the first round is running, with `node` as its best candidate.
    pub fn favours(&self, contact: Contact<I>, node: NodeId) -> bool {
        self.is_lease_over(contact) && self.silence.favourite.is_some_and(|(_, best)| best.0 == node)
    }

    /// A candidate got a pre-vote. If it is the first, this node leaves that round to it.
    pub fn support(&mut self, candidate: Rank, timeouts: &Timeouts) {
        let silence = &mut self.silence;
        if silence.rounds == 0 {
            silence.rounds = 1;
            silence.next_round = Some(silence.length + timeouts.lease());
        }
        silence.favourite = (silence.rounds == 1).then_some(candidate);
    }
}
