//! The recorded alarms, for those who page through Prometheus.

use asterism_model::{NetworkState, Timestamp};

use super::Sheet;

/// `state` is `None` unless this controller leads.
pub(super) fn fill(sheet: &mut Sheet, state: Option<&NetworkState>, now: Timestamp) {
    let rows = state.into_iter().flat_map(|state| {
        let alarms = state.alarms();
        alarms.open.iter().map(move |(key, alarm)| {
            let is_silenced = alarms.silences.get(key).is_some_and(|silence| now < silence.until);
            (
                [&state.alarm_id(key), alarm.field("alarm"), alarm.severity().into_str()].map(str::to_owned),
                f64::from(!is_silenced),
            )
        })
    });
    let help = "On the leader: 1 for each alarm that has not ended, or 0 while it is silenced";
    sheet.gauges("asterism_alarm", help, ["id", "alarm", "severity"], rows);
}
