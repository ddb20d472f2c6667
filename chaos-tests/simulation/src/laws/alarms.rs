//! A model of the daemon's recorder of alarms. It keeps the open alarms in the state, where later leaders
//! find them.
//!
//! The daemon also keeps an alarm whose host does not answer. This model does not, so the laws demand that
//! the list of problems itself forgets nothing.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::{
    NetworkState, Operation, Timestamp,
    alarms::{Alarm, AlarmReport},
};

use super::report::{Entry, Report};
use crate::sim::{Breakage, Time, consensus::Proposer, world::World};

/// How long a change must last before it is recorded, as in the product.
const STABLE: Duration = Duration::from_secs(4);
/// For this time, a new leader ends or lowers no alarm, as in the product.
const WARM_UP: Duration = Duration::from_secs(20);

#[derive(Default)]
pub struct Recorder {
    epoch: u64,
    first_look: Time,
    /// Since when each alarm has differed from the state.
    differs_since: BTreeMap<String, Time>,
}

impl Recorder {
    pub fn record(&mut self, world: &mut World, report: &Report) {
        let Some((controller, _)) = world.current_leader() else { return };
        let (state, now) = (world.consensus.state(), world.now);
        if self.epoch != state.epoch() {
            *self = Self { epoch: state.epoch(), first_look: now, differs_since: BTreeMap::new() };
        }
        let mut present: BTreeMap<String, &Entry> = BTreeMap::new();
        for entry in report.alarms() {
            let worst = present.entry(state.alarm_key(&entry.id)).or_insert(entry);
            if entry.problem.harm > worst.problem.harm {
                *worst = entry;
            }
        }
        let recorded = state.alarms_by_ids();
        let (open, earlier) = (&recorded.open, std::mem::take(&mut self.differs_since));
        let mut changes = BTreeMap::new();
        for id in open.keys().chain(present.keys()) {
            let (recorded, seen) = (open.get(id).map(|it| it.is_critical), present.get(id));
            let is_critical = seen.map(|entry| entry.is_critical());
            if recorded == is_critical {
                continue;
            }
            let since = earlier.get(id).copied().unwrap_or(now);
            self.differs_since.insert(id.clone(), since);
            if since + STABLE <= now && (is_critical > recorded || self.first_look + WARM_UP <= now) {
                let mut alarm = seen.map(|entry| alarm(state, entry, world.present()));
                if world.broken == Some(Breakage::AlarmsForgotten) {
                    alarm.iter_mut().for_each(|alarm| alarm.fields.clear());
                }
                changes.insert(id.clone(), alarm);
            }
        }
        if !changes.is_empty() {
            let number = state.alarms().reports + 1;
            let report = AlarmReport { epoch: self.epoch, number, open: changes, ..AlarmReport::default() };
            let command =
                world.command_of(controller, Operation::RecordAlarms(state.storable(report).into()));
            world.propose(controller, command, Proposer::Alarms);
        }
    }
}

/// An alarm with the fields that say what and where its problem is.
fn alarm(state: &NetworkState, entry: &Entry, since: Timestamp) -> Alarm {
    let problem = &entry.problem;
    let pool = |place: usize| problem.pools.get(place).map(|pool| state.pool_label(*pool));
    let fields = [
        ("id", Some(entry.id.clone())),
        ("alarm", Some(problem.kind.to_string())),
        ("about", entry.id.split_once(':').map(|(_, object)| object.to_owned())),
        ("what", Some(problem.text.clone())),
        ("remedy", Some(problem.remedy.clone())),
        ("host", problem.host.map(|host| state.host_label(host))),
        ("pool", pool(0)),
        ("peer", problem.peer.map(|peer| state.host_label(peer)).or_else(|| pool(1))),
        ("network", problem.network.map(|network| state.network_label(network))),
        ("network_id", problem.network.map(|network| network.0.to_string())),
    ];
    let fields = fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect();
    Alarm { since, is_critical: entry.is_critical(), fields }
}
