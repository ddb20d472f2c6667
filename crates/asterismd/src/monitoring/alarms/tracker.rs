//! Decides when an alarm has begun, changed, or ended.
//!
//! It compares with the alarms that the state lists, so a new leader continues them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use asterism_client::health::{Check, Kind};
use asterism_model::alarms::Alarm;
use asterism_planner::{
    FlapDamping, Tick,
    timing::{ALARM_WINDOW, FLAP_MEMORY, FLAPPING_OVER, XAPI_RESTART},
};

use super::present::{Present, kind_of};

/// How long a change must last. Failovers and operators' changes cause shorter ones. Each recent improvement
/// doubles it for the next, so a flapping alarm has few events.
const STABLE: Duration = Duration::from_secs(4);
/// A critical problem that comes and goes is an alarm once so many looks within a minute have found it.
const SIGHTINGS: usize = 5;
/// A new leader needs this long to find all faults: tunnels count as coming up, and reach is not checked yet.
const WARM_UP: Duration = Duration::from_secs(20);

/// Follows the alarms during one leadership.
#[derive(Default)]
pub struct Tracker {
    first_look: Option<Tick>,
    /// The recorded alarms that this leader has seen itself.
    confirmed: BTreeSet<String>,
    pending: BTreeMap<String, Pending>,
    /// With the time of the last improvement.
    flaps: BTreeMap<String, (FlapDamping, Tick)>,
    /// When looks have found a critical problem that is not recorded as one.
    sightings: BTreeMap<String, Vec<Tick>>,
    /// The alarms that began by [`SIGHTINGS`]. They outlast the pauses between their outages.
    intermittent: BTreeSet<String>,
}

/// A difference to the state.
struct Pending {
    recorded: Option<Arc<Alarm>>,
    is_worse: bool,
    since: Tick,
}

impl Tracker {
    /// The alarms that have differed from the state for long enough, and since when.
    pub(super) fn update(
        &mut self,
        open: &BTreeMap<String, Arc<Alarm>>,
        present: &Present<'_>,
        now: Tick,
    ) -> Vec<(String, Tick)> {
        let first_look = *self.first_look.get_or_insert(now);
        let earlier = std::mem::take(&mut self.pending);
        for (id, improved) in
            earlier.iter().filter(|(id, it)| !it.is_worse && it.has_fallen_to(open.get(*id)))
        {
            let (flaps, last) = self.flaps.entry(id.clone()).or_default();
            flaps.add(improved.since, now);
            *last = now;
        }
        self.forget(open, now);
        self.confirmed.extend(present.alarms.keys().cloned());

        let mut due = Vec::new();
        for id in BTreeSet::from_iter(open.keys().chain(present.alarms.keys())) {
            let (recorded, seen) = (open.get(id).cloned(), present.alarms.get(id));
            let (kind, is_worse) = match (&recorded, seen) {
                (None, Some(seen)) => (seen.symptoms[0].alarm, true),
                (Some(alarm), Some(seen)) if !seen.equals(alarm) => {
                    (kind_of(alarm), seen.is_worse_than(alarm))
                }
                (Some(alarm), None) if !present.may_hide(id, alarm) => (kind_of(alarm), false),
                _ => continue,
            };
            let same = earlier.get(id).filter(|it| it.recorded == recorded && it.is_worse == is_worse);
            let since = same.map_or(now, |it| it.since);
            self.pending.insert(id.clone(), Pending { recorded, is_worse, since });
            let is_warm = first_look + WARM_UP <= now;
            let is_sure = is_warm || self.confirmed.contains(id) || kind.check() == Check::QuorumCritical;
            let is_critical = seen.is_some_and(|seen| seen.is_critical());
            let wait = match is_worse {
                // A restart of the master's toolstack takes that long.
                true if kind == Kind::XapiUnreachable && !is_critical => XAPI_RESTART,
                true => STABLE,
                false => self.time_to_recover(id, now),
            };
            if is_sure && since + wait <= now {
                due.push((id.clone(), since));
            } else if is_worse && is_critical {
                due.extend(self.add_sighting(id, now).map(|first| (id.clone(), first)));
            }
        }
        due
    }

    fn forget(&mut self, open: &BTreeMap<String, Arc<Alarm>>, now: Tick) {
        let is_told = |id: &String| open.get(id).is_some_and(|alarm| alarm.is_critical);
        self.flaps.retain(|_, (_, last)| now < *last + FLAP_MEMORY);
        self.confirmed.retain(|id| open.contains_key(id));
        self.intermittent.retain(is_told);
        self.sightings.values_mut().for_each(|times| times.retain(|at| now < *at + ALARM_WINDOW));
        self.sightings.retain(|id, times| !times.is_empty() && !is_told(id));
    }

    /// Returns the time of the first sighting once there are enough.
    fn add_sighting(&mut self, id: &str, now: Tick) -> Option<Tick> {
        let times = self.sightings.entry(id.into()).or_default();
        times.push(now);
        if times.len() < SIGHTINGS {
            return None;
        }
        self.intermittent.insert(id.into());
        times.first().copied()
    }

    fn time_to_recover(&self, id: &str, now: Tick) -> Duration {
        let damped = self.flaps.get(id).map_or(STABLE, |(flaps, _)| flaps.extend_timeout(STABLE, now));
        if self.intermittent.contains(id) { damped.max(FLAPPING_OVER) } else { damped }
    }
}

impl Pending {
    /// Whether the alarm has ended, or is less severe, since this difference was found.
    fn has_fallen_to(&self, current: Option<&Arc<Alarm>>) -> bool {
        current.map(|alarm| alarm.severity()) < self.recorded.as_ref().map(|alarm| alarm.severity())
    }
}
