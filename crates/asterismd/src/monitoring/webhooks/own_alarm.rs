//! The alarm of a controller without a quorum. It can't enter the log, so it waits in memory.
//!
//! An alarm that ends before the receiver has heard of it is dropped. Mostly this controller alone was cut
//! off, from the receiver too. If the cluster really had no quorum, the next leader tells that.

use std::time::Duration;

use asterism_api::{convert, v1};
use asterism_client::view::{time, time_short};
use asterism_model::{
    NodeId, Timestamp,
    alarms::Alarm,
    history::{Observation, Recorded},
    problem::Object,
};
use asterism_planner::Tick;

use super::{message::MAX_EVENTS, post::Undelivered};
use crate::{
    base::clock::Clock,
    monitoring::{alarms::wording, status::isolation::Isolation},
};

/// Longer than the restart of another controller.
pub const AFTER: Duration = Duration::from_secs(10);
const WHAT: &str = "it has no quorum: most controllers are down, or it is cut off from them";

pub struct OwnAlarm {
    node: NodeId,
    /// With the start of its isolation.
    open: Option<(Tick, Alarm)>,
    /// Whether the start of the open alarm may have reached the receiver.
    is_told: bool,
    pub unsent: Vec<v1::Event>,
}

impl OwnAlarm {
    pub fn new(node: NodeId) -> Self {
        Self { node, open: None, is_told: false, unsent: Vec::new() }
    }

    pub fn follow(
        &mut self,
        Isolation { since, until, .. }: Isolation,
        hung_disks: Option<String>,
        clock: &Clock,
    ) {
        if self.open.as_ref().is_some_and(|(began, _)| *began != since || until.is_some()) {
            self.end(clock.wall_at(until.unwrap_or(since)), clock);
        }
        let has_room = self.unsent.len() + 2 <= MAX_EVENTS;
        if self.open.is_none() && until.is_none() && since + AFTER <= clock.tick() && has_room {
            let began = clock.wall_at(since);
            let what = hung_disks.map_or(WHAT.into(), |disks| format!("it has no quorum, and {disks}"));
            let what = format!("{what}, since {}", time_short(&time(began.0)));
            let alarm = wording::no_quorum(&Object::Controller(self.node.0), &what, began);
            self.add(wording::began(&alarm), clock);
            (self.open, self.is_told) = (Some((since, alarm)), false);
        }
    }

    /// Ends the open alarm, if there is one. A controller that was removed does so too: it needs no quorum.
    pub fn end(&mut self, at: Timestamp, clock: &Clock) {
        match self.open.take() {
            Some((_, alarm)) if self.is_told => self.add(wording::ended(&alarm, at), clock),
            Some(_) => drop(self.unsent.pop()),
            None => {}
        }
    }

    /// Whether an alarm is open, and the receiver knows nothing of it.
    pub fn is_untold(&self) -> bool {
        self.open.is_some() && !self.is_told
    }

    /// Takes the result of posting [`Self::unsent`]: how many of them are done.
    pub fn record(&mut self, result: Result<usize, Undelivered>) -> Result<(), Undelivered> {
        self.is_told |= match &result {
            Ok(done) => *done == self.unsent.len(),
            Err(error) => !error.is_answer,
        };
        result.map(|done| drop(self.unsent.drain(..done)))
    }

    fn add(&mut self, observation: Observation, clock: &Clock) {
        self.unsent.push(convert::observation(&Recorded { sequence: 0, at: clock.wall(), observation }));
    }
}
