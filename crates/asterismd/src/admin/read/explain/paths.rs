//! What test packets show about the paths of a network or a host.

use asterism_api::v1;
use asterism_model::{HostId, NetworkState, PrivateNetwork};
use asterism_planner::{
    Tick,
    links::Fabric,
    participants::Participants,
    paths::{PathTable, tunnel_pairs},
};

use super::{finding, statement};
use crate::monitoring::live::paths::{measurement, of_tunnel};

/// A mesh has thousands.
const MOST_PATHS: usize = 12;

pub(super) fn of_network(
    state: &NetworkState,
    table: &PathTable,
    network: &PrivateNetwork,
    now: Tick,
) -> Option<v1::Finding> {
    let members = Participants::of(state);
    let fabric = Fabric::of(&members, state.tunnel_owner(network.id)?).filter(|_| !table.hosts.is_empty())?;
    list(
        state,
        tunnel_pairs(&fabric).map(|ends| (ends, of_tunnel(state, table, network, ends, now))).collect(),
    )
}

pub(super) fn of_host(
    state: &NetworkState,
    table: &PathTable,
    host: HostId,
    now: Tick,
) -> Option<v1::Finding> {
    let paths = table.paths.iter().filter_map(|(pair, path)| {
        let ends = [host, pair[1 - pair.iter().position(|end| end.host == host)?].host];
        Some((ends, measurement(&path.history, ends, None, now)))
    });
    list(state, paths.collect())
}

/// Bad paths come first, and then those without a result.
fn list(
    state: &NetworkState,
    mut paths: Vec<([HostId; 2], Option<v1::PathMeasurement>)>,
) -> Option<v1::Finding> {
    paths.sort_by_key(|(_, it)| (!it.is_some_and(|it| it.is_bad), it.is_some()));
    let results = || paths.iter().filter_map(|(_, it)| *it);
    let (all, measured, bad) = (paths.len(), results().count(), results().filter(|it| it.is_bad).count());
    let lines = paths.iter().take(MOST_PATHS).map(|(ends, result)| {
        let [from, to] = ends.map(|host| state.host_label(host));
        statement(
            "path",
            format!("{from} to {to}: {}", result.map_or("not measured".into(), |it| it.describe())),
        )
    });
    (all > 0).then(|| {
        finding(
            "paths",
            format!("test packets have measured {measured} of {all} paths, and found {bad} bad"),
            lines.collect(),
        )
    })
}
