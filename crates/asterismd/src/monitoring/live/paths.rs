//! Converts the results of test packets for the API.

use asterism_api::v1;
use asterism_model::{HostId, NetworkState, PrivateNetwork};
use asterism_planner::{
    Tick,
    paths::{History, PathTable, tag_size},
};

/// `None` if the tunnel's path has no result.
pub fn of_tunnel(
    state: &NetworkState,
    table: &PathTable,
    network: &PrivateNetwork,
    ends: [HostId; 2],
    now: Tick,
) -> Option<v1::PathMeasurement> {
    measurement(&table.between(state, network, ends)?.history, ends, Some(network), now)
}

/// A path as one network sees it, or as all do.
pub fn measurement(
    history: &History,
    [from, to]: [HostId; 2],
    network: Option<&PrivateNetwork>,
    now: Tick,
) -> Option<v1::PathMeasurement> {
    let [first, second] = history.counts();
    let (there, back) = if from < to { (first, second) } else { (second, first) };
    let (mtu, tag) = network.map_or((u16::MAX, 0), |it| (it.mtu, tag_size(it)));
    Some(v1::PathMeasurement {
        is_bad: history.fault().is_some_and(|fault| fault.affects(mtu + tag)),
        packets: there.sent,
        lost: there.lost,
        lost_back: back.lost,
        passing_mtu: mtu.min(history.largest()? - tag).into(),
        age_seconds: now.since(history.measured_at()?).as_secs(),
    })
}
