//! Decides when an alarm has begun, changed its severity, or ended.
//!
//! It compares with the alarms that the state lists, so a new leader continues them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use asterism_client::health::{Check, Severity};
use asterism_model::alarms::Alarm;
use asterism_planner::{FlapDamping, Tick, timing::FLAP_MEMORY};

use super::present::Present;

/// How long a change must last. Failovers and operators' changes cause shorter ones. Each recent improvement
/// doubles it for the next, so a flapping alarm has few events.
const STABLE: Duration = Duration::from_secs(4);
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
}

/// A difference to the state.
struct Pending {
    /// `None` if the alarm is not recorded, else whether it is critical.
    recorded: Option<bool>,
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
        let is_warm = *self.first_look.get_or_insert(now) + WARM_UP <= now;
        let level = |id: &str| open.get(id).map(|alarm| alarm.is_critical);
        let earlier = std::mem::take(&mut self.pending);
        for (id, improved) in earlier.iter().filter(|(id, it)| level(id) < it.recorded) {
            let (flaps, last) = self.flaps.entry(id.clone()).or_default();
            flaps.add(improved.since, now);
            *last = now;
        }
        self.flaps.retain(|_, (_, last)| now < *last + FLAP_MEMORY);
        self.confirmed.retain(|id| open.contains_key(id));
        self.confirmed.extend(present.alarms.keys().cloned());

        let mut due = Vec::new();
        for id in BTreeSet::from_iter(open.keys().chain(present.alarms.keys())) {
            let (recorded, seen) =
                (level(id), present.alarms.get(id).map(|it| it[0].severity == Severity::Critical));
            if seen == recorded || seen.is_none() && present.may_hide(&open[id]) {
                continue;
            }
            let is_worse = seen > recorded;
            let same = earlier.get(id).filter(|it| (it.recorded, it.is_worse) == (recorded, is_worse));
            let since = same.map_or(now, |it| it.since);
            self.pending.insert(id.clone(), Pending { recorded, is_worse, since });
            let flaps = self.flaps.get(id).filter(|_| !is_worse);
            let wait = flaps.map_or(STABLE, |(flaps, _)| flaps.extend_timeout(STABLE, now));
            let is_sure = is_warm
                || self.confirmed.contains(id)
                || open[id].field("check") == Check::QuorumCritical.into_str();
            if is_sure && since + wait <= now {
                due.push((id.clone(), since));
            }
        }
        due
    }
}
