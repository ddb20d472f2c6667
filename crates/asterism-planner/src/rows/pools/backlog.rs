//! Estimates how long a pool's hosts need for their calls. Each host runs one at a time, beside the others.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::PoolCall;

use crate::base::timing;

/// The tunnels that a pool still has to create, plug or destroy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Backlog {
    /// The number of outstanding calls, over all hosts.
    pub calls: u32,
    /// The number of outstanding calls of the host that has most.
    longest_queue: u32,
    /// The moving average of a call's duration.
    pace: Option<Duration>,
}

impl Backlog {
    /// The estimated time until the busiest host has run all its calls.
    pub fn time_left(&self) -> Duration {
        self.pace.unwrap_or(timing::XAPI_CALL) * self.longest_queue
    }

    pub(super) fn count<'a>(&mut self, calls: impl Iterator<Item = &'a PoolCall>) {
        let mut queues: BTreeMap<_, u32> = BTreeMap::new();
        calls.filter_map(PoolCall::host).for_each(|host| *queues.entry(host).or_default() += 1);
        self.calls = queues.values().sum();
        self.longest_queue = queues.into_values().max().unwrap_or(0);
    }

    pub(super) fn record_duration(&mut self, call: &PoolCall, took: Duration) {
        if call.host().is_some() {
            self.pace = Some(self.pace.map_or(took, |pace| (pace * 3 + took) / 4));
        }
    }
}

#[cfg(test)]
mod tests {
    use asterism_model::{ObjectRef, XapiUuid};

    use super::*;

    #[test]
    fn the_busiest_host_and_the_measured_pace_give_the_estimate() {
        let calls =
            [1, 1, 1, 2].map(|host| PoolCall::Plug { host: XapiUuid(host), pif: ObjectRef("p".into()) });
        let mut backlog = Backlog::default();
        backlog.count(calls.iter().chain([&PoolCall::SyncDatabase]));
        assert_eq!((backlog.calls, backlog.time_left()), (4, timing::XAPI_CALL * 3));
        for (call, seconds) in [(&calls[0], 2), (&PoolCall::SyncDatabase, 60), (&calls[3], 6)] {
            backlog.record_duration(call, Duration::from_secs(seconds));
        }
        assert_eq!(backlog.time_left(), Duration::from_secs(9));
    }
}
