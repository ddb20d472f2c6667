//! Metrics of each host: session, writes, tunnels and BFD load.

use asterism_planner::{
    LaneStatus, Phase, Targets,
    verify::{exposing_ports, is_detached},
};

use super::{Counters, Sheet};
use crate::leader::LeadingView;

pub(super) fn fill(
    sheet: &mut Sheet,
    targets: &Targets<'_>,
    leading: Option<&LeadingView>,
    counters: &Counters,
) {
    let state = targets.members().state();
    let hosts = || state.hosts().keys().map(|host| (state.host_label(*host), *host));
    let loads = || hosts().map(|(label, host)| (label, targets.budget().host(host)));
    sheet.gauges(
        "asterism_host_bfd_packets_per_second",
        "Highest BFD packet rate configured on a host's tunnels",
        ["host"],
        loads().map(|(label, load)| ([label], load.packets_per_second() as f64)),
    );
    sheet.gauges(
        "asterism_host_bfd_sessions",
        "Tunnels in a host's target",
        ["host"],
        loads().map(|(label, load)| ([label], f64::from(load.sessions.total()))),
    );
    sheet.gauge(
        "asterism_bfd_budget_packets_per_second",
        "BFD packets a second that a host may send: `asterctl settings --bfd-budget`",
        f64::from(state.settings().bfd_budget),
    );
    let lost = leading.map(|leading| ([], leading.lost_changes.len() as f64));
    sheet.gauges(
        "asterism_lost_changes_hosts",
        "On the leader: hosts with acknowledged changes that the cluster has lost; anything but 0 is an alarm",
        [],
        lost,
    );
    let mut seen = |name, help, value: &dyn Fn(&LaneStatus) -> Option<f64>| {
        let lanes = leading.into_iter().flat_map(|leading| &leading.lanes);
        let rows = lanes.filter_map(|lane| Some(([state.host_label(lane.host)], value(lane)?)));
        sheet.gauges(name, help, ["host"], rows.collect::<Vec<_>>());
    };
    seen("asterism_host_session_up", "On the leader: 1 if the host's OVSDB answers", &|lane| {
        Some(f64::from(lane.evidence.answers()))
    });
    seen(
        "asterism_host_settled",
        "On the leader: 1 if all possible changes are applied on the host",
        &|lane| Some(f64::from(lane.settled_at.is_some())),
    );
    seen("asterism_host_blocked", "On the leader: 1 if writes to the host are blocked", &|lane| {
        Some(f64::from(matches!(lane.phase, Phase::Blocked { .. })))
    });
    seen(
        "asterism_host_pending_rows",
        "On the leader: rows that differ from the target, on a connected host",
        &|lane| Some(lane.drift(targets)?.rows as f64),
    );
    let help = "On the leader: networks whose bridge on a host is not connected to their shared tunnels";
    seen("asterism_host_networks_detached", help, &|lane| {
        let (picture, host) = (leading?.evidence.pictures.get(&lane.host)?, state.hosts().get(&lane.host)?);
        Some(state.networks().values().filter(|it| is_detached(picture, it) && it.spans(host)).count() as f64)
    });
    let help =
        "On the leader: foreign ports on a host's bridges of shared tunnels; anything but 0 is an alarm";
    seen("asterism_host_exposing_ports", help, &|lane| {
        let picture = leading?.evidence.pictures.get(&lane.host)?;
        let shared = picture
            .bridges
            .values()
            .filter(|it| it.network.is_some_and(|id| state.trunks().contains_key(&id)));
        Some(shared.flat_map(|bridge| exposing_ports(picture, bridge)).map(|(_, count)| count).sum::<usize>()
            as f64)
    });
    seen("asterism_host_tunnels", "On the leader: Asterism's tunnels on a connected host", &|lane| {
        lane.evidence.answers().then(|| lane.tunnels.all().len() as f64)
    });
    seen("asterism_host_tunnels_up", "On the leader: tunnels of a host with BFD up", &|lane| {
        lane.evidence
            .answers()
            .then(|| lane.tunnels.all().iter().filter(|tunnel| tunnel.lives()).count() as f64)
    });
    sheet.kept(
        "asterism_host_pictures",
        "Updates received from a host's OVSDB",
        &["host"],
        counters.pictures.clone(),
    );
    sheet.gauges(
        "asterism_host_last_picture_timestamp_seconds",
        "Unix time of a host's last OVSDB update; an unchanged host sends none",
        ["host"],
        counters.last_pictures().into_iter().map(|(host, at)| ([host], super::machine::seconds(at.0))),
    );
    sheet.kept(
        "asterism_host_claims",
        "Claims of a host's fence, by outcome; `refused`: a newer leader or another cluster owns it",
        &["host", "outcome"],
        counters.claims.clone(),
    );
    sheet.kept(
        "asterism_host_transactions",
        "Transactions on a host, by outcome; `fenced`: the host refused an outdated fence",
        &["host", "outcome"],
        counters.transactions.clone(),
    );
    sheet.kept(
        "asterism_host_rows_written",
        "Rows in transactions that a host applied",
        &["host"],
        counters.rows.clone(),
    );
}
