//! Follows when a pool takes a host out of service, and back in.

use asterism_model::Host;

use crate::base::{tick::Tick, timing};

/// Whether an XCP-ng pool has a host in service. A disabled host gets no bridges, so the time for that work
/// counts from its return.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PoolService {
    /// The host is in a static pool, or this leader has only seen it in service.
    #[default]
    Steady,
    /// The pool has taken the host out of service.
    Suspended,
    /// The host has been back in service since then.
    ReturnedAt(Tick),
}

impl PoolService {
    pub fn follow(&mut self, host: &Host, now: Tick) {
        if host.xapi.as_ref().is_some_and(|xapi| !xapi.is_in_service()) {
            *self = Self::Suspended;
        } else if *self == Self::Suspended {
            *self = Self::ReturnedAt(now);
        }
    }

    /// Since when the pool could have made a bridge that has been missing since this time.
    pub fn awaited_since(self, missing_since: Tick) -> Tick {
        match self {
            Self::ReturnedAt(at) => at.max(missing_since),
            Self::Steady | Self::Suspended => missing_since,
        }
    }

    /// Whether the host has returned so recently that its pool may still be creating its bridges.
    pub fn is_returning(self, now: Tick) -> bool {
        matches!(self, Self::ReturnedAt(at) if now < at + timing::POOL_WORK)
    }
}
