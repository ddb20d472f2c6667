//! Metrics of test packets. Each host has those of its worst path, since a mesh has too many pairs.

use std::collections::BTreeMap;

use asterism_model::{HostId, NetworkState};
use asterism_planner::Tick;

use super::Sheet;
use crate::leader::LeadingView;

#[derive(Default)]
struct Worst {
    loss_sent: f64,
    loss_received: f64,
    mtu: Option<u16>,
    age_seconds: f64,
    is_sick: bool,
}

pub(super) fn fill(sheet: &mut Sheet, state: &NetworkState, leading: Option<&LeadingView>, now: Tick) {
    let table = leading.map(|it| it.evidence.measured.clone()).unwrap_or_default();
    let mut hosts: BTreeMap<HostId, Worst> = BTreeMap::new();
    for ([first, second], path) in table.paths.iter().filter(|(_, path)| path.has_tunnel) {
        let (Some(at), [there, back]) = (path.history.measured_at(), path.history.counts()) else { continue };
        for (end, sent, received) in [(first, there, back), (second, back, there)] {
            let worst = hosts.entry(end.host).or_default();
            worst.loss_sent = worst.loss_sent.max(sent.ratio());
            worst.loss_received = worst.loss_received.max(received.ratio());
            worst.mtu = worst.mtu.into_iter().chain(path.history.largest()).min();
            worst.age_seconds = worst.age_seconds.max(now.since(at).as_secs_f64());
            worst.is_sick |= table.sick.contains_key(end);
        }
    }
    let losses = hosts.iter().flat_map(|(host, it)| {
        [("sent", it.loss_sent), ("received", it.loss_received)]
            .map(|(direction, ratio)| ([state.host_label(*host), direction.into()], ratio))
    });
    let help = "On the leader: the share of test packets that the host's worst path loses";
    sheet.gauges("asterism_host_path_loss_ratio", help, ["host", "direction"], losses);
    let mut gauge = |name, help, value: fn(&Worst) -> f64| {
        sheet.gauges(
            name,
            help,
            ["host"],
            hosts.iter().map(|(host, it)| ([state.host_label(*host)], value(it))),
        );
    };
    let help = "On the leader: the largest test packet that has passed all paths of the host";
    gauge("asterism_host_path_mtu_bytes", help, |it| it.mtu.unwrap_or(0).into());
    let help = "On the leader: the age of the oldest result among the host's paths";
    gauge("asterism_host_path_age_seconds", help, |it| it.age_seconds);
    gauge("asterism_host_sick", "On the leader: 1 if test packets blame the host", |it| it.is_sick.into());
}
