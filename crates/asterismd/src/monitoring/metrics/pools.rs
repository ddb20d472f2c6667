//! Metrics of XCP-ng pools: session, age of the last events, and calls.

use asterism_model::NetworkState;
use asterism_planner::pools::PoolSession;

use super::{Counters, Sheet};
use crate::{
    base::clock::Clock,
    leader::{LeadingView, PoolHealth},
};

pub(super) fn fill(
    sheet: &mut Sheet,
    state: &NetworkState,
    leading: Option<&LeadingView>,
    clock: &Clock,
    counters: &Counters,
) {
    sheet.gauges(
        "asterism_pool_hosts",
        "Hosts of a pool",
        ["pool"],
        state.pools().values().map(|pool| {
            let hosts = state.hosts().values().filter(|host| host.pool == pool.id);
            ([pool.name.to_string()], hosts.count() as f64)
        }),
    );
    let mut seen = |name, help, value: &dyn Fn(&PoolHealth) -> Option<f64>| {
        let pools = leading.into_iter().flat_map(|leading| &leading.pools);
        let rows = pools.filter_map(|(id, health)| Some(([state.pool_label(*id)], value(health)?)));
        sheet.gauges(name, help, ["pool"], rows.collect::<Vec<_>>());
    };
    seen("asterism_pool_session_up", "On the leader: 1 if the pool's XAPI answers", &|health| {
        Some(f64::from(matches!(health.session, PoolSession::Up { .. })))
    });
    seen(
        "asterism_pool_event_age_seconds",
        "On the leader: age of the last answer to `event.from`; up to about 30 s in an idle pool",
        &|health| Some(clock.since(health.watch.as_ref()?.current()?.1?).as_secs_f64()),
    );
    seen("asterism_pool_obstacles", "On the leader: problems that block a network in the pool", &|health| {
        Some(health.obstacles.len() as f64)
    });
    seen(
        "asterism_pool_orphaned_tunnels",
        "On the leader: tunnels with which a host's XAPI would not start again",
        &|health| {
            let tunnels =
                health.picture.as_ref()?.networks.values().flat_map(|network| network.tunnels.values());
            Some(tunnels.filter(|tunnel| tunnel.is_orphaned()).count() as f64)
        },
    );
    seen("asterism_pool_calls_under_way", "On the leader: calls that wait for their answer", &|health| {
        Some(health.under_way.len() as f64)
    });
    sheet.kept(
        "asterism_pool_calls",
        "Calls of a pool's XAPI that change something, by outcome",
        &["pool", "outcome"],
        counters.pool_calls.clone(),
    );
}
