//! The alarm of a controller without a quorum. It can't enter the log, so it waits in memory.

use std::time::Duration;

use asterism_api::{convert, v1};
use asterism_client::view::{time, time_short};
use asterism_model::{
    NodeId,
    alarms::Alarm,
    history::{Observation, Recorded},
    problem::Object,
};
use asterism_planner::Tick;

use super::message::MAX_EVENTS;
use crate::{
    base::clock::Clock,
    monitoring::{alarms::wording, status::isolation::Isolation},
};

/// Longer than the restart of another controller.
const AFTER: Duration = Duration::from_secs(10);
const WHAT: &str = "it has no quorum: most controllers are down, or it is cut off from them";

pub struct OwnAlarm {
    node: NodeId,
    /// With the start of its isolation.
    open: Option<(Tick, Alarm)>,
    pub unsent: Vec<v1::Event>,
}

impl OwnAlarm {
    pub fn new(node: NodeId) -> Self {
        Self { node, open: None, unsent: Vec::new() }
    }

    pub fn follow(
        &mut self,
        Isolation { since, until, .. }: Isolation,
        hung_disks: Option<String>,
        clock: &Clock,
    ) {
        if let Some((_, alarm)) = self.open.take_if(|(began, _)| *began != since || until.is_some()) {
            self.add(wording::ended(&alarm, clock.wall_at(until.unwrap_or(since))), clock);
        }
        let has_room = self.unsent.len() + 2 <= MAX_EVENTS;
        if self.open.is_none() && until.is_none() && since + AFTER <= clock.tick() && has_room {
            let began = clock.wall_at(since);
            let what = hung_disks.map_or(WHAT.into(), |disks| format!("it has no quorum, and {disks}"));
            let what = format!("{what}, since {}", time_short(&time(began.0)));
            let alarm = wording::no_quorum(&Object::Controller(self.node.0), &what, began);
            self.add(wording::began(&alarm), clock);
            self.open = Some((since, alarm));
        }
    }

    /// The controller was removed, and needs no quorum. It only ends what it told before it knew that.
    pub fn withdraw(&mut self, clock: &Clock) {
        if let Some((_, alarm)) = self.open.take()
            && self.unsent.pop().is_none()
        {
            self.add(wording::ended(&alarm, clock.wall()), clock);
        }
    }

    fn add(&mut self, observation: Observation, clock: &Clock) {
        self.unsent.push(convert::observation(&Recorded { sequence: 0, at: clock.wall(), observation }));
    }
}
