//! After its deadline, a sick port must lie on no path between other hosts.

use std::collections::BTreeMap;

use super::{Effect, Sample, SickPort, Timeline, violation};
use crate::process::Violation;

/// A pair suffers if it loses this share of its large probes, and at least so many. A center that loses 2 %
/// costs it 8 %, since probe and answer each pass the port twice. Userspace switches drop a single packet
/// when a bridge comes or goes.
const LEAST_PERCENT: u64 = 2;
const LEAST_LOST: u64 = 4;

impl Timeline {
    /// Returns the first suffering pair of each sick port.
    pub fn judge_sick_centers(&self) -> Vec<Violation> {
        self.sick_ports.iter().filter(|_| self.has_witness()).filter_map(|port| self.spreads(port)).collect()
    }

    /// The number of large probes that the check has judged.
    pub fn probes_around_sick_ports(&self) -> u64 {
        self.sick_ports.iter().flat_map(|port| self.samples_around(port)).map(|sample| sample.sent).sum()
    }

    fn spreads(&self, port: &SickPort) -> Option<Violation> {
        let mut pairs: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
        for Sample { span, sent, lost } in self.samples_around(port) {
            let sums = pairs.entry(&span.pair).or_default();
            *sums = (sums.0 + sent, sums.1 + lost);
        }
        let (pair, (sent, lost)) = pairs
            .into_iter()
            .find(|(_, (sent, lost))| *lost >= LEAST_LOST && lost * 100 >= sent * LEAST_PERCENT)?;
        let what = format!("{pair} lost {lost} of {sent} large probes after the deadline: {}", port.fault());
        Some(violation("sick centers", port.deadline(&self.faults, port.handover_ms), what))
    }

    /// The samples of VMs on other hosts after the deadline, without those that another fault may have cost
    /// probes.
    fn samples_around<'a>(&'a self, port: &'a SickPort) -> impl Iterator<Item = &'a Sample> {
        let due_ms = port.deadline(&self.faults, port.handover_ms);
        port.samples.iter().filter(move |Sample { span, .. }| {
            let is_other = |effect| effect != Effect::Sick(port.host);
            span.from_ms >= due_ms && !span.has_host(port.host) && !self.may_be_interrupted(span, is_other)
        })
    }
}
