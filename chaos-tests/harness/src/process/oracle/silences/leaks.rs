//! Judges the forbidden probes that have arrived. SECURITY names the one excuse: a new port on an XCP-ng host
//! whose switch was reset is unfiltered toward the VMs of that host, until a leader must have seen it.

use super::{Case, Effect, Gap, Timeline};
use crate::process::Violation;

impl Timeline {
    /// Returns a violation for each leak without that excuse.
    pub fn judge_leaks(&self) -> Vec<Violation> {
        let violation = |Gap { pair, from_ms, until_ms, .. }: &Gap| Violation {
            oracle: "firewall".into(),
            at_ms: *from_ms,
            what: format!("{pair} passed from {from_ms} to {until_ms} ms"),
        };
        self.leaks.iter().filter(|leak| !self.has_unseen_port(leak)).map(violation).collect()
    }

    fn has_unseen_port(&self, leak: &Gap) -> bool {
        let [host, other] = leak.hosts[..] else { return false };
        let case = Case::new(self, leak);
        let pending = |effects: &[Effect]| {
            let mut faults = case.faults.iter().filter(|fault| effects.contains(&fault.effect));
            faults.any(|fault| fault.from_ms <= leak.from_ms && leak.until_ms <= case.recovered_at(fault))
        };
        host == other
            && pending(&[Effect::Reset(host)])
            && pending(&[Effect::HostDown(host), Effect::Migration])
    }
}

#[cfg(test)]
mod tests {
    use asterism_lab::HostName;

    use super::*;
    use crate::process::{Fault, setup::MAIN};

    const OWN: HostName = HostName::new(1, 1);

    /// An XCP-ng host boots from 10 to 11 s, and two of its VMs reach each other.
    fn boot(from_ms: u64, until_ms: u64) -> Timeline {
        let (pair, hosts) = (Gap::pair_of("a", "b"), vec![OWN, OWN]);
        let faults = [Effect::HostDown(OWN), Effect::Reset(OWN)];
        Timeline {
            hosts_per_pool: 3,
            faults: faults.map(|effect| Fault { effect, from_ms: 10_000, until_ms: 11_000 }).into(),
            leaks: vec![Gap { pair, hosts, is_main: true, from_ms, until_ms, ..Gap::default() }],
            guarded: MAIN.into(),
            ..Timeline::default()
        }
    }

    #[test]
    fn a_new_port_after_a_reset_excuses_a_leak_until_a_leader_must_have_ended_it() {
        assert_eq!(boot(11_000, 18_000).judge_leaks(), []);
        assert_ne!(boot(9_999, 12_000).judge_leaks(), []);
        let mut late = boot(11_000, 18_001);
        assert_ne!(late.judge_leaks(), []);
        late.faults.push(Fault { effect: Effect::NoLeader, from_ms: 10_500, until_ms: 17_000 });
        assert_eq!(late.judge_leaks(), []);
    }

    #[test]
    fn nothing_excuses_a_restart_or_a_reset_alone_or_a_frame_from_elsewhere() {
        for fault in 0..2 {
            let mut alone = boot(11_000, 12_000);
            alone.faults.remove(fault);
            assert_ne!(alone.judge_leaks(), []);
        }
        for hosts in [vec![HostName::new(1, 2), OWN], vec![OWN]] {
            let mut from_elsewhere = boot(11_000, 12_000);
            from_elsewhere.leaks[0].hosts = hosts;
            assert_ne!(from_elsewhere.judge_leaks(), []);
        }
    }
}
