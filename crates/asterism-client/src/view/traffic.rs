//! The traffic of a VM's port or of tunnels.

generated!("traffic");

impl RateView {
    /// `340 p/s, 2.7 Mbit/s`
    pub fn text(&self) -> String {
        format!("{} p/s, {:.1} Mbit/s", self.packets_per_second, self.bytes_per_second as f64 * 8e-6)
    }
}
