//! Judges the forbidden probes that have arrived. Only `fail: open` excuses them, and only if the switches of
//! both VMs have restarted, until a leader must have repaired them.

use asterism_lab::HostName;

use super::{Case, Effect, Gap, Timeline};
use crate::process::Violation;

impl Timeline {
    /// Returns a violation for each leak without that excuse.
    pub fn judge_leaks(&self) -> Vec<Violation> {
        let violation = |leak: &Gap| {
            let host = leak.hosts.iter().find(|host| !self.may_be_open(**host, leak))?;
            let Gap { pair, from_ms, until_ms, .. } = leak;
            let what = format!("{pair} passed from {from_ms} to {until_ms} ms; {host} had to refuse it");
            Some(Violation { oracle: "firewall".into(), at_ms: *from_ms, what })
        };
        self.leaks.iter().filter_map(violation).collect()
    }

    fn may_be_open(&self, host: HostName, leak: &Gap) -> bool {
        let case = Case::new(self, leak);
        case.faults.iter().filter(|fault| fault.effect == Effect::HostDown(host)).any(|fault| {
            // A host that only hangs keeps its flows.
            let has_restarted =
                self.opened.iter().any(|&(it, at_ms)| it == host && fault.overlaps(at_ms, at_ms));
            has_restarted && fault.from_ms <= leak.from_ms && leak.until_ms <= case.recovered_at(fault)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::Fault;

    const OWN: HostName = HostName::new(1, 1);

    /// A host restarts from 10 to 11 s, and two of its VMs reach each other.
    fn restart(from_ms: u64, until_ms: u64) -> Timeline {
        let (pair, hosts) = ("a -> b".into(), vec![OWN, OWN]);
        Timeline {
            hosts_per_pool: 3,
            faults: vec![Fault { effect: Effect::HostDown(OWN), from_ms: 10_000, until_ms: 11_000 }],
            leaks: vec![Gap { pair, hosts, is_main: true, from_ms, until_ms, ..Gap::default() }],
            opened: vec![(OWN, 10_000)],
            ..Timeline::default()
        }
    }

    #[test]
    fn a_restart_excuses_a_leak_until_a_leader_must_have_ended_it() {
        assert_eq!(restart(11_000, 18_000).judge_leaks(), []);
        assert_ne!(restart(9_999, 12_000).judge_leaks(), []);
        let mut late = restart(11_000, 18_001);
        assert_ne!(late.judge_leaks(), []);
        late.faults.push(Fault { effect: Effect::NoLeader, from_ms: 10_500, until_ms: 17_000 });
        assert_eq!(late.judge_leaks(), []);
    }

    #[test]
    fn nothing_excuses_a_host_that_has_kept_its_flows_or_fails_closed() {
        assert_ne!(Timeline { opened: Vec::new(), ..restart(11_000, 12_000) }.judge_leaks(), []);
        let mut between_hosts = restart(11_000, 12_000);
        between_hosts.leaks[0].hosts[1] = HostName::new(1, 2);
        assert_ne!(between_hosts.judge_leaks(), []);
    }
}
