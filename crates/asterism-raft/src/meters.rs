//! Counters of a replica's work, for the daemon's metrics. No decision depends on them. Clones share their
//! values.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{
        counter::Counter,
        family::Family,
        histogram::{Histogram, exponential_buckets},
    },
};

use crate::ProposeError;

/// A replica's meters. Durations are in seconds.
#[derive(Debug, Clone)]
pub struct Meters {
    /// How long the disk took to sync the log, once for all that waited.
    pub sync: Histogram,
    /// The time from proposing an entry to applying it, for applied proposals.
    pub commit: Histogram,
    /// Proposals by outcome.
    pub proposals: Family<ProposalLabels, Counter>,
}

/// How a proposal ended.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ProposalLabels {
    /// `applied`, or in one word why not.
    pub outcome: &'static str,
}

impl Meters {
    pub(crate) fn new(sync: Histogram) -> Self {
        Self {
            sync,
            commit: Histogram::new(exponential_buckets(0.000_5, 2.0, 15)),
            proposals: Family::default(),
        }
    }

    pub(crate) fn count<T>(&self, proposed: &Result<T, ProposeError>, seconds: f64) {
        let outcome = match proposed {
            Ok(_) => "applied",
            Err(ProposeError::NotLeader { .. }) => "not_leader",
            Err(ProposeError::NoQuorum) => "no_quorum",
            Err(ProposeError::TooLarge { .. }) => "too_large",
            Err(ProposeError::Closed(_)) => "closed",
            Err(ProposeError::Busy) => "busy",
            Err(ProposeError::Unknown { .. }) => "unknown",
            Err(ProposeError::Stopped(_)) => "stopped",
        };
        self.proposals.get_or_create(&ProposalLabels { outcome }).inc();
        if proposed.is_ok() {
            self.commit.observe(seconds);
        }
    }
}

/// The buckets range from 0.1 ms, for a disk with a protected cache, to the times of a failing disk.
pub(crate) fn sync_histogram() -> Histogram {
    Histogram::new(exponential_buckets(0.000_1, 2.0, 15))
}
