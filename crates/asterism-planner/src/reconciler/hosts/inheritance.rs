//! Delays the first write to a host until the planner has read the centers from its tunnels. The write would
//! remove these tunnels, since a network without centers has none.

use super::lane::Lane;
use crate::{SessionEvidence, Tick, reconciler::base::Context, succession::awaits_inheritance, timing};

pub fn await_inheritance(context: &Context, lane: &mut Lane, now: Tick) {
    let SessionEvidence::Up { since } = lane.evidence().session else { return };
    // The planner waits half of this time for other hosts.
    let is_new = now < since + context.settings.timeouts.contact * 2;
    if is_new && lane.is_ready() && lane.picture().is_some_and(|it| awaits_inheritance(&context.state, it)) {
        lane.unclaim(now + timing::RECLAIM);
    }
}
