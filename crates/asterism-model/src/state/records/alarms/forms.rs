//! The two forms of an alarm: by ids, and worded with the present names.
//!
//! Decisions and their memory use the form by ids, so that no rename concerns them. Events and lists use the
//! worded one. Below [`FeatureLevel::ALARM_IDS`] the state stores the worded form, and only this file and
//! `apply` know that.

use std::{borrow::Cow, collections::BTreeMap, sync::Arc};

use super::{
    Absences, Alarm, AlarmReport, Alarms, Silence, WITNESSES,
    references::{Noun, Piece, Reference, escaped, pieces, references_of_key},
};
use crate::{
    base::id::{HostId, NetworkId, PoolId},
    state::{NetworkState, cluster::level::FeatureLevel},
};

/// Gives the stored form of a message.
type StoreMessage = fn(&NetworkState, &str) -> String;

/// Where the problem of an alarm is.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AlarmPlace {
    pub host: Option<HostId>,
    /// The other end of a link.
    pub peer: Option<HostId>,
    /// One pool, or the two of a link.
    pub pools: Vec<PoolId>,
    pub network: Option<NetworkId>,
    /// The hosts that have a duplicate MAC address.
    pub witnesses: Vec<HostId>,
}

impl AlarmPlace {
    /// Takes an entry of [`NetworkState::alarms_by_ids`]. The key counts first, since the fields of an older
    /// level may have outdated names.
    pub fn of(key: &str, alarm: &Alarm) -> Self {
        let in_field = |name| {
            pieces(alarm.field(name)).filter_map(|piece| match piece {
                Piece::Name { reference, .. } => Some(reference),
                Piece::Words(_) => None,
            })
        };
        let host = |reference| if let Reference::Host(id) = reference { Some(id) } else { None };
        let pool = |reference| if let Reference::Pool(id) = reference { Some(id) } else { None };
        let network = |reference| if let Reference::Network(id) = reference { Some(id) } else { None };
        let mut pools = Vec::from_iter(references_of_key(key).filter_map(pool));
        if pools.is_empty() {
            pools.extend(in_field("pool").chain(in_field("peer")).filter_map(pool));
        }
        Self {
            host: references_of_key(key).chain(in_field("host")).find_map(host),
            peer: in_field("peer").find_map(host),
            pools,
            network: in_field("network").find_map(network),
            witnesses: in_field(WITNESSES).filter_map(host).collect(),
        }
    }
}

impl NetworkState {
    /// The alarms, their silences and the maintenance, under their [keys](Self::alarm_key).
    pub fn alarms_by_ids(&self) -> Cow<'_, Alarms> {
        if self.stores_alarm_ids() {
            Cow::Borrowed(&self.alarms)
        } else {
            Cow::Owned(self.converted_alarms())
        }
    }

    /// An alarm of [`Self::alarms_by_ids`] with the present names.
    pub fn worded(&self, alarm: &Alarm) -> Alarm {
        let fields = alarm.fields.iter().map(|(name, value)| (name.clone(), self.with_names(value)));
        Alarm { fields: fields.collect(), ..*alarm }
    }

    /// A report with worded alarms, in the form of the cluster's level. It may have ids or keys.
    pub fn storable(&self, report: AlarmReport) -> AlarmReport {
        self.report_by_level(report, Self::message_with_references)
    }

    /// The same for `apply`. The messages keep their present names of pools and networks.
    pub(crate) fn converted_report(&self, report: AlarmReport) -> AlarmReport {
        self.report_by_level(report, Self::with_host_references)
    }

    fn report_by_level(&self, report: AlarmReport, store_message: StoreMessage) -> AlarmReport {
        let has_ids = self.stores_alarm_ids();
        let open = report.open.iter().map(|(id, alarm)| {
            let stored =
                |alarm: &Alarm| if has_ids { self.by_ids(alarm, store_message) } else { alarm.clone() };
            (self.stored_key(id), alarm.as_ref().map(stored))
        });
        let stored_key = |id: &str| self.stored_key(id);
        let absences = report.absences.map(|absences| Absences {
            maintenance: with_keys(&absences.maintenance, stored_key),
            ..absences
        });
        let ended_silences = with_keys(&report.ended_silences, stored_key);
        AlarmReport { has_ids, open: open.collect(), ended_silences, absences, ..report }
    }

    pub(crate) fn stores_alarm_ids(&self) -> bool {
        self.level >= FeatureLevel::ALARM_IDS
    }

    /// What the state stores an alarm under. Takes its id or its key.
    pub(crate) fn stored_key(&self, id: &str) -> String {
        if self.stores_alarm_ids() { self.alarm_key(id) } else { self.alarm_id(id) }
    }

    /// The form by ids of the alarms that are stored with names.
    fn converted_alarms(&self) -> Alarms {
        let mut alarms = Alarms::clone(&self.alarms);
        let open = alarms.open.iter().map(|(id, alarm)| (self.alarm_key(id), self.converted(alarm)));
        alarms.open = open.collect();
        let silences =
            alarms.silences.iter().map(|(id, it)| (self.alarm_key(id), self.converted_silence(id, it)));
        alarms.silences = silences.collect();
        alarms.absences.maintenance = with_keys(&alarms.absences.maintenance, |id| self.alarm_key(id));
        alarms
    }

    fn converted_silence(&self, id: &str, silence: &Silence) -> Silence {
        // Events have the id with which their alarm began.
        let ids = [id, silence.accepted.field("id")];
        let last_event = self.alarms.events.iter().rfind(|event| {
            event.observation.fields.get("id").is_some_and(|of_event| ids.contains(&of_event.as_str()))
        });
        Silence {
            accepted: self.converted(&silence.accepted),
            repaired_at: last_event.filter(|_| !self.alarms.open.contains_key(id)).map(|event| event.at),
            ..silence.clone()
        }
    }

    fn converted(&self, worded: &Alarm) -> Arc<Alarm> {
        Arc::new(self.by_ids(worded, Self::with_host_references))
    }

    fn with_host_references(&self, message: &str) -> String {
        self.with_references(message, None)
    }

    fn by_ids(&self, worded: &Alarm, store_message: StoreMessage) -> Alarm {
        let fields = worded.fields.iter().map(|(name, value)| {
            let stored = match name.as_str() {
                // Receivers find the start of an alarm by this field, so it keeps the names of that time.
                "id" => escaped(value),
                "pool" | "peer" => self.with_references(value, Some(Noun::Pool)),
                "network" => self.with_references(value, Some(Noun::Network)),
                _ => store_message(self, value),
            };
            (name.clone(), stored)
        });
        Alarm { fields: fields.collect(), ..*worded }
    }
}

fn with_keys<T: Copy>(map: &BTreeMap<String, T>, key: impl Fn(&str) -> String) -> BTreeMap<String, T> {
    map.iter().map(|(id, value)| (key(id), *value)).collect()
}
