//! Counters for the metrics, over all leaderships of the process.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};

use asterism_model::{CallOutcome, Outcome, Timestamp};
use asterism_planner::{ClaimOutcome, ProposalOutcome};
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{
        counter::Counter,
        family::Family,
        histogram::{Histogram, exponential_buckets},
    },
};

/// Handles on the counts; clones are the same counts.
#[derive(Debug, Clone)]
pub struct Counters {
    pub(crate) leaderships: Counter,
    pub(crate) plans: Family<OutcomeLabels, Counter>,
    pub(crate) choices: Counter,
    pub(crate) claims: Family<HostOutcomeLabels, Counter>,
    pub(crate) transactions: Family<HostOutcomeLabels, Counter>,
    pub(crate) rows: Family<HostLabels, Counter>,
    pub(crate) pictures: Family<HostLabels, Counter>,
    last_pictures: Arc<Mutex<BTreeMap<String, Timestamp>>>,
    pub(crate) pool_calls: Family<PoolOutcomeLabels, Counter>,
    pub(crate) writes: Family<OutcomeLabels, Counter>,
    pub(crate) receipts: Family<StageLabels, Histogram>,
    pub(crate) receipts_overdue: Counter,
    pub(crate) firewall_edits: Counter,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct OutcomeLabels {
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct StageLabels {
    stage: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct HostLabels {
    host: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct HostOutcomeLabels {
    host: String,
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub(crate) struct PoolOutcomeLabels {
    pool: String,
    outcome: &'static str,
}

impl Default for Counters {
    fn default() -> Self {
        Self {
            leaderships: Counter::default(),
            plans: Family::default(),
            choices: Counter::default(),
            claims: Family::default(),
            transactions: Family::default(),
            rows: Family::default(),
            pictures: Family::default(),
            last_pictures: Arc::default(),
            pool_calls: Family::default(),
            writes: Family::default(),
            // From 5 ms, the sync of two controllers, to 80 s, longer than clients wait.
            receipts: Family::new_with_constructor(|| Histogram::new(exponential_buckets(0.005, 2.0, 15))),
            receipts_overdue: Counter::default(),
            firewall_edits: Counter::default(),
        }
    }
}

impl Counters {
    pub fn led(&self) {
        self.leaderships.inc();
    }

    /// Counts a proposed plan that changes this number of networks.
    pub fn planned(&self, networks: usize, outcome: &ProposalOutcome) {
        let outcome = match outcome {
            ProposalOutcome::Applied => {
                self.choices.inc_by(networks as u64);
                "applied"
            }
            ProposalOutcome::Refused(_) => "refused",
            ProposalOutcome::Unknown(_) => "unknown",
        };
        self.plans.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    /// A host's whole picture arrived. `host` is `pool/host`, here and below.
    pub fn pictured(&self, host: &str, at: Timestamp) {
        self.last_pictures.lock().unwrap_or_else(PoisonError::into_inner).insert(host.to_owned(), at);
        self.pictures.get_or_create(&HostLabels { host: host.to_owned() }).inc();
    }

    /// When the last picture of each host arrived.
    pub(crate) fn last_pictures(&self) -> BTreeMap<String, Timestamp> {
        self.last_pictures.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn claimed(&self, host: &str, outcome: &ClaimOutcome) {
        let outcome = match outcome {
            ClaimOutcome::Claimed => "claimed",
            ClaimOutcome::Refused(_) => "refused",
            ClaimOutcome::Unknown(_) => "unknown",
        };
        self.claims.get_or_create(&HostOutcomeLabels { host: host.to_owned(), outcome }).inc();
        // Prometheus sees no increase in a series that starts at 1.
        self.transactions
            .get_or_create(&HostOutcomeLabels { host: host.to_owned(), outcome: "fenced" })
            .inc_by(0);
    }

    /// Counts a transaction and its rows.
    pub fn transacted(&self, host: &str, rows: usize, outcome: &Outcome) {
        let outcome = match outcome {
            Outcome::Applied => {
                self.rows.get_or_create(&HostLabels { host: host.to_owned() }).inc_by(rows as u64);
                "applied"
            }
            Outcome::Fenced => "fenced",
            Outcome::Rejected(_) => "rejected",
            Outcome::Unknown(_) => "unknown",
        };
        self.transactions.get_or_create(&HostOutcomeLabels { host: host.to_owned(), outcome }).inc();
    }

    pub fn called(&self, pool: &str, outcome: &CallOutcome) {
        let outcome = match outcome {
            CallOutcome::Done => "done",
            CallOutcome::Refused(_) => "refused",
            CallOutcome::Unknown(_) => "unknown",
        };
        self.pool_calls.get_or_create(&PoolOutcomeLabels { pool: pool.to_owned(), outcome }).inc();
    }

    /// An operator's write: `applied`, `refused` or `failed`.
    pub fn wrote(&self, outcome: &'static str) {
        self.writes.get_or_create(&OutcomeLabels { outcome }).inc();
    }

    /// How long an operator's change took to a stage: `committed`, `programmed`, `verified`.
    pub fn received(&self, stage: &'static str, seconds: f64) {
        self.receipts.get_or_create(&StageLabels { stage }).observe(seconds);
    }

    /// Counts a change that was not verified before its measurement ended.
    pub fn overdue(&self) {
        self.receipts_overdue.inc();
    }
}
