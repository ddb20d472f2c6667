//! Counts the copies of each broadcast at each VM. Pure.

use std::{
    collections::BTreeMap,
    time::{Duration, SystemTime},
};

use serde::{Deserialize, Serialize};

/// A bond follows a drain within this time: the longest pause of a planned move.
const SWITCHING: Duration = Duration::from_millis(250);

/// Copies of every frame at every listener.
#[derive(Clone, Debug)]
pub struct Tally {
    vms: Vec<Listener>,
    /// (listener, sender): copies, by the frame's number.
    copies: BTreeMap<(usize, usize), Vec<u8>>,
    /// By the frame's number.
    sent: Vec<SystemTime>,
}

/// A VM that counts broadcasts.
#[derive(Clone, Debug)]
pub(super) struct Listener {
    pub(super) name: String,
    pub(super) network: String,
    /// Whether it broadcasts too.
    pub(super) sends: bool,
}

/// Broadcast statistics of a period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Received {
    /// Expected deliveries between VMs of the same network.
    pub expected: u64,
    /// Expected frames that arrived at least once.
    pub heard: u64,
    /// Copies beyond the first.
    pub twice: u64,
    /// Most copies of one frame at one VM. An uplink change can cause two; a loop causes any number.
    #[serde(default)]
    pub most: u8,
    /// Frames received in another network.
    pub strange: u64,
    /// Describes the pair with the most duplicates.
    pub worst: Option<String>,
}

impl Tally {
    pub(super) fn new(vms: Vec<Listener>) -> Self {
        Self { vms, copies: BTreeMap::new(), sent: Vec::new() }
    }

    /// Records that each sender has sent another broadcast.
    pub(super) fn record_sent(&mut self, at: SystemTime) {
        self.sent.push(at);
    }

    /// Number of broadcasts that each sender has sent.
    pub fn calls(&self) -> usize {
        self.sent.len()
    }

    pub(super) fn record(&mut self, listener: usize, sender: usize, number: usize) {
        // No VM has sent this number yet.
        if number > self.calls() + 1 {
            return;
        }
        let copies = self.copies.entry((listener, sender)).or_default();
        if copies.len() <= number {
            copies.resize(number + 1, 0);
        }
        copies[number] = copies[number].saturating_add(1);
    }

    /// Forgets the duplicates of frames that were under way while one of these drains moved a bond.
    pub(super) fn apart_from(mut self, drains: &[SystemTime]) -> Self {
        let frames = self.copies.values_mut().flat_map(|copies| copies.iter_mut().zip(&self.sent));
        for (copies, sent) in frames.filter(|(copies, _)| **copies > 1) {
            if drains.iter().any(|at| (*at - SWITCHING..*at + SWITCHING).contains(sent)) {
                *copies = 1;
            }
        }
        self
    }

    /// Statistics from broadcast number `from` on, between the VMs that `which` selects.
    pub fn since(&self, from: usize, which: impl Fn(&str) -> bool) -> Received {
        let mut sum = Received::default();
        let mut most = 0;
        let chosen: Vec<usize> = (0..self.vms.len()).filter(|vm| which(&self.vms[*vm].name)).collect();
        for listener in &chosen {
            for sender in chosen.iter().filter(|sender| *sender != listener && self.vms[**sender].sends) {
                let copies = self.copies.get(&(*listener, *sender)).and_then(|all| all.get(from..));
                let copies = copies.unwrap_or_default();
                let received = copies.iter().filter(|copies| **copies > 0).count() as u64;
                if self.vms[*listener].network != self.vms[*sender].network {
                    sum.strange += received;
                    continue;
                }
                let twice = copies.iter().map(|copies| u64::from(copies.saturating_sub(1))).sum();
                sum.expected += self.calls().saturating_sub(from) as u64;
                sum.heard += received;
                sum.twice += twice;
                sum.most = sum.most.max(copies.iter().copied().max().unwrap_or(0));
                if twice > most {
                    most = twice;
                    let (from, to) = (&self.vms[*sender].name, &self.vms[*listener].name);
                    sum.worst = Some(format!("{to} received duplicates from {from}: {twice}"));
                }
            }
        }
        sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at_ms(ms: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(ms)
    }

    /// `a` and `b` of one network, `c` of another.
    fn tally() -> Tally {
        let vm =
            |name: &str, network: &str| Listener { name: name.into(), network: network.into(), sends: true };
        let mut tally = Tally::new(vec![vm("a", "blue"), vm("b", "blue"), vm("c", "red")]);
        for number in 0..4 {
            tally.record_sent(at_ms(number as u64 * 1000));
            tally.record(1, 0, number);
        }
        tally
    }

    #[test]
    fn a_single_copy_of_each_frame_is_correct() {
        let received = tally().since(1, |_| true);
        assert_eq!((received.expected, received.heard, received.twice, received.strange), (6, 3, 0, 0));
        assert_eq!(received.worst, None);
    }

    #[test]
    fn duplicates_and_foreign_frames_are_counted() {
        let mut tally = tally();
        tally.record(1, 0, 2);
        tally.record(2, 0, 3);
        let received = tally.since(0, |_| true);
        assert_eq!((received.twice, received.most, received.strange), (1, 2, 1));
        assert_eq!(received.worst.as_deref(), Some("b received duplicates from a: 1"));
        assert_eq!(tally.since(3, |_| true).twice, 0, "frames before are another event's");
        assert_eq!(tally.since(0, |vm| vm != "b").twice, 0, "the dead are not asked");
    }

    #[test]
    fn a_drain_explains_only_the_duplicates_of_its_moment() {
        let mut tally = tally();
        tally.record(1, 0, 2);
        let twice = |ms| tally.clone().apart_from(&[at_ms(ms)]).since(0, |_| true).twice;
        assert_eq!([1700, 1900, 2100, 2300].map(twice), [1, 0, 0, 1]);
    }

    #[test]
    fn a_number_from_nowhere_is_ignored() {
        let mut tally = tally();
        tally.record(1, 0, 4_000_000_000);
        assert_eq!(tally.since(0, |_| true).heard, 4);
    }
}
