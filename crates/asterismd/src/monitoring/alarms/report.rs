//! Writes the events of alarms, and decides which of them a silence keeps from the webhooks.
//!
//! A webhook that was told of an alarm always gets its end, so that a pager can close it.

use asterism_client::health::{Severity, Symptom};
use asterism_model::{
    NetworkState, Timestamp,
    alarms::{Alarm, AlarmReport, SILENCED, WORST_SEVERITY},
    history::Observation,
};
use asterism_planner::timing::FLAP_MEMORY;

use super::{
    present::{Present, Seen},
    sites, wording,
};

/// A larger report takes nothing more.
const MAX_BYTES: usize = 64 << 10;

pub struct Draft<'a> {
    state: &'a NetworkState,
    wall: Timestamp,
    pub report: AlarmReport,
}

impl<'a> Draft<'a> {
    pub fn new(state: &'a NetworkState, wall: Timestamp) -> Self {
        let report =
            AlarmReport { epoch: state.epoch(), number: state.alarms().reports + 1, ..Default::default() };
        Self { state, wall, report }
    }

    pub fn is_full(&self) -> bool {
        let stored =
            self.report.open.values().flatten().flat_map(|alarm| alarm.fields.values()).map(String::len);
        self.report.events.iter().map(Observation::bytes).chain(stored).sum::<usize>() > MAX_BYTES
    }

    pub fn begin_or_change(&mut self, id: &str, seen: &Seen<'_>, at: Timestamp) {
        let recorded = self.state.alarms().open.get(id).map(AsRef::as_ref);
        let mut alarm = wording::alarm(self.state, id, seen, recorded, at);
        set_told(&mut alarm, recorded.map_or(Severity::Note, told));
        let change = match recorded {
            Some(before) if before.is_critical != alarm.is_critical => format!("now {}", severity(&alarm)),
            Some(before) if seen.is_worse_than(before) => format!("{}, for more VMs", severity(&alarm)),
            // Fewer victims are no news. They are stored, so that a VM which is harmed again is told again.
            Some(_) => return drop(self.report.open.insert(id.into(), Some(alarm))),
            None => String::new(),
        };
        let silence = self.state.alarms().silences.get(id);
        if let Some(silence) = silence.filter(|it| self.wall < it.until && !seen.is_worse_than(&it.accepted))
        {
            let event =
                if recorded.is_some() { wording::changed(&alarm, &change) } else { wording::began(&alarm) };
            self.report.events.push(silenced(event, &silence.reason));
            self.report.open.insert(id.into(), Some(alarm));
        } else {
            self.report.ended_silences.extend(silence.map(|it| (id.to_owned(), it.until)));
            self.tell(id, alarm, &change);
        }
    }

    /// `note` is what remains of the problem, if it still holds and has only become harmless.
    pub fn end(&mut self, id: &str, note: Option<&Symptom>, at: Timestamp) {
        let Some(mut alarm) = self.state.alarms().open.get(id).map(|it| Alarm::clone(it)) else { return };
        if let Some(note) = note {
            wording::reword(&mut alarm, note);
        }
        let silence = self.state.alarms().silences.get(id).filter(|_| told(&alarm) == Severity::Note);
        let mut event = wording::ended(&alarm, at);
        event.text.extend(note.map(|_| "; this lasts, but harms no VM"));
        self.report.events.push(match silence {
            Some(silence) => silenced(event, &silence.reason),
            None => event,
        });
        self.report.open.insert(id.into(), None);
    }

    /// A silence ends at its time, or with a lasting repair. An alarm that outlasts it is told again.
    pub fn end_silences(&mut self) {
        let alarms = self.state.alarms();
        for (id, silence) in &alarms.silences {
            let is_over = silence.until <= self.wall || self.is_repaired(id);
            if !is_over || self.report.open.contains_key(id) || self.is_full() {
                continue;
            }
            self.report.ended_silences.insert(id.clone(), silence.until);
            if let Some(alarm) = alarms.open.get(id) {
                self.tell(id, Alarm::clone(alarm), &format!("still {}", severity(alarm)));
            }
        }
    }

    /// Stores which controllers a site's alarm still stands for. This is no event.
    pub fn forget_returned_controllers(&mut self, present: &Present<'_>) {
        for (id, seen) in &present.alarms {
            let recorded = self.state.alarms().open.get(id);
            if let Some(alarm) = recorded.and_then(|alarm| sites::without_returned(alarm, seen.symptoms[0])) {
                self.report.open.entry(id.clone()).or_insert(Some(alarm));
            }
        }
    }

    /// Whether an alarm ended so long ago that its next start is a new fault, and no flap. An end that is no
    /// longer listed counts as old, since a needless message is better than a missed one.
    fn is_repaired(&self, id: &str) -> bool {
        let alarms = self.state.alarms();
        let last_event =
            || alarms.events.iter().rfind(|it| it.observation.fields.get("id").is_some_and(|it| it == id));
        !alarms.open.contains_key(id)
            && last_event()
                .is_none_or(|end| u128::from(self.wall.0.abs_diff(end.at.0)) >= FLAP_MEMORY.as_millis())
    }

    fn tell(&mut self, id: &str, mut alarm: Alarm, change: &str) {
        let (before, current) = (told(&alarm), alarm.severity());
        set_told(&mut alarm, before.max(current));
        let is_new = before == Severity::Note;
        self.report.events.push(if is_new {
            wording::began(&alarm)
        } else {
            wording::changed(&alarm, change)
        });
        self.report.open.insert(id.into(), Some(alarm));
    }
}

/// The worst that webhooks know of an alarm; a note if it began during a silence. Older leaders told all.
fn told(alarm: &Alarm) -> Severity {
    alarm.field(WORST_SEVERITY).parse().unwrap_or(alarm.severity())
}

fn set_told(alarm: &mut Alarm, severity: Severity) {
    alarm.fields.insert(WORST_SEVERITY.into(), severity.into_str().into());
}

fn severity(alarm: &Alarm) -> &'static str {
    alarm.severity().into_str()
}

fn silenced(mut event: Observation, reason: &str) -> Observation {
    event.text += " (silenced)";
    event.fields.insert(SILENCED.into(), reason.into());
    event
}
