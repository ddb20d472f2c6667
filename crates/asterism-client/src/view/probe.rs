//! The output of `health`: the timing of one log entry.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::View;

#[derive(Debug, Serialize, JsonSchema)]
pub struct ProbeView {
    /// The leader that committed the entry.
    pub leader: u64,
    /// The index of the entry.
    pub index: u64,
    /// The time from proposing to applying the entry, on the leader.
    pub commit_ms: f64,
    /// The total time at the client, including connecting.
    pub round_trip_ms: f64,
}

impl ProbeView {
    pub fn of(answer: v1::ProbeAnswer, round_trip: std::time::Duration) -> Self {
        let ms = |micros: u128| (micros as f64 / 10.0).round() / 100.0;
        Self {
            leader: answer.node,
            index: answer.index,
            commit_ms: ms(answer.took_us.into()),
            round_trip_ms: ms(round_trip.as_micros()),
        }
    }
}

impl View for ProbeView {
    const KIND: &'static str = "Health";

    fn text(&self) -> String {
        let Self { leader, index, commit_ms, round_trip_ms } = self;
        format!(
            "healthy: controller {leader} committed entry {index} in {commit_ms} ms; answered after {round_trip_ms} ms\n"
        )
    }
}
