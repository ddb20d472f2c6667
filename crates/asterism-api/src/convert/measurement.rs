//! Words the result of test packets, for the server and for clients.

use crate::v1;

impl v1::PathMeasurement {
    /// `loss 2.1 %, back 0.0 %; MTU 1450 passes; 3 s ago`
    pub fn describe(&self) -> String {
        let percent = |lost| f64::from(lost) * 100.0 / f64::from(self.packets.max(1));
        let loss = match (self.lost, self.lost_back) {
            (0, 0) => "no loss".into(),
            (there, back) => format!("loss {:.1} %, back {:.1} %", percent(there), percent(back)),
        };
        format!("{loss}; MTU {} passes; {} s ago", self.passing_mtu, self.age_seconds)
    }
}
