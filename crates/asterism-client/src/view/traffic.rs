//! The traffic of a VM's port or of tunnels.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

/// The mean of the last 5 s. It is measured on demand, and is missing in the first 5 s.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
pub struct TrafficView {
    pub sent: RateView,
    pub received: RateView,
}

#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
pub struct RateView {
    pub packets_per_second: u64,
    pub bytes_per_second: u64,
}

impl From<v1::Traffic> for TrafficView {
    fn from(traffic: v1::Traffic) -> Self {
        let rate = |rate: Option<v1::Rate>| {
            let v1::Rate { packets_per_second, bytes_per_second } = rate.unwrap_or_default();
            RateView { packets_per_second, bytes_per_second }
        };
        Self { sent: rate(traffic.sent), received: rate(traffic.received) }
    }
}

impl RateView {
    /// `340 p/s, 2.7 Mbit/s`
    pub fn text(self) -> String {
        format!("{} p/s, {:.1} Mbit/s", self.packets_per_second, self.bytes_per_second as f64 * 8e-6)
    }
}
