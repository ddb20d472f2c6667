//! The fields and texts of the events of alarms.

use std::{collections::BTreeMap, time::Duration};

use asterism_client::{
    health::{Check, Severity, Symptom},
    output::table::{first_names, one_line},
    view::time,
};
use asterism_model::{NetworkState, Timestamp, alarms::Alarm, history::Observation};

use super::present::{OTHERS, network_of, tunnels_of};

const MAX_VMS: usize = 20;
/// Hosts and pools supply texts of any length.
const MAX_TEXT: usize = 400;

/// `symptoms` has at least one, the worst first.
pub(super) fn alarm(
    state: &NetworkState,
    id: &str,
    symptoms: &[&Symptom],
    since: Timestamp,
    vms: &[String],
) -> Alarm {
    let first @ Symptom { severity, check, about, what, alarm, remedy, place, .. } = symptoms[0];
    let more = if symptoms.len() > 1 { format!(" (and {} more)", symptoms.len() - 1) } else { String::new() };
    let mut fields = vec![
        ("id", id.to_owned()),
        ("alarm", alarm.clone()),
        ("check", check.into_str().into()),
        ("remedy", format!("{remedy:.MAX_TEXT$}")),
    ];
    if id.ends_with(OTHERS) {
        fields.extend([("about", "others".into()), ("what", format!("{about}: {what:.MAX_TEXT$}{more}"))]);
    } else {
        fields.extend([("about", about.clone()), ("what", format!("{what:.MAX_TEXT$}{more}"))]);
        let named = |kind| about.strip_prefix(kind).map(str::to_owned);
        let is_of_one = symptoms.iter().all(|it| it.place.network == place.network);
        let network = network_of(state, first).filter(|_| is_of_one);
        let places = [
            ("host", place.host.clone().or_else(|| named("host "))),
            ("pool", place.pools.first().cloned().or_else(|| named("pool "))),
            ("peer", place.peer.as_ref().or(place.pools.get(1)).cloned()),
            ("network", place.network.clone().filter(|_| is_of_one)),
            ("network_id", network.map(|it| it.id.0.to_string())),
            ("tunnels_id", network.and(tunnels_of(state, first)).map(|it| it.0.to_string())),
        ];
        fields.extend(places.into_iter().filter_map(|(name, value)| Some((name, value?))));
    }
    fields.extend((!vms.is_empty()).then(|| ("vms", first_names(vms, MAX_VMS))));
    Alarm { since, is_critical: *severity == Severity::Critical, fields: to_map(fields) }
}

pub fn no_quorum(about: &str, what: &str, since: Timestamp) -> Alarm {
    let fields = vec![
        ("id", format!("no_quorum:{}", about.replace(' ', "/"))),
        ("alarm", "no_quorum".into()),
        ("check", Check::QuorumCritical.into_str().into()),
        ("about", about.into()),
        ("what", what.into()),
    ];
    Alarm { since, is_critical: true, fields: to_map(fields) }
}

pub fn began(alarm: &Alarm) -> Observation {
    event("alarm_began", severity(alarm), alarm)
}

pub(super) fn changed(alarm: &Alarm) -> Observation {
    event("alarm_changed", &format!("now {}", severity(alarm)), alarm)
}

pub fn ended(alarm: &Alarm, at: Timestamp) -> Observation {
    let seconds = (at.0.saturating_sub(alarm.since.0) + 500) / 1000;
    let duration = humantime::format_duration(Duration::from_secs(seconds));
    let mut event = event("alarm_ended", &format!("resolved after {duration}"), alarm);
    event.fields.insert("seconds".into(), seconds.to_string());
    event.fields.remove("remedy");
    event
}

fn event(kind: &str, prefix: &str, alarm: &Alarm) -> Observation {
    let mut fields = alarm.fields.clone();
    fields.extend(to_map(vec![("severity", severity(alarm).into()), ("since", time(alarm.since.0))]));
    let what = fields.remove("what").unwrap_or_default();
    let vms = fields.get("vms").map(|vms| format!("; affected VMs: {vms}")).unwrap_or_default();
    Observation {
        kind: kind.into(),
        text: format!("{prefix}: {}: {what}{vms}", alarm.field("about")),
        fields,
    }
}

fn severity(alarm: &Alarm) -> &'static str {
    if alarm.is_critical { Severity::Critical.into_str() } else { Severity::Warning.into_str() }
}

fn to_map(fields: Vec<(&str, String)>) -> BTreeMap<String, String> {
    let given = fields.into_iter().filter(|(_, value)| !value.is_empty());
    given.map(|(name, value)| (name.to_owned(), one_line(&value))).collect()
}
