//! The present alarms, and what a look can't tell.

use std::collections::{BTreeMap, BTreeSet};

use asterism_client::health::{Check, Kind, Object, Severity, Symptom};
use asterism_model::alarms::{Alarm, Alarms};

use super::{victims::Victims, wording::WITNESSES};

/// Further alarms of one kind become one.
pub const MAX_OF_KIND: usize = 50;

#[derive(Default)]
pub struct Present<'a> {
    /// By id.
    pub alarms: BTreeMap<String, Seen<'a>>,
    /// The problems that harm nobody, by id.
    pub notes: BTreeMap<&'a str, &'a Symptom>,
    /// The ids of the problems that are listed under an alarm, or are undecided.
    covered: BTreeSet<&'a str>,
    /// The checks without a result.
    unknown: BTreeSet<Check>,
    /// The ids of the problems whose object does not answer.
    silent: BTreeSet<&'a str>,
    /// The networks with tunnels that are neither up nor down yet, or whose firewall is being written.
    coming_up: BTreeSet<&'a str>,
    /// The networks with a host whose flows the leader can't read.
    unread_flows: BTreeSet<&'a str>,
}

/// One alarm, as a look shows it.
pub struct Seen<'a> {
    /// At least one, the worst first.
    pub symptoms: Vec<&'a Symptom>,
    pub victims: Victims,
}

impl Seen<'_> {
    pub fn is_critical(&self) -> bool {
        self.symptoms[0].severity == Severity::Critical
    }

    pub fn is_worse_than(&self, alarm: &Alarm) -> bool {
        self.is_critical() && !alarm.is_critical || self.victims.exceed(&Victims::stored_in(alarm))
    }

    pub fn equals(&self, alarm: &Alarm) -> bool {
        self.is_critical() == alarm.is_critical && self.victims == Victims::stored_in(alarm)
    }
}

impl<'a> Present<'a> {
    /// `symptoms` are ordered, worst first.
    pub fn of(recorded: &Alarms, symptoms: &'a [Symptom]) -> Self {
        let mut present = Self::default();
        let mut counts: BTreeMap<Kind, usize> = BTreeMap::new();
        recorded.open.values().for_each(|alarm| *counts.entry(kind_of(alarm)).or_default() += 1);
        let mut groups: BTreeMap<String, Vec<&Symptom>> = BTreeMap::new();
        for symptom in symptoms {
            present.add_blind_spots(symptom);
            // `quorum.rs` tells these two kinds afterwards.
            if matches!(symptom.severity, Severity::Note | Severity::Unknown)
                || matches!(symptom.alarm, Kind::NoQuorum | Kind::NoLeader)
            {
                continue;
            }
            let mut id = symptom.id.clone();
            if !recorded.open.contains_key(&id) && !groups.contains_key(&id) {
                let count = counts.entry(symptom.alarm).or_default();
                *count += 1;
                if *count > MAX_OF_KIND {
                    id = format!("{}:others", symptom.alarm);
                }
            }
            groups.entry(id).or_default().push(symptom);
        }
        for (id, symptoms) in groups {
            let victims = Victims::of(symptoms.iter().flat_map(|symptom| &symptom.vms));
            present.alarms.insert(id, Seen { symptoms, victims });
        }
        present
    }

    fn add_blind_spots(&mut self, symptom: &'a Symptom) {
        let (kind, id, is_note) = (symptom.alarm, symptom.id.as_str(), symptom.severity == Severity::Note);
        if kind.hides_object() {
            self.silent.insert(id);
            self.covered.extend((!is_note).then_some(id));
        } else if symptom.severity == Severity::Unknown {
            self.unknown.insert(symptom.check);
        } else if kind == Kind::LeaderCutOff {
            self.unknown.extend([Check::Hosts, Check::Networks]);
        }
        if is_note && matches!(kind, Kind::ComingUp | Kind::FirewallOutdated) {
            self.coming_up.extend(symptom.place.network.as_deref());
        } else if is_note {
            self.notes.insert(id, symptom);
        }
        if matches!(kind, Kind::FirewallOutdated | Kind::NoDhcp) {
            self.unread_flows.extend(symptom.place.network.as_deref());
        }
        for (kind, effect) in &symptom.effects {
            let ids = effect.ids.iter().map(String::as_str);
            self.silent.extend(ids.clone().filter(|_| kind.hides_object()));
            match is_note {
                true => self.notes.extend(ids.map(|id| (id, symptom))),
                false => self.covered.extend(ids),
            }
        }
    }

    /// Whether this look would miss the alarm if it still held.
    pub fn may_hide(&self, id: &str, alarm: &Alarm) -> bool {
        let check = alarm.field("check").parse().unwrap_or(kind_of(alarm).check());
        let object = id.split_once(':').map_or("", |(_, object)| object);
        let is_silent = |kind: Kind| self.silent.contains(format!("{kind}:{object}").as_str());
        let host = Object::Host(alarm.field("host").into()).alarm_id(Kind::Unreachable);
        // Another host can take over a gateway.
        let is_on_silent_host = kind_of(alarm) != Kind::Gateway && self.silent.contains(host.as_str());
        let is_unseen = is_silent(Kind::ControllerDown)
            || check == Check::Pools && (is_silent(Kind::XapiUnreachable) || is_silent(Kind::AccountRefused))
            || is_on_silent_host;
        let is_from_flows = matches!(
            kind_of(alarm),
            Kind::FirewallForged | Kind::FirewallConnections | Kind::FramesLost | Kind::DuplicateAddress
        );
        self.unknown.contains(&check)
            || is_from_flows && self.unread_flows.contains(alarm.field("network"))
            || self.covered.contains(id)
            || alarm.field(WITNESSES).split(' ').any(|host| {
                self.silent.contains(Object::Host(host.into()).alarm_id(Kind::Unreachable).as_str())
            })
            || check == Check::Networks && self.coming_up.contains(alarm.field("network"))
            || is_unseen && !self.notes.contains_key(id)
    }
}

pub fn kind_of(alarm: &Alarm) -> Kind {
    alarm.field("alarm").parse().unwrap_or(Kind::Unspecified)
}
