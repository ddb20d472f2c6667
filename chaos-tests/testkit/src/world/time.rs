//! Lets time pass in a world, and delivers its messages.

use super::*;

impl World {
    /// Advances time and fires the timers that are due.
    pub fn pass(&mut self, time: Duration) {
        self.now = self.now + time;
        for leader in 0..self.leaders.len() {
            let due = self.leaders[leader].reconciler.poll_deadline().is_some_and(|(at, _)| at <= self.now);
            if due {
                self.handle(leader, Event::Wake);
            }
        }
    }

    /// Delivers everything, alternating between the kinds.
    pub fn deliver_all(&mut self) {
        self.deliver_until(|_| false);
    }

    fn deliver_until(&mut self, is_done: impl Fn(&NetworkState) -> bool) {
        // Far more than any of these worlds needs; what goes on for ever is a bug.
        for round in 0..20_000_usize {
            let all = self.deliverable();
            match all.get(round.checked_rem(all.len()).unwrap_or(0)) {
                Some(next) if !is_done(self.state()) => self.deliver(*next),
                Some(_) | None => return,
            }
        }
        panic!("this does not come to rest:\n{}", self.describe());
    }

    /// Delivers everything, and lets time pass until nothing happens for half a minute.
    pub fn settle(&mut self) {
        self.settle_until(|_| false);
    }

    /// The same, but stops as soon as the log has such a state.
    pub fn settle_until(&mut self, is_done: impl Fn(&NetworkState) -> bool) {
        for _ in 0..20_000 {
            self.deliver_until(&is_done);
            let horizon = self.now + Duration::from_secs(30);
            let deadlines = self.leaders.iter().filter_map(|leader| leader.reconciler.poll_deadline());
            match deadlines.map(|(at, _)| at).min() {
                Some(at) if at <= horizon && !is_done(self.state()) => {
                    self.pass(at.since(self.now).max(Duration::from_millis(1)))
                }
                Some(_) | None => return,
            }
        }
        panic!("this does not come to rest:\n{}", self.describe());
    }
}
